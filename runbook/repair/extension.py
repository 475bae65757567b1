"""What a repair adds to the flow of a run: its procedure and its words."""

from collections.abc import Mapping, Sequence
from typing import Any, override

from runbook.engine.runs import migrations
from runbook.operate.extension import RepairExtension, Wording
from runbook.plan.procedure import Procedure
from runbook.plan.repair import Repair
from runbook.repair import sequence
from runbook.repair.migrations import with_restarts_last

REPAIR_WORDING = Wording(
    purpose="repair etcd",
    doing="repairing",
    done="repaired",
    while_preparing="nothing is stopped yet",
    while_verifying="the repaired hosts are checked",
    success="the cluster is repaired and verified",
    undone="the repair was rolled back, apart from any steps that cannot be undone",
)


class Repairs(RepairExtension):
    """Fixes a member, a certificate, an address or a manifest."""

    @override
    def choose_wording(self, entries: Sequence[Repair]) -> Wording:
        return REPAIR_WORDING

    @override
    def build_procedure(self, entries: Sequence[Repair], nodes: Sequence[str], *, stacked: bool) -> Procedure:
        return sequence.build_procedure(entries, nodes, stacked=stacked)

    @override
    def adapt_to_run(self, procedure: Procedure, header: Mapping[str, Any]) -> Procedure:
        return with_restarts_last(procedure) if migrations.renews_before_any_restart(header) else procedure


EXTENSION = Repairs()
