"""The sidecar of a stored snapshot, ``NAME.json``: origin and date of the snapshot, and how it is stored.

The sidecar is written last. So a snapshot without one is incomplete or not runbook's: ``?latest=`` never selects it,
and it is never pruned. The sidecar contains no values and no names of objects; an attacker learns from it only how
large and how old the cluster is, and its UID.
"""

import json
import re
import secrets
from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from datetime import UTC, datetime
from typing import Any

from runbook.base import formats, sshsig
from runbook.base.untrusted import load
from runbook.hosts.programs.identity import Identity

VERSION = str(formats.SIDECAR)
KIND = "EtcdSnapshot"
MAX_BYTES = 1 << 20
"""More than any sidecar has: 2,000 kinds of objects take 100 KiB."""
SUFFIX = ".json"
BUNDLE_SUFFIX = ".bundle"
_ONLY_IF_SET = ("bundle", "base", "log_keep", "new_cluster", "leaderless")
_STAMP = "%Y%m%dt%H%M%Sz"
CLUSTER_NAME_PATTERN = r"[a-z0-9]([-a-z0-9]{0,38}[a-z0-9])?"
_NAME = re.compile(rf"(?P<cluster>{CLUSTER_NAME_PATTERN})-(?P<at>\d{{8}}t\d{{6}}z)-[0-9a-f]{{4}}\.db(\.zst)?(\.age)?")


class NoSidecar(ValueError):
    """The text is not a valid sidecar; the message says why."""


class LaterSidecar(NoSidecar):
    """A later release of runbook wrote the sidecar. The message continues "NAME is …"."""


def new_name(cluster: str, at: datetime, *, compressed: bool, encrypted: bool) -> str:
    """Return the name for a new snapshot, for instance ``prod-eu1-20260409t140000z-3f2a.db.zst.age``.

    Names have a random part: two schedules may save at once, and a clock may be set back.
    """
    stamp = at.astimezone(UTC).strftime(_STAMP)
    suffixes = f"{'.zst' if compressed else ''}{'.age' if encrypted else ''}"
    return f"{cluster}-{stamp}-{secrets.token_hex(2)}.db{suffixes}"


def is_name(text: str) -> bool:
    """Return True if the text has the form of a runbook snapshot's name."""
    return _NAME.fullmatch(text) is not None


def segment_name(base: str, number: int) -> str:
    """Return the name of a segment of the log that follows the snapshot ``base``. Numbers begin at 0."""
    return f"{base}.{number:08}.log"


def base_of(name: str) -> str:
    """Return the snapshot that a segment belongs to; "" for any other file."""
    match = re.fullmatch(r"(.+)\.[0-9]{8}\.log", name)
    return match[1] if match and is_name(match[1]) else ""


def cluster_of(name: str) -> str:
    """Return the cluster from a snapshot's name; "" if the name is not one of runbook's."""
    match = _NAME.fullmatch(name)
    return match["cluster"] if match else ""


def time_in_name(name: str) -> datetime | None:
    """Return the time in a snapshot's name; None if it has none."""
    match = _NAME.fullmatch(name)
    try:
        return datetime.fromisoformat(match["at"].upper()) if match else None
    except ValueError:
        return None


@dataclass(frozen=True)
class StoredFile:
    """The file in the store: its ``size`` in bytes, its ``sha256`` in hex, compression and encryption.

    ``compressed`` is ``zstd`` or "". ``recipients`` are age's public keys, empty if the file is not encrypted.
    """

    size: int
    sha256: str
    compressed: str = ""
    recipients: tuple[str, ...] = ()


@dataclass(frozen=True)
class StoredBundle:
    """A snapshot's bundle in the store: its name, its size in bytes, and the SHA-256 of the encrypted file."""

    name: str
    size: int
    sha256: str
    complete: bool | None = None
    """Whether it has all that the control plane needs. None if that is unknown until `snapshot verify` reads it."""
    external_ca: bool = False
    """Whether it lacks the key of a CA on purpose. It counts as complete, but cannot build new machines."""

    @property
    def is_incomplete(self) -> bool:
        """True if it is known to lack something."""
        return self.complete is False


