"""Which certificates, keys and kubeconfigs a host should have: those that its settings name, and kubeadm's. Pure."""

from __future__ import annotations

import posixpath
from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.cluster import kubeadm_certificates
from runbook.cluster.host_config import HostConfig, ServiceConfig
from runbook.cluster.kubeadm_certificates import beside, pki
from runbook.model.network_address import host_and_port
from runbook.model.plan import Node, Paths, Plan, Worker
from runbook.model.services import API_SERVER, CONTROLLERS, ETCD
from runbook.survey.facts import certificates as roles
from runbook.survey.facts.certificates import Credential, Kind
from runbook.survey.facts.kubelet import KUBELET

ROTATED = "/var/lib/kubelet/pki/kubelet-client-current.pem"
"""Where a kubelet keeps the certificate that it renews itself."""
_CONFIGS = posixpath.dirname(Paths().kubeconfig)


def expected(plan: Plan, place: Node | Worker, config: HostConfig) -> list[Credential]:
    """Return the files to read. A manifest that is moved or invalid is taken to name kubeadm's."""
    if isinstance(place, Worker):
        ca = Credential(role=roles.CA, path=f"{_CONFIGS}/pki/ca.crt", kind=Kind.AUTHORITY, service=KUBELET)
        return [ca, *_of_kubelet(_CONFIGS, ca.path, needed=False)]
    there = pki(place) if plan.is_stacked else f"{_CONFIGS}/pki"
    configs = kubeadm_certificates.kubeconfigs(place, there)
    files = list(_of_member(place, config.member)) if place.is_member else []
    if place.is_api_host:
        files += _of_api(place, config.api, there)
        ca_file = next(one.path for one in files if one.role == roles.CA)
        is_pod = bool(config.api) and API_SERVER in plan.pod_services(place)
        files += _kubeconfigs(place, configs, ca_file, needed=is_pod)
        if plan.pod_services(place):
            files += _of_kubelet(configs, ca_file, needed=is_pod)
    issued = kubeadm_certificates.of_api_host(beside(place), there, configs)
    if not plan.runs_as.etcd_unit:
        issued += kubeadm_certificates.of_member(beside(place))
    names = {one.path: one.name for one in issued}
    return [replace(one, renew=names.get(one.path, "")) for one in files if one.path or one.key]


def personal(node: Node, ca: str) -> list[Credential]:
    """Return the kubeconfigs that kubectl takes by default, for the login and for root."""
    users = dict.fromkeys((node.ssh.user, "root"))
    return [Credential(role=roles.PERSONAL, path=f"~{one}/.kube/config", kind=Kind.KUBECONFIG, ca=ca) for one in users]


class _Settings:
    """The files of one service, by its flags."""

    def __init__(self, service: str, config: ServiceConfig | None, directory: str) -> None:
        self.service = service
        self.directory = directory
        self.config = config if config and config.readable else None

    def _path(self, flag: str, usual: str) -> str:
        return self.config.file(flag) if self.config else posixpath.join(self.directory, usual)

    def _file(self, role: str, flag: str, usual: str) -> Credential:
        return Credential(role=role, path=self._path(flag, usual), service=self.service, needed=bool(self.config))

    def authority(self, role: str, flag: str, usual: str) -> Credential:
        found = self._file(role, flag, usual)
        key = f"{found.path.removesuffix('.crt')}.key" if found.path.endswith(".crt") else ""
        return replace(found, kind=Kind.AUTHORITY, key=key)

    def pair(self, role: str, flag: str, key_flag: str, ca: str, usual: str = "") -> Credential:
        usual = usual or f"{role}.crt"
        key = self._path(key_flag, f"{posixpath.splitext(usual)[0]}.key")
        return replace(self._file(role, flag, usual), key=key, ca=ca)


def _hosts(urls: Sequence[str]) -> tuple[str, ...]:
    addresses = (host_and_port(url, 0) for url in urls if url.startswith("https:"))
    return tuple(dict.fromkeys(address[0] for address in addresses if address))


def _of_member(node: Node, config: ServiceConfig | None) -> Iterator[Credential]:
    paths = node.paths
    own = _Settings(ETCD, config, beside(node))
    ca = own.authority(roles.ETCD_CA, "trusted-ca-file", paths.etcd_ca)
    peer_ca = own.authority(roles.PEER_CA, "peer-trusted-ca-file", paths.etcd_ca)
    server = own.pair(roles.ETCD_SERVER, "cert-file", "key-file", paths.etcd_ca, "server.crt")
    peer = own.pair(roles.ETCD_PEER, "peer-cert-file", "peer-key-file", peer_ca.path, "peer.crt")
    yield from (ca, peer_ca)
    yield replace(server, hosts=_hosts(node.client_urls))
    yield replace(peer, hosts=_hosts(node.peer_urls))
    if node.has_tls and paths.etcd_ca != ca.path:
        yield Credential(role=roles.ETCD_CLIENT_CA, path=paths.etcd_ca, kind=Kind.AUTHORITY)
    if node.has_tls and paths.etcd_cert != server.path:
        yield Credential(role=roles.ETCD_CLIENT, path=paths.etcd_cert, key=paths.etcd_key, ca=ca.path)
    yield Credential(role="etcd-healthcheck-client", path=f"{beside(node)}/healthcheck-client.crt", ca=ca.path)


def _of_api(node: Node, config: ServiceConfig | None, directory: str) -> Iterator[Credential]:
    own = _Settings(API_SERVER, config, directory)
    ca = own.authority(roles.CA, "client-ca-file", "ca.crt")
    of_etcd = own.authority(roles.API_ETCD_CA, "etcd-cafile", node.paths.etcd_ca)
    of_proxy = own.authority(roles.FRONT_PROXY_CA, "requestheader-client-ca-file", "front-proxy-ca.crt")
    yield from (ca, of_etcd, of_proxy)
    yield own.pair(roles.API_SERVING, "tls-cert-file", "tls-private-key-file", ca.path)
    yield own.pair(roles.API_ETCD_CLIENT, "etcd-certfile", "etcd-keyfile", of_etcd.path)
    yield own.pair(roles.API_KUBELET_CLIENT, "kubelet-client-certificate", "kubelet-client-key", ca.path)
    yield own.pair(roles.FRONT_PROXY_CLIENT, "proxy-client-cert-file", "proxy-client-key-file", of_proxy.path)
    tokens = own.pair(roles.TOKEN_KEY, "service-account-key-file", "service-account-signing-key-file", "", "sa.pub")
    yield replace(tokens, kind=Kind.PUBLIC_KEY)


def _kubeconfigs(node: Node, directory: str, ca: str, *, needed: bool) -> Iterator[Credential]:
    admin = Credential(role=roles.ADMIN, path=node.paths.kubeconfig, kind=Kind.KUBECONFIG, ca=ca, needed=needed)
    yield admin
    services = {"admin.conf": "", "super-admin.conf": ""}
    services |= {f"{service.removeprefix('kube-')}.conf": service for service in CONTROLLERS}
    for name, service in services.items():
        if (path := f"{directory}/{name}") != admin.path:
            yield replace(admin, role=name, path=path, service=service, needed=needed and name == "admin.conf")


def _of_kubelet(directory: str, ca: str, *, needed: bool) -> Iterator[Credential]:
    own = Credential(role=roles.KUBELET_CLIENT, path=ROTATED, service=KUBELET, ca=ca)
    yield replace(own, role=roles.KUBELET_CONFIG, path=f"{directory}/kubelet.conf", kind=Kind.KUBECONFIG, needed=needed)
    yield own
