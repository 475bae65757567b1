"""A dead cluster is restored by somebody who has nothing but an SSH configuration."""

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import yaml

from runbook.lab import Lab
from tests.lab.hosts.newcomer import HOSTS, Newcomer, newcomer
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.timeout(900)]


@pytest.fixture
def user(fresh_lab: Callable[..., Lab], tmp_path: Path) -> Iterator[Newcomer]:
    with newcomer(fresh_lab(nodes=3, workers=1), tmp_path) as found:
        yield found


def test_a_restore_works_with_aliases_a_bastion_a_host_authority_and_red_hats_configuration(
    user: Newcomer, tmp_path: Path
) -> None:
    lab, runbook = user.lab, user.runbook
    responder = LabDriver(lab, tmp_path)
    revision = responder.take_snapshot()
    for node in lab.nodes:
        lab.exec(node.name, ["sh", "-c", "rm -rf /var/lib/etcd/member; kill -9 $(pgrep -x etcd)"], check=True)

    runbook("init", *HOSTS, "--snapshot", responder.snapshot, "-o", "plan.yaml")
    spec = yaml.safe_load(responder.plan.read_text())["spec"]
    assert (spec["ssh"]["user"], [node["host"] for node in spec["nodes"]]) == ("ops", ["cp1", "cp2", "cp3"])
    assert spec["workers"] == [host.name for host in lab.hosts if host.worker], "by the name that ssh knows"
    runbook("run", "plan.yaml", "--yes")
    responder.assert_restored(revision + BUMP)

    runbook("diagnose", "plan.yaml")
    runbook("history", *HOSTS)
    runbook("init", "--kind", "backup", *HOSTS, "-o", "backup.yaml")
    backup = yaml.safe_load((tmp_path / "backup.yaml").read_text())
    backup["spec"]["store"] = {"url": "host://m2/var/backups"}
    backup["spec"]["encrypt"] = {"recipients": [lab.exec("m1", ["cat", "/etc/ssh/lab_authorized_keys"]).stdout.strip()]}
    (tmp_path / "backup.yaml").write_text(yaml.safe_dump(backup))
    lab.exec("m2", ["mkdir", "-p", "-m", "700", "/var/backups"], check=True)
    runbook("snapshot", "save", "backup.yaml")
    runbook(
        "snapshot",
        "verify",
        "host://m2/var/backups?latest=verified",
        "--plan",
        "backup.yaml",
        "--identity-file",
        lab.identity,
    )
    (tmp_path / "store").mkdir(mode=0o700)
    backup["spec"]["store"] = {"url": f"file://{tmp_path}/store"}
    (tmp_path / "backup.yaml").write_text(yaml.safe_dump(backup))
    runbook("snapshot", "follow", "backup.yaml", "--once")
    assert list((tmp_path / "store").iterdir())
    runbook("adopt", "--host", "cp2")
    runbook("resume")  # an adopted run is verified again
    runbook("finish", "--yes")
