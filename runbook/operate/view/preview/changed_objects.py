"""The rows about the objects that a restore or a rollback changes: by kind, by namespace, and the hazards."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from runbook.base.layout import Screen
from runbook.base.text import listed, plural
from runbook.operate.view.preview.summary_rows import OBJECTS_LABEL_WIDTH, SummaryRow, format_rows
from runbook.plan.kinds import inflect_kind
from runbook.plan.stakes import Loss
from runbook.snapshots.comparison.changes import VERBS
from runbook.snapshots.comparison.count import CountedObjects, LossCount
from runbook.snapshots.comparison.hazards import HAZARDS
from runbook.snapshots.comparison.summary import NO_NAMESPACE, OTHER_NAMESPACES, without_heartbeats

MAX_KINDS = 3
"""Rows for each effect."""
MAX_NAMES = 4
"""Names in the row of a hazard."""
MAX_NAMESPACES = 5
"""Namespaces on a screen."""
EFFECT_LABELS = {"created": "Will be deleted", "changed": "Will be reverted", "deleted": "Will come back"}
"""What happens to the objects that were created, changed or deleted in the replaced data."""
_PLACE_NAMES = {NO_NAMESPACE: "outside namespaces", OTHER_NAMESPACES: "all other namespaces"}


def format_counts(
    screen: Screen, summary: Mapping[str, Any], max_kinds: int = MAX_KINDS, max_namespaces: int = MAX_NAMESPACES
) -> list[str]:
    """Return the lines that count a summary's objects by kind, and by namespace."""
    by_namespace = SummaryRow("By namespace", describe_namespaces(LossCount.from_stored(summary), max_namespaces))
    return [
        *_format_kind_table(screen, without_heartbeats(summary), max_kinds),
        *format_rows(screen, [by_namespace], OBJECTS_LABEL_WIDTH),
    ]


def describe_namespaces(count: LossCount, limit: int = MAX_NAMESPACES) -> str:
    """Return the counts of the namespaces with the most changes, and count the others; "" if there are none."""
    parts = list_namespaces(count)
    if len(parts) > limit:
        parts[limit:] = [f"and {plural(len(parts) - limit, 'more namespace')}"]
    return "; ".join(parts)


def list_namespaces(count: LossCount) -> list[str]:
    """Return a text for each namespace, such as ``shop: 3 gone, 1 reverted``."""
    namespaces = count.namespaces or {}
    return [f"{_PLACE_NAMES.get(name, name)}: {_describe_effects(loss)}" for name, loss in namespaces.items()]


def _describe_effects(loss: Loss) -> str:
    effects = {"gone": loss.created, "reverted": loss.changed, "back": loss.deleted}
    return listed(f"{count} {effect}" for effect, count in effects.items() if count)


def list_hazard_rows(found: Mapping[str, CountedObjects], *, is_counted: bool) -> list[SummaryRow]:
    """Return a row for each hazard, the gravest last. Its short form has only the names."""
    rows = []
    for hazard in HAZARDS.values():
        if objects := found.get(hazard.id):
            names = objects.format_names(MAX_NAMES)
            rows.append(SummaryRow(hazard.label, hazard.row.format(names), short=objects.format_names(2)))
        elif hazard.row_if_unknown and not is_counted:
            rows.append(SummaryRow(hazard.label, hazard.row_if_unknown, short="unknown"))
    return rows


def list_urgent_advice(found: Mapping[str, CountedObjects]) -> list[str]:
    """Return the advice on these hazards that comes too late after the run."""
    urgent = (hazard.advice for hazard in HAZARDS.values() if hazard.is_urgent and hazard.id in found)
    return list(dict.fromkeys(urgent))


class _KindCount(NamedTuple):
    """The objects of one kind. ``sample`` has some of their ``names``, and the ``count`` of all names."""

    objects: int
    noun: str
    sample: Mapping[str, Any]


def _format_kind_table(screen: Screen, data: Mapping[str, Any], max_kinds: int) -> Iterator[str]:
    """Yield a row for each effect and kind, with the count and the first names that fit."""
    rows = []
    for verb in VERBS:
        if not data[verb]:
            continue
        for number, kind in enumerate(_count_by_kind(data[verb], data["kinds"][verb], max_kinds)):
            rows.append(("" if number else EFFECT_LABELS[verb], kind))
    digits = max((len(str(kind.objects)) for _, kind in rows), default=0)
    width = min(24, max((len(kind.noun) for _, kind in rows), default=0))
    for label, kind in rows:
        start = f"{label:{OBJECTS_LABEL_WIDTH}}{kind.objects:{digits}} {kind.noun:{width}}  "
        yield (start + _fit_names(kind.sample, (screen.columns or 100) - len(start))).rstrip()


def _count_by_kind(total: int, kinds: Sequence[Mapping[str, Any]], max_kinds: int) -> list[_KindCount]:
    """Return the first kinds, and one entry for all other objects. Very few objects are always named."""
    shown = kinds if len(kinds) <= max_kinds or total <= MAX_KINDS else kinds[: max_kinds - 1]
    counts = [_KindCount(kind["count"], inflect_kind(kind["count"], kind["kind"]), kind) for kind in shown]
    remaining = total - sum(kind.objects for kind in counts)
    if remaining:
        other_kinds = [kind["kind"] for kind in kinds[len(shown) :]]
        noun = "object" if remaining == 1 else "objects"
        sample = {"count": len(other_kinds), "names": other_kinds}
        counts.append(_KindCount(remaining, f"other {noun}" if counts else noun, sample))
    return counts


def _fit_names(sample: Mapping[str, Any], room: int) -> str:
    """Return as many names as fit. The first one is cut if it must be."""
    names = sample["names"]
    for count in range(len(names), 0, -1):
        ellipsis = ["…"] if count < sample["count"] else []
        text = listed([*names[:count], *ellipsis])
        if len(text) <= room:
            return text
    return f"{names[0][: room - 1]}…" if names and room > 1 else ""
