"""Load plan files: parse the YAML, check it, and build a :class:`runbook.model.plan.Plan`.

All errors are reported at once, each with line and column. ``load`` returns the plan, ``validate`` only the problems;
``load_backup`` loads a :class:`runbook.model.backup_plan.Backup`. They open no connection
and do not check whether the snapshot exists. Only ``validate(…, here=True)`` reads more than the plan file.
"""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

from runbook.base.files import decoded
from runbook.model.backup_plan import Backup
from runbook.model.drill_plan import Drill
from runbook.model.fleet_plan import Inventory
from runbook.model.plan import Plan
from runbook.planfile import (
    backup,
    blanks,
    destinations,
    drill,
    fleet,
    layout,
    moments,
    repair,
    snapshot_option,
    webhooks,
)
from runbook.planfile.builder import build
from runbook.planfile.kind import kind_of
from runbook.planfile.pinned import pinned_differences as pinned_differences
from runbook.planfile.problems import PlanErrors as PlanErrors
from runbook.planfile.problems import Problem, file_name, in_order, written
from runbook.planfile.rules import View, errors, host_errors, signer_errors, warn_placeholders, warnings
from runbook.planfile.schema import BACKUP, DRILL, FLEET, REPAIR, RESTORE, faults, validator
from runbook.planfile.writer import without_notes
from runbook.planfile.yaml_tree import MAX_BYTES, Fault, Spot, Unreadable, odd_spaces, parse, position


def load(path: Path, *, base: Path | None = None, repairs: bool = False) -> Plan:
    """Load the restore plan in a file; warnings are dropped.

    Args:
        path: the plan file.
        base: the directory for relative paths in the plan, by default that of the plan file. Only the plan of a run
            that has started has it: its copy needs the directory of the original file. Such a plan is not refused for
            what depends on this machine, such as its time zone.
        repairs: the plan may be a repair too, as that of a run that has started always may.

    Raises:
        PlanErrors: the plan is invalid or cannot be read; has all errors.
    """
    return load_with_warnings(path, base=base, repairs=repairs)[0]


def load_with_warnings(
    path: Path, *, base: Path | None = None, repairs: bool = False, snapshot: str = ""
) -> tuple[Plan, tuple[Problem, ...]]:
    """Load a restore plan like ``load``, and return its warnings too, in file order.

    ``snapshot`` replaces ``spec.snapshot.from``, also in the plan's text. Problems keep their places in the file.
    """
    data = _bytes(path)
    if not snapshot:
        return read(data, path, base=base, repairs=repairs)
    values, hints = _checked(data, path, RESTORE, REPAIR, started=base is not None, snapshot=snapshot)
    plan = build(values, path, snapshot_option.text_with(data, snapshot), (base or path.parent).absolute())
    return replace(plan, snapshot_option=snapshot), hints


def load_backup(path: Path) -> tuple[Backup, tuple[Problem, ...]]:
    """Load the backup plan in a file, and return its warnings too. Raises PlanErrors like ``load``."""
    return read_backup(_bytes(path), path)


def read_backup(data: bytes, file: Path) -> tuple[Backup, tuple[Problem, ...]]:
    """Build a backup plan from the file's bytes, and return its warnings too. Raises PlanErrors like ``load``."""
    values, hints = _checked(data, file, BACKUP)
    return backup.build(values, file, data, file.parent.absolute()), hints


def load_hosts(path: Path) -> Plan:
    """Load the hosts of a restore, repair or backup plan. Raises PlanErrors like ``load``."""
    return load_backup(path)[0].hosts if is_backup(path) else load(path, repairs=True)


def is_backup(path: Path) -> bool:
    """Return True if the file has a backup plan. Raises PlanErrors like ``load``."""
    return bool(_checked(_bytes(path), path)[0]["kind"] == BACKUP)


def load_drill(path: Path) -> tuple[Drill, tuple[Problem, ...]]:
    """Load the drill plan in a file, and return its warnings too. Raises PlanErrors like ``load``."""
    data = _bytes(path)
    values, hints = _checked(data, path, DRILL)
    return drill.build(values, path, data), hints


def load_fleet(path: Path) -> tuple[Inventory, tuple[Problem, ...]]:
    """Load the inventory in a file, and return its warnings too. Raises PlanErrors like ``load``."""
    data = _bytes(path)
    values, hints = _checked(data, path, FLEET)
    return fleet.build(values, path, data), hints


def validate(path: Path, *, here: bool = False) -> tuple[Problem, ...]:
    """Return errors and warnings of a plan file of any kind, in file order. A valid plan has only warnings.

    ``here``: also check whether this machine has the secrets of the plan's webhooks.
    """
    try:
        data = _bytes(path)
        values, hints = _checked(data, path)
    except PlanErrors as e:
        return in_order((*e.problems, *e.warnings))
    return in_order((*hints, *(webhooks.problems(values, data, path) if here else ())))


