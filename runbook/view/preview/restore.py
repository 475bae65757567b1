"""What a restore puts at stake: the source and its age, the loss, newer data, and whether a rollback is possible."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime
from typing import Any, NamedTuple

from runbook.base.errors import NextStep
from runbook.base.layout import Screen
from runbook.base.text import listed
from runbook.checks.preflight.data_loss import WhatIsLost
from runbook.etcd_files import changes
from runbook.guidance.stakes import find_loss_finding, stakes_of_plan
from runbook.model.counted_loss import VERBS
from runbook.model.finding import Finding
from runbook.model.kinds import inflect_kind
from runbook.model.loss_amount import Counted, LossAmount, Uncounted, describe_gap, parse_amount
from runbook.model.plan import Plan
from runbook.model.step import RunInputs
from runbook.sources.newer_places import locate_newer_data
from runbook.view.preview.closing_rows import find_revision, list_closing_rows, list_warnings
from runbook.view.preview.stakes import StakesSummary, SummaryRow, cluster_row, format_rows

LABEL_WIDTH = 18
MAX_KINDS = 3
"""Rows for each effect."""
MAX_NAMES = 4
"""Names in a row about Jobs, access, namespaces or volumes."""
EFFECT_LABELS = {"created": "Will be deleted", "changed": "Will be reverted", "deleted": "Will come back"}
"""What the restore does to the objects that were created, changed or deleted since the snapshot."""
NAMED_OBJECT_ROWS = {
    "namespaces-gone": ("Namespaces", "these will be deleted: {}"),
    "namespaces-back": ("Namespaces", "these come back: {}"),
    "namespaces-replaced": ("Namespaces", "these were deleted and created again, and get their earlier state back: {}"),
    "volumes-gone": ("Volumes", "these PersistentVolumes will be deleted from Kubernetes, but their data stays: {}"),
    "volumes-back": ("Volumes", "these PersistentVolumes come back, but their data may be gone: {}"),
    "volumes-replaced": (
        "Volumes",
        "these PersistentVolumes were deleted and created again, and get their earlier state back: {}",
    ),
    "jobs": ("May run again", "{}"),
    "access-back": ("Access", "these come back, and grant access again: {}"),
    "access-changed": ("Access", "these get their earlier content back: {}"),
}
"""Label and text for the findings that name objects."""
OBJECTS_HEADING = "What the restore does to your objects:"
UNNAMED = "accounts, bindings and Secrets that were deleted since the snapshot become valid again"


def summarize_stakes(
    plan: Plan, inputs: RunInputs, findings: Sequence[Finding], screen: Screen, kinds: int = MAX_KINDS
) -> StakesSummary:
    """Sort the findings of the first checks. ``kinds``: the most rows for each effect in the table of objects."""
    loss_findings = [finding for finding in findings if finding.check == WhatIsLost.id()]
    figures = find_loss_finding(findings)
    data = changes.without_heartbeats(figures.data) if figures else {}
    amount = parse_amount(data)
    warnings = list_warnings(findings)
    other_warnings = [warning for warning in warnings if not locate_newer_data(warning.data)]
    is_advice_in_summary = isinstance(amount, Uncounted) and other_warnings == warnings
    advice = figures.do if figures and not is_advice_in_summary else ""
    objects = _format_objects(screen, plan, loss_findings, data, kinds, advice)
    at_stake = stakes_of_plan(plan, inputs, findings)
    summary = [
        cluster_row(plan, inputs),
        SummaryRow("Source", plan.as_restore.snapshot.display_name),
        *list_closing_rows(findings, at_stake, amount, datetime.now(UTC), on_fresh_hosts=bool(plan.fresh_hosts)),
    ]
    return StakesSummary(other_warnings, summary, objects)


def _format_objects(
    screen: Screen, plan: Plan, loss_findings: Sequence[Finding], data: Mapping[str, Any], max_kinds: int, advice: str
) -> list[str]:
    """Return the lines about the objects that the restore changes, and what to do about them first."""
    lines = list(_format_kind_table(screen, data, max_kinds)) if "kinds" in data else []
    amount = parse_amount(data)
    is_fully_counted = "kinds" in data and isinstance(amount, Counted)
    lines += format_rows(screen, _list_named_objects(loss_findings, counted=is_fully_counted), LABEL_WIDTH)
    lines += format_rows(screen, [SummaryRow("Not counted", _describe_uncounted(amount))], LABEL_WIDTH)
    lines += format_rows(
        screen, [SummaryRow("Do first", text) for text in _list_urgent_advice(loss_findings, advice)], LABEL_WIDTH
    )
    if any(data.get(verb) for verb in VERBS):
        lines += _format_diff_command(screen, plan, loss_findings)
    return [OBJECTS_HEADING, *lines] if lines else []


def _describe_uncounted(amount: LossAmount) -> str:
    """Name the writes that the counts lack, or say why there are no counts."""
    gap = describe_gap(amount)
    return f"runbook cannot count what you lose: {gap}" if gap and isinstance(amount, Uncounted) else gap


def _list_urgent_advice(loss_findings: Sequence[Finding], advice: str) -> list[str]:
    """Return the advice on the loss that comes too late after the run."""
    urgent = {"volumes-gone": "volumes", "volumes-replaced": "volumes", "jobs": "Jobs"}
    named = [
        f"{urgent[finding.data['about']]}: {finding.do}"
        for finding in loss_findings
        if finding.data.get("about") in urgent
    ]
    return [*named, advice]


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
        start = f"{label:{LABEL_WIDTH}}{kind.objects:{digits}} {kind.noun:{width}}  "
        yield (start + _fit_names(kind.sample, (screen.columns or 100) - len(start))).rstrip()


def _count_by_kind(total: int, kinds: Sequence[Mapping[str, Any]], max_kinds: int) -> list[_KindCount]:
    """Return the first kinds, and one entry for all other objects."""
    shown = kinds if len(kinds) <= max_kinds else kinds[: max_kinds - 1]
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


def _list_named_objects(loss_findings: Sequence[Finding], *, counted: bool) -> list[SummaryRow]:
    by_subject = {finding.data["about"]: finding.data for finding in loss_findings if "about" in finding.data}
    rows = []
    for subject, data in by_subject.items():
        label, template = NAMED_OBJECT_ROWS[subject]
        rows.append(SummaryRow(label, template.format(changes.format_names(data, MAX_NAMES))))
    if not counted and "access-back" not in by_subject:
        rows.append(SummaryRow("Access", UNNAMED))
    return rows


def _format_diff_command(screen: Screen, plan: Plan, loss_findings: Sequence[Finding]) -> list[str]:
    """Return the command that lists every object. A moment is given by its revision, because the log goes on."""
    source = plan.as_restore.snapshot
    file = str(plan.file)
    source_argument = source.display_name if source.needs_supply or source.node else str(source.path)
    if source.recovery:
        revision = find_revision(loss_findings)
        place, _, query = source.source.partition("?")
        options = [pair for pair in query.split("&") if pair and not pair.startswith(("until=", "force="))]
        options.append(f"until={revision}")
        source_argument = f"{place}?{'&'.join(options)}" if revision else source.source
    words = ["runbook", "snapshot", "diff", source_argument, file]
    if "://" in source_argument:
        words += ["--plan", file]
    return screen.commands(
        [NextStep(shlex.join(words), "lists every object, and also edits to Nodes, which are not counted above")]
    )
