"""What does not come up after a restore tells why, in the message of the halt: etcd and the API server, on the lab."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.lab.conftest import NAME
from tests.lab.messages import mentions
from tests.lab.restore.rig import sh
from tests.support.driver.lab import LabDriver
from tests.support.journal_commands import ends

pytestmark = pytest.mark.lab

PKI = "/etc/kubernetes/pki"
FORGET = "crictl rm $(crictl ps -a -q --state exited --label io.kubernetes.container.name=etcd)"


@pytest.fixture(scope="module")
def node() -> Iterator[Lab]:
    """A lab of one node."""
    lab = Lab.up(f"{NAME}-words", nodes=1)
    try:
        lab.fill(objects=10)
        yield lab
    finally:
        lab.down()


@pytest.fixture
def responder(node: Lab, tmp_path: Path) -> LabDriver:
    """A snapshot, and a plan with little patience."""
    responder = LabDriver(node, tmp_path)
    responder.take_snapshot()
    responder.write_plan(timeouts={"quorum": "15s", "apiServer": "15s"})
    return responder


def halted(responder: LabDriver, container: str) -> str:
    """What a resume says, that halts; what it says of a container's end stands in the journal too."""
    run = responder.lines()[0]["run"]
    told = responder.runbook("resume", run, code=4).stderr
    ended = re.search(rf" {container} [^;:]*exit code \d+", told)
    assert ended, told
    assert any(ended[0] in str(line.get("saw")) for line in responder.lines())
    assert ended[0] in str(responder.status()["hosts"])
    return told


def test_an_etcd_in_a_crash_loop_and_then_an_api_server(responder: LabDriver) -> None:
    """A certificate of etcd's that went away after the checks, and once it is back, one of the API server's."""
    responder.kill_at(("run", responder.plan, "--yes"), ends("RestoreAside"))
    sh(responder.lab, "m1", f"mv {PKI}/etcd/peer.crt /root")
    told = halted(responder, "etcd")
    assert mentions(told, ": fatal: ", f"open {PKI}/etcd/peer.crt: no such file or directory")
    assert " restart" in told
    assert "stacktrace" not in told
    # The kubelet waits longer and longer after a container's end, as long as it sees the container.
    sh(responder.lab, "m1", f"mv /root/peer.crt {PKI}/etcd; mv {PKI}/apiserver.crt /root; {FORGET}")
    told = halted(responder, "kube-apiserver")
    assert mentions(told, "kube-apiserver", "apiserver.crt")
    sh(responder.lab, "m1", f"mv /root/apiserver.crt {PKI}")
    responder.runbook("rollback", "--discard-writes")
    assert responder.get("m1", "era") == "lost"
