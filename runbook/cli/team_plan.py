"""The team's restore plan, for the commands that take their hosts, logins and backups from it."""

import contextlib
import os
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import click

from runbook.base.text import visible
from runbook.hosts.connecting import require_local_node_is_here
from runbook.plan.file import load as planfile
from runbook.plan.file.problems import PlanErrors
from runbook.plan.login_options import LoginOptions
from runbook.plan.plan import RestorePlan
lazy from runbook.operate.selection.plan_handle import load_handle
lazy from runbook.triage.plan_writing.init import InitRequest
lazy from runbook.triage.plan_writing.origin import OriginPlan

PLAN_VARIABLE = "RUNBOOK_PLAN"


def find_team_plan(typed_plan: Path | None, hosts: Sequence[str]) -> Path | None:
    """Return the typed plan. If neither a plan nor a host was typed, return the plan that the environment names."""
    name = os.environ.get(PLAN_VARIABLE)
    if typed_plan or hosts or not name:
        return typed_plan
    click.echo(visible(f"Using the plan {name}, from {PLAN_VARIABLE}."), err=True)
    return Path(name).expanduser()


def with_team_plan(request: InitRequest, file: Path, typed_login: LoginOptions) -> InitRequest:
    """Fill in from the plan what was not typed. Raises PlanErrors, and Refused if it is only for another machine."""
    origin = OriginPlan.from_plan(_load_restore_plan(file), typed_login, request.snapshot)
    require_local_node_is_here(origin.plan)
    return replace(
        request,
        hosts=origin.list_hosts(request.hosts),
        ssh=origin.login,
        # An undelete needs a backup only if etcd's own history lacks the object.
        snapshot=origin.typed_snapshot if request.is_for_undelete else origin.typed_snapshot or origin.backups,
        tools=request.tools or str(origin.plan.tools.upload or ""),
        origin=origin,
    )


def _load_restore_plan(file: Path) -> RestorePlan:
    """Load a restore plan, whose source need not exist and may be left to ``--snapshot``.

    Raises PlanErrors, also for a plan of another kind.
    """
    try:
        return planfile.load(file).as_restore
    except PlanErrors:
        with contextlib.suppress(PlanErrors):
            if isinstance(plan := load_handle(file), RestorePlan):
                return plan
        raise