def read(
    data: bytes, file: Path, *, base: Path | None = None, repairs: bool = False
) -> tuple[Plan, tuple[Problem, ...]]:
    """Build a restore plan from the file's bytes, and return its warnings too.

    ``file`` is the name in messages; relative paths start from ``base``, by default the directory of ``file``.

    Raises:
        PlanErrors: as ``load``; has the ``warnings`` too.
    """
    wanted = (RESTORE, REPAIR) if repairs or base else (RESTORE,)
    values, hints = _checked(data, file, *wanted, started=base is not None)
    return build(values, file, data, (base or file.parent).absolute()), hints


def has_valid_hosts(spec: dict[str, Any]) -> bool:
    """Return True if these values describe hosts well enough to look at them."""
    values = {"spec": without_notes(spec)}
    if any(len(error.absolute_path) > 1 for error in validator(RESTORE).iter_errors(values)):  # the rest is missing
        return False
    view = View(values, ())
    return not [*host_errors(view), *layout.errors(view)]


def _checked(
    data: bytes, file: Path, *wanted: str, started: bool = False, snapshot: str = ""
) -> tuple[dict[str, Any], tuple[Problem, ...]]:
    """Return a plan's checked values and its warnings. ``wanted`` are the kinds; none for any. Raises PlanErrors."""
    try:
        return _judged(data, file, wanted, started, snapshot)
    except PlanErrors:
        if not (odd := odd_spaces(data)):
            raise
    # One such character causes errors anywhere, so the others are those of the text as it looks.
    problems = [_problem(file, Fault(Spot(odd.lines[0], odd.column), (), odd.message))]
    try:
        _judged(blanks.with_spaces(decoded(data)).encode(), file, wanted, started, snapshot)
    except PlanErrors as others:
        problems += [problem for problem in others.problems if problem.line not in odd.lines]
    raise PlanErrors(problems)


def _judged(
    data: bytes, file: Path, wanted: tuple[str, ...], started: bool, snapshot: str
) -> tuple[dict[str, Any], tuple[Problem, ...]]:
    try:
        tree, broken = parse(data)
    except Unreadable as e:
        raise PlanErrors([_problem(file, e.fault)]) from None
    kind = kind_of(tree, wanted)
    if isinstance(kind, Fault):
        raise PlanErrors([_problem(file, f) for f in (*broken, kind)])
    if snapshot and kind == RESTORE:
        snapshot_option.put(tree, snapshot)
    elif snapshot:
        broken.append(
            Fault(position(tree, ("kind",)), ("kind",), f"found {kind}, but --snapshot is only for {RESTORE}")
        )
    broken += destinations.split(tree)
    moments.fix(tree, started=started)
    values, shapeless = faults(tree, kind)
    found = broken + shapeless
    view = View(values, [f.where for f in found if f.where])
    others = {
        REPAIR: (repair.errors, repair.warnings),
        BACKUP: (backup.errors, backup.warnings),
        DRILL: (drill.errors, drill.warnings),
        FLEET: (fleet.errors, fleet.warnings),
    }
    judges = others.get(kind, (errors, warnings))
    wrong, odd = ([Fault(position(tree, where), where, says) for where, says in judge(view)] for judge in judges)
    found += wrong
    if kind in (RESTORE, REPAIR):
        found += [Fault(position(tree, where), where, says) for where, says in layout.errors(view)]
        odd += [Fault(position(tree, where), where, says) for where, says in warn_placeholders(view)]
    if kind in (RESTORE, DRILL):
        found += [Fault(position(tree, where), where, says) for where, says in signer_errors(view)]
    if kind == RESTORE and not started:
        found += [Fault(position(tree, where), where, says) for where, says in moments.errors(view)]
        odd += [Fault(position(tree, where), where, says) for where, says in moments.warnings(view)]
    hints = in_order(_problem(file, hint, warning=True) for hint in odd)
    if found:
        raise PlanErrors((_problem(file, fault) for fault in found), hints)
    return values, hints


def _problem(file: Path, fault: Fault, warning: bool = False) -> Problem:
    return Problem(file_name(file), fault.at.line, fault.at.column, written(fault.where), fault.message, warning)


def _bytes(path: Path) -> bytes:
    """Read the file, at most one byte more than a plan may have. Raises PlanErrors."""
    try:
        with path.open("rb") as file:
            return file.read(MAX_BYTES + 1)
    except IsADirectoryError:
        message = "this is a directory; give the path of a plan file"
    except FileNotFoundError:
        message = "there is no such file"
    except PermissionError:
        message = "you have no permission to read this file"
    except (OSError, ValueError) as e:
        message = f"the file cannot be read: {e.strerror if isinstance(e, OSError) else e}"
    raise PlanErrors([_problem(path, Fault(Spot(), (), message))])