@dataclass(frozen=True)
class Sidecar:
    """The metadata of a snapshot. ``sha256`` (hex) and ``size`` (bytes) are the plain file's, including the trailer.

    ``at`` is when the snapshot was taken, ``verified`` when it was last read in full and found intact, "" if never: RFC
    3339 in UTC. ``damaged`` is the damage found during a read, "" if none. ``etcd`` and ``kubernetes`` are the versions
    of the programs on the ``member``; "" for a pushed file, which does not contain them. ``fingerprints`` are SHA-256
    sums of the cluster's CA certificates, by file name below the PKI directory: a restored cluster must have the same
    ones.
    """

    name: str
    cluster: str
    at: str
    sha256: str
    size: int
    stored: StoredFile
    revision: int
    kinds: Mapping[str, int] = field(default_factory=dict)
    etcd: str = ""
    kubernetes: str = ""
    member: str = ""
    cluster_id: str = ""
    fingerprints: Mapping[str, str] = field(default_factory=dict)
    verified: str = ""
    damaged: str = ""
    runbook: str = ""
    signature: str = ""
    """See :func:`signed_payload`; "" if the backup plan has no key."""
    identity: Identity | None = None
    """Which Kubernetes cluster the snapshot is of; None if that was not recorded."""
    suspect: str = ""
    """Why it is not of the cluster of the store's good snapshots: see
    :func:`runbook.hosts.programs.identity.find_mismatch`."""
    bundle: StoredBundle | None = None
    base: bool = False
    """The follower took it. ``migrations.is_base`` also knows the bases that lack this key."""
    log_keep: int = 0
    """Of a base: the follower's ``follow.keep`` in seconds; 0 if unknown."""
    new_cluster: bool = False
    """A person has said that this is the cluster to back up from now on."""
    leaderless: bool = False
    """Its member had no leader, so the data may be much older than ``at``."""
    read: Mapping[str, Any] = field(default_factory=dict, compare=False, repr=False)
    """The document that this was read from, which may have keys of a later release."""

    def document(self) -> dict[str, Any]:
        """Return the keys that this program knows."""
        left_out = ["read", *(key for key in _ONLY_IF_SET if not getattr(self, key))]
        document = {key: value for key, value in asdict(replace(self, read={})).items() if key not in left_out}
        if self.bundle and not self.bundle.external_ca:
            del document["bundle"]["external_ca"]
        return document

    def to_json(self) -> str:
        """Return the text of the sidecar, with the unknown keys that it was read with."""
        document = {**self.read, "apiVersion": VERSION, "kind": KIND, **self.document()}
        for key in ("stored", "identity", "bundle"):
            if document.get(key) and self.read.get(key):
                document[key] = self.read[key] | document[key]
        return json.dumps(document, indent=2, sort_keys=False) + "\n"

    @property
    def taken_at(self) -> datetime:
        """When the snapshot was taken."""
        return datetime.fromisoformat(self.at)

    @property
    def sort_key(self) -> tuple[datetime, int, str]:
        """The key that sorts older snapshots first.

        A time has whole seconds, so the revision decides between snapshots of the same second.
        """
        return self.taken_at, self.revision, self.name

    def is_of_another_cluster(self, other: Sidecar) -> bool:
        """Return True if their UIDs differ. A cluster that is rebuilt on the same addresses keeps etcd's ID."""
        uids = {sidecar.identity.uid for sidecar in (self, other) if sidecar.identity}
        return len(uids - {""}) > 1

    def has_same_revision(self, other: Sidecar) -> bool:
        """Return True if nothing shows a write, or another cluster, between them. A pushed file has no cluster ID."""
        is_one_etcd = len({self.cluster_id, other.cluster_id} - {""}) <= 1
        return is_one_etcd and self.revision == other.revision and not self.is_of_another_cluster(other)

    def overtakes(self, other: Sidecar) -> bool:
        """Return True if this has a higher revision of the same etcd cluster, whatever their dates say."""
        if self.revision <= other.revision or self.is_of_another_cluster(other):
            return False
        return bool(self.cluster_id) and self.cluster_id == other.cluster_id

    @staticmethod
    def from_json(text: str | bytes) -> Sidecar:
        """Parse the output of :meth:`to_json`. Raises NoSidecar, which may be a LaterSidecar."""
        try:
            value = load(text)
        except ValueError as error:
            raise NoSidecar(f"it is not JSON: {error}"[:200]) from None
        document = value if isinstance(value, dict) else {}
        try:
            return Sidecar._from_document(document)
        except NoSidecar:
            if later := formats.SIDECAR.describe_if_later(document.get("apiVersion")) or formats.describe_later_writer(
                document.get("runbook")
            ):
                raise LaterSidecar(later) from None
            raise

    @staticmethod
    def _from_document(document: Mapping[str, Any]) -> Sidecar:
        if document.get("kind") != KIND or document.get("apiVersion") != VERSION:
            raise NoSidecar(f"it does not have kind: {KIND} and apiVersion: {VERSION}")
        stored = document.get("stored")
        if not isinstance(stored, dict):
            raise NoSidecar("the key stored is missing")
        fields = _parse_known_keys(document, _FIELDS)
        fields["stored"] = StoredFile(**_parse_known_keys(stored, _STORED_FIELDS, "stored."))
        if isinstance(fields.get("identity"), dict):
            fields["identity"] = Identity(**_parse_known_keys(fields["identity"], _IDENTITY_FIELDS, "identity."))
        if isinstance(fields.get("bundle"), dict):
            fields["bundle"] = StoredBundle(**_parse_known_keys(fields["bundle"], _BUNDLE_FIELDS, "bundle."))
            if fields["bundle"].name != fields["name"] + BUNDLE_SUFFIX:
                raise NoSidecar("invalid value: bundle.name is not that of this snapshot's bundle")
        return Sidecar(**fields, read=document)


