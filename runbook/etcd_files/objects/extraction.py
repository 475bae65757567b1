"""Choose the objects of ``snapshot extract``, in an order in which they can be applied."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from dataclasses import dataclass, field

from runbook.base.errors import Refused
from runbook.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS, kind_of
from runbook.etcd_files.objects import cleaning, controlled
from runbook.etcd_files.objects.cleaning import field_at
from runbook.etcd_files.objects.decoding import Decoded, Json
from runbook.etcd_files.objects.index import Index, WantedKeys, label
from runbook.etcd_files.objects.order import Wave, wave_of


@dataclass
class Extraction:
    """All maps are by object name. ``left_out`` has the reason: one of ``controlled``, or an error's reference.

    ``finished`` would run again. Of ``with_status``, `kubectl apply` may drop the status.
    """

    objects: dict[str, Json] = field(default_factory=dict)
    stripped: dict[str, list[str]] = field(default_factory=dict)
    unknown_fields: dict[str, list[str]] = field(default_factory=dict)
    left_out: dict[str, str] = field(default_factory=dict)
    masked: list[str] = field(default_factory=list)
    finished: list[str] = field(default_factory=list)
    with_status: list[str] = field(default_factory=list)
    volumes: list[Volume] = field(default_factory=list)


def extract(index: Index, *, raw: bool, show_secrets: bool, skip_unreadable: bool) -> Extraction:
    """Return the wanted objects. With ``raw``, nothing is stripped or left out. Raises Refused."""
    result, leaves_out = Extraction(), bool(index.wanted.namespace) and not raw
    for key in sorted(_wanted_keys(index), key=_apply_order):
        name = label(key)
        if leaves_out and key.startswith(CONSTANTLY_WRITTEN_KEYS):
            result.left_out[name] = controlled.TRANSIENT
            continue
        try:
            decoded = index.object(key)
        except Refused as error:
            if not skip_unreadable:
                raise Refused(f"{name}: {error.message}", reference=error.reference) from None
            result.left_out[name] = error.reference
            continue
        reason = controlled.why_left_out(key, decoded.body, index) if leaves_out else ""
        if reason and reason != controlled.TERMINATING:  # a snapshot from during the accident may be the only one
            result.left_out[name] = reason
            continue
        _add_object(result, name, key, decoded, raw=raw, show_secrets=show_secrets)
    result.volumes = volumes_of(result.objects, index)
    return result


def _add_object(result: Extraction, name: str, key: bytes, decoded: Decoded, *, raw: bool, show_secrets: bool) -> None:
    body = decoded.body
    if not raw and controlled.is_finished(key, body):
        result.finished.append(name)
    if not raw and wave_of(kind_of(key)) is Wave.CUSTOM and body.get("status"):
        result.with_status.append(name)
    result.objects[name] = body
    result.stripped[name] = (
        [] if raw else cleaning.strip(body, tuple(cleaning.find_assigned_fields(kind_of(key), body)))
    )
    if decoded.unknown:
        result.unknown_fields[name] = sorted({path[1:] for path, _ in decoded.unknown})
    if not show_secrets and cleaning.is_secret(key, body) and cleaning.mask(body):
        result.masked.append(name)


def _wanted_keys(index: Index) -> set[bytes]:
    return {key for name in index.wanted.names for key in index.find_keys(name)} or set(index.live)


def _apply_order(key: bytes) -> tuple[int, bytes]:
    return wave_of(kind_of(key)).place, key


# The volumes of extracted claims. A volume keeps the uid of its deleted claim, and binds to no other.
_VOLUMES = b"/registry/persistentvolumes/"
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
    volume_by_claim = {
        name: str(volume) for name, body in claims.items() if (volume := field_at(body, ("spec", "volumeName")))
    }
    stored = index.with_wanted(WantedKeys(prefix=_VOLUMES)) if volume_by_claim else index
    return [
        Volume(volume, claim, _read_reclaim_policy(stored, volume), _freeing_command(volume))
        for claim, volume in volume_by_claim.items()
    ]


def _read_reclaim_policy(index: Index, volume: str) -> str:
    key = _VOLUMES + volume.encode(errors="replace")
    try:
        if key not in index.live:
            return ""
        return str(field_at(index.object(key).body, ("spec", "persistentVolumeReclaimPolicy")) or "")
    except Refused:
        return ""


def _freeing_command(volume: str) -> str:
    return shlex.join(("kubectl", "patch", f"pv/{volume}", "--type=merge", "-p", _FORGET_UID))
