"""Which certificates, keys and kubeconfigs a host should have: those that its settings name, and kubeadm's. Pure."""

import posixpath
from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.control_plane.facts.records import certificates as roles
from runbook.control_plane.facts.records.certificates import Credential, CredentialKind
from runbook.control_plane.facts.records.kubelet import KUBELET
from runbook.hosts.programs import kubeadm_certificates
from runbook.hosts.programs.host_config import HostConfig, ServiceConfig
from runbook.hosts.programs.kubeadm_certificates import etcd_certificate_directory
from runbook.plan.network_address import host_and_port
from runbook.plan.plan import Node, Paths, Plan, Worker
from runbook.plan.services import API_SERVER, CONTROLLERS, ETCD

KUBELET_CERTIFICATE_PATH = "/var/lib/kubelet/pki/kubelet-client-current.pem"
"""Where a kubelet keeps the certificate that it renews itself."""
_KUBECONFIG_DIRECTORY = posixpath.dirname(Paths().kubeconfig)


def list_expected_files(plan: Plan, place: Node | Worker, config: HostConfig) -> list[Credential]:
    """Return the files to read. A manifest that is moved or invalid is taken to name kubeadm's."""
    if isinstance(place, Worker):
        ca = Credential(
            role=roles.CA, path=f"{_KUBECONFIG_DIRECTORY}/pki/ca.crt", kind=CredentialKind.AUTHORITY, service=KUBELET
        )
        return [ca, *_list_kubelet_files(_KUBECONFIG_DIRECTORY, ca.path, needed=False)]
    pki_directory = kubeadm_certificates.kubernetes_pki_directory(plan, place)
    kubeconfig_directory = kubeadm_certificates.kubeconfig_directory(place, pki_directory)
    files = list(_list_member_files(place, config.member)) if place.is_member else []
    if place.is_api_host:
        files += _list_api_server_files(place, config.api, pki_directory)
        ca_file = next(file.path for file in files if file.role == roles.CA)
        is_pod = bool(config.api) and API_SERVER in plan.pod_services(place)
        files += _list_kubeconfigs(place, kubeconfig_directory, ca_file, needed=is_pod)
        if plan.pod_services(place):
            files += _list_kubelet_files(kubeconfig_directory, ca_file, needed=is_pod)
    issued = kubeadm_certificates.api_host_certificates(
        etcd_certificate_directory(place), pki_directory, kubeconfig_directory
    )
    if not plan.runs_as.etcd_unit:
        issued += kubeadm_certificates.member_certificates(etcd_certificate_directory(place))
    renewal_names = {file.path: file.name for file in issued}
    return [replace(file, renew=renewal_names.get(file.path, "")) for file in files if file.path or file.key]


def list_personal_kubeconfigs(node: Node, ca: str) -> list[Credential]:
    """Return the kubeconfigs that kubectl takes by default, for the login and for root."""
    users = dict.fromkeys((node.ssh.user, "root"))
    return [
        Credential(role=roles.PERSONAL, path=f"~{user}/.kube/config", kind=CredentialKind.KUBECONFIG, ca=ca)
        for user in users
    ]


class _ServiceFiles:
    """The files of one service, by its flags."""

    def __init__(self, service: str, config: ServiceConfig | None, directory: str) -> None:
        self.service = service
        self.directory = directory
        self.config = config if config and config.runs_program_directly else None

    def _path(self, flag: str, usual: str) -> str:
        return self.config.file(flag) if self.config else posixpath.join(self.directory, usual)

    def _file(self, role: str, flag: str, usual: str) -> Credential:
        return Credential(role=role, path=self._path(flag, usual), service=self.service, needed=bool(self.config))

    def authority(self, role: str, flag: str, usual: str) -> Credential:
        certificate = self._file(role, flag, usual)
        key = f"{certificate.path.removesuffix('.crt')}.key" if certificate.path.endswith(".crt") else ""
        return replace(certificate, kind=CredentialKind.AUTHORITY, key=key)

    def pair(self, role: str, flag: str, key_flag: str, ca: str, usual: str = "") -> Credential:
        usual = usual or f"{role}.crt"
        key = self._path(key_flag, f"{posixpath.splitext(usual)[0]}.key")
        return replace(self._file(role, flag, usual), key=key, ca=ca)


