"""The records that Helm 3 and 4 keep of a release, one Secret or ConfigMap for each revision. Pure.

Sources, in Helm's repository: pkg/storage/driver (the format), and ``prepareRollback`` in pkg/action/rollback.go.
"""

import base64
import copy
import gzip
import json
import re
import zlib
from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import datetime
from typing import NamedTuple

lazy import yaml

from runbook.base.pasting import format_command
from runbook.revert.parcel.item import ObjectId, id_of
from runbook.revert.parcel.parcel import ParcelNote
from runbook.snapshots.etcd_files.format.object_names import parts_of
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json

DEPLOYED = "deployed"
_RECORD_NAME = re.compile(r"sh\.helm\.release\.v1\.(.+)\.v([0-9]{1,9})")
_RECORD_KINDS = ("secrets", "configmaps")
_GZIP_MAGIC = b"\x1f\x8b\x08"
_MAX_RECORD_BYTES = 256 << 20
_OWN_LABELS = ("name", "owner", "status", "version", "createdAt", "modifiedAt")
_ROLLBACK_EVENTS = ("pre-rollback", "post-rollback")


class Release(NamedTuple):
    """The identity of a release."""

    namespace: str
    name: str


class RecordError(Exception):
    """A record is not in Helm's format."""


def parse_record_key(key: bytes) -> tuple[Release, int] | None:
    """Return the release and the revision whose record has this key; None for any other key."""
    if b"/sh.helm.release.v1." not in key:
        return None
    kind, namespace, name = parts_of(key)
    match = _RECORD_NAME.fullmatch(name)
    return (Release(namespace, match[1]), int(match[2])) if match and kind in _RECORD_KINDS else None


def is_record_name(name: str) -> bool:
    """Return True for the name of a record. A record has the release's Secrets, also if it is a ConfigMap."""
    return bool(_RECORD_NAME.fullmatch(name))


def release_of_record(key: bytes) -> Release | None:
    """Return the release whose record has this key; None for any other key."""
    parsed = parse_record_key(key)
    return parsed[0] if parsed else None


def release_of_record_id(record: ObjectId) -> Release | None:
    """Return the release whose record this is; None if the object has no such name."""
    match = _RECORD_NAME.fullmatch(record.name)
    return Release(record.namespace, match[1]) if match else None


def release_of_object(body: Json) -> Release | None:
    """Return the release that has deployed an object; None if Helm has not."""
    annotations = field_at(body, ("metadata", "annotations")) or {}
    namespace, name = (annotations.get(f"meta.helm.sh/release-{part}") for part in ("namespace", "name"))
    return Release(namespace, name) if namespace and name else None


@dataclass(frozen=True)
class Record:
    """One revision of a release. ``key`` must be one for which :func:`release_of_record` finds a release."""

    key: bytes
    body: Json = field(repr=False)

    @property
    def revision(self) -> int:
        """Helm's number of the revision."""
        return int(self.key.rpartition(b".v")[2])

    @property
    def status(self) -> str:
        """Such as ``deployed`` or ``pending-upgrade``."""
        return str(field_at(self.body, ("metadata", "labels", "status")))

    @property
    def is_pending(self) -> bool:
        """True if Helm is working on this revision, or was interrupted."""
        return self.status.startswith("pending-")

    def decode(self) -> Json:
        """Return the chart, the values, the manifest and the status. Raises RecordError."""
        try:
            text = self.body["data"]["release"]
            packed = base64.b64decode(base64.b64decode(text) if self.body["kind"] == "Secret" else text)
            if packed.startswith(_GZIP_MAGIC):
                packed = zlib.decompressobj(16 + zlib.MAX_WBITS).decompress(packed, _MAX_RECORD_BYTES)
            content = json.loads(packed)
            return {**content, "info": dict(content["info"]), "manifest": str(content.get("manifest", ""))}
        except ValueError, LookupError, TypeError, AttributeError, RecursionError, zlib.error:
            raise RecordError from None

    def deploys_the_same(self, other: Record) -> bool:
        """Return True if both have the same chart, values and manifest. Raises RecordError.

        A record has no subcharts. Only the manifest shows them, and whatever a post-renderer or `lookup` has made.
        """
        own, others = self.decode(), other.decode()
        return all(own.get(part) == others.get(part) for part in ("chart", "config", "manifest"))

    def list_rollback_hooks(self) -> list[str]:
        """Return the hooks that `helm rollback` to this revision would run. Raises RecordError."""
        try:
            return [
                f"{hook['kind'].lower()}/{hook['name']}"
                for hook in self.decode().get("hooks") or ()
                if any(event in _ROLLBACK_EVENTS for event in hook.get("events") or ())
            ]
        except LookupError, TypeError, AttributeError:
            raise RecordError from None

    def list_objects_changed_by(self, later: Record) -> list[ObjectId]:
        """Return this revision's objects that a later one has changed or dropped. Raises RecordError.

        An object without a namespace in the manifest has the release's, unless its kind has no namespaces.
        """
        unchanged = set(_split_manifest(later))
        try:
            changed = (yaml.load(text, yaml.BaseLoader) for text in _split_manifest(self) if text not in unchanged)  # noqa: S506 - it builds only text
            return [id_of(body) for document in changed if document for body in document.get("items", [document])]
        except yaml.YAMLError, LookupError, TypeError, AttributeError, RecursionError:
            raise RecordError from None


