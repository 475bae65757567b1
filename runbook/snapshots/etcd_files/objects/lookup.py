"""Match typed names with what the databases have: the short names of custom resources, and what is missing."""

import contextlib
import itertools
from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base.errors import NotFound, Refused
from runbook.base.text import listed
from runbook.plan import kinds
from runbook.plan.object_name import ObjectName
from runbook.snapshots.etcd_files.format.object_names import matches
from runbook.snapshots.etcd_files.format.similar_names import find_similar
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys, label

_MAX_HINTS = 5
"""So many missing names get a hint, because each hint reads all keys."""
_DEFINITIONS = WantedKeys(prefix=b"/registry/apiextensions.k8s.io/customresourcedefinitions/")


def resolve_names(indexes: Sequence[Index]) -> Sequence[Index]:
    """Return indexes in which each wanted name is found at least once. Raises Refused: it is probably a typo."""
    wanted = indexes[0].wanted
    missing = _find_missing(indexes)
    if custom := [name for name in missing if name.kind and not name.built_in_kind]:
        known = list(itertools.chain.from_iterable(map(_read_custom_names, indexes)))
        meant = {
            name: replace(name, kind=plural, group=group)
            for name in custom
            for word, plural, group in reversed(known)
            if word == name.kind and not {"", group}.isdisjoint(name.possible_groups)
        }
        if meant:
            wanted = replace(wanted, names=tuple(meant.get(name, name) for name in wanted.names))
            indexes = [index.with_wanted(wanted) for index in indexes]
            missing = _find_missing(indexes)
    if missing:
        raise _not_found_error(missing, indexes)
    return indexes


def _not_found_error(missing: Sequence[ObjectName], indexes: Sequence[Index]) -> NotFound:
    where = " or ".join(dict.fromkeys(index.name for index in indexes))
    hints = {name: _make_hint(name, indexes) for name in missing[:_MAX_HINTS]}
    lines = [f"{name} is not in {where}{hint}" for name, (hint, _) in hints.items()]
    lines += [f"{name} is not in {where}" for name in missing[_MAX_HINTS:]]
    message = "\n".join(lines)
    _, nearest = hints[missing[0]]
    return NotFound(message, reference="object-not-found", wanted=str(missing[0]), nearest=nearest)


def _find_missing(indexes: Sequence[Index]) -> list[ObjectName]:
    wanted = indexes[0].wanted
    if wanted.namespace and not any(index.live for index in indexes):
        return [ObjectName("namespace", name=wanted.namespace)]
    missing = dict.fromkeys(wanted.names)
    for key in itertools.chain.from_iterable(index.live for index in indexes):
        if not missing:
            break
        for name in wanted.name_table.find(key):
            missing.pop(name, None)
    return list(missing)


def _read_custom_names(index: Index) -> Iterator[tuple[str, str, str]]:
    """Yield each other name that a CustomResourceDefinition gives its kind, with the plural and the group."""
    definitions = index.with_wanted(_DEFINITIONS)
    for key in definitions.live:
        plural, _, group = label(key).partition("/")[2].partition(".")
        with contextlib.suppress(Refused, TypeError, AttributeError):
            names = field_at(definitions.object(key).body, ("spec", "names"))
            words = (names.get("singular"), names.get("kind"), *names.get("shortNames", ()))
            yield from ((str(word).lower(), plural, group) for word in words if word)


def _make_hint(name: ObjectName, indexes: Sequence[Index]) -> tuple[str, list[str]]:
    """Return a hint for the end of the message that a name was not found, and the most similar names."""
    revisions = [revision for key, revision in indexes[-1].live.deletions() if matches(name, key)]
    if revisions and name.is_single:
        return f": it was deleted at revision {max(revisions)}", []
    hint = f": the name {name.fault}" if name.fault else ""
    if name.name and not name.namespace and kinds.find_built_in(name.name):
        hint += f"; for several kinds, write {name.kind},{name.name}"
    near = find_similar(name, (key for index in indexes for key in index.all_keys()))
    return f"{hint}; nearest: {listed(near)}" if near else hint, near
