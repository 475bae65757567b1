"""kubeadm's pairs of certificate and key, and what a new one for a host says. Pure; functions raise ParseError."""

from __future__ import annotations

import contextlib
import ipaddress
import posixpath
import re
from collections.abc import Collection, Iterator, Sequence

from runbook.base.untrusted import ParseError
from runbook.cluster import certificates, kubeadm_certificates, repair_files
from runbook.cluster.certificate_files import HostCertificates
from runbook.cluster.certificates import Certificate
from runbook.cluster.commands import path_in_run_dir
from runbook.cluster.host_config import ApiServerConfig
from runbook.cluster.kubeadm_certificates import Issued
from runbook.model.network_address import host_and_port, is_self_address
from runbook.model.plan import Node, Plan
from runbook.model.step import Target
from runbook.supervisors.kubeadm.addresses import alternative_name
from runbook.supervisors.kubeadm.configured_names import SERVICE

WORK = "new-pairs"
"""A directory of the run, with the donor's CAs and the new files until they are in place."""
_OF_MEMBER = ("etcd-server", "etcd-peer")
_LABEL = re.compile(r"[\w*:.-]+")


def of_host(target: Target) -> list[Issued]:
    """Return the certificates that the repair issues."""
    etcd_pki, pki, kubeconfigs = repair_files.renewal_places(target)
    found = kubeadm_certificates.of_member(etcd_pki) if target.node.is_member else []
    if target.node.is_api_host:
        found += kubeadm_certificates.of_api_host(etcd_pki, pki, kubeconfigs)
    return [one for one in found if one.path.endswith(".crt")]


def key_of(certificate: str) -> str:
    """Return the path of a certificate's key."""
    return f"{posixpath.splitext(certificate)[0]}.key"


def authorities(target: Target) -> dict[str, str]:
    """Return the paths of the host's CAs, by a name that is the same on all hosts."""
    of_etcd, pki, _ = repair_files.renewal_places(target)
    of_api = {"ca": f"{pki}/ca.crt", "front-proxy-ca": f"{pki}/front-proxy-ca.crt"}
    return {"etcd-ca": f"{of_etcd}/ca.crt", **(of_api if target.node.is_api_host else {})}


def donor(target: Target, authority: str) -> Target:
    """Return the first host with that CA whose certificates stay; the host itself, if there is none."""
    nodes = target.plan.members if authority == "etcd-ca" else target.plan.api_hosts
    others = _staying(target.plan, nodes, target.inputs.absent)
    return Target(target.plan, target.inputs, others[0]) if others else target


def _staying(plan: Plan, nodes: Sequence[Node], absent: Collection[str]) -> list[Node]:
    doubted = {one.target for one in plan.repair if one.reissues_certificates or one.fences_host or one.changes_members}
    return [node for node in nodes if node.name not in doubted and node.name not in absent]


def donated(target: Target, authority: str) -> str:
    """Return the host's copy of the donor's CA. It has the key too, if the donor has that."""
    return path_in_run_dir(target, f"{WORK}/{authority}.pem")


def to_read(target: Target) -> list[str]:
    """Return the files that :func:`orders` needs."""
    ca_files = []
    for name, path in authorities(target).items():
        ca_files += [path, key_of(path), donated(target, name)]
    return [*ca_files, *(one.path for one in of_host(target)), target.node.paths.kubeconfig]


def orders(
    target: Target, files: HostCertificates, api: ApiServerConfig | None, configured: Sequence[str] = ()
) -> Iterator[tuple[str, ...]]:
    """Yield the lines for reissue.sh. ``configured`` are further names of the API server."""
    for name, path in authorities(target).items():
        given = donated(target, name)
        keys = set(certificates.public_keys(files.pem(given)))
        if not keys:
            raise ParseError(f"{donor(target, name).name} has no readable {name}")
        if keys.isdisjoint(certificates.public_keys(files.pem(path))):
            yield "authority", path, given
        key = given if files.value(given, "half") else key_of(path)
        for one in of_host(target):
            if one.ca != path:
                continue
            subject, usages, names = _content(target, one, files, api)
            if one.name == "apiserver":
                names += configured
            listed = ",".join(map(alternative_name, filter(_LABEL.fullmatch, dict.fromkeys(names))))
            yield "pair", one.path, given, key, subject, usages, listed


def _content(
    target: Target, one: Issued, files: HostCertificates, api: ApiServerConfig | None
) -> tuple[str, str, list[str]]:
    """Return subject, usages and names. Those of the old certificate stay, unless it is another member's."""
    old: Certificate | None = None
    with contextlib.suppress(ParseError):
        old = certificates.certificate(files.pem(one.path))
    names = list(old.names) if old else []
    if one.name == "apiserver":
        server = _hosts(files.value(target.node.paths.kubeconfig, "server") or "", target.plan.endpoint)
        return "/CN=kube-apiserver", "serverAuth", [*_own(target.node), *_of_service(api), *server, *names]
    if one.name in _OF_MEMBER:
        if not certificates.covers(names, target.node.address):
            foreign = {name for node in target.plan.members for name in _own(node)}
            names = [name for name in names if name not in foreign]
        # A name that is no host's may be the one that --peer-cert-allowed-cn asks for.
        is_shared = old and old.common_name not in old.names and _LABEL.fullmatch(old.common_name)
        subject = old.common_name if old and is_shared else target.name
        return f"/CN={subject}", "serverAuth,clientAuth", [*_own(target.node), "localhost", "127.0.0.1", "::1", *names]
    subject = "front-proxy-client" if one.name == "front-proxy-client" else f"kube-{one.name}"
    if old and old.common_name == subject:
        return "/" + "/".join(reversed(old.subject.split(","))), "clientAuth", []
    group = f"/O={_admins(api)}" if one.name == "apiserver-kubelet-client" else ""
    return f"{group}/CN={subject}", "clientAuth", []


def _hosts(*urls: str) -> list[str]:
    return [address[0] for url in urls if (address := host_and_port(url, 0))]


def _own(node: Node) -> list[str]:
    return [node.name, *_hosts(*node.peer_urls, *node.client_urls)]


def _of_service(api: ApiServerConfig | None) -> Iterator[str]:
    """Yield the names under which pods reach an API server. The issuer of tokens is usually one of them."""
    if not api:
        raise ParseError("the settings of the API server cannot be read")
    yield from ("kubernetes", "kubernetes.default", SERVICE)
    yield from (host for host in _hosts(api.flag("service-account-issuer")) if host.startswith(SERVICE))
    if not is_self_address(api.flag("advertise-address")):
        yield api.flag("advertise-address")
    for network in api.urls("service-cluster-ip-range")[:1]:
        with contextlib.suppress(ValueError, IndexError):
            yield str(ipaddress.ip_network(network, strict=False)[1])


def _admins(api: ApiServerConfig | None) -> str:
    """Return the group that may ask the kubelets. kubeadm has one of its own since 1.29."""
    minor = re.match(r"v?1\.(\d{1,3})", api.version if api else "")
    return "system:masters" if minor and int(minor[1]) < 29 else "kubeadm:cluster-admins"
