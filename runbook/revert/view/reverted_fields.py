"""The fields that a revert changes, in full. Secrets are masked."""

from collections.abc import Iterator
from itertools import batched

from runbook.base.text import visible
from runbook.operate.view.objects import format_change
from runbook.plan.plan import Plan
from runbook.revert.apply import cluster_objects, updates
from runbook.revert.merge.content import content_of
from runbook.revert.parcel import parcel
from runbook.revert.parcel.helm import is_record_name
from runbook.snapshots.etcd_files.objects.comparison import ObjectChange, find_differences


def format_differences(plan: Plan) -> list[str]:
    """Return each object that a revert creates or deletes, and each field that it changes."""
    if not cluster_objects.revert_entries(plan):
        return []
    return format_parcel(plan.deleted_objects)


def format_parcel(packed: bytes) -> list[str]:
    """Return the lines of :func:`format_differences` for a revert's objects."""
    lines = [
        *(f"+ {item.id}" for item in parcel.read_items(packed)),
        *(f"- {item.id}" for item in parcel.read_removed_items(packed)),
        *format_fields(packed),
    ]
    heading = "WHAT THE REVERT CHANGES, from now to afterwards (+ is created if it is missing, - is deleted)"
    return [heading, *map(visible, lines), ""] if lines else []


def format_fields(packed: bytes) -> list[str]:
    """Return a line for each updated object, and the lines for its changed fields."""
    return [line for update in list_updates(packed) for line in format_change(update)]


def list_updates(packed: bytes) -> Iterator[ObjectChange]:
    """Yield each updated object, with the fields that change."""
    for both_versions in batched(parcel.read_update_lines(packed), 2, strict=True):
        (update,) = updates.parse_updates(both_versions)
        is_secret = update.id.kind == "Secret" or is_record_name(update.id.name)
        fields = find_differences(content_of(update.replaced), content_of(update.request), masks=is_secret)
        yield ObjectChange(str(update.id), fields)
