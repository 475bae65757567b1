"""See which data each member has, without reading it. The last look compares that with what was seen earlier."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.control_plane.checks.facts.cluster import STATUS, member_statuses
from runbook.control_plane.checks.surveyed import Surveyed
from runbook.hosts.commands import is_member, read_only_script
from runbook.plan.check import Answers, hosts_that_answered
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Plan
from runbook.plan.stakes import DataState, ServiceLevel, Stakes
from runbook.plan.step import Command, RunInputs, Target
from runbook.restore.checks.preflight.rollback_requirements import IDENTITY_SCRIPT, identify_data


class DataInPlace(Surveyed, id="DataInPlace"):
    """Which data each member has, and whether etcd serves it."""

    advice = "No action is needed. If this changes, runbook reads the data again before it modifies anything."
    severity = Severity.WARNS
    skip_on_catch_up = True
    collectors = (STATUS,)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for the identity of the data's directory and files."""
        if not is_member(target):
            return ()
        paths = target.node.paths
        return [read_only_script(IDENTITY_SCRIPT, paths.data_dir, paths.wal_dir)]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Yield one finding with the stakes. Data that exists counts as readable, because nothing was read."""
        old_data = {}
        for node, (identity,) in hosts_that_answered(answers, plan.members):
            if identity.ok:
                old_data[node.name] = identify_data(identity, DataState.READABLE if identity.out else DataState.NONE)
        has_leader = any(status.leader for status in member_statuses(answers).values())
        stakes = Stakes(service=ServiceLevel.ETCD if has_leader else ServiceLevel.DOWN, old_data=old_data)
        yield replace(self.ok("", "the members' data was identified"), stakes=stakes)
