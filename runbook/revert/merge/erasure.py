"""The values that would make Kubernetes erase data, or that it refuses because of data. Pure.

Every update passes :func:`find_protected_fields`, whether it belongs to a revert or to a rollback.
"""

from collections.abc import Iterator

from runbook.plan import note_ids
from runbook.revert.parcel.item import CLAIM, DEFINITION, STATEFUL_SET, VOLUME, kind_with_group
from runbook.revert.parcel.rollouts import parse_quantity
from runbook.snapshots.etcd_files.objects.cleaning import FieldPath, field_at
from runbook.snapshots.etcd_files.objects.decoding import Json

POLICY = ("spec", "persistentVolumeReclaimPolicy")
RETAIN, DELETE = "Retain", "Delete"
SIZE = ("spec", "resources", "requests", "storage")
REPLICAS = ("spec", "replicas")
_ORDINALS = ("spec", "ordinals")
_WHEN_SCALED = ("spec", "persistentVolumeClaimRetentionPolicy", "whenScaled")
_VERSIONS = ("spec", "versions")


def is_erasing(policy: object) -> bool:
    """Return True if a volume with this reclaim policy loses its data when its claim is deleted."""
    return policy not in (None, "", RETAIN)


def retain_volume(volume: Json) -> None:
    """Change a reclaim policy that erases the volume to Retain, in place."""
    if is_erasing(field_at(volume, POLICY)):
        volume["spec"][POLICY[-1]] = RETAIN


def find_protected_fields(request: Json, live: Json) -> Iterator[tuple[FieldPath, str]]:
    """Yield the fields that must keep the value that they have in ``live``, each with the ID of its note."""
    kind = kind_with_group(live)
    if kind == VOLUME and is_erasing(field_at(request, POLICY)):
        yield POLICY, note_ids.POLICY_KEPT
    elif kind == CLAIM and _size_of(request) < _size_of(live):
        yield SIZE, note_ids.SIZE_KEPT
    elif kind == DEFINITION and _drops_stored_version(request, live):
        yield _VERSIONS, note_ids.VERSIONS_KEPT
        yield ("spec", "conversion"), note_ids.VERSIONS_KEPT
    elif kind == STATEFUL_SET and _deletes_claims(request, live):
        yield REPLICAS, note_ids.NOT_SCALED_DOWN
        yield _ORDINALS, note_ids.NOT_SCALED_DOWN


def _size_of(claim: Json) -> float:
    return parse_quantity(field_at(claim, SIZE))


def _drops_stored_version(request: Json, live: Json) -> bool:
    stored = set(field_at(live, ("status", "storedVersions")) or ())
    stored.update(version["name"] for version in field_at(live, _VERSIONS) or () if version.get("storage"))
    return not stored <= {version["name"] for version in field_at(request, _VERSIONS) or ()}


def _deletes_claims(request: Json, live: Json) -> bool:
    """Return True if a StatefulSet would give up a pod, and its claims with it.

    See `podInOrdinalRange` in Kubernetes' pkg/controller/statefulset/stateful_set_utils.go.
    """
    if field_at(request, _WHEN_SCALED) != DELETE:
        return False
    wanted, present = _ordinals_of(request), _ordinals_of(live)
    return bool(present) and not (present[0] in wanted and present[-1] in wanted)


def _ordinals_of(stateful_set: Json) -> range:
    start = field_at(stateful_set, (*_ORDINALS, "start")) or 0
    replicas = field_at(stateful_set, REPLICAS)
    return range(start, start + (1 if replicas is None else replicas))
