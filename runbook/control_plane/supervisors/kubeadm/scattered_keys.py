"""Identify a cluster's CAs and its service account key by their content, in a backup of any layout. Pure.

Paths only settle what the content leaves open. No message has any part of a key.
"""

import contextlib
import posixpath
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import takewhile

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.types import PublicKeyTypes
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

from runbook.plan.bundle import File

_CA, _FRONT_PROXY_CA, _ETCD_CA = "ca", "front-proxy-ca", "etcd/ca"
_ROLE_BY_COMMON_NAME = {
    "kubernetes": _CA,
    "kubernetes-ca": _CA,
    "front-proxy-ca": _FRONT_PROXY_CA,
    "kubernetes-front-proxy-ca": _FRONT_PROXY_CA,
    "etcd-ca": _ETCD_CA,
}
_SERVICE_ACCOUNT_NAME = re.compile(r"(?<![a-z])(sa|service[-_]?accounts?)(?![a-z])", re.IGNORECASE)
_KEY_FILE_NAME = re.compile(r"\.(crt|cer|key|pem|der|p12|pfx)(\.\w+)?$", re.IGNORECASE)
_PEM_BLOCK = re.compile(rb"-----BEGIN (?P<label>[A-Z ]{1,40})-----[^-]{1,20000}-----END (?P=label)-----")
_UNREADABLE = (ValueError, TypeError, UnsupportedAlgorithm, x509.InvalidVersion, x509.DuplicateExtension)


@dataclass(frozen=True)
class FoundKeys:
    """``files`` has the files by their names in kubeadm's pki/; each still has its path in the backup."""

    files: Mapping[str, File]
    passed_over: tuple[str, ...]
    """The other CAs and private keys, each with the reason."""

    @property
    def missing(self) -> list[str]:
        """The names of the files that new machines need, and that were not found."""
        pairs = [f"{role}.{ending}" for role in (_CA, _FRONT_PROXY_CA, _ETCD_CA) for ending in ("crt", "key")]
        return [name for name in (*pairs, "sa.key") if name not in self.files]


@dataclass(frozen=True)
class _Item:
    """A certificate, a private key or a public key. ``pem`` has nothing else of its file."""

    path: str
    public_key: bytes
    pem: bytes = field(repr=False)
    common_name: str = ""


@dataclass
class _Contents:
    authorities: list[_Item] = field(default_factory=list)
    certificates: list[_Item] = field(default_factory=list)
    """Those that are no CA."""
    private_keys: list[_Item] = field(default_factory=list)
    public_keys: list[_Item] = field(default_factory=list)
    unreadable: list[str] = field(default_factory=list)


def identify(files: Sequence[File], published: Mapping[str, bytes]) -> FoundKeys:
    """Find the keys among these files. Of equally good ones, the first is taken.

    ``published`` has the certificates that the snapshot shows as trusted, as "ca" and "front-proxy-ca".
    """
    contents = _Contents()
    for file in files:
        _read_into(contents, file)
    trusted = {role: _public_keys_of_certificates(pem) for role, pem in published.items() if pem}
    anchors = [item for item in contents.authorities if _role_of(item, trusted) == _CA]
    attempts = [_Search(contents, trusted, anchor).found() for anchor in anchors]
    if not attempts:
        return _Search(contents, trusted, None).found()
    return max(attempts, key=lambda attempt: len(attempt.files))


def _closeness(path: str, other: str) -> int:
    """Return how many directories two files have in common."""
    pairs = zip(path.split("/")[:-1], other.split("/")[:-1], strict=False)
    return len(list(takewhile(lambda pair: pair[0] == pair[1], pairs)))


