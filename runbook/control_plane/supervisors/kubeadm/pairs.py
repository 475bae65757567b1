"""kubeadm's pairs of certificate and key, and what a new one for a host says. Pure; functions raise ParseError."""

import contextlib
import ipaddress
import posixpath
import re
from collections.abc import Collection, Iterator, Sequence

from runbook.base.untrusted import ParseError
from runbook.control_plane.supervisors.kubeadm.addresses import alternative_name
from runbook.control_plane.supervisors.kubeadm.configured_names import SERVICE
from runbook.hosts.programs import certificates, kubeadm_certificates, repair_files
from runbook.hosts.programs.certificate_files import HostCertificates
from runbook.hosts.programs.certificates import Certificate
from runbook.hosts.programs.commands import path_in_run_dir
from runbook.hosts.programs.host_config import ApiServerConfig
from runbook.hosts.programs.kubeadm_certificates import KubeadmCertificate
from runbook.plan.network_address import host_and_port, is_self_address
from runbook.plan.plan import Node, Plan
from runbook.plan.step import Target

WORK_DIRECTORY = "new-pairs"
"""A directory of the run, with the donor's CAs and the new files until they are in place."""
_MEMBER_CERTIFICATES = ("etcd-server", "etcd-peer")
_LABEL = re.compile(r"[\w*:.-]+")


def certificates_to_issue(target: Target) -> list[KubeadmCertificate]:
    """Return the certificates that the repair issues."""
    etcd_pki, pki, kubeconfigs = repair_files.renewal_directories(target)
    candidates = kubeadm_certificates.member_certificates(etcd_pki) if target.node.is_member else []
    if target.node.is_api_host:
        candidates += kubeadm_certificates.api_host_certificates(etcd_pki, pki, kubeconfigs)
    return [issued for issued in candidates if issued.path.endswith(".crt")]


def key_path(certificate: str) -> str:
    """Return the path of a certificate's key."""
    return f"{posixpath.splitext(certificate)[0]}.key"


def authorities(target: Target) -> dict[str, str]:
    """Return the paths of the host's CAs, by a name that is the same on all hosts."""
    etcd_pki, pki, _ = repair_files.renewal_directories(target)
    api_cas = {"ca": f"{pki}/ca.crt", "front-proxy-ca": f"{pki}/front-proxy-ca.crt"}
    return {"etcd-ca": f"{etcd_pki}/ca.crt", **(api_cas if target.node.is_api_host else {})}


def find_donor(target: Target, authority: str) -> Target:
    """Return the first host with that CA whose certificates stay; the host itself, if there is none."""
    nodes = target.plan.members if authority == "etcd-ca" else target.plan.api_hosts
    others = _nodes_keeping_certificates(target.plan, nodes, target.inputs.absent)
    return Target(target.plan, target.inputs, others[0]) if others else target


def _nodes_keeping_certificates(plan: Plan, nodes: Sequence[Node], absent: Collection[str]) -> list[Node]:
    doubted = {
        entry.target
        for entry in plan.repair
        if entry.reissues_certificates or entry.fences_host or entry.changes_members
    }
    return [node for node in nodes if node.name not in doubted and node.name not in absent]


def donated_ca_path(target: Target, authority: str) -> str:
    """Return the host's copy of the donor's CA. It has the key too, if the donor has that."""
    return path_in_run_dir(target, f"{WORK_DIRECTORY}/{authority}.pem")


def files_to_read(target: Target) -> list[str]:
    """Return the files that :func:`reissue_orders` needs."""
    ca_files = []
    for name, path in authorities(target).items():
        ca_files += [path, key_path(path), donated_ca_path(target, name)]
    return [*ca_files, *(issued.path for issued in certificates_to_issue(target)), target.node.paths.kubeconfig]


