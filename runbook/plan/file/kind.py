"""Decide which schema a plan is checked against. With the wrong one, nearly every key would be an error."""

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from runbook.base.errors import NextStep
from runbook.base.pasting import Prose, format_command
from runbook.plan.file.problems import KeyPath, PlanErrors, Problem
from runbook.plan.file.schema import (
    BACKUP,
    DRILL,
    FLEET,
    KINDS,
    REPAIR,
    RESTORE,
    check_against_schema,
    resolve_ref,
    schema,
)
from runbook.plan.file.yaml_tree import Fault, Mapping, find_position, look_up

KIND: KeyPath = ("kind",)
_COMMANDS_BY_KIND = {
    RESTORE: "`runbook preview` and `runbook run`",
    REPAIR: "a repair with `runbook run`",
    BACKUP: "`runbook snapshot save`",
    DRILL: "`runbook drill`",
    FLEET: "`runbook fleet`",
}
_NOUNS_BY_KIND = {
    RESTORE: "a restore plan",
    REPAIR: "a repair plan",
    BACKUP: "a backup plan",
    DRILL: "a drill plan",
    FLEET: "an inventory",
}


@dataclass(frozen=True)
class OtherKind(Fault):
    """The plan may be valid, but the command does not take its ``kind``."""

    kind: str
    allowed_kinds: tuple[str, ...]


def other_kind_error(file: Path, fault: OtherKind, problems: Iterable[Problem]) -> PlanErrors:
    """Return the error, with advice of its own: `validate` takes any kind, and would find nothing."""
    wanted = " or ".join(f"{_NOUNS_BY_KIND[kind]} (kind: {kind})" for kind in fault.allowed_kinds)
    steps = [NextStep(Prose("repeat the command with such a file"))]
    if fault.kind == BACKUP and RESTORE in fault.allowed_kinds:
        init = format_command(t"runbook init --snapshot {file} -o restore.yaml")
        steps.append(NextStep(init, "writes a restore plan for these hosts and backups, if you have none"))
    error = PlanErrors(problems)
    error.advice = (f"this is {_NOUNS_BY_KIND[fault.kind]}, but the command needs {wanted}", tuple(steps))
    return error


def determine_kind(tree: Mapping, allowed_kinds: tuple[str, ...]) -> str | Fault:
    """Return the plan's kind, or the one error that matters. Empty ``allowed_kinds`` allow any."""
    if "kind" not in tree.items:
        guessed_kind = _guess_kind_from_spec(tree)
        if guessed_kind in (allowed_kinds or KINDS):
            return guessed_kind
        return allowed_kinds[0] if allowed_kinds else RESTORE
    kind = getattr(tree.items["kind"], "text", "")
    if kind not in KINDS:
        _, faults = check_against_schema(tree)
        return next(fault for fault in faults if fault.where == KIND)
    if _has_foreign_keys(tree, kind) and (guessed_kind := _guess_kind_from_spec(tree)):
        message = (
            f'found "{kind}", but spec has the keys of a plan for {_COMMANDS_BY_KIND[guessed_kind]}; '
            f"write {guessed_kind}"
        )
        return Fault(find_position(tree, KIND), KIND, message)
    if allowed_kinds and kind not in allowed_kinds:
        message = f'found "{kind}", a plan for {_COMMANDS_BY_KIND[kind]}; allowed here: {", ".join(allowed_kinds)}'
        return OtherKind(find_position(tree, KIND), KIND, message, kind, allowed_kinds)
    return kind


def _has_foreign_keys(tree: Mapping, kind: str) -> bool:
    spec = look_up(tree, ("spec",))
    known_keys = resolve_ref(schema(kind)["properties"]["spec"], kind)["properties"]
    return isinstance(spec, Mapping) and any(key not in known_keys for key in spec.items)


def _guess_kind_from_spec(tree: Mapping) -> str:
    """Return the kind whose schema finds no fault in ``spec``; "" if there is none."""
    if "spec" not in tree.items:
        return ""
    for kind in KINDS:
        _, faults = check_against_schema(tree, kind)
        if all(fault.where[:1] != ("spec",) for fault in faults):
            return kind
    return ""
