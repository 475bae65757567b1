"""Load plan files: parse the YAML, check it, and build a :class:`runbook.plan.plan.Plan`.

All errors are reported at once, each with line and column. ``load`` returns the plan, ``validate`` only the problems;
``load_backup`` loads a :class:`runbook.plan.backup_plan.Backup`. They open no connection and do not check whether the
snapshot exists. Only ``validate(…, check_secrets=True)`` reads more than the plan file.
"""

from collections.abc import Callable, Iterable
from dataclasses import replace
from pathlib import Path
from typing import Any

from runbook.base.files import decode_text
from runbook.plan.backup_plan import Backup
from runbook.plan.chosen_source import keeping_checks
from runbook.plan.drill_plan import Drill
from runbook.plan.file import (
    backup,
    destinations,
    drill,
    fleet,
    point_in_time,
    repair,
    snapshot_option,
    supervisor_rules,
    typography,
    webhooks,
    whitespace,
)
from runbook.plan.file.builder import build, find_directory
from runbook.plan.file.kind import KIND, OtherKind, determine_kind, other_kind_error
from runbook.plan.file.problems import PlanErrors, Problem, file_name, format_key_path, sort_problems
from runbook.plan.file.rules import (
    PathAndMessage,
    PlanView,
    errors,
    host_errors,
    signer_errors,
    warn_placeholders,
    warnings,
)
from runbook.plan.file.schema import (
    BACKUP,
    DRILL,
    FLEET,
    REPAIR,
    RESTORE,
    check_against_schema,
    schema,
    to_json_values,
    validator,
)
from runbook.plan.file.writer import without_comments
from runbook.plan.file.yaml_tree import (
    MAX_BYTES,
    Fault,
    Mapping,
    Position,
    UnreadableYaml,
    find_position,
    find_unusual_spaces_in_file,
    parse,
)
from runbook.plan.fleet_plan import Inventory
from runbook.plan.plan import Plan, StoreLocation


def load(path: Path, *, base: Path | None = None, repairs: bool = False) -> Plan:
    """Load the restore plan in a file; warnings are dropped.

    Args:
        path: the plan file.
        base: the directory for relative paths in the plan, by default ``spec.directory`` or that of the file. Only the
            plan of a run that has started has it: its copy needs the directory of the original. Such a plan is not
            refused for what depends on this machine, such as its time zone.
        repairs: the plan may be a repair too, as that of a run that has started always may.

    Raises:
        PlanErrors: the plan is invalid or cannot be read; has all errors.
    """
    return load_with_warnings(path, base=base, repairs=repairs)[0]


def load_validated_copy(path: Path, *, base: Path) -> Plan:
    """Load a run's copy of a plan that is known to be valid. The validator is slow to import."""
    return read_unchecked(_read_file(path), path, base=base)


def read_unchecked(data: bytes, path: Path, *, base: Path) -> Plan:
    """Build a restore or a repair from text that runbook has written itself, without the schema and the rules."""
    tree, _ = parse(data)
    kind = determine_kind(tree, (RESTORE, REPAIR))
    if isinstance(kind, Fault):
        raise PlanErrors([_to_problem(path, kind)])
    destinations.split_destinations(tree)
    point_in_time.make_times_absolute(tree, started=True)
    return build(to_json_values(tree, schema(kind), kind), path, data, base.absolute())


def load_with_warnings(
    path: Path, *, base: Path | None = None, repairs: bool = False, snapshot: str = "", started: bool = False
) -> tuple[Plan, tuple[Problem, ...]]:
    """Load a restore plan like ``load``, and return its warnings too, in file order.

    ``snapshot`` replaces ``spec.snapshot.from``, also in the plan's text. Problems keep their places in the file.
    ``started``: the file is the responder's own, but is judged like the plan of a run that has started.
    """
    data = _read_file(path)
    if not snapshot:
        return read(data, path, base=base, repairs=repairs, started=started)
    started = started or base is not None
    values, plan_warnings = _validate_plan(data, path, RESTORE, REPAIR, started=started, snapshot=snapshot)
    plan = _build_at(values, path, snapshot_option.text_with_source(data, snapshot), base)
    return replace(
        plan.as_restore, snapshot_option=snapshot, own_store=_find_own_store(data, path, base)
    ), plan_warnings


def _find_own_store(data: bytes, path: Path, base: Path | None) -> StoreLocation | None:
    """Return the store of backups that a plan's text names. A plan may be valid only with ``--snapshot``."""
    try:
        values, _ = _validate_plan(data, path, RESTORE, started=True)
        return _build_at(values, path, data, base).as_restore.store_of_backups
    except PlanErrors:
        return None


