"""Read a host's certificates, and try their keys and their CAs."""

from __future__ import annotations

import contextlib
import functools
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base.text import printable
from runbook.base.untrusted import ParseError
from runbook.cluster import certificates, kubeadm_certificates, repair_files
from runbook.cluster.certificate_files import READ, HostCertificates, decoded, seen
from runbook.hosts.commands import QUERY_TIMEOUT, is_api_host, is_node, read_only_script
from runbook.model.plan import Node
from runbook.model.step import Command, Result
from runbook.survey import credentials
from runbook.survey.collecting import Collecting, Collector, Cost, Visit
from runbook.survey.facts import certificates as roles
from runbook.survey.facts.certificates import ADMIN, KUBELET_CLIENT, KUBELET_CONFIG, Certificates, Credential, Kind

KUBECTL = 5.0
"""Seconds in which an overloaded host starts kubectl to read one kubeconfig."""


def authorities(node: Node) -> list[Credential]:
    """Return the CAs that distinguish one cluster from another."""
    pki = kubeadm_certificates.pki(node)
    cas = {
        roles.ETCD_CA: node.paths.etcd_ca,
        roles.CA: f"{pki}/ca.crt",
        roles.FRONT_PROXY_CA: f"{pki}/front-proxy-ca.crt",
    }
    return [Credential(role=role, path=path, kind=Kind.AUTHORITY) for role, path in cas.items()]


def fingerprints(node: Node, found: Certificates) -> dict[str, str]:
    """Return the fingerprints of the readable CAs, by file below the PKI directory."""
    read = {file.path: file.fingerprint for file in found.files if file.fingerprint}
    pki = f"{kubeadm_certificates.pki(node)}/"
    return {ca.path.removeprefix(pki): read[ca.path] for ca in authorities(node) if ca.path in read}


def question(files: Sequence[Credential]) -> Command:
    """Return the command that reads these files, with their keys and CAs."""
    paths = dict.fromkeys(path for one in files for path in (one.path, one.key, one.ca) if path)
    kubeconfigs = [file for file in files if file.kind is Kind.KUBECONFIG]
    return read_only_script(READ, *paths, timeout=QUERY_TIMEOUT + KUBECTL * len(kubeconfigs))


def read(files: Sequence[Credential], answer: Result) -> Certificates:
    """Return what the answer to :func:`question` says of the files. Raises ParseError."""
    if not answer.ok:  # the files that it did not get to would look lost
        raise ParseError(printable(answer.err)[-200:] or f"exit code {answer.code}")
    return _parsed(tuple(files), answer.out)


@functools.lru_cache(maxsize=32)  # several checks judge the same answer of each host
def _parsed(files: tuple[Credential, ...], text: str) -> Certificates:
    there = seen(text)
    found = Certificates(int(there.now.timestamp()), tuple(_filled(one, there) for one in _in_use(files, there)))
    not_links = tuple(printable(path) for path in there.texts if there.value(path, "no-link") is not None)
    return replace(found, files=tuple(_with_serving_ca(one, found, there) for one in found.files), not_links=not_links)


def _with_serving_ca(file: Credential, found: Certificates, there: HostCertificates) -> Credential:
    """A server's certificate may be from another CA than its clients'. What counts is that each trusts the other."""
    serving = found.of(roles.API_SERVING)
    admin = found.of(ADMIN)
    if serving and file.kind is Kind.KUBECONFIG:
        return replace(file, trusts_server=is_issued(there.pem(serving.path), _trusted(file, there)))
    if file.signed is not False:
        return file
    if file.role == roles.API_SERVING and admin and admin.signed is not False:
        return replace(file, signed=is_issued(there.pem(file.path), _trusted(admin, there)))
    etcd = found.of(roles.ETCD_SERVER)
    of_clients = found.of(roles.ETCD_CA)
    if (
        file.role == roles.API_ETCD_CLIENT
        and etcd
        and of_clients
        and is_issued(there.pem(etcd.path), there.pem(file.ca))
    ):
        return replace(file, signed=is_issued(there.pem(file.path), there.pem(of_clients.path)))
    return file


def is_issued(pem: str, by: str) -> bool:
    """Return True if both are readable, and that CA has signed the certificate."""
    with contextlib.suppress(ParseError):
        return certificates.issued(pem, by)
    return False


def _trusted(kubeconfig: Credential, there: HostCertificates) -> str:
    return decoded(there.value(kubeconfig.path, "trusts")).decode(errors="replace")