def _is_text(value: object) -> bool:
    return isinstance(value, str)


def _is_number(value: object) -> bool:
    return isinstance(value, int) and not isinstance(value, bool) and 0 <= value < 2**63


def _is_sha256(value: object) -> bool:
    return isinstance(value, str) and re.fullmatch(r"[0-9a-f]{64}", value) is not None


def _is_time(value: object) -> bool:
    """Return True for a time with a time zone that can be converted to UTC."""
    try:
        at = datetime.fromisoformat(value) if isinstance(value, str) else None
        return at is not None and at.tzinfo is not None and at.astimezone(UTC) is not None
    except ValueError, OverflowError:
        return False


def _is_cluster_name(value: object) -> bool:
    return isinstance(value, str) and re.fullmatch(CLUSTER_NAME_PATTERN, value) is not None


def _is_snapshot_name(value: object) -> bool:
    return isinstance(value, str) and is_name(value)


def _is_number_map(value: object) -> bool:
    return isinstance(value, dict) and all(_is_number(count) for count in value.values())


def _is_text_map(value: object) -> bool:
    return isinstance(value, dict) and all(_is_text(text) for text in value.values())


Validator = Callable[[object], bool]
_FIELDS: Mapping[str, tuple[Validator, bool]] = {
    "name": (_is_snapshot_name, True),
    "cluster": (_is_cluster_name, True),
    "at": (_is_time, True),
    "sha256": (_is_sha256, True),
    "size": (_is_number, True),
    "revision": (_is_number, True),
    "kinds": (_is_number_map, False),
    "etcd": (_is_text, False),
    "kubernetes": (_is_text, False),
    "member": (_is_text, False),
    "cluster_id": (_is_text, False),
    "fingerprints": (_is_text_map, False),
    "verified": (lambda value: value == "" or _is_time(value), False),
    "damaged": (_is_text, False),
    "runbook": (_is_text, False),
    "signature": (_is_text, False),
    "identity": (lambda value: value is None or isinstance(value, dict), False),
    "suspect": (_is_text, False),
    "base": (lambda value: isinstance(value, bool), False),
    "log_keep": (_is_number, False),
    "new_cluster": (lambda value: isinstance(value, bool), False),
    "leaderless": (lambda value: isinstance(value, bool), False),
    "bundle": (lambda value: value is None or isinstance(value, dict), False),
}
"""The test for each key, and whether the key is required."""
_STORED_FIELDS: Mapping[str, tuple[Validator, bool]] = {
    "size": (_is_number, True),
    "sha256": (_is_sha256, True),
    "compressed": (lambda value: value in ("", "zstd"), False),
    "recipients": (lambda value: isinstance(value, list) and all(_is_text(recipient) for recipient in value), False),
}
_BUNDLE_FIELDS: Mapping[str, tuple[Validator, bool]] = {
    "name": (_is_text, True),
    "size": (_is_number, True),
    "sha256": (_is_sha256, True),
    "complete": (lambda value: value is None or isinstance(value, bool), False),
    "external_ca": (lambda value: isinstance(value, bool), False),
}
_IDENTITY_FIELDS: Mapping[str, tuple[Validator, bool]] = {
    "kube_system": (lambda value: isinstance(value, bool), True),
    "kubeadm_config": (lambda value: isinstance(value, bool), True),
    "uid": (_is_text, False),
    "created": (_is_number, False),
}