def reissue_orders(
    target: Target, files: HostCertificates, api: ApiServerConfig | None, configured: Sequence[str] = ()
) -> Iterator[tuple[str, ...]]:
    """Yield the lines for reissue.sh. ``configured`` are further names of the API server."""
    for name, path in authorities(target).items():
        donated_ca = donated_ca_path(target, name)
        keys = set(certificates.public_keys(files.pem(donated_ca)))
        if not keys:
            raise ParseError(f"{find_donor(target, name).name} has no readable {name}")
        if keys.isdisjoint(certificates.public_keys(files.pem(path))):
            yield "authority", path, donated_ca
        key = donated_ca if files.value(donated_ca, "half") else key_path(path)
        for issued in certificates_to_issue(target):
            if issued.ca != path:
                continue
            subject, usages, names = _certificate_content(target, issued, files, api)
            if issued.name == "apiserver":
                names += configured
            alternative_names = ",".join(map(alternative_name, filter(_LABEL.fullmatch, dict.fromkeys(names))))
            yield "pair", issued.path, donated_ca, key, subject, usages, alternative_names


def _certificate_content(
    target: Target, issued: KubeadmCertificate, files: HostCertificates, api: ApiServerConfig | None
) -> tuple[str, str, list[str]]:
    """Return subject, usages and names. Those of the old certificate stay, unless it is another member's."""
    old: Certificate | None = None
    with contextlib.suppress(ParseError):
        old = certificates.parse_certificate(files.pem(issued.path))
    names = list(old.names) if old else []
    if issued.name == "apiserver":
        server = _url_hosts(files.value(target.node.paths.kubeconfig, "server") or "", target.plan.endpoint)
        return "/CN=kube-apiserver", "serverAuth", [*_node_names(target.node), *_service_names(api), *server, *names]
    if issued.name in _MEMBER_CERTIFICATES:
        if not certificates.covers(names, target.node.address):
            foreign = {name for node in target.plan.members for name in _node_names(node)}
            names = [name for name in names if name not in foreign]
        # A name that is no host's may be the one that --peer-cert-allowed-cn asks for.
        is_shared = old and old.common_name not in old.names and _LABEL.fullmatch(old.common_name)
        subject = old.common_name if old and is_shared else target.name
        return (
            f"/CN={subject}",
            "serverAuth,clientAuth",
            [*_node_names(target.node), "localhost", "127.0.0.1", "::1", *names],
        )
    subject = "front-proxy-client" if issued.name == "front-proxy-client" else f"kube-{issued.name}"
    if old and old.common_name == subject:
        return "/" + "/".join(reversed(old.subject.split(","))), "clientAuth", []
    group = f"/O={_admin_group(api)}" if issued.name == "apiserver-kubelet-client" else ""
    return f"{group}/CN={subject}", "clientAuth", []


def _url_hosts(*urls: str) -> list[str]:
    return [address[0] for url in urls if (address := host_and_port(url, 0))]


def _node_names(node: Node) -> list[str]:
    return [node.name, *_url_hosts(*node.peer_urls, *node.client_urls)]


def _service_names(api: ApiServerConfig | None) -> Iterator[str]:
    """Yield the names under which pods reach an API server. The issuer of tokens is usually one of them."""
    if not api:
        raise ParseError("the settings of the API server cannot be read")
    yield from ("kubernetes", "kubernetes.default", SERVICE)
    yield from (host for host in _url_hosts(api.flag("service-account-issuer")) if host.startswith(SERVICE))
    if not is_self_address(api.flag("advertise-address")):
        yield api.flag("advertise-address")
    for network in api.urls("service-cluster-ip-range")[:1]:
        with contextlib.suppress(ValueError, IndexError):
            yield str(ipaddress.ip_network(network, strict=False)[1])


def _admin_group(api: ApiServerConfig | None) -> str:
    """Return the group that may ask the kubelets. kubeadm has one of its own since 1.29."""
    minor = re.match(r"v?1\.(\d{1,3})", api.version if api else "")
    return "system:masters" if minor and int(minor[1]) < 29 else "kubeadm:cluster-admins"
