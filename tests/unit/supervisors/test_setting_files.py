"""Advice names a setting by the file and the spelling that it has."""

import pytest

from runbook.supervisors.systemd import host_config
from runbook.supervisors.systemd.unit import Unit

FLAG, VARIABLE = "--force-new-cluster", "ETCD_FORCE_NEW_CLUSTER"


@pytest.mark.parametrize(
    ("main", "drop_in", "variables", "spelling", "files"),
    [
        ("", "", f"{VARIABLE}=true", VARIABLE, ["/env"]),
        (f'Environment=A=b "{VARIABLE}=1"', "", f"#{VARIABLE}=1", VARIABLE, ["/unit"]),
        (f"Environment={VARIABLE}=false", f"Environment={VARIABLE}=true", "", VARIABLE, ["/drop-in"]),
        (f"Environment={VARIABLE}=true", "", f"{VARIABLE}=true", VARIABLE, ["/unit", "/env"]),
        ("", f"ExecStart=\nExecStart=/bin/etcd \\\n {FLAG[1:]}", "", FLAG[1:], ["/drop-in"]),
        ("", "", f'OPTIONS="--name=m1 {FLAG}"', FLAG, ["/env"]),
        ("", "", "ETCD_CONFIG_FILE=/config", FLAG[2:], ["/config"]),
    ],
)
def test_a_units_setting_is_found_in_its_file(main, drop_in, variables, spelling, files):
    parts = (
        ("file", "/unit", f"[Service]\nExecStart=/bin/etcd $OPTIONS\n{main}\n"),
        ("file", "/drop-in", f"[Service]\n{drop_in}\n"),
        ("variables", "/env", f"{variables}\n"),
        ("config", "/config", "force-new-cluster: true\n"),
    )
    member = host_config.member_config(Unit("etcd.service", parts))
    place = member.locate_setting("force-new-cluster")
    assert (member.forces_new_cluster, place.spelling, list(place.files)) == (True, spelling, files)
