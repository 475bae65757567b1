"""Check whether sudo keeps a copy of what a run sends and fetches."""

from __future__ import annotations

from collections.abc import Iterator

from runbook.hosts import sudo_records
from runbook.model.check import Answers, Check
from runbook.model.finding import Finding, Severity
from runbook.model.plan import Plan
from runbook.model.step import RunInputs


class SudoRecords(Check, id="SudoRecords"):
    """The cluster's Secrets do not end up in sudo's session logs."""

    advice = "Exempt the login from `log_input` and `log_output`, or log in as root."
    severity = Severity.WARNS

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Warn of the nodes on which sudo records sessions.

        The sessions of the other checks have shown that. Workers get no data, so they do not count.
        """
        users = {
            node.name: user for node in plan.nodes if (user := sudo_records.recorded_user(node.host, node.ssh.port))
        }
        for name, user in users.items():
            saw = f"sudo records the sessions of {user}: {sudo_records.DANGER}"
            yield self.warns(name, saw, sudo_records.describe_remedy(user))
        if not users:
            yield self.ok("", "runbook saw no sign that sudo records its sessions")
