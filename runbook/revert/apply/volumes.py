"""What has become of the volume of a deleted claim, and of the claim of a deleted volume. Pure."""

from collections.abc import Iterator
from enum import Enum, auto

from runbook.base.pasting import format_command
from runbook.revert.apply.cluster_objects import ClusterObjects, LiveObject
from runbook.revert.merge.erasure import DELETE, is_erasing
from runbook.revert.parcel.item import CLAIM, VOLUME, ObjectId, ParcelItem

POLICY = "spec.persistentVolumeReclaimPolicy"


class VolumeFate(Enum):
    """Only with the first two does the claim get its data back."""

    WAITS = auto()
    """It is Released, or will be, and is still reserved for the claim's name."""
    FINE = auto()
    DELETED = auto()
    """It is gone, and its policy has deleted the data. The claim gets a new volume."""
    FORGOTTEN = auto()
    """Only the object is gone, so the data may exist. The claim waits for a volume of that name."""
    DYING = auto()
    """Its own deletion is under way, and it is not among the objects that come back."""
    TAKEN = auto()
    PASSED_OVER = auto()
    """Somebody has created the claim again, with another volume."""


def volume_of(item: ParcelItem) -> ObjectId:
    """Return the identity of a claim's old volume."""
    return ObjectId(VOLUME, "", item.volume)


def fates(view: ClusterObjects) -> Iterator[tuple[ParcelItem, VolumeFate]]:
    """Yield each claim that had a volume."""
    coming = {item.id for item in view.items}
    for item in view.items:
        if not item.volume:
            continue
        if volume := view.find_lasting(volume_of(item)):
            yield item, _fate_of_existing(item, volume, view.find_lasting(item.id))
        elif volume_of(item) in coming:
            yield item, VolumeFate.FINE
        elif volume_of(item) in view.live:
            yield item, VolumeFate.DYING
        else:
            yield item, VolumeFate.DELETED if item.reclaim_policy == DELETE else VolumeFate.FORGOTTEN


def _fate_of_existing(item: ParcelItem, volume: LiveObject, claim: LiveObject | None) -> VolumeFate:
    reserved = volume.get("spec.claimRef") or {}
    if reserved and (reserved.get("namespace"), reserved.get("name")) != (item.id.namespace, item.id.name):
        return VolumeFate.TAKEN
    if claim and claim.get("spec.volumeName") not in (None, item.volume):
        return VolumeFate.PASSED_OVER
    claim_uid = claim.uid if claim else None
    return VolumeFate.FINE if reserved.get("uid") in (None, claim_uid) else VolumeFate.WAITS


def find_endangered(view: ClusterObjects) -> list[LiveObject]:
    """Return the volumes whose data Kubernetes is about to delete, also those that are being deleted themselves."""
    endangered = {}
    for item in view.items:
        volume = view.live.get(volume_of(item))
        if volume and _fate_of_existing(item, volume, view.find_lasting(item.id)) in (
            VolumeFate.WAITS,
            VolumeFate.PASSED_OVER,
        ):
            endangered[volume.id] = volume
        elif item.id.kind == VOLUME and item.id in view.live and not view.find_lasting(item.id):
            endangered[item.id] = view.live[item.id]
    return [
        volume for volume in endangered.values() if is_erasing(volume.get(POLICY)) and volume.get("spec.claimRef.uid")
    ]


def find_surviving_claims(view: ClusterObjects) -> Iterator[tuple[LiveObject, LiveObject]]:
    """Yield each of the run's volumes that exists, with a claim for it that the run does not create."""
    coming = {item.id for item in view.items if item.script_name in view.created}
    for item in view.items:
        volume = view.live.get(item.id)
        if not (volume and item.claim):
            continue
        claim = view.find_lasting(ObjectId(CLAIM, *item.claim))
        if not claim or claim.id in coming or claim.get("spec.volumeName") != item.id.name:
            continue
        if [volume.get("spec.claimRef.namespace"), volume.get("spec.claimRef.name")] == item.claim:
            yield volume, claim


def find_held(view: ClusterObjects) -> list[ObjectId]:
    """Return the volumes whose deletion cannot end by itself, because their claims stay."""
    return [volume.id for volume, _ in find_surviving_claims(view) if not view.find_lasting(volume.id)]


def describe_held_volumes(view: ClusterObjects, kubeconfig: str) -> str:
    """Return how to end the deletion of the volumes whose claims still exist; "" if there are none."""
    held = [volume.name for volume in find_held(view)]
    if not held:
        return ""
    patch = '{"metadata":{"finalizers":null},"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'
    command = format_command(t"kubectl patch pv {held} --type=merge -p {patch} --kubeconfig {kubeconfig}")
    return (
        "a deleted volume stays Terminating as long as its claim exists. Keep the claim, and remove the volume's "
        f"finalizers, which leaves its disk alone. The run then creates the volume again, and binds it: {command}"
    )


def find_emptied(view: ClusterObjects) -> list[ObjectId]:
    """Return the volumes that come back as objects, although their policy may have deleted their data."""
    gone = (item for item in view.items if item.id.kind == VOLUME and item.id not in view.live)
    return [item.id for item in gone if item.reclaim_policy == DELETE]
