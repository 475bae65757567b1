"""Work for a person: what to look at where the evidence supports no way. Pure."""

from __future__ import annotations

from collections.abc import Iterator

from runbook.base.errors import NextStep
from runbook.checks.commands import ssh_command
from runbook.triage.decision import to_investigate
from runbook.triage.facts import KUBELET, Cluster
from runbook.triage.host_state import OWN


def by_hand(work: str) -> NextStep:
    """Return a step that has no command."""
    return NextStep("", work)


def investigation(c: Cluster) -> Iterator[NextStep]:
    """Yield the commands that show the logs, and the remedies."""
    if c.disputed:
        yield by_hand("replace and restart no member; name every host with --host, so that a majority can be compared")
        yield by_hand("otherwise save a snapshot of each member, and compare them with `runbook snapshot diff`")
    for found in to_investigate(c):
        m = found.member
        if found.log == KUBELET:
            yield NextStep(
                ssh_command(m.node, "journalctl", "-u", KUBELET, "-n", "50", "--no-pager"), "shows the kubelet's log"
            )
        elif found.log and (unit := m.unit_of(found.log)):
            words = ("journalctl", "-u", unit, "-n", "200", "--no-pager")
            yield NextStep(ssh_command(m.node, *words), f"shows the log of {found.log} on {m.name}")
        elif found.log:
            log = f'crictl ps -a -q {OWN} --name "^{found.log}$" | head -n 1 | xargs -r crictl logs --tail 200'
            yield NextStep(ssh_command(m.node, "sh", "-c", log), f"shows the log of {found.log} on {m.name}")
        yield by_hand(found.remedy)