def build_rollback(earlier: Record, newest: Record, now: datetime) -> Record:
    """Return the record that `helm rollback` to the earlier revision would add. Raises RecordError."""
    revision = newest.revision + 1
    content = earlier.decode()
    content["version"] = revision
    content["info"] = {
        "first_deployed": newest.decode()["info"].get("first_deployed", ""),
        "last_deployed": now.isoformat(),
        "deleted": "",
        "description": f"Rollback to {earlier.revision} by runbook revert",
        "status": DEPLOYED,
        "notes": content["info"].get("notes", ""),
    }
    old_metadata = earlier.body["metadata"]
    labels = {name: value for name, value in old_metadata["labels"].items() if name not in _OWN_LABELS}
    labels |= {"name": content.get("name", ""), "owner": "helm", "status": DEPLOYED, "version": str(revision)}
    metadata = {
        "name": f"{old_metadata['name'].rpartition('.v')[0]}.v{revision}",
        "namespace": old_metadata["namespace"],
        "labels": labels | {"createdAt": str(int(now.timestamp()))},
        "managedFields": old_metadata.get("managedFields") or [],
    }
    key = earlier.key.rpartition(b".v")[0] + f".v{revision}".encode()
    return Record(key, _with_content({**earlier.body, "metadata": metadata}, content))


def supersede(record: Record) -> Json:
    """Return a record's object as Helm leaves it once a later revision is deployed. Raises RecordError."""
    content = record.decode()
    content["info"]["status"] = "superseded"
    body = _with_content(record.body, content)
    body["metadata"]["labels"]["status"] = "superseded"
    return body


def format_rollback(release: Release, revision: object) -> str:
    """Return the command with which Helm itself goes back to a revision."""
    return format_command(t"helm rollback {release.name} {str(revision)} -n {release.namespace}")


def rollback_note(body: Json) -> ParcelNote | None:
    """Return the way on if this object is the record of a release that was being uninstalled."""
    metadata = body["metadata"]
    labels = metadata.get("labels") or {}
    if (labels.get("owner"), labels.get("status")) != ("helm", "uninstalling"):
        return None
    if not (labels.get("name") and labels.get("version") and metadata.get("namespace")):
        return None
    return ParcelNote(
        "helm-uninstalling",
        f"the Helm release {labels['name']} comes back with the status uninstalling, "
        "and Helm refuses to upgrade such a release",
        "once its objects are back, set its status to deployed again",
        command=format_rollback(Release(metadata["namespace"], labels["name"]), labels["version"]),
    )


def _split_manifest(record: Record) -> Iterator[str]:
    return (text.strip() for text in re.split(r"(?m)^---\s*$", record.decode()["manifest"]))


def _with_content(body: Json, content: Json) -> Json:
    text = base64.b64encode(gzip.compress(json.dumps(content, separators=(",", ":")).encode(), mtime=0))
    if body["kind"] == "Secret":
        text = base64.b64encode(text)
    return copy.deepcopy(body) | {"data": {"release": text.decode()}}
