"""Advice names a setting by the file and the spelling that it has."""

import pytest

from runbook.control_plane.supervisors.observation import Service
from runbook.control_plane.supervisors.observing import with_settings
from runbook.control_plane.supervisors.systemd import host_config
from runbook.control_plane.supervisors.systemd.unit import Unit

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
        ("", f'ExecStart=\nExecStart=/bin/etcd {FLAG}="${{NEW}}"', "NEW=true", FLAG, ["/drop-in", "/env"]),
        ("", f"ExecStart=\nExecStart=/bin/etcd {FLAG} $OPTIONS", "OPTIONS=--name=m1", FLAG, ["/drop-in"]),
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


def test_a_refused_variable_is_named_with_its_file():
    parts = (
        ("file", "/unit", "[Service]\nExecStart=/bin/etcd --name=m1\n"),
        ("variables", "/env", "ETCD_QUOTA_BACKEND_BYTES=8G\nETCD_NAME=m1\n"),
    )
    conflict, bad_value = host_config.member_config(Unit("etcd.service", parts)).start_blockers
    assert "ETCD_NAME in /env " in conflict
    assert "ETCD_QUOTA_BACKEND_BYTES in /env is '8G'" in bad_value


def test_an_api_servers_flag_is_found_in_its_file():
    parts = (
        ("file", "/unit", "[Service]\nExecStart=/bin/kube-apiserver $OPTIONS\n"),
        ("variables", "/env", "OPTIONS=--secure-port=none\n"),
    )
    config = host_config.api_server_config(Unit("kube-apiserver.service", parts))
    (place,) = with_settings(Service("kube-apiserver"), config).places
    assert str(place) == "--secure-port in /env"
