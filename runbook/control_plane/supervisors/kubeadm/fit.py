"""Decide whether a bundle and a snapshot make a working cluster together. No message has a value of either."""

import contextlib
import posixpath
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from cryptography.exceptions import UnsupportedAlgorithm
lazy from cryptography import x509
lazy from cryptography.hazmat.primitives import serialization

from runbook.base.errors import Refused
from runbook.base.text import printable, utc
from runbook.base.untrusted import ParseError
from runbook.control_plane.supervisors.kubeadm import control_plane, needs
from runbook.control_plane.supervisors.kubeadm.control_plane import ControlPlane
from runbook.hosts.programs.identity import PUBLISHED_CAS_KEY
from runbook.plan.bundle import Bundle
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.etcd_files.format.tally import ENCRYPTED
from runbook.snapshots.etcd_files.objects import encryption
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys
from runbook.snapshots.members.recovery.rebuild import open_database

PUBLISHED_CAS = {"ca": "client-ca-file", "front-proxy-ca": "requestheader-client-ca-file"}
"""The CAs that API servers publish in a ConfigMap, each with its key there."""
_UNREADABLE = (ValueError, TypeError, UnsupportedAlgorithm)


@dataclass(frozen=True)
class BundleFit:
    """``faults`` would make a restore on new machines fail. ``unproven`` are the things that could not be compared."""

    faults: tuple[str, ...]
    unproven: tuple[str, ...] = ()
    lacks: tuple[str, ...] = ()
    """What keeps the bundle from being complete. A person may be able to put such a file on the machines."""


def compare_with_snapshot(bundle: Bundle, snapshot: Path, content: Content, excused: Sequence[str] = ()) -> BundleFit:
    """Compare the CAs and the encryption keys with the snapshot. Raises NotBolt and OSError.

    ``excused`` are the paths of keys that the bundle is not expected to have.
    """
    lacks = tuple(needs.describe_lacks(bundle, excused))
    try:
        plane = control_plane.parse_control_plane(bundle)
        keys = encryption_keys(plane)
    except ParseError as error:
        return BundleFit((str(error),), lacks=lacks)
    faults = [*plane.obstacles(), *_key_pair_faults(plane, excused)]
    unproven = []
    with snapshot.open("rb") as file:
        index = Index(
            "the snapshot",
            open_database(file),
            WantedKeys(prefix=(plane.api.etcd_prefix + PUBLISHED_CAS_KEY).encode()),
            keys,
        )
        published = _published_cas(index)
        for name, key in PUBLISHED_CAS.items():
            if not published.get(key):
                unproven.append(f"runbook cannot check that {name}.crt belongs to the same cluster as the snapshot")
            elif not _is_trusted(bundle.content(f"{plane.pki}/{name}.crt"), published[key]):
                faults.append(f"{name}.crt is not a CA that the snapshot's cluster trusts")
        if content.encrypted:
            faults += _decryption_faults(
                index.with_wanted(WantedKeys(prefix=f"{plane.api.etcd_prefix}/secrets/".encode())), keys
            )
    known = {(key.provider, key.name) for key in keys}
    path = needs.encryption_file(bundle)
    for encrypted in content.encrypted:
        if encrypted.provider.startswith("kms"):
            unproven.append(f"some values need the KMS plugin {printable(encrypted.key)}")
        elif path and not bundle.has_file(path):
            unproven.append(
                f"some values can only be read with the key {printable(encrypted.key)} of {printable(path)}"
            )
        elif (encrypted.provider.split()[0], encrypted.key) not in known:
            faults.append(f"the EncryptionConfiguration lacks the {encrypted.provider} key {printable(encrypted.key)}")
    return BundleFit(tuple(dict.fromkeys(faults)), tuple(dict.fromkeys(unproven)), lacks)


