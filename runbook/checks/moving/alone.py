"""Check that a member which a plan moves alone has no peers."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from runbook.checks.facts.cluster import CLUSTER_VIEW, STATUS
from runbook.checks.facts.host import CONFIG
from runbook.checks.preflight.unlisted_members import Peers
from runbook.cluster.outside_members import Outsider
from runbook.model.finding import Finding, TriageAdvice
from runbook.model.plan import Plan
from runbook.model.step import Result, RunInputs


class MovesAlone(Peers, id="MovesAlone"):
    """A member that moves as the plan's only one has no peers."""

    advice = "Add the other members to `spec.nodes`."
    slow = fetches = False
    collectors = (CONFIG, STATUS, CLUSTER_VIEW)

    def applies(self, plan: Plan) -> bool:
        """With other members in the plan, one of them shows the member list."""
        return bool(plan.readdress) and len(plan.members) == 1

    def look(self, plan: Plan, bound: RunInputs) -> Sequence[Result]:
        """A repair has no snapshot."""
        return ()

    def _of_this_cluster(self, plan: Plan, bound: RunInputs, one: Outsider) -> Iterator[Finding]:
        """Another check looks at the member's own old address. Data may name members that were removed long ago."""
        who = f"the member {one.known.shown} is not in the plan"
        do = TriageAdvice("add it to spec.nodes, or type `runbook triage`", "name its host with --host")
        if plan.move_of(one.known.name):
            return
        if one.may_run:
            yield self.blocks("", f"{who}, but it runs", do)
        else:
            yield self.warns("", f"{who}, and does not answer", f"unless it was removed, {do}")