def load_backup(path: Path) -> tuple[Backup, tuple[Problem, ...]]:
    """Load the backup plan in a file, and return its warnings too. Raises PlanErrors like ``load``."""
    return read_backup(_read_file(path), path)


def read_backup(data: bytes, file: Path) -> tuple[Backup, tuple[Problem, ...]]:
    """Build a backup plan from the file's bytes, and return its warnings too. Raises PlanErrors like ``load``."""
    values, plan_warnings = _validate_plan(data, file, BACKUP)
    return backup.build(values, file, data, file.parent.absolute()), plan_warnings


def load_hosts(path: Path) -> Plan:
    """Load the hosts of a restore, repair or backup plan. Raises PlanErrors like ``load``."""
    if read_kind(path, RESTORE, REPAIR, BACKUP) == BACKUP:
        return load_backup(path)[0].hosts
    return load(path, repairs=True)


def is_backup(path: Path) -> bool:
    """Return True if the file has a backup plan. Raises PlanErrors like ``load``."""
    return read_kind(path) == BACKUP


def read_kind(path: Path, *allowed_kinds: str) -> str:
    """Return the kind of the plan in a file; any, if none is given. Raises PlanErrors like ``load``."""
    values, _ = _validate_plan(_read_file(path), path, *allowed_kinds)
    return str(values["kind"])


def load_drill(path: Path) -> tuple[Drill, tuple[Problem, ...]]:
    """Load the drill plan in a file, and return its warnings too. Raises PlanErrors like ``load``."""
    data = _read_file(path)
    values, plan_warnings = _validate_plan(data, path, DRILL)
    return drill.build(values, path, data), plan_warnings


def load_fleet(path: Path) -> tuple[Inventory, tuple[Problem, ...]]:
    """Load the inventory in a file, and return its warnings too. Raises PlanErrors like ``load``."""
    data = _read_file(path)
    values, plan_warnings = _validate_plan(data, path, FLEET)
    return fleet.build(values, path, data), plan_warnings


def validate(
    path: Path, *, check_secrets: bool = False, why_not_ignorable: Callable[[str], str | None] = lambda _: None
) -> tuple[Problem, ...]:
    """Return errors and warnings of a plan file of any kind, in file order. A valid plan has only warnings.

    ``check_secrets``: also check whether this machine has the secrets of the plan's webhooks.
    ``why_not_ignorable`` judges an ID of ``spec.ignoreChecks``: the checks are in a higher layer.
    """
    try:
        data = _read_file(path)
        values, plan_warnings = _validate_plan(data, path)
    except PlanErrors as error:
        return sort_problems((*error.problems, *error.warnings))
    problems = list(plan_warnings)
    for index, entry in enumerate(values["spec"].get("ignoreChecks", ())):
        if refusal := why_not_ignorable(entry["check"]):
            tree, _ = parse(data)
            (fault,) = _locate(tree, [(("spec", "ignoreChecks", index, "check"), refusal)])
            problems.append(_to_problem(path, fault))
    if check_secrets:
        problems += webhooks.find_secret_problems(values, data, path)
    return sort_problems(problems)


def read(
    data: bytes, file: Path, *, base: Path | None = None, repairs: bool = False, started: bool = False
) -> tuple[Plan, tuple[Problem, ...]]:
    """Build a restore plan from the file's bytes, and return its warnings too.

    ``file`` is the name in messages; relative paths start from ``base``, by default the directory of ``file``.

    Raises:
        PlanErrors: as ``load``; has the ``warnings`` too.
    """
    started = started or base is not None
    allowed_kinds = (RESTORE, REPAIR) if repairs or started else (RESTORE,)
    values, plan_warnings = _validate_plan(data, file, *allowed_kinds, started=started)
    return _build_at(values, file, data, base), plan_warnings


def _build_at(values: dict[str, Any], file: Path, text: bytes, base: Path | None) -> Plan:
    if base:
        return build(values, file, text, base.absolute())
    return replace(build(values, file, text, find_directory(values, file)), is_from_own_file=True)


def read_values(plan: Plan) -> dict[str, Any]:
    """Return the values of a plan that was loaded, as its text has them."""
    return _validate_plan(plan.text, plan.file, started=True)[0]


def has_valid_hosts(spec: dict[str, Any]) -> bool:
    """Return True if these values describe hosts well enough to look at them."""
    values = {"spec": without_comments(spec)}
    if any(len(error.absolute_path) > 1 for error in validator(RESTORE).iter_errors(values)):  # the rest is missing
        return False
    view = PlanView(values, ())
    return not [*host_errors(view), *supervisor_rules.errors(view)]