def read_published_cas(config_maps: Index) -> dict[str, bytes]:
    """Return the certificates that a snapshot's ConfigMaps in kube-system show as trusted, by kubeadm's names."""
    name = posixpath.basename(PUBLISHED_CAS_KEY).encode()
    published = _published_cas(config_maps.with_wanted(WantedKeys(prefix=config_maps.wanted.prefix + name)))
    return {stem: published.get(key, b"") for stem, key in PUBLISHED_CAS.items()}


def has_foreign_ca(bundle: Bundle, config_maps: Index) -> bool:
    """Return True if a snapshot's ConfigMaps in kube-system show that it does not trust the bundle's CA."""
    trusted = read_published_cas(config_maps)["ca"]
    return bool(trusted) and not _is_trusted(bundle.content(f"{bundle.pki}/ca.crt"), trusted)


def encryption_keys(plane: ControlPlane) -> list[EncryptionKey]:
    """Return the keys of the bundle's EncryptionConfiguration. Raises ParseError."""
    path = needs.encryption_file(plane.bundle)
    if not plane.bundle.has_file(path):
        return []
    try:
        return encryption.parse_keys(plane.bundle.content(path))
    except ValueError as error:
        raise ParseError(f"{path}: {error}") from None


def _key_pair_faults(plane: ControlPlane, excused: Sequence[str]) -> Iterator[str]:
    """Yield the faults of the CAs' key pairs and of the service account's key pair.

    Each private key must be readable, and must belong to its certificate or to sa.pub. Each certificate must be valid
    now.
    """
    for name in ("ca", "front-proxy-ca", "etcd/ca", "sa"):
        if f"{plane.pki}/{name}.key" in excused:
            continue
        ending = "pub" if name == "sa" else "crt"
        key = plane.bundle.content(f"{plane.pki}/{name}.key")
        public = plane.bundle.content(f"{plane.pki}/{name}.{ending}")
        try:
            derived_key = serialization.load_pem_private_key(key, None).public_key()
            certificate = None if name == "sa" else x509.load_pem_x509_certificates(public)[0]
            matches = derived_key == (
                certificate.public_key() if certificate else serialization.load_pem_public_key(public)
            )
        except _UNREADABLE:
            yield f"{name}.key or {name}.{ending} is missing, or cannot be read"
            continue
        if not matches:
            yield f"{name}.key is not the key of {name}.{ending}"
        if certificate and certificate.not_valid_after_utc < datetime.now(UTC):
            yield f"{name}.crt has expired"
        if certificate and certificate.not_valid_before_utc > datetime.now(UTC):
            start = utc(certificate.not_valid_before_utc)
            yield f"{name}.crt is not valid before {start}: wait until then, or correct this machine's clock"


def _published_cas(index: Index) -> dict[str, bytes]:
    for key in index.live:
        with contextlib.suppress(Refused, AttributeError):
            return {name: text.encode() for name, text in index.object(key).body.get("data", {}).items()}
    return {}


def _is_trusted(pem: bytes, trusted: bytes) -> bool:
    """Return True if the first certificate in ``pem`` has the public key of a certificate in ``trusted``.

    Only the keys are compared, because a renewed CA has a new certificate but keeps its key.
    """
    try:
        first, *_ = x509.load_pem_x509_certificates(pem)
        return any(
            first.public_key() == certificate.public_key() for certificate in x509.load_pem_x509_certificates(trusted)
        )
    except _UNREADABLE:
        return False


def _decryption_faults(secrets: Index, keys: list[EncryptionKey]) -> Iterator[str]:
    """Yield a fault for each key that does not decrypt the snapshot's Secrets.

    A key may have the right name and a wrong value, so each key is tried on one Secret that names it.
    """
    untried = {f"k8s:enc:{key.provider}:v1:{key.name}:".encode(): key for key in keys}
    for name in secrets.live:
        _, value = secrets.read_stored(name)
        header = ENCRYPTED.match(value)
        key = untried.pop(header[0], None) if header else None
        if key:
            try:
                encryption.decrypt(name, value, keys)
            except Refused:
                yield f"the {key.provider} key {printable(key.name)} does not decrypt the snapshot's Secrets"
