"""Kill a release during an operation, and check that the cluster is whole afterwards."""

from tests.lab.repair_runs import members
from tests.support.driver.witness import takes_writes

FILES = "find /etc/kubernetes /etc/systemd/system -type f -exec cksum {} + | sort"


def kill_after(at, release, file, step):
    at.killed(release, ("run", file, "--yes"), {"event": "step", "step": step, "to": "DONE"})


def assert_whole(at):
    at.lab.wait_healthy(180)
    for node in at.lab.nodes:
        takes_writes(at, node.name)
    at.assert_old(at.least)
    assert {name for name, member in members(at).items() if not member.get("isLearner")} == {"m1", "m2", "m3"}


def certificate(at, host):
    """Return the serial number of the API server's certificate. Fails unless the server presents the one on disk."""
    served = at.sh(host, f"openssl s_client -connect {at.lab.host(host).ip}:6443 | openssl x509 -noout -serial")
    assert served == at.sh(host, "openssl x509 -noout -serial -in /etc/kubernetes/pki/apiserver.crt")
    return served