@dataclass(frozen=True)
class _Search:
    """The search around one copy of the cluster's CA, ``anchor``."""

    contents: _Contents
    trusted: Mapping[str, set[bytes]]
    anchor: _Item | None

    def found(self) -> FoundKeys:
        taken: dict[str, _Item] = {}
        for role in (_CA, _FRONT_PROXY_CA, _ETCD_CA):
            if certificate := self._find_authority(role):
                taken[f"{role}.crt"] = certificate
                if key := _with_public_key(self.contents.private_keys, certificate.public_key):
                    taken[f"{role}.key"] = key
        if key := self._find_service_account_key():
            taken["sa.key"] = key
            public = _with_public_key(self.contents.public_keys, key.public_key)
            taken["sa.pub"] = public or _Item(key.path, key.public_key, key.public_key)
        files = {
            name: File(item.path, item.pem, 0o644 if name.endswith(".crt") else 0o600) for name, item in taken.items()
        }
        return FoundKeys(files, tuple(self._describe_others({item.public_key for item in taken.values()})))

    def _find_authority(self, role: str) -> _Item | None:
        if role == _CA:
            return self.anchor
        candidates = [item for item in self.contents.authorities if _role_of(item, self.trusted) == role]
        if role in self.trusted:  # the snapshot proves it, wherever it lies
            return next(iter(self._nearest(candidates)), None)
        if role == _ETCD_CA and not candidates:
            unknown = (item for item in self.contents.authorities if not _role_of(item, self.trusted))
            candidates = [item for item in unknown if _with_public_key(self.contents.private_keys, item.public_key)]
        return self._only_nearest(candidates)

    def _find_service_account_key(self) -> _Item | None:
        """Return the private key that signs service account tokens, or None if it cannot be identified.

        If no file's name identifies it, it is the key that has a file with its public key, and no certificate.
        """
        contents = self.contents
        named = [key for key in contents.private_keys if _SERVICE_ACCOUNT_NAME.search(posixpath.basename(key.path))]
        paired = [
            key
            for key in contents.private_keys
            if _with_public_key(contents.public_keys, key.public_key)
            and not _with_public_key([*contents.authorities, *contents.certificates], key.public_key)
        ]
        return self._only_nearest(named or paired)

    def _nearest(self, items: Sequence[_Item]) -> list[_Item]:
        anchor_path = self.anchor.path if self.anchor else ""
        best = max((_closeness(item.path, anchor_path) for item in items), default=0)
        return [item for item in items if _closeness(item.path, anchor_path) == best]

    def _only_nearest(self, items: Sequence[_Item]) -> _Item | None:
        """Return the item that lies nearest to this cluster's CA; None if there is none, or if several keys do.

        The location decides, because nothing else proves to which cluster such a key belongs.
        """
        nearest = self._nearest([item for item in items if not self._may_be_of_other_cluster(item)])
        return nearest[0] if len({item.public_key for item in nearest}) == 1 else None

    def _may_be_of_other_cluster(self, item: _Item) -> bool:
        cluster_cas = [other for other in self.contents.authorities if _role_by_name(other) == _CA]
        if not self.anchor:
            return bool(cluster_cas)
        return any(
            _closeness(item.path, other.path) >= _closeness(item.path, self.anchor.path)
            for other in cluster_cas
            if other.public_key != self.anchor.public_key
        )

    def _describe_others(self, taken_keys: set[bytes]) -> Iterator[str]:
        """Yield a description of each CA, private key or unreadable file that was found but not taken.

        The certificates of single hosts are left out, because new machines get their own.
        """
        contents = self.contents
        for item in contents.authorities:
            if item.public_key in taken_keys:
                continue
            if _role_by_name(item) in self.trusted and not _role_of(item, self.trusted):
                yield f"{item.path} (a CA that the snapshot's cluster does not trust)"
            else:
                yield f"{item.path} (a CA, but nothing shows that it is this cluster's)"
        for item in contents.private_keys:
            has_certificate = _with_public_key([*contents.authorities, *contents.certificates], item.public_key)
            if item.public_key not in taken_keys and not has_certificate:
                yield f"{item.path} (a private key, but nothing shows that it is this cluster's)"
        yield from (f"{path} (encrypted, damaged or in an unknown format)" for path in contents.unreadable)


