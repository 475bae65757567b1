"""Read the salvaged values as Kubernetes' objects, and leave out those that would do harm."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from runbook.base.errors import Refused
from runbook.snapshots.etcd_files.format.tally import ENCRYPTED, kind_path_of
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import PROTOBUF, Json, decode, has_unknown_kind
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey, decrypt
from runbook.snapshots.members.salvage.mending import find_flipped_bit
from runbook.snapshots.members.salvage.survivors import Survivors

LEADER_ANNOTATION = "control-plane.alpha.kubernetes.io/leader"
"""Kubernetes deletes Endpoints without a Service at its start, unless they have this annotation."""
_CONTAINERS = ("Namespace", "CustomResourceDefinition")
_MOUNTED = {
    ("persistentVolumeClaim", "claimName"): "persistentvolumeclaims",
    ("secret", "secretName"): "secrets",
    ("configMap", "name"): "configmaps",
}


@dataclass(frozen=True, slots=True)
class Outline:
    """What ties an object to others. ``needs`` has their keys, without the API server's prefix."""

    kind: str
    uid: str
    is_terminating: bool
    owners: tuple[Json, ...]
    needs: tuple[str, ...]


@dataclass
class SalvagedObjects:
    """``undecoded`` are encrypted with a key that is not at hand, or of an unknown kind."""

    outlines: dict[bytes, Outline] = field(default_factory=dict)
    undecoded: set[bytes] = field(default_factory=set)


def examine(survivors: Survivors, keys: Sequence[EncryptionKey]) -> SalvagedObjects:
    """Read every value. Raises OSError.

    One value that an API server cannot decode fails each list of its kind, so it is dropped from ``survivors``. So is a
    doubtful object whose deletion had begun: a Namespace or a CRD would take its successor's content with it.
    """
    objects, failed, balance = SalvagedObjects(), {}, Counter[bytes]()
    for key, survivor in list(survivors.live.items()):
        value = plain = survivor.value.read()
        try:
            plain = decrypt(key, value, keys)
            body = decode(plain).body
        except Refused:
            if has_unknown_kind(plain) and not survivor.is_torn:
                objects.undecoded.add(key)
            else:
                failed[key] = _encoding_of(value)
                balance[_encoding_of(value)] -= 1
            continue
        balance[_encoding_of(value)] += 1
        outline = _make_outline(body)
        may_be_replaced = outline.kind in _CONTAINERS and survivor.revision < survivors.stale_below
        if outline.is_terminating and (key in survivors.stale or may_be_replaced):
            survivors.drop(key)
            continue
        objects.outlines[key] = outline
        if not (survivor.is_verified or key.decode(errors="replace").endswith(str(body["metadata"].get("name", "")))):
            survivors.stale.add(key)
    _judge_undecodable(survivors, objects, failed, balance)
    return objects


def _judge_undecodable(
    survivors: Survivors, objects: SalvagedObjects, failed: dict[bytes, bytes], balance: Counter[bytes]
) -> None:
    """Drop the damaged values among the ``failed`` ones, which are given with their encodings.

    ``balance`` says for each encoding how many more of its values could be decoded than not.
    """
    kinds, good_encodings = (
        Counter(map(_directory_of, objects.outlines)),
        [encoding for encoding, count in balance.items() if count > 0],
    )
    kinds.subtract(map(_directory_of, failed))
    for key, encoding in failed.items():
        survivor = survivors.live[key]
        # If most values like it fail, then the key is wrong, or they are not Kubernetes' objects.
        if not encoding:
            is_damaged = kinds[_directory_of(key)] >= 0
        elif balance[encoding] >= 0:
            is_damaged = _shares_prefix(key, objects)
        else:
            is_damaged = balance[encoding] == -1 and any(
                find_flipped_bit(encoding, other) is not None for other in good_encodings
            )
        if survivor.is_torn or (is_damaged and not survivor.is_verified):
            survivors.drop(key)
        elif ENCRYPTED.match(encoding):
            objects.undecoded.add(key)
        elif not (encoding or survivor.is_verified) and kind_path_of(key) and len(objects.outlines) > len(failed):
            survivors.stale.add(key)


def _directory_of(key: bytes) -> bytes:
    return kind_path_of(key) or key.rpartition(b"/")[0]


def _shares_prefix(key: bytes, objects: SalvagedObjects) -> bool:
    """True if a salvaged object has the same first path segment as this key.

    Other programs may keep their own JSON in the same etcd.
    """
    return any(other.startswith(key[: key.find(b"/", 1) + 1] or key) for other in objects.outlines)


def _encoding_of(value: bytes) -> bytes:
    if encrypted := ENCRYPTED.match(value):
        return encrypted[0]
    return next((start for start in (PROTOBUF, b'{"') if value.startswith(start)), b"")


def _make_outline(body: Json) -> Outline:
    meta = body["metadata"]
    owners, is_terminating = tuple(_as_dicts(meta.get("ownerReferences"))), bool(meta.get("deletionTimestamp"))
    return Outline(
        str(body.get("kind", "")), str(meta.get("uid", "")), is_terminating, owners, tuple(_find_needs(body))
    )


def _as_dicts(value: Any) -> list[Json]:
    return value if isinstance(value, list) and all(isinstance(item, dict) for item in value) else []


def _find_needs(body: Json) -> Iterator[str]:
    namespace = body["metadata"].get("namespace")
    kind = body.get("kind") if body.get("apiVersion") == "v1" else ""
    if namespace and kind != "Event":
        yield f"namespaces/{namespace}"
    if kind == "PersistentVolumeClaim" and (volume := field_at(body, ("spec", "volumeName"))):
        yield f"persistentvolumes/{volume}"
    # An API server announces its address as Endpoints without a namespace.
    if kind == "Endpoints" and namespace and not field_at(body, ("metadata", "annotations", LEADER_ANNOTATION)):
        yield f"services/specs/{namespace}/{body['metadata'].get('name')}"
    is_token = kind == "Secret" and body.get("type") == "kubernetes.io/service-account-token"
    if is_token and (account := field_at(body, ("metadata", "annotations", "kubernetes.io/service-account.name"))):
        yield f"serviceaccounts/{namespace}/{account}"
    if kind == "Pod":
        yield from _find_needs_of_pod(body, namespace)


def _find_needs_of_pod(pod: Json, namespace: str | None) -> Iterator[str]:
    if node := field_at(pod, ("spec", "nodeName")):
        yield f"minions/{node}"
    if account := field_at(pod, ("spec", "serviceAccountName")):
        yield f"serviceaccounts/{namespace}/{account}"
    for volume in _as_dicts(field_at(pod, ("spec", "volumes"))):
        for path, place in _MOUNTED.items():
            if (name := field_at(volume, path)) and not field_at(volume, (path[0], "optional")):
                yield f"{place}/{namespace}/{name}"
