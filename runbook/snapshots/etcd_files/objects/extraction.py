"""Choose the objects of ``snapshot extract``, in an order in which they can be applied."""

import functools
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from runbook.base.errors import Refused
from runbook.base.pasting import format_command
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS, kind_of
from runbook.snapshots.etcd_files.objects import cleaning, controlled
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Decoded, Json
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys, label
from runbook.snapshots.etcd_files.objects.key_table import KeyTable
from runbook.snapshots.etcd_files.objects.order import Wave, wave_of


@dataclass
class ExtractionNotes:
    """What there is to say about the objects so far. All maps are by object name.

    ``left_out`` has the reason: one of ``controlled``, or an error's reference. ``finished`` would run again. Of
    ``with_status``, `kubectl apply` may drop the status.
    """

    stripped: dict[str, tuple[str, ...]] = field(default_factory=dict)
    unknown_fields: dict[str, list[str]] = field(default_factory=dict)
    left_out: dict[str, str] = field(default_factory=dict)
    masked: list[str] = field(default_factory=list)
    finished: list[str] = field(default_factory=list)
    with_status: list[str] = field(default_factory=list)
    volumes: dict[str, Volume] = field(default_factory=dict)


def extract(
    index: Index, notes: ExtractionNotes, *, raw: bool, show_secrets: bool, skip_unreadable: bool
) -> Iterator[tuple[str, Json]]:
    """Yield the name and the body of each wanted object, after adding its notes. Raises Refused.

    With ``raw``, nothing is stripped or left out.
    """
    leaves_out = bool(index.wanted.namespace) and not raw
    read_volumes = functools.cache(lambda: index.with_wanted(WantedKeys(prefix=_VOLUMES)))
    for key in _list_in_apply_order(index):
        name = label(key)
        if leaves_out and key.startswith(CONSTANTLY_WRITTEN_KEYS):
            notes.left_out[name] = controlled.TRANSIENT
            continue
        try:
            decoded = index.object(key)
        except Refused as error:
            if not skip_unreadable:
                raise Refused(f"{name}: {error.message}", reference=error.reference) from None
            notes.left_out[name] = error.reference
            continue
        reason = controlled.why_left_out(key, decoded.body, index) if leaves_out else ""
        if reason and reason != controlled.TERMINATING:  # a snapshot from during the accident may be the only one
            notes.left_out[name] = reason
            continue
        _clean_object(notes, name, key, decoded, raw=raw, show_secrets=show_secrets)
        if volume := _find_volume(name, decoded.body, read_volumes):
            notes.volumes[name] = volume
        yield name, decoded.body


def _clean_object(
    notes: ExtractionNotes, name: str, key: bytes, decoded: Decoded, *, raw: bool, show_secrets: bool
) -> None:
    body = decoded.body
    kind = kind_of(key)
    if not raw and controlled.has_ended(kind, body):
        notes.finished.append(name)
    if not raw and wave_of(kind) is Wave.CUSTOM and body.get("status"):
        notes.with_status.append(name)
    stripped = [] if raw else cleaning.strip(body, tuple(cleaning.find_assigned_fields(kind, body)))
    notes.stripped[name] = _share_paths(tuple(stripped))
    if decoded.unknown:
        notes.unknown_fields[name] = sorted({path[1:] for path, _ in decoded.unknown})
    if not show_secrets and cleaning.is_secret(key, body) and cleaning.mask(body):
        notes.masked.append(name)


@functools.lru_cache(maxsize=256)
def _share_paths(paths: tuple[str, ...]) -> tuple[str, ...]:
    """Return one tuple for all equal ones. Most objects lose the same fields, so this saves memory."""
    return paths


def _list_in_apply_order(index: Index) -> Iterator[bytes]:
    """Yield the wanted keys by wave. A table sorts them in constant memory, with the wave as their first byte."""
    keys = index.find_keys(*index.wanted.names) if index.wanted.names else index.live
    ordered = KeyTable.from_keys(bytes([wave_of(kind_of(key)).place]) + key for key in keys)
    for wave_and_key in ordered:
        yield wave_and_key[1:]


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


def _find_volume(name: str, body: Json, read_volumes: Callable[[], Index]) -> Volume | None:
    """Return the volume of a bound claim; None for any other object."""
    if not name.startswith("persistentvolumeclaims/"):
        return None
    volume = str(field_at(body, ("spec", "volumeName")) or "")
    if not volume:
        return None
    return Volume(volume, name, _read_reclaim_policy(read_volumes(), volume), _freeing_command(volume))


def _read_reclaim_policy(index: Index, volume: str) -> str:
    key = _VOLUMES + volume.encode(errors="replace")
    try:
        if key not in index.live:
            return ""
        return str(field_at(index.object(key).body, ("spec", "persistentVolumeReclaimPolicy")) or "")
    except Refused:
        return ""


def _freeing_command(volume: str) -> str:
    return format_command(t"kubectl patch pv/{volume} --type=merge -p {_FORGET_UID}")
