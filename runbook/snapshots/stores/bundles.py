"""A bundle in a store: ``SNAPSHOT.bundle``, a tar archive that age has encrypted. The snapshot's sidecar names it."""

import hashlib
import io
import json
import tarfile
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime, timedelta
from typing import Any

import pyrage

from runbook.base import formats, tars
from runbook.base.age_keys import parse_recipient
from runbook.base.untrusted import Untrusted, load
from runbook.plan.bundle import FILE_MODES, Bundle, File
from runbook.plan.file.locations import check_host_path
from runbook.snapshots.stores import catalogue, migrations
from runbook.snapshots.stores.base import NotThere, Store, StoreTrouble
from runbook.snapshots.stores.sealing import Locked, Unsealable
from runbook.snapshots.stores.sidecar import BUNDLE_SUFFIX, Sidecar, StoredBundle

MAX_BYTES = 16 << 20
"""Of the stored file. kubeadm's own files take about 60 KiB."""
_METADATA_FILE = "bundle.json"
_CLUSTER_CONFIG_FILE = "ClusterConfiguration.yaml"
_KUBELET_CONFIG_FILE = "KubeletConfiguration.yaml"
_FILES_FOLDER = "files"


class NoBundle(StoreTrouble):
    """The store has no bundle for a snapshot."""


def write(store: Store, snapshot: str, bundle: Bundle, recipients: Sequence[str]) -> StoredBundle:
    """Encrypt and store the bundle of that snapshot. Raises StoreTrouble, and NoKey for an invalid recipient."""
    stored = pyrage.encrypt(_build_archive(bundle), [parse_recipient(text) for text in recipients])
    if len(stored) > MAX_BYTES:
        raise StoreTrouble(f"the bundle has more than {MAX_BYTES} bytes", "move large files out of the pods' volumes")
    store.write(snapshot + BUNDLE_SUFFIX, [stored])
    sha256 = hashlib.sha256(stored).hexdigest()
    return StoredBundle(snapshot + BUNDLE_SUFFIX, len(stored), sha256, bundle.complete, bundle.external_ca)


def read(store: Store, stored: StoredBundle, identities: Sequence[Any]) -> Bundle:
    """Return a sidecar's bundle. Raises StoreTrouble, and Unsealable, which may be Locked."""
    data = bytearray()
    try:
        for piece in store.read(stored.name):
            data += piece
            if len(data) > MAX_BYTES:  # the store works, so another try would not help
                raise Unsealable(f"{stored.name} has more than {MAX_BYTES} bytes, so runbook did not write it")
    except NotThere:
        raise Unsealable(f"{stored.name} is missing from the store") from None
    if hashlib.sha256(data).hexdigest() != stored.sha256:
        raise Unsealable(f"{stored.name} does not have the SHA-256 that the metadata file names")
    try:
        return _parse_archive(stored.name, pyrage.decrypt(bytes(data), list(identities)))
    except pyrage.DecryptError as error:
        raise Locked(f"{stored.name} cannot be decrypted with the given private key: {error}") from None


def find_nearest(store: Store, sidecar: Sidecar | None) -> StoredBundle:
    """Return the snapshot's own bundle, or else that of the cluster's good snapshot that is nearest in time.

    An incomplete one of another snapshot comes last. The files rarely change, and the caller checks that they fit.
    Raises StoreTrouble, which may be NoBundle.
    """
    if sidecar and sidecar.bundle:
        return sidecar.bundle
    closest = _find_nearest_of_others(store, sidecar) if sidecar else None
    if closest is None:
        do = "to restore on new machines without a bundle, put a copy of /etc/kubernetes/pki beside the snapshot"
        if store.signed_by:
            do += "; that copy is not signed, so if you trust it, remove spec.snapshot.signedBy"
        kind = "signed bundle" if store.signed_by else "bundle"
        raise NoBundle(f"{store.url} has no {kind} of this snapshot's cluster", do)
    return closest


def _find_nearest_of_others(store: Store, sidecar: Sidecar) -> StoredBundle | None:
    candidates: list[tuple[tuple[bool, timedelta], StoredBundle]] = []
    for item in catalogue.read(store, datetime.now(UTC)).items:
        other = item.sidecar
        if not (item.is_good and other and other.bundle and other.cluster == sidecar.cluster):
            continue
        rank = (other.bundle.is_incomplete, abs(other.taken_at - sidecar.taken_at))
        candidates.append((rank, other.bundle))
    if not candidates:
        return None
    _, bundle = min(candidates, key=lambda candidate: candidate[0])
    return bundle