def _in_use(files: Sequence[Credential], there: HostCertificates) -> Iterator[Credential]:
    """Add the certificates that kubeconfigs name. The kubelet's usual one only counts if it may be in use."""
    kubeconfigs = [one for one in files if one.role == KUBELET_CONFIG and there.value(one.path, "server")]
    for one in files:
        if one.role != KUBELET_CLIENT or all(_displaces(one, kubeconfig, there) for kubeconfig in kubeconfigs):
            yield one
        if named := there.value(one.path, "names"):
            role = KUBELET_CLIENT if one.role == KUBELET_CONFIG else one.role
            key = named if there.has_key(named) else ""
            yield replace(one, role=role, path=named, key=key, kind=Kind.CERTIFICATE, needed=True, renew="")


def _displaces(stored: Credential, kubeconfig: Credential, there: HostCertificates) -> bool:
    """Return True if a kubelet takes a certificate of another CA in the place of the one in its kubeconfig.

    It prefers the one that it has stored, until that expires (client-go's ``getCurrentCertificateOrBootstrap``).
    """
    if there.value(kubeconfig.path, "names"):
        return False
    stored = _filled(stored, there)
    return stored.signed is False and stored.not_after > there.now.timestamp()


def _filled(file: Credential, there: HostCertificates) -> Credential:
    lost = tuple(path for path in (file.path, file.key) if path and there.texts.get(path) is None)
    file = replace(file, lost=lost)
    pem = there.pem(file.path)
    if not (file.path and file.exists):
        return file
    file = _with_cluster(file, there) if file.kind is Kind.KUBECONFIG else _with_keys(file, there)
    if file.kind is Kind.PUBLIC_KEY or (file.kind is Kind.KUBECONFIG and not pem):
        return file
    try:
        found = certificates.certificate(pem)
        end = certificates.lasting(pem).not_after if file.kind is Kind.AUTHORITY else found.not_after
    except ParseError:
        return replace(file, unreadable="has no readable certificate")
    with contextlib.suppress(ParseError):
        file = replace(file, signed=certificates.issued(pem, there.pem(file.ca)))
    return replace(
        file,
        not_before=int(found.not_before.timestamp()),
        not_after=int(end.timestamp()),
        names=tuple(map(printable, found.names)),
        subject=printable(found.common_name),
        fingerprint=found.fingerprint,
        for_clients=found.for_clients,
    )


def _with_cluster(file: Credential, there: HostCertificates) -> Credential:
    if there.value(file.path, "invalid") is not None:
        return replace(file, unreadable="is empty, is invalid, or has no current context")
    server = re.sub(r"//.*@", "//", printable(there.value(file.path, "server") or ""))
    return replace(file, server=server, public_keys=certificates.public_keys(_trusted(file, there)))


def _with_keys(file: Credential, there: HostCertificates) -> Credential:
    """A private key's file may stand for its public key."""
    half = there.value(file.key, "half")
    inside = there.value(file.path, "half")
    keys = certificates.public_keys(there.pem(file.path))
    if inside and not keys:
        keys = (certificates.key_digest(decoded(inside)),)
    own = certificates.key_digest(decoded(half)) if half else ""
    fits = own in keys if keys and half is not None else None
    unreadable = "" if keys or there.has_key(file.path) else "has no readable key"
    checksum = there.value(file.key, "sum") if file.kind is Kind.PUBLIC_KEY and half is None else ""
    return replace(file, public_keys=keys, own_key=own, key_fits=fits, key_sum=checksum or "", unreadable=unreadable)


def _collect(visit: Visit) -> Collecting[Certificates]:
    target = visit.target
    files = credentials.expected(target.plan, target.host, visit.config)
    if is_api_host(target):
        files += credentials.personal(target.node, next(one.ca for one in files if one.role == ADMIN))
    answers = yield {"files": question(files)}
    found = read(files, answers["files"])
    if not (found.expired and is_node(target)):
        return found
    words = (*repair_files.renewal_places(target), *found.expired)
    answers = yield {"renewal": read_only_script(repair_files.RENEWAL_LACKS, *words, timeout=repair_files.SIGNING)}
    trial = answers["renewal"]
    reasons = tuple(map(printable, trial.out.splitlines()))
    if not (reasons or trial.ok):
        reasons = ("the host did not say whether runbook can renew them; run triage again",)
    return replace(found, not_renewable=reasons)


CERTIFICATES = Collector("certificates", "the certificates", Cost.LOCAL, _collect)
