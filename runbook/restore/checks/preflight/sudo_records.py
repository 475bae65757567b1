"""Check whether sudo keeps a copy of what a run sends and fetches."""

from collections.abc import Iterator

from runbook.hosts import sudo_records
from runbook.plan.check import Answers, Check
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs


class SudoRecords(Check, id="SudoRecords"):
    """The cluster's Secrets do not end up in sudo's session logs."""

    advice = "Install OpenSSL 1.1.1 or later on the host, so that it can encrypt what sudo records."
    severity = Severity.WARNS

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Warn of the nodes on which sudo records sessions, and which cannot encrypt them.

        The sessions of the other checks have shown that. Workers get no data, so they do not count.
        """
        exposed = sudo_records.find_exposed(plan.nodes)
        for name in exposed:
            yield self.warns(name, sudo_records.describe_exposure([name]), sudo_records.REMEDY)
        if not exposed:
            yield self.ok("", "runbook saw no sign that sudo records unencrypted data")
