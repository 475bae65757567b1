"""Certificates, parsed from the PEM text of a host's files. This program never reads private keys."""

import functools
import hashlib
import re
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

lazy from cryptography import exceptions, x509
lazy from cryptography.hazmat.primitives.hashes import SHA256
lazy from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_pem_public_key
lazy from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from runbook.base.untrusted import ParseError, brief
from runbook.plan.network_address import parse_ip_address

BACKDATED_SECONDS = 300
"""Seconds by which kubeadm dates a new certificate back. A clock that is further off makes a useless one."""


@dataclass(frozen=True)
class Certificate:
    """A certificate's public data. ``names`` are its SANs: DNS names and IP addresses; ``fingerprint`` is SHA-256.

    ``for_clients``: its extended key usage allows clients to use it.
    """

    subject: str
    issuer: str
    not_before: datetime
    not_after: datetime
    fingerprint: str
    names: tuple[str, ...]
    common_name: str
    for_clients: bool


@functools.lru_cache  # all hosts have the same CAs, and several checks read each file
def parse_certificate(text: str) -> Certificate:
    """Parse the first certificate of a PEM text. Raises ParseError if there is none, or it is invalid."""
    try:
        parsed = x509.load_pem_x509_certificate(text.encode())
        return Certificate(
            subject=parsed.subject.rfc4514_string(),
            issuer=parsed.issuer.rfc4514_string(),
            not_before=parsed.not_valid_before_utc,
            not_after=parsed.not_valid_after_utc,
            fingerprint=parsed.fingerprint(SHA256()).hex(),
            names=_alternative_names(parsed.extensions),
            common_name=next(
                (str(attribute.value) for attribute in parsed.subject.get_attributes_for_oid(NameOID.COMMON_NAME)), ""
            ),
            for_clients=_is_for_clients(parsed.extensions),
        )
    except (
        ValueError,
        TypeError,
        x509.DuplicateExtension,
        x509.UnsupportedGeneralNameType,
        x509.InvalidVersion,
    ) as error:
        raise ParseError(f"not a readable certificate: {brief(error)}") from None


@functools.lru_cache
def is_issued_by(text: str, ca_pem: str) -> bool:
    """Return True if the first certificate of ``text`` was signed by one in ``ca_pem``, or by a later one in ``text``.

    Raises ParseError if one of them is invalid.
    """
    try:
        first, *intermediates = x509.load_pem_x509_certificates(text.encode())
        issuers = [*intermediates, *x509.load_pem_x509_certificates(ca_pem.encode())]
    except (ValueError, TypeError) as error:
        raise ParseError(f"not a readable certificate: {brief(error)}") from None
    for issuer in issuers:
        try:
            first.verify_directly_issued_by(issuer)
        except ValueError, TypeError, exceptions.InvalidSignature:
            continue
        return True
    return False


def parse_longest_lasting(text: str) -> Certificate:
    """Parse the CA that lasts longest: a rotation leaves several in one file. Raises ParseError."""
    return max(map(parse_certificate, _pem_blocks(text, "CERTIFICATE") or [text]), key=lambda ca: ca.not_after)


@functools.lru_cache
def public_keys(text: str) -> tuple[str, ...]:
    """Return the digests of the public keys in a PEM text, and of those in its certificates."""
    try:
        keys = [load_pem_public_key(block.encode()) for block in _pem_blocks(text, "PUBLIC KEY")]
        keys += [
            x509.load_pem_x509_certificate(block.encode()).public_key() for block in _pem_blocks(text, "CERTIFICATE")
        ]
    except ValueError, TypeError, x509.InvalidVersion, exceptions.UnsupportedAlgorithm:
        return ()
    return tuple(key_digest(key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)) for key in keys)


def key_digest(der: bytes) -> str:
    """Return a short name for a public key."""
    return hashlib.sha256(der).hexdigest()[:24]


def _pem_blocks(text: str, kind: str) -> list[str]:
    return re.findall(rf"-----BEGIN [A-Z ]*{kind}-----[^-]*-----END [A-Z ]*-----", text)


def covers(names: Sequence[str], host: str) -> bool:
    """Return True if a certificate with these SANs is valid for the host; * matches one label."""
    wanted = parse_ip_address(host)
    for name in names:
        if wanted is not None:
            if parse_ip_address(name) == wanted:
                return True
        elif _matches_dns_name(name, host):
            return True
    return False


def _matches_dns_name(name: str, host: str) -> bool:
    if name.lower() == host.lower():
        return True
    _, _, domain = host.lower().partition(".")
    return name.startswith("*.") and domain == name[2:].lower()


def _alternative_names(extensions: x509.Extensions) -> tuple[str, ...]:
    try:
        names = extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        return ()
    addresses = (str(address) for address in names.get_values_for_type(x509.IPAddress))
    return (*names.get_values_for_type(x509.DNSName), *addresses)


def _is_for_clients(extensions: x509.Extensions) -> bool:
    try:
        usages = extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
    except x509.ExtensionNotFound:
        return True
    return ExtendedKeyUsageOID.CLIENT_AUTH in usages or ExtendedKeyUsageOID.ANY_EXTENDED_KEY_USAGE in usages
