"""What a repair adds to the flow of a run: only its procedure."""

from collections.abc import Mapping, Sequence
from typing import Any, override

from runbook.engine.runs import migrations
from runbook.operate.extension import RepairExtension
from runbook.plan.procedure import Procedure
from runbook.plan.repair import Repair
from runbook.repair import sequence
from runbook.repair.migrations import with_restarts_last


class Repairs(RepairExtension):
    """Fixes a member, a certificate, an address or a manifest."""

    @override
    def build_procedure(self, entries: Sequence[Repair], nodes: Sequence[str], *, stacked: bool) -> Procedure:
        return sequence.build_procedure(entries, nodes, stacked=stacked)

    @override
    def adapt_to_run(self, procedure: Procedure, header: Mapping[str, Any]) -> Procedure:
        return with_restarts_last(procedure) if migrations.renews_before_any_restart(header) else procedure


EXTENSION = Repairs()
