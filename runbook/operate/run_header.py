"""The first line of a run's journal, which pins all that was approved."""

from typing import Any

from runbook import __version__
from runbook.base.plain_data import to_plain
from runbook.engine.runs import program_source
from runbook.engine.runs.run_history import (
    EXCLUDED_NODES_FIELD,
    IGNORED_CHECKS,
    OWN_STORE,
    RECOVERED,
    SNAPSHOT_GIVEN,
    SNAPSHOT_OPTION,
    SNAPSHOT_STAMP,
    STORE_SNAPSHOT_URL_FIELD,
)
from runbook.operate.journalled_stakes import ACCEPTED_STAKES_KEY
from runbook.operate.planning import digest
from runbook.operate.planning.prepare import PreparedRun
from runbook.plan.edits import PROTECTS
from runbook.plan.plan import Plan, RestorePlan
from runbook.plan.plan_digest import plan_digest
from runbook.plan.procedure import IDLE_STEPS, Procedure
from runbook.plan.repairs import repairs_for_journal
from runbook.plan.stakes import Stakes
from runbook.plan.step import RunInputs


def build_header(
    prepared: PreparedRun, plan: Plan, inputs: RunInputs, preview_digest: str | None, accepted: Stakes | None
) -> dict[str, object]:
    """Return the line's fields. ``plan`` is the prepared one, with its snapshot or objects on this machine.

    Without a digest, the first checks have yet to read the snapshot. The line then has "" for the unknown values.
    """
    header: dict[str, object] = {
        "plan": plan.name,
        "plan_file": str(plan.file.absolute()),
        "plan_base": str(plan.directory.absolute()),
        "procedure": prepared.procedure.name,
        "plan_digest": plan_digest(plan),
        "plan_sha256": plan.text_sha256,
        "ticket": plan.ticket,
        **_snapshot_fields(plan),
        "snapshot_sha256": "" if preview_digest is None else inputs.sha256,
        "etcdctl_sha256": inputs.etcdctl_sha256,
        "etcdutl_sha256": inputs.etcdutl_sha256,
        "crictl_sha256": inputs.crictl_sha256,
        "gathers_tools": inputs.gathers_tools,
        "records_nodes": inputs.records_nodes,
        "preview_digest": preview_digest or "",
        **describe_this_build(prepared.plan, prepared.procedure),
        "holder": inputs.user_at_machine,
        **_host_fields(plan),
        **prepared.step_options.header_fields(plan),
    }
    if inputs.ignored_checks:
        header[IGNORED_CHECKS] = list(inputs.ignored_checks)
    if idle_steps := prepared.procedure.list_idle_steps(plan):
        header[IDLE_STEPS] = idle_steps
    if accepted:
        header[ACCEPTED_STAKES_KEY] = accepted.to_stored()
    if plan.repair:
        header["repair"] = repairs_for_journal(plan.repair)
        header["nodes"] = [node.name for node in plan.nodes if node.name not in inputs.absent]
        header[EXCLUDED_NODES_FIELD] = list(inputs.absent)
    return header


def describe_this_build(plan: Plan, procedure: Procedure) -> dict[str, Any]:
    """Return the fields that identify this program, and the steps that it has for the plan."""
    steps_digest = digest.steps_digest(plan, procedure)
    return {"version": __version__, "installed": program_source.origin(), "steps_digest": steps_digest}


def _host_fields(plan: Plan) -> dict[str, object]:
    fields: dict[str, object] = {"nodes": [node.name for node in plan.nodes]}
    if plan.api_only_hosts:
        fields["api_hosts"] = [node.name for node in plan.api_only_hosts]
    if plan.runs_as.etcd_unit:
        fields["etcd_unit"] = plan.runs_as.etcd_unit
        fields["etcd_only"] = [node.name for node in plan.members if not node.is_api_host]
    if plan.fresh_hosts:
        fields["fresh_hosts"] = True
    fields["workers"] = [worker.name for worker in plan.workers]
    return fields


def _snapshot_fields(plan: Plan) -> dict[str, object]:
    """Return the fields of the journal's first line that describe the snapshot.

    The field ``snapshot`` is always present, and is empty for a repair.
    """
    if not isinstance(plan, RestorePlan):
        return {"snapshot": ""}
    fields: dict[str, object] = {"snapshot": plan.snapshot.source}
    if plan.protect:
        fields[PROTECTS] = True
    if plan.snapshot_option:
        fields[SNAPSHOT_GIVEN] = True
        fields[SNAPSHOT_OPTION] = plan.snapshot_option
    if plan.own_store:
        fields[OWN_STORE] = to_plain(plan.own_store)
    if plan.snapshot.store:
        fields[STORE_SNAPSHOT_URL_FIELD] = plan.snapshot.display_name
    if plan.snapshot.stamp:
        fields[SNAPSHOT_STAMP] = plan.snapshot.stamp
    if plan.snapshot.recovery_report:
        fields[RECOVERED] = plan.snapshot.recovery_report.for_journal()
    return fields
