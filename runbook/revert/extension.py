"""What an undelete or a revert adds to the flow of a run."""

import hashlib
import json
import sys
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, override

from runbook.engine.runs import migrations
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.extension import RepairExtension, Wording
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan
from runbook.plan.procedure import Procedure
from runbook.plan.repair import Repair
from runbook.plan.repairs import Revert
from runbook.plan.step import RunInputs
from runbook.plan.transport import Hosts
from runbook.repair.extension import REPAIR_WORDING
from runbook.revert import sequence, steps
from runbook.revert.parcel import parcel
from runbook.revert.view import result

# `status` and `report` need only the procedure.
lazy from runbook.revert.checks.beforehand import NOTHING_TO_UNDELETE
lazy from runbook.revert.preparation import deleted_copies, deleted_objects
lazy from runbook.revert.view import question, reverted_fields

_REVERT_WORDING = Wording(
    purpose="revert objects",
    doing="reverting",
    done="reverted",
    while_preparing="no object is changed yet",
    while_verifying="the objects and their workloads are checked",
    success="the objects are reverted and verified",
    undone="the revert was rolled back",
)


class Reverts(RepairExtension):
    """Reads the objects before anything else, and keeps track of their saved copies."""

    reads_source_first = True
    has_brief_progress = True
    state_result = staticmethod(result.state_result)
    list_tasks = staticmethod(result.list_tasks)
    format_remainder = staticmethod(result.format_remainder)
    describe_work = staticmethod(result.describe_work)
    list_objects = staticmethod(result.list_objects)

    @override
    def choose_wording(self, entries: Sequence[Repair]) -> Wording:
        return _REVERT_WORDING if isinstance(entries[0], Revert) else REPAIR_WORDING

    @override
    def build_procedure(self, entries: Sequence[Repair], nodes: Sequence[str], *, stacked: bool) -> Procedure:
        return replace(sequence.build_procedure(entries), past_participle=self.choose_wording(entries).done)

    @override
    def adapt_to_run(self, procedure: Procedure, header: Mapping[str, Any]) -> Procedure:
        if migrations.reverts_without_deleting_pods(header):
            return steps.without_pod_deletion(procedure)
        return procedure

    @override
    def complete_plan(self, plan: Plan, *, is_dry_run: bool = False) -> Plan:
        return deleted_objects.capture_deleted_objects(plan, sys.stderr, save_copies=not is_dry_run)

    @override
    def hash_content(self, plan: Plan) -> str:
        return _hash_deleted_objects(plan.deleted_objects) if plan.deleted_objects else ""

    @override
    def format_changes(self, plan: Plan) -> list[str]:
        return reverted_fields.format_differences(plan) if plan.deleted_objects else []

    @override
    def format_dry_run(self, plan: Plan, inputs: RunInputs, findings: Sequence[Finding], verdict: str) -> list[str]:
        return question.format_stakes(plan, inputs, findings, verdict)

    @override
    def format_question(self, plan: Plan, inputs: RunInputs, findings: Sequence[Finding]) -> str:
        return question.format_question(plan, inputs, findings)

    @override
    def end_without_run(self, plan: Plan, findings: Sequence[Finding]) -> str:
        if not any(finding.has_mark(NOTHING_TO_UNDELETE) for finding in findings):
            return ""
        explanation = result.describe_nothing_to_do(plan, findings)
        return "\n".join([explanation, *deleted_copies.release_copies_without_run(findings)])

    @override
    def complete_plan_for_resume(self, plan: Plan, history: RunHistory) -> Plan:
        return deleted_objects.capture_for_resume(plan, history, sys.stderr)

    @override
    def record_outcome(self, plan: Plan, history: RunHistory) -> None:
        deleted_copies.record_run_outcome(plan, history)

    @override
    def prepare_finish(self, plan: Plan, inputs: RunInputs, history: RunHistory, hosts: Hosts) -> None:
        deleted_copies.record_restored_objects(plan, inputs, history, hosts)

    @override
    def release_copies(self, plan: Plan, history: RunHistory) -> Iterable[str]:
        return deleted_copies.release_copies(plan, history)


def _hash_deleted_objects(packed: bytes) -> str:
    """Return a SHA-256 of the identities and contents of the packed objects.

    A hash of the file itself would not be stable, because the file's notes say when it was made.
    """
    whole_items = (*parcel.read_items(packed), *parcel.read_removed_items(packed))
    objects = {item.script_name: (item.uid, item.digests, item.annotations) for item in whole_items}
    for item in parcel.read_changed_items(packed):
        objects[item.script_name] = (item.uid, {item.change: item.content}, item.replaced_content)
    return hashlib.sha256(json.dumps(objects, sort_keys=True).encode()).hexdigest()


EXTENSION = Reverts()
