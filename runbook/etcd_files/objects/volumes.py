"""The volumes of extracted claims. A volume keeps the uid of its deleted claim, and binds to no other."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from dataclasses import dataclass

from runbook.base.errors import Refused
from runbook.etcd_files.objects.cleaning import at
from runbook.etcd_files.objects.decoding import Json
from runbook.etcd_files.objects.index import Index, Wanted

_PREFIX = b"/registry/persistentvolumes/"
_FORGET_UID = '{"spec":{"claimRef":{"uid":null,"resourceVersion":null}}}'
"""The claim's name stays, so that no other claim can take the volume."""


@dataclass(frozen=True)
class Volume:
    """``reclaim_policy`` is "" if the source does not tell it. ``command`` frees the volume for the new claim."""

    name: str
    claim: str
    reclaim_policy: str
    command: str


def volumes_of(objects: Mapping[str, Json], index: Index) -> list[Volume]:
    """Return the volume of each bound claim among the objects, which are by name."""
    claims = {name: body for name, body in objects.items() if name.startswith("persistentvolumeclaims/")}
    bound = {name: str(volume) for name, body in claims.items() if (volume := at(body, ("spec", "volumeName")))}
    stored = index.of(Wanted(prefix=_PREFIX)) if bound else index
    return [Volume(volume, claim, _policy(stored, volume), _freeing(volume)) for claim, volume in bound.items()]


def _policy(index: Index, volume: str) -> str:
    key = _PREFIX + volume.encode(errors="replace")
    try:
        return (
            str(at(index.object(key).body, ("spec", "persistentVolumeReclaimPolicy")) or "")
            if key in index.live
            else ""
        )
    except Refused:
        return ""


def _freeing(volume: str) -> str:
    return shlex.join(("kubectl", "patch", f"pv/{volume}", "--type=merge", "-p", _FORGET_UID))