def _validate_plan(
    data: bytes, file: Path, *allowed_kinds: str, started: bool = False, snapshot: str = ""
) -> tuple[dict[str, Any], tuple[Problem, ...]]:
    """Return a plan's checked values and its warnings. Empty ``allowed_kinds`` allow any. Raises PlanErrors."""
    try:
        return _validate_document(data, file, allowed_kinds, started, snapshot)
    except PlanErrors:
        if not (spaces := find_unusual_spaces_in_file(data)):
            raise
    # One such character causes errors anywhere, so the others are those of the text as it looks.
    problems = [_to_problem(file, Fault(Position(spaces.lines[0], spaces.column), (), spaces.message))]
    try:
        _validate_document(
            whitespace.with_plain_spaces(decode_text(data)).encode(), file, allowed_kinds, started, snapshot
        )
    except PlanErrors as other_errors:
        problems += [problem for problem in other_errors.problems if problem.line not in spaces.lines]
    raise PlanErrors(problems)


def _validate_document(
    data: bytes, file: Path, allowed_kinds: tuple[str, ...], started: bool, snapshot: str
) -> tuple[dict[str, Any], tuple[Problem, ...]]:
    try:
        tree, faults = parse(data)
    except UnreadableYaml as error:
        raise PlanErrors([_to_problem(file, error.fault)]) from None
    kind = determine_kind(tree, allowed_kinds)
    if snapshot and kind == REPAIR:
        message = f"found {REPAIR}, but --snapshot is only for {RESTORE}"
        kind = OtherKind(find_position(tree, KIND), KIND, message, REPAIR, (RESTORE,))
    if isinstance(kind, Fault):
        problems = [_to_problem(file, fault) for fault in (*faults, kind)]
        raise other_kind_error(file, kind, problems) if isinstance(kind, OtherKind) else PlanErrors(problems)
    if snapshot:
        snapshot_option.set_source(tree, snapshot)
    kept_checks = snapshot_option.take_checks(tree) if kind == RESTORE else ()
    faults += destinations.split_destinations(tree)
    point_in_time.make_times_absolute(tree, started=started)
    values, schema_faults = check_against_schema(tree, kind)
    # Where a list has lost all its dashes, the schema's error says so, and its duplicate keys are no further error.
    misshapen = {fault.where for fault in schema_faults if fault.where}
    faults = [fault for fault in faults if fault.where[:-1] not in misshapen] + schema_faults
    view = PlanView(values, [fault.where for fault in faults if fault.where])
    rules_by_kind = {
        REPAIR: (repair.errors, repair.warnings),
        BACKUP: (backup.errors, backup.warnings),
        DRILL: (drill.errors, drill.warnings),
        FLEET: (fleet.errors, fleet.warnings),
    }
    find_errors, find_warnings = rules_by_kind.get(kind, (errors, warnings))
    faults += _locate(tree, find_errors(view))
    warning_faults = _locate(tree, find_warnings(view))
    if snapshot:  # the plan's key is for the plan's own source
        warning_faults = [fault for fault in warning_faults if fault.where != ("spec", "snapshot", "identityFile")]
    if kind in (RESTORE, REPAIR):
        faults += _locate(tree, supervisor_rules.errors(view))
        warning_faults += _locate(tree, warn_placeholders(view))
    if kind in (RESTORE, REPAIR, DRILL):
        warning_faults += typography.find_warnings(view, tree, decode_text(data).splitlines())
    if kind in (RESTORE, DRILL):
        faults += _locate(tree, signer_errors(view))
    if kind == RESTORE and not started:
        faults += _locate(tree, point_in_time.errors(view))
        warning_faults += _locate(tree, point_in_time.warnings(view))
    plan_warnings = sort_problems(_to_problem(file, fault, warning=True) for fault in warning_faults)
    if faults:
        raise PlanErrors((_to_problem(file, fault) for fault in faults), plan_warnings)
    if kept_checks:
        values["spec"]["snapshot"]["from"] = keeping_checks(values["spec"]["snapshot"]["from"], kept_checks)
    return values, plan_warnings


def _locate(tree: Mapping, complaints: Iterable[PathAndMessage]) -> list[Fault]:
    """Give each complaint its line and column in the file."""
    return [Fault(find_position(tree, where), where, message) for where, message in complaints]


def _to_problem(file: Path, fault: Fault, warning: bool = False) -> Problem:
    return Problem(
        file_name(file),
        fault.position.line,
        fault.position.column,
        format_key_path(fault.where),
        fault.message,
        warning,
    )


def _read_file(path: Path) -> bytes:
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
    except (OSError, ValueError) as error:
        message = f"the file cannot be read: {error.strerror if isinstance(error, OSError) else error}"
    raise PlanErrors([_to_problem(path, Fault(Position(), (), message))])
