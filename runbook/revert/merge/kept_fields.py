"""The notes that name the fields which a revert does not put back."""

import json
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from runbook.base.pasting import format_command
from runbook.base.text import list_briefly
from runbook.plan import note_ids
from runbook.revert.merge.content import KeptField
from runbook.revert.merge.merging import ABSENT, format_path
from runbook.revert.parcel.parcel import ParcelNote, compact_json
from runbook.snapshots.etcd_files.format.object_names import parts_of
from runbook.snapshots.etcd_files.objects.index import label

_NOTES = {
    note_ids.POLICY_KEPT: (
        "these volumes do not get their earlier reclaim policy back, so that no data is erased",
        "set that policy yourself if a volume's data shall be erased together with its claim",
    ),
    note_ids.SIZE_KEPT: (
        "these PersistentVolumeClaims keep their present size, because Kubernetes cannot shrink a volume",
        "put the present size into your manifests, because the API server refuses a smaller one",
    ),
    note_ids.VERSIONS_KEPT: (
        "these CustomResourceDefinitions keep their present versions, because etcd may have resources in a newer one",
        "check that the operator works with these versions",
    ),
    note_ids.NOT_SCALED_DOWN: (
        "these StatefulSets keep their present replicas and ordinals, because Kubernetes would delete the "
        "PersistentVolumeClaims of the surplus pods",
        "if you do not need that data, scale them down yourself",
    ),
    note_ids.REPLICAS_KEPT: (
        "these keep their present replicas, because an autoscaler or a later change has set them",
        "scale them yourself if that number is wrong",
    ),
    note_ids.RECORDS_KEPT: (
        "these fields keep their present values, because a controller may depend on them",
        "correct them by hand if they are part of the mistake",
    ),
    note_ids.BRAKES_KEPT: (
        "these stay suspended or paused, so that no controller repeats the mistake",
        "once the cause of the mistake is corrected, let them continue",
    ),
}


def describe_kept_fields(kept: Mapping[bytes, Sequence[KeptField]]) -> Iterator[ParcelNote]:
    """Yield one note for each reason."""
    by_reason = defaultdict(list)
    for key, fields in kept.items():
        for field in fields:
            by_reason[field.reason].append((key, field))
    for reason, (saw, do) in _NOTES.items():
        if found := by_reason[reason]:
            listing = list_briefly(f"{label(key)} ({describe_field(field)})" for key, field in found)
            names = list(dict.fromkeys(label(key) for key, _ in found))
            lifts = [_format_lifting(key, field) for key, field in found if reason == note_ids.BRAKES_KEPT]
            yield ParcelNote(reason, f"{saw}: {listing}", do, names, command=" && ".join(lifts))


def describe_field(field: KeptField) -> str:
    """Return the field with its value. A controller's record may be a password, so its value is not shown."""
    name = format_path(field.path)
    if field.reason == note_ids.RECORDS_KEPT or not isinstance(field.value, str | int):
        return name
    return f"{name}: {field.value if isinstance(field.value, str) else json.dumps(field.value)}"


def _format_lifting(key: bytes, brake: KeptField) -> str:
    patch: Any = None if brake.earlier is ABSENT else brake.earlier
    for step in reversed(brake.path):
        patch = {step: patch}
    kind, namespace, name = parts_of(key)
    place = {"-n": namespace}
    return format_command(t"kubectl patch {kind} {name} {place} --type=merge -p {compact_json(patch)}")