def _parse_known_keys(
    value: Mapping[str, Any], validators: Mapping[str, tuple[Validator, bool]], prefix: str = ""
) -> dict[str, Any]:
    """Return the known keys, with lists as tuples. Raises NoSidecar for missing or invalid keys."""
    missing = [prefix + key for key, (_, is_required) in validators.items() if is_required and key not in value]
    if missing:
        raise NoSidecar(f"missing keys: {', '.join(missing)}")
    invalid_key = next(
        (key for key, (is_valid, _) in validators.items() if key in value and not is_valid(value[key])), None
    )
    if invalid_key:
        raise NoSidecar(f"invalid value: {prefix}{invalid_key} is {value[invalid_key]!r}"[:200])
    known = {key: value[key] for key in validators if key in value}
    return {key: tuple(item) if isinstance(item, list) else item for key, item in known.items()}


# Signed sidecars: proof of who took a snapshot, for stores that others can write to.
NAMESPACE = "runbook-snapshot"
NOT_SIGNED = "not signed by a key in signedBy"
SIGNED_FIELDS = ("at", "cluster", "cluster_id", "fingerprints", "name", "revision", "sha256", "size")
"""The fields that identify the snapshot. Others may change: `snapshot verify` updates a sidecar without the key."""


def signed_payload(sidecar: Sidecar) -> bytes:
    """Return the bytes that are signed: compact JSON with sorted keys.

    The mark of a suspect snapshot is signed too, so that removing it breaks the signature. So is a bundle's checksum.
    """
    keys = (*SIGNED_FIELDS, "suspect") if sidecar.suspect else SIGNED_FIELDS
    bundle = {"bundle": sidecar.bundle.sha256} if sidecar.bundle else {}
    signed_fields = {key: getattr(sidecar, key) for key in keys} | bundle
    return json.dumps(signed_fields, sort_keys=True, separators=(",", ":")).encode()


def with_signature(sidecar: Sidecar, key: sshsig.Key) -> Sidecar:
    """Return the sidecar with its signature."""
    return replace(sidecar, signature=sshsig.sign(signed_payload(sidecar), key, NAMESPACE).decode())


def is_signed(sidecar: Sidecar | None, keys: Sequence[str]) -> bool:
    """Return True if one of these SSH public keys signed the sidecar."""
    if sidecar is None:
        return False
    _, raw = sshsig.split_signature(sidecar.signature.encode(errors="replace"), NAMESPACE)
    return any(
        sshsig.is_valid_signature(key, raw, signed_payload(sidecar), NAMESPACE) for key in sshsig.public_keys(keys)
    )
