"""Read a host's certificates, and try their keys and their CAs."""

import contextlib
import functools
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base.text import printable
from runbook.base.untrusted import ParseError, decode_base64_or_empty
from runbook.control_plane.facts import credentials
from runbook.control_plane.facts.collecting import Collecting, Collector, Cost, Visit
from runbook.control_plane.facts.records import certificates as roles
from runbook.control_plane.facts.records.certificates import (
    ADMIN,
    KUBELET_CLIENT,
    KUBELET_CONFIG,
    Certificates,
    Credential,
    CredentialKind,
)
from runbook.hosts.commands import QUERY_TIMEOUT, is_api_host, is_node, read_only_script
from runbook.hosts.programs import certificates, kubeadm_certificates, repair_files
from runbook.hosts.programs.certificate_files import READ_SCRIPT, HostCertificates, parse_host_certificates
from runbook.plan.plan import Node
from runbook.plan.step import Command, Result

KUBECTL_START_SECONDS = 5.0
"""Seconds in which an overloaded host starts kubectl to read one kubeconfig."""


def list_authorities(node: Node) -> list[Credential]:
    """Return the CAs that distinguish one cluster from another."""
    pki = kubeadm_certificates.kubeadm_pki_directory(node)
    cas = {
        roles.ETCD_CA: node.paths.etcd_ca,
        roles.CA: f"{pki}/ca.crt",
        roles.FRONT_PROXY_CA: f"{pki}/front-proxy-ca.crt",
    }
    return [Credential(role=role, path=path, kind=CredentialKind.AUTHORITY) for role, path in cas.items()]


def fingerprints(node: Node, host_certificates: Certificates) -> dict[str, str]:
    """Return the fingerprints of the readable CAs, by file below the PKI directory."""
    by_path = {file.path: file.fingerprint for file in host_certificates.files if file.fingerprint}
    pki = f"{kubeadm_certificates.kubeadm_pki_directory(node)}/"
    return {ca.path.removeprefix(pki): by_path[ca.path] for ca in list_authorities(node) if ca.path in by_path}


def question(files: Sequence[Credential]) -> Command:
    """Return the command that reads these files, with their keys and CAs."""
    paths = dict.fromkeys(path for file in files for path in (file.path, file.key, file.ca) if path)
    kubeconfigs = [file for file in files if file.kind is CredentialKind.KUBECONFIG]
    return read_only_script(READ_SCRIPT, *paths, timeout=QUERY_TIMEOUT + KUBECTL_START_SECONDS * len(kubeconfigs))


def parse_answer(files: Sequence[Credential], answer: Result) -> Certificates:
    """Return what the answer to :func:`question` says of the files. Raises ParseError."""
    if not answer.ok:  # the files that it did not get to would look lost
        raise ParseError(answer.timeout_text or printable(answer.err)[-200:] or f"exit code {answer.code}")
    return _parse_files(tuple(files), answer.out)


@functools.lru_cache(maxsize=32)  # several checks judge the same answer of each host
def _parse_files(files: tuple[Credential, ...], text: str) -> Certificates:
    contents = parse_host_certificates(text)
    parsed = Certificates(
        int(contents.now.timestamp()),
        tuple(_with_contents(file, contents) for file in _list_files_in_use(files, contents)),
    )
    not_links = tuple(printable(path) for path in contents.texts if contents.value(path, "no-link") is not None)
    return replace(
        parsed, files=tuple(_with_serving_ca(file, parsed, contents) for file in parsed.files), not_links=not_links
    )


def _with_serving_ca(file: Credential, parsed: Certificates, contents: HostCertificates) -> Credential:
    """Return the credential, judged by the CA that the other end of its connection really trusts.

    A server's certificate may be from another CA than its clients' certificates. What counts is that each end trusts
    the other.
    """
    serving = parsed.with_role(roles.API_SERVING)
    admin = parsed.with_role(ADMIN)
    if serving and file.kind is CredentialKind.KUBECONFIG:
        return replace(file, trusts_server=is_issued(contents.pem(serving.path), _trusted_cas(file, contents)))
    if file.signed is not False:
        return file
    if file.role == roles.API_SERVING and admin and admin.signed is not False:
        return replace(file, signed=is_issued(contents.pem(file.path), _trusted_cas(admin, contents)))
    etcd = parsed.with_role(roles.ETCD_SERVER)
    client_ca = parsed.with_role(roles.ETCD_CA)
    if (
        file.role == roles.API_ETCD_CLIENT
        and etcd
        and client_ca
        and is_issued(contents.pem(etcd.path), contents.pem(file.ca))
    ):
        return replace(file, signed=is_issued(contents.pem(file.path), contents.pem(client_ca.path)))
    return file


def is_issued(pem: str, ca_pem: str) -> bool:
    """Return True if both are readable, and that CA has signed the certificate."""
    with contextlib.suppress(ParseError):
        return certificates.is_issued_by(pem, ca_pem)
    return False


def _trusted_cas(kubeconfig: Credential, contents: HostCertificates) -> str:
    return decode_base64_or_empty(contents.value(kubeconfig.path, "trusts")).decode(errors="replace")