def _role_of(authority: _Item, trusted: Mapping[str, set[bytes]]) -> str:
    """Return which of the cluster's CAs this is, or "". Where the snapshot shows a CA, a name does not count."""
    for role, public_keys in trusted.items():
        if authority.public_key in public_keys:
            return role
    role = _role_by_name(authority)
    return "" if role in trusted else role


def _role_by_name(authority: _Item) -> str:
    if role := _ROLE_BY_COMMON_NAME.get(authority.common_name):
        return role
    folder, name = posixpath.split(authority.path.lower())
    words = f"{authority.common_name.lower()} {name}"
    if "front" in words:
        return _FRONT_PROXY_CA
    if "etcd" in words or posixpath.basename(folder) == "etcd":
        return _ETCD_CA
    return _CA if posixpath.splitext(name)[0] == "ca" else ""


def _with_public_key(items: Sequence[_Item], public_key: bytes) -> _Item | None:
    return next((item for item in items if item.public_key == public_key), None)


def _as_pem(public_key: PublicKeyTypes) -> bytes:
    return public_key.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo)


def _public_keys_of_certificates(pem: bytes) -> set[bytes]:
    try:
        return {_as_pem(certificate.public_key()) for certificate in x509.load_pem_x509_certificates(pem)}
    except _UNREADABLE:
        return set()


def _read_into(contents: _Contents, file: File) -> None:
    """Add a file's certificate, private key and public key to ``contents``, or note the file as unreadable.

    One file may have a certificate with its chain, and its key as well.
    """
    blocks = list(_PEM_BLOCK.finditer(file.content))

    def pem_of(label: bytes) -> bytes:
        return b"".join(block[0] + b"\n" for block in blocks if block["label"].endswith(label))

    has_key_name = bool(_KEY_FILE_NAME.search(file.path))
    der = file.content if has_key_name and not blocks else b""
    certificate = _read_certificate(file.path, pem_of(b"CERTIFICATE"), der)
    private_key = _read_private_key(file.path, pem_of(b"PRIVATE KEY"), der)
    if certificate:
        item, is_authority = certificate
        (contents.authorities if is_authority else contents.certificates).append(item)
    if private_key:
        contents.private_keys.append(private_key)
    if pem := pem_of(b"PUBLIC KEY"):
        with contextlib.suppress(*_UNREADABLE):
            contents.public_keys.append(_Item(file.path, _as_pem(serialization.load_pem_public_key(pem)), pem))
    elif has_key_name and not (certificate or private_key):
        contents.unreadable.append(file.path)


def _read_certificate(path: str, pem: bytes, der: bytes) -> tuple[_Item, bool] | None:
    """Return the first certificate, and whether it is a CA."""
    try:
        certificate = x509.load_pem_x509_certificate(pem) if pem else x509.load_der_x509_certificate(der)
        names = certificate.subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)
        extensions = (extension.value for extension in certificate.extensions)
        is_authority = any(isinstance(value, x509.BasicConstraints) and value.ca for value in extensions)
        public_key = _as_pem(certificate.public_key())
    except _UNREADABLE:
        return None
    common_name = str(names[0].value) if names else ""
    return _Item(path, public_key, pem or certificate.public_bytes(Encoding.PEM), common_name), is_authority


def _read_private_key(path: str, pem: bytes, der: bytes) -> _Item | None:
    """Parse a private key from PEM or else from DER; return None if it is unreadable.

    The key is not used here, so the slow validation of its numbers is left to the check of the bundle.
    """
    load = serialization.load_pem_private_key if pem else serialization.load_der_private_key
    try:
        key = load(pem or der, None, unsafe_skip_rsa_key_validation=True)
    except _UNREADABLE:
        return None
    text = pem or key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return _Item(path, _as_pem(key.public_key()), text)