def _tls_hosts(urls: Sequence[str]) -> tuple[str, ...]:
    addresses = (host_and_port(url, 0) for url in urls if url.startswith("https:"))
    return tuple(dict.fromkeys(address[0] for address in addresses if address))


def _list_member_files(node: Node, config: ServiceConfig | None) -> Iterator[Credential]:
    paths = node.paths
    files = _ServiceFiles(ETCD, config, etcd_certificate_directory(node))
    ca = files.authority(roles.ETCD_CA, "trusted-ca-file", paths.etcd_ca)
    peer_ca = files.authority(roles.PEER_CA, "peer-trusted-ca-file", paths.etcd_ca)
    server = files.pair(roles.ETCD_SERVER, "cert-file", "key-file", paths.etcd_ca, "server.crt")
    peer = files.pair(roles.ETCD_PEER, "peer-cert-file", "peer-key-file", peer_ca.path, "peer.crt")
    yield from (ca, peer_ca)
    yield replace(server, hosts=_tls_hosts(node.client_urls))
    yield replace(peer, hosts=_tls_hosts(node.peer_urls))
    if node.has_tls and paths.etcd_ca != ca.path:
        yield Credential(role=roles.ETCD_CLIENT_CA, path=paths.etcd_ca, kind=CredentialKind.AUTHORITY)
    if node.has_tls and paths.etcd_cert != server.path:
        yield Credential(role=roles.ETCD_CLIENT, path=paths.etcd_cert, key=paths.etcd_key, ca=ca.path)
    yield Credential(
        role="etcd-healthcheck-client", path=f"{etcd_certificate_directory(node)}/healthcheck-client.crt", ca=ca.path
    )


def _list_api_server_files(node: Node, config: ServiceConfig | None, directory: str) -> Iterator[Credential]:
    files = _ServiceFiles(API_SERVER, config, directory)
    ca = files.authority(roles.CA, "client-ca-file", "ca.crt")
    etcd_ca = files.authority(roles.API_ETCD_CA, "etcd-cafile", node.paths.etcd_ca)
    proxy_ca = files.authority(roles.FRONT_PROXY_CA, "requestheader-client-ca-file", "front-proxy-ca.crt")
    yield from (ca, etcd_ca, proxy_ca)
    yield files.pair(roles.API_SERVING, "tls-cert-file", "tls-private-key-file", ca.path)
    yield files.pair(roles.API_ETCD_CLIENT, "etcd-certfile", "etcd-keyfile", etcd_ca.path)
    yield files.pair(roles.API_KUBELET_CLIENT, "kubelet-client-certificate", "kubelet-client-key", ca.path)
    yield files.pair(roles.FRONT_PROXY_CLIENT, "proxy-client-cert-file", "proxy-client-key-file", proxy_ca.path)
    tokens = files.pair(roles.TOKEN_KEY, "service-account-key-file", "service-account-signing-key-file", "", "sa.pub")
    yield replace(tokens, kind=CredentialKind.PUBLIC_KEY)


def _list_kubeconfigs(node: Node, directory: str, ca: str, *, needed: bool) -> Iterator[Credential]:
    admin = Credential(
        role=roles.ADMIN, path=node.paths.kubeconfig, kind=CredentialKind.KUBECONFIG, ca=ca, needed=needed
    )
    yield admin
    services = {"admin.conf": "", "super-admin.conf": ""}
    services |= {f"{service.removeprefix('kube-')}.conf": service for service in CONTROLLERS}
    for name, service in services.items():
        if (path := f"{directory}/{name}") != admin.path:
            yield replace(admin, role=name, path=path, service=service, needed=needed and name == "admin.conf")


def _list_kubelet_files(directory: str, ca: str, *, needed: bool) -> Iterator[Credential]:
    certificate = Credential(role=roles.KUBELET_CLIENT, path=KUBELET_CERTIFICATE_PATH, service=KUBELET, ca=ca)
    yield replace(
        certificate,
        role=roles.KUBELET_CONFIG,
        path=f"{directory}/kubelet.conf",
        kind=CredentialKind.KUBECONFIG,
        needed=needed,
    )
    yield certificate
