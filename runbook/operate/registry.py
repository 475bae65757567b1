"""Find the procedure and the extension of a plan, or of a run.

Only the usual restore is imported with this module: `status` and `report` need no procedure but that of their run.
"""

from collections.abc import Collection, Iterable, Mapping
from functools import cache
from pkgutil import resolve_name
from typing import Any

from runbook.base.errors import UsageError
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.extension import Extension, RepairExtension, Wording
from runbook.plan.check import Check, CheckList
from runbook.plan.custom_step import list_custom_steps, parse_listed_steps
from runbook.plan.edits import PROTECTS
from runbook.plan.plan import Plan, RestorePlan
from runbook.plan.procedure import Procedure
from runbook.plan.repair import Repair
from runbook.plan.repairs import RevertManifests, Undelete, repairs_in_header
from runbook.restore.custom_steps import with_custom_steps
from runbook.restore.procedure import FRESH_HOSTS_NAME, NEW_ADDRESSES_NAME, PROCEDURE, WITH_UNITS
from runbook.restore.steps.protect import with_edit_steps
lazy from runbook.restore.fresh_hosts.procedure import ON_FRESH_HOSTS
lazy from runbook.restore.moving.procedure import AT_NEW_ADDRESSES

RESTORE = PROCEDURE
_REPAIR_EXTENSION = "runbook.repair.extension:EXTENSION"
_REVERT_EXTENSION = "runbook.revert.extension:EXTENSION"
"""These two are loaded by name, because their packages build on the flow."""


def extension_of(plan: Plan) -> Extension:
    """Return what this plan's operation adds to the flow."""
    return _extension_of_entries(plan.repair) if plan.repair else Extension()


def extension_of_run(history: RunHistory) -> Extension:
    """Return what this run's operation adds to the flow."""
    return _extension_of_entries(history.repairs) if history.repairs else Extension()


def wording_of(entries: tuple[Repair, ...]) -> Wording:
    """Return the words for a plan with these entries in ``spec.repair``."""
    return _extension_of_entries(entries).choose_wording(entries)


def procedure_for_plan(plan: Plan, absent: Collection[str] = ()) -> Procedure:
    """Return the procedure for a new run of this plan. An existing run keeps the procedure that its journal names."""
    present = tuple(node.name for node in plan.nodes if node.name not in absent)
    if plan.readdress:
        restore = _restore_named(NEW_ADDRESSES_NAME)
    elif plan.fresh_hosts:
        restore = _restore_named(FRESH_HOSTS_NAME)
    elif plan.runs_as.etcd_unit:
        restore = WITH_UNITS
    else:
        restore = RESTORE
    if plan.steps:
        restore = with_custom_steps(restore, list_custom_steps(plan.steps))
    if isinstance(plan, RestorePlan) and plan.protect:
        restore = with_edit_steps(restore)
    return _repair_procedure(plan.repair, present, plan.is_stacked) if plan.repair else restore


def procedure_of_run(header: Mapping[str, Any]) -> Procedure:
    """Return the procedure that the first line of a journal names; a restore's if it names none. Raises UsageError."""
    repairs = repairs_in_header(header)
    restore = _restore_named(header.get("procedure"))
    if custom_steps := parse_listed_steps(header):
        restore = with_custom_steps(restore, custom_steps)
    if header.get(PROTECTS):
        restore = with_edit_steps(restore)
    stacked = not (header.get("api_hosts") or header.get("etcd_unit"))
    procedure = _repair_procedure(repairs, tuple(header.get("nodes", ())), stacked) if repairs else restore
    if (name := str(header.get("procedure", procedure.name))) != procedure.name:
        raise UsageError(
            f"this version of runbook does not know the procedure {name!r} of the run, only {procedure.name}",
            reference="other-version",
            facts="this command changed nothing on any host",
            meaning="another version of runbook started the run",
            next=("runbook runs",),
        )
    return _extension_of_entries(repairs).adapt_to_run(procedure, header) if repairs else procedure


def sample_procedures() -> tuple[Procedure, ...]:
    """Return procedures that together have all checks. That of a repair has only the steps that all repairs share."""
    return (
        RESTORE,
        _repair_procedure((), ()),
        _restore_named(FRESH_HOSTS_NAME),
        _repair_procedure((Undelete("OBJECT", via="NODE"),), ()),
        _repair_procedure((RevertManifests("NODE"),), ()),
    )


@cache
def known_checks() -> Mapping[str, Check]:
    """Return the checks of all operations, by ID."""
    return _checks_of(checks for procedure in sample_procedures() for checks in procedure.check_lists)


def find_check(check_id: str, likely: Procedure = RESTORE) -> Check | None:
    """Return the check with this ID. Other operations are imported only if the ``likely`` procedure lacks it."""
    return _checks_of(likely.check_lists).get(check_id) or known_checks().get(check_id)


def _checks_of(check_lists: Iterable[CheckList]) -> dict[str, Check]:
    return {check.id(): check for checks in check_lists for check in checks}


def _restore_named(name: object) -> Procedure:
    """Return the restore with this name; the usual one for any other name."""
    if name == FRESH_HOSTS_NAME:
        return ON_FRESH_HOSTS
    if name == NEW_ADDRESSES_NAME:
        return AT_NEW_ADDRESSES
    return WITH_UNITS if name == WITH_UNITS.name else RESTORE


@cache
def _repair_procedure(repairs: tuple[Repair, ...], nodes: tuple[str, ...], stacked: bool = True) -> Procedure:
    return _extension_of_entries(repairs).build_procedure(repairs, nodes, stacked=stacked)


def _extension_of_entries(entries: tuple[Repair, ...]) -> RepairExtension:
    brings_objects_back = any(isinstance(entry, Undelete) for entry in entries)
    extension: RepairExtension = resolve_name(_REVERT_EXTENSION if brings_objects_back else _REPAIR_EXTENSION)
    return extension
