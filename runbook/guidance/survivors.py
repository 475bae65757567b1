"""The way out if most control planes are gone before a run has started."""

from __future__ import annotations

from collections.abc import Sequence

from runbook.base.errors import NextStep
from runbook.checks.preflight.snapshot_integrity import NEWEST, save_there
from runbook.model.command_lines import on_survivors
from runbook.model.plan import Node, Plan
from runbook.model.step import RunInputs, Target


def save_and_restore(plan: Plan, left: Sequence[Node]) -> tuple[NextStep, ...]:
    """Return the commands that save a survivor's data, and then restore on the survivors alone."""
    name = left[0].name
    *copy, save = save_there(Target(plan, RunInputs(), left[0]))
    note = (
        f"if etcd still runs on {name}: saves its data, which is usually newer than your snapshot; "
        f"to restore that, use --snapshot host://{name}{NEWEST} below; delete the file after the restore"
    )
    return (
        *(NextStep(line, f"copies etcdctl to {name}") for line in copy),
        NextStep(save, note),
        *on_survivors(plan, left),
    )
