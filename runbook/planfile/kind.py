"""Decide which schema a plan is checked against. With the wrong one, nearly every key would be an error."""

from __future__ import annotations

from runbook.planfile.problems import Where
from runbook.planfile.schema import BACKUP, DRILL, FLEET, KINDS, REPAIR, RESTORE, faults, resolved, schema
from runbook.planfile.yaml_tree import Fault, Mapping, look_up, position

KIND: Where = ("kind",)
_COMMANDS = {
    RESTORE: "`runbook preview` and `runbook run`",
    REPAIR: "a repair with `runbook run`",
    BACKUP: "`runbook snapshot save`",
    DRILL: "`runbook drill`",
    FLEET: "`runbook fleet`",
}


def kind_of(tree: Mapping, wanted: tuple[str, ...]) -> str | Fault:
    """Return the plan's kind, or the one error that matters. ``wanted`` are the command's kinds; none for any."""
    if "kind" not in tree.items:
        meant = _by_keys(tree)
        return meant if meant in (wanted or KINDS) else (*wanted, RESTORE)[0]
    kind = getattr(tree.items["kind"], "text", "")
    if kind not in KINDS:
        return next(fault for fault in faults(tree)[1] if fault.where == KIND)
    if _has_foreign_keys(tree, kind) and (meant := _by_keys(tree)):
        said = f'found "{kind}", but spec has the keys of a plan for {_COMMANDS[meant]}; write {meant}'
        return Fault(position(tree, KIND), KIND, said)
    if wanted and kind not in wanted:
        said = f'found "{kind}", a plan for {_COMMANDS[kind]}; allowed here: {", ".join(wanted)}'
        return Fault(position(tree, KIND), KIND, said)
    return kind


def _has_foreign_keys(tree: Mapping, kind: str) -> bool:
    spec = look_up(tree, ("spec",))
    known = resolved(schema(kind)["properties"]["spec"], kind)["properties"]
    return isinstance(spec, Mapping) and any(key not in known for key in spec.items)


def _by_keys(tree: Mapping) -> str:
    """Return the kind whose schema finds no fault in ``spec``; "" if there is none."""
    if "spec" not in tree.items:
        return ""
    return next((kind for kind in KINDS if all(f.where[:1] != ("spec",) for f in faults(tree, kind)[1])), "")