def _list_files_in_use(files: Sequence[Credential], contents: HostCertificates) -> Iterator[Credential]:
    """Add the certificates that kubeconfigs name. The kubelet's usual one only counts if it may be in use."""
    kubeconfigs = [file for file in files if file.role == KUBELET_CONFIG and contents.value(file.path, "server")]
    for file in files:
        if file.role != KUBELET_CLIENT or all(_displaces(file, kubeconfig, contents) for kubeconfig in kubeconfigs):
            yield file
        if named := contents.value(file.path, "names"):
            role = KUBELET_CLIENT if file.role == KUBELET_CONFIG else file.role
            key = named if contents.has_key(named) else ""
            yield replace(file, role=role, path=named, key=key, kind=CredentialKind.CERTIFICATE, needed=True, renew="")


def _displaces(stored: Credential, kubeconfig: Credential, contents: HostCertificates) -> bool:
    """Return True if a kubelet takes a certificate of another CA in the place of the one in its kubeconfig.

    It prefers the one that it has stored, until that expires (client-go's ``getCurrentCertificateOrBootstrap``).
    """
    if contents.value(kubeconfig.path, "names"):
        return False
    stored = _with_contents(stored, contents)
    return stored.signed is False and stored.not_after > contents.now.timestamp()


def _with_contents(file: Credential, contents: HostCertificates) -> Credential:
    lost = tuple(path for path in (file.path, file.key) if path and contents.texts.get(path) is None)
    file = replace(file, lost=lost)
    pem = contents.pem(file.path)
    if not (file.path and file.exists):
        return file
    file = _with_cluster(file, contents) if file.kind is CredentialKind.KUBECONFIG else _with_keys(file, contents)
    if file.kind is CredentialKind.PUBLIC_KEY or (file.kind is CredentialKind.KUBECONFIG and not pem):
        return file
    try:
        certificate = certificates.parse_certificate(pem)
        expiry = (
            certificates.parse_longest_lasting(pem).not_after
            if file.kind is CredentialKind.AUTHORITY
            else certificate.not_after
        )
    except ParseError:
        return replace(file, unreadable="has no readable certificate")
    with contextlib.suppress(ParseError):
        file = replace(file, signed=certificates.is_issued_by(pem, contents.pem(file.ca)))
    return replace(
        file,
        not_before=int(certificate.not_before.timestamp()),
        not_after=int(expiry.timestamp()),
        names=tuple(map(printable, certificate.names)),
        subject=printable(certificate.common_name),
        fingerprint=certificate.fingerprint,
        for_clients=certificate.for_clients,
    )


def _with_cluster(file: Credential, contents: HostCertificates) -> Credential:
    if contents.value(file.path, "invalid") is not None:
        return replace(file, unreadable="is empty, is invalid, or has no current context")
    server = re.sub(r"//.*@", "//", printable(contents.value(file.path, "server") or ""))
    return replace(file, server=server, public_keys=certificates.public_keys(_trusted_cas(file, contents)))


def _with_keys(file: Credential, contents: HostCertificates) -> Credential:
    """Return the credential with its public keys, and with whether its private key fits them.

    A private key's file may stand in for its public key.
    """
    public_half = contents.value(file.key, "half")
    embedded_half = contents.value(file.path, "half")
    keys = certificates.public_keys(contents.pem(file.path))
    if embedded_half and not keys:
        keys = (certificates.key_digest(decode_base64_or_empty(embedded_half)),)
    key_digest = certificates.key_digest(decode_base64_or_empty(public_half)) if public_half else ""
    fits = key_digest in keys if keys and public_half is not None else None
    unreadable = "" if keys or contents.has_key(file.path) else "has no readable key"
    checksum = contents.value(file.key, "sum") if file.kind is CredentialKind.PUBLIC_KEY and public_half is None else ""
    return replace(
        file, public_keys=keys, own_key=key_digest, key_fits=fits, key_sum=checksum or "", unreadable=unreadable
    )


def _collect(visit: Visit) -> Collecting[Certificates]:
    target = visit.target
    files = credentials.list_expected_files(target.plan, target.host, visit.config)
    if is_api_host(target):
        files += credentials.list_personal_kubeconfigs(
            target.node, next(file.ca for file in files if file.role == ADMIN)
        )
    answers = yield {"files": question(files)}
    parsed = parse_answer(files, answers["files"])
    if not (parsed.expired and is_node(target)):
        return parsed
    words = (*repair_files.renewal_directories(target), *parsed.expired)
    answers = yield {
        "renewal": read_only_script(repair_files.RENEWAL_LACKS_SCRIPT, *words, timeout=repair_files.SIGNING_TIMEOUT)
    }
    trial = answers["renewal"]
    reasons = tuple(map(printable, trial.out.splitlines()))
    if not (reasons or trial.ok):
        reasons = ("the host did not say whether runbook can renew them; run triage again",)
    return replace(parsed, not_renewable=reasons)


CERTIFICATES = Collector("certificates", "the certificates", Cost.LOCAL, _collect)
