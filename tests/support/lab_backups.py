"""Look for what `runbook snapshot save` has left on a lab's hosts."""

from runbook.lab import Lab
from tests.support.patience import eventually

WORKSPACE = "/var/lib/etcd-runbook/snapshots"


def list_left_on_hosts(lab: Lab) -> dict[str, list[str]]:
    """What lies where snapshots are taken: nothing, not even the directory, unless one is being taken."""
    text = f"ls -A {WORKSPACE} 2>/dev/null && echo ."
    return {host.name: lab.exec(host.name, ["sh", "-c", text]).stdout.split() for host in lab.nodes}


def assert_nothing_left_on_hosts(lab: Lab) -> None:
    eventually("nothing is left", lambda: not any(list_left_on_hosts(lab).values()), within=20)
    saving = ["pgrep", "-f", "snapshot save"]
    eventually("nothing saves", lambda: not any(lab.exec(h.name, saving).stdout for h in lab.nodes), 20)