def snapshots_along_log(store: Store, base: Sidecar, revision: int, end: float) -> list[Sidecar]:
    """Return the snapshots whose bundles may fit a revision of a base's log, which ends at the time ``end``.

    The last one before that revision comes first, and then the earlier ones back to the base. The next one after it
    comes last: a new key may have been in use before it was saved. Raises StoreTrouble.
    """
    until = datetime.fromtimestamp(end, UTC) + timedelta(days=1)
    before: list[Sidecar] = []
    after: list[Sidecar] = []
    for item in catalogue.read_period(store, datetime.now(UTC), base.cluster, base.taken_at, until).items:
        snapshot = item.sidecar
        if not (item.is_good and snapshot and snapshot.bundle):
            continue
        if snapshot.cluster_id != base.cluster_id or snapshot.is_of_another_cluster(base):
            continue
        if snapshot.revision > revision:
            after = [snapshot]
        elif snapshot.revision >= base.revision:
            before.append(snapshot)
    return before + after


def _build_archive(bundle: Bundle) -> bytes:
    metadata = {
        formats.KEY: str(formats.BUNDLE),
        "host": bundle.host,
        "manifests": bundle.manifests,
        "etcd_pki": bundle.etcd_pki,
        "kubelet_flags": dict(bundle.kubelet_flags),
        "not_files": bundle.not_files,
        **({"external_ca": True} if bundle.external_ca else {}),
    }
    texts = {
        _METADATA_FILE: json.dumps(metadata),
        _CLUSTER_CONFIG_FILE: bundle.cluster_configuration,
        _KUBELET_CONFIG_FILE: bundle.kubelet_configuration,
    }
    text_files = (File(name, text.encode()) for name, text in texts.items())
    host_files = (File(_FILES_FOLDER + file.path, file.content, file.mode) for file in bundle.files)
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as archive:
        for file in (*text_files, *host_files):
            entry = tarfile.TarInfo(file.path)
            entry.size = len(file.content)
            entry.mode = file.mode
            archive.addfile(entry, io.BytesIO(file.content))
    return out.getvalue()


def _parse_archive(name: str, data: bytes) -> Bundle:
    """Parse a bundle from the bytes of its archive.

    Nothing is unpacked to a disk, and only regular files count. Raises Unsealable if the archive is not a bundle, and
    StoreTrouble if it is from a later release.
    """
    try:
        entries = {
            entry.name: File(entry.name.removeprefix(_FILES_FOLDER), content.read(), entry.mode)
            for entry, content in tars.entries(tars.Stream([data]))
            if content and not entry.issparse()
        }
        metadata = load(entries[_METADATA_FILE].content)
        if later := formats.BUNDLE.describe_if_later(metadata[formats.KEY]):
            raise StoreTrouble(f"{name} is {later}", formats.UPGRADE, "later-release")
        return _build_bundle(name, metadata, entries)
    except (*tars.DAMAGE_ERRORS, KeyError, TypeError) as error:
        raise Unsealable(f"{name} is not a bundle: {type(error).__name__}: {str(error)[:200]}") from None


def _build_bundle(name: str, metadata: Mapping[str, Any], entries: Mapping[str, File]) -> Bundle:
    files = tuple(file for key, file in entries.items() if key.startswith(f"{_FILES_FOLDER}/"))
    for path in (str(metadata["manifests"]), *(file.path for file in files)):
        if fault := check_host_path(path):
            raise ValueError(f"the path {path!r} {fault}")
    if bad_file := next((file for file in files if file.mode not in FILE_MODES), None):
        raise ValueError(f"{bad_file.path} has the mode {bad_file.mode:o}")
    cluster, kubelet = (entries[key].content.decode() for key in (_CLUSTER_CONFIG_FILE, _KUBELET_CONFIG_FILE))
    optional = Untrusted(metadata, _METADATA_FILE)
    flags = Untrusted(metadata, _METADATA_FILE).optional_child("kubelet_flags")
    etcd_pki = migrations.find_etcd_pki((file.path for file in files), Bundle.etcd_pki)
    return Bundle(
        str(metadata["host"]),
        metadata["manifests"],
        files,
        cluster,
        kubelet,
        name,
        etcd_pki=optional.text("etcd_pki", etcd_pki),
        kubelet_flags=tuple((flag, flags.text(flag)) for flag in flags),
        not_files=optional.texts("not_files"),
        external_ca=metadata.get("external_ca") is True,
    )
