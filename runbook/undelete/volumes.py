"""What has become of the volume of a deleted claim. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum, auto

from runbook.undelete.item import VOLUME, Id, Item
from runbook.undelete.sight import Live, Sight

POLICY = "spec.persistentVolumeReclaimPolicy"
RETAIN = "Retain"


class Fate(Enum):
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


def volume_of(item: Item) -> Id:
    """Return the identity of a claim's old volume."""
    return Id(VOLUME, "", item.volume)


def fates(view: Sight) -> Iterator[tuple[Item, Fate]]:
    """Yield each claim that had a volume."""
    coming = {item.id for item in view.items}
    for item in view.items:
        if not item.volume:
            continue
        if volume := view.lasting(volume_of(item)):
            yield item, _fate_of_existing(item, volume, view.lasting(item.id))
        elif volume_of(item) in coming:
            yield item, Fate.FINE
        elif volume_of(item) in view.live:
            yield item, Fate.DYING
        else:
            yield item, Fate.DELETED if item.reclaim_policy == "Delete" else Fate.FORGOTTEN


def _fate_of_existing(item: Item, volume: Live, claim: Live | None) -> Fate:
    reserved = volume.get("spec.claimRef") or {}
    if reserved and (reserved.get("namespace"), reserved.get("name")) != (item.id.namespace, item.id.name):
        return Fate.TAKEN
    if claim and claim.get("spec.volumeName") not in (None, item.volume):
        return Fate.PASSED_OVER
    claim_uid = claim.uid if claim else None
    return Fate.FINE if reserved.get("uid") in (None, claim_uid) else Fate.WAITS


def endangered(view: Sight) -> list[Live]:
    """Return the volumes whose data Kubernetes is about to delete, also those that are being deleted themselves."""
    unclaimed = []
    for item in view.items:
        volume = view.live.get(volume_of(item))
        if volume and _fate_of_existing(item, volume, view.lasting(item.id)) in (Fate.WAITS, Fate.PASSED_OVER):
            unclaimed.append(volume)
    return [
        volume for volume in unclaimed if volume.get(POLICY) not in (None, RETAIN) and volume.get("spec.claimRef.uid")
    ]


def emptied(view: Sight) -> list[Id]:
    """Return the volumes that come back as objects, although their policy may have deleted their data."""
    gone = (item for item in view.items if item.id.kind == VOLUME and item.id not in view.live)
    return [item.id for item in gone if item.reclaim_policy == "Delete"]
