"""What an undelete or a revert shows before it asks: what changes, what stays wrong, and the source."""

from collections.abc import Sequence
from dataclasses import replace
from itertools import islice

from runbook.base.layout import MAX_PROSE_WIDTH, Screen
from runbook.base.pasting import format_command
from runbook.base.text import plural, visible
from runbook.operate.advice.findings import problems_to_read
from runbook.operate.view.preview.changed_objects import format_counts, list_hazard_rows
from runbook.operate.view.preview.summary_rows import StakesSummary, SummaryRow, cluster_row, format_rows
from runbook.plan import check_ids, note_ids
from runbook.plan.finding import Finding, Rank, Severity
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs
from runbook.revert.parcel import parcel
from runbook.revert.parcel.item import UPDATE
from runbook.revert.view.field_diff import FieldLines, fit_fields
from runbook.revert.view.result import read_hazards
from runbook.revert.view.reverted_fields import list_updates
from runbook.snapshots.etcd_files.objects import controlled
from runbook.snapshots.etcd_files.objects.comparison import ObjectChange

_SCREEN_ROWS = 24
_ROWS_AROUND = 6
"""The typed command, two rows about the saved copy, the question, an empty line, and the prompt."""
_MAX_LISTED = 10
"""If there are more objects, they are counted by kind and by namespace."""
_MAX_DIFFS = 5
"""Then only so many of the updated objects are shown with their fields."""
_FEW = 3
_ROWS_FOR_EACH_OF_MANY = 4
"""The fields of a few objects share what is left of the screen. Those of more objects get so many rows each."""
_NOT_FOR_THE_READER = (note_ids.SOURCE, note_ids.CHANGES, controlled.CONTROLLED, controlled.TRANSIENT)
_IN_THE_LIST = (note_ids.TO_CREATE, note_ids.TO_REMOVE)
"""These notes say nothing that a list of all objects does not."""


def format_question(plan: Plan, inputs: RunInputs, findings: Sequence[Finding]) -> str:
    """Return the text above the confirmation prompt. ``findings`` are those of the first checks."""
    weighty = [finding for finding in findings if finding.severity is Severity.OK or finding.rank is not Rank.MINOR]
    return visible("\n".join(format_stakes(plan, inputs, weighty, plan.repair[0].question)))


def format_stakes(plan: Plan, inputs: RunInputs, findings: Sequence[Finding], last_sentence: str) -> list[str]:
    """Return the lines that the question and the dry run share."""
    screen = Screen.current()
    stakes = _summarize(plan, inputs, findings, screen)
    return [*stakes.lines(screen), *screen.wrap(f"{last_sentence} {stakes.reminder(screen)}")]


def _summarize(plan: Plan, inputs: RunInputs, findings: Sequence[Finding], screen: Screen) -> StakesSummary:
    """Sort the findings, and describe the objects. The changed fields get the rows that the rest leaves free."""
    checks = (check_ids.UNDELETABLE, check_ids.REVERTIBLE)
    passed = [finding for finding in findings if finding.severity is Severity.OK and finding.check in checks]
    summary = next((finding.data for finding in passed if finding.data.get("about") == note_ids.CHANGES), None)
    sources = "; ".join(finding.saw for finding in passed if finding.data.get("about") == note_ids.SOURCE)
    updated = _name_updated(plan.deleted_objects)
    others = _list_created_and_deleted(plan.deleted_objects, findings)
    is_listed = len(updated) + len(others) <= _MAX_LISTED

    hidden = (*_NOT_FOR_THE_READER, *(_IN_THE_LIST if is_listed else ()))
    notes = [finding.saw for finding in passed if finding.data.get("about") not in hidden]
    note_lines = format_rows(screen, (SummaryRow("Note", note) for note in notes))
    rows = [cluster_row(plan, inputs), SummaryRow("Source", sources)]
    hazards = list_hazard_rows(read_hazards(findings), is_counted=True)
    stakes = StakesSummary([], rows, note_lines, hazards)

    updates = (update for update in list_updates(plan.deleted_objects) if update.object in updated)
    if is_listed:
        heading = ["Changes, from now to afterwards:"] if updated or others else []
        taken = screen.count_rows([*heading, *updated, *others, *stakes.lines(screen)]) + (0 if notes else 1)
        is_few = len(updated) + len(others) <= _FEW
        room = _SCREEN_ROWS - _ROWS_AROUND - taken if is_few else _ROWS_FOR_EACH_OF_MANY * len(updated)
        objects = [*heading, *_format_updates(plan, list(updates), room, screen), *others]
    else:
        # Another team's change at the time of the mistake is selected too, and its namespace has the smallest count.
        objects = format_counts(screen, summary, max_namespaces=len(summary["namespaces"])) if summary else []
        if first := list(islice(updates, _MAX_DIFFS)):
            room = _ROWS_FOR_EACH_OF_MANY * len(first)
            more = len(updated) - len(first)
            objects += ["Changes, from now to afterwards:", *_format_updates(plan, first, room, screen, more)]
    return replace(stakes, warnings=problems_to_read(findings), objects=[*objects, *note_lines])


def _name_updated(packed: bytes) -> set[str]:
    """Return the objects with changed fields. Helm's records and mere restarts have notes instead."""
    updated = (item for item in parcel.read_changed_items(packed) if item.change == UPDATE)
    return {str(item.id) for item in updated if not (item.task_without_revision or item.is_only_restarted)}


def _list_created_and_deleted(packed: bytes, findings: Sequence[Finding]) -> list[str]:
    """Return a line for each object that comes back, and for each that the run deletes."""
    existing = {
        name
        for finding in findings
        if finding.data.get("about") in (note_ids.EXISTING, note_ids.DIFFERING)
        for name in finding.data["names"]
    }
    created = (item.id for item in parcel.read_items(packed) if not (item.part or item.is_helm_revision))
    return [
        *(visible(f"  + {name} comes back") for name in created if str(name) not in existing),
        *(visible(f"  - {item.id} is deleted") for item in parcel.read_removed_items(packed)),
    ]


def _format_updates(plan: Plan, updates: Sequence[ObjectChange], rows: int, screen: Screen, more: int = 0) -> list[str]:
    """Return each object with its fields, which share so many rows. ``more`` objects are only counted."""
    screen = replace(screen, columns=screen.columns or MAX_PROSE_WIDTH)
    fitted = _share_rows(updates, rows, screen)
    hint = []
    if more or not all(fields.is_whole for fields in fitted):
        command = format_command(t"runbook preview --check --explain {plan.file}")
        hint = screen.wrap(f"To see everything, type: {command}", "  ")
        fitted = _share_rows(updates, rows - screen.count_rows(hint), screen)
    lines = []
    for update, fields in zip(updates, fitted, strict=True):
        lines += [visible(f"  ~ {update.object}"), *fields.lines]
    return [*lines, *([f"  and {plural(more, 'more object')}"] if more else []), *hint]


def _share_rows(updates: Sequence[ObjectChange], rows: int, screen: Screen) -> list[FieldLines]:
    """Fit each object's fields. The objects with the shortest differences go first, and pass on what they leave."""
    needs = [screen.count_rows(fit_fields(update.fields, _SCREEN_ROWS, screen).lines) for update in updates]
    fitted: dict[int, FieldLines] = {}
    for index in sorted(range(len(updates)), key=needs.__getitem__):
        share = max(1, rows // (len(updates) - len(fitted)))
        fitted[index] = fit_fields(updates[index].fields, share, screen)
        rows -= screen.count_rows(fitted[index].lines)
    return [fitted[index] for index in range(len(updates))]
