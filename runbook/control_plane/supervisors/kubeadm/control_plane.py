"""What a bundle's manifests and kubeadm's configuration say, and what they become on a new machine. Pure."""

import posixpath
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from runbook.base.untrusted import ParseError, Untrusted, from_yaml
from runbook.base.yaml_edit import edit_yaml
from runbook.control_plane.supervisors.static_pods import (
    address_holders,
    blank_host,
    host_config,
    manifest_edits,
    pod_manifest,
)
from runbook.control_plane.supervisors.static_pods.pod_manifest import StaticPod
from runbook.hosts.programs.host_config import ApiServerConfig, MemberConfig
from runbook.plan.bundle import Bundle
from runbook.plan.hosts_in_text import mentions
from runbook.plan.network_address import host_and_port, is_loopback, parse_ip_address
from runbook.plan.plan import ApiServer, FreshHosts, Node, Paths
from runbook.plan.services import API_SERVER, COMPONENTS, ETCD


@dataclass(frozen=True)
class ControlPlane:
    """``pods`` are all static pods, by the names of their files without the ending."""

    bundle: Bundle
    pods: dict[str, StaticPod]
    member: MemberConfig
    api: ApiServerConfig
    named_endpoint: str
    """kubeadm's controlPlaneEndpoint, which may lack the port; "" if there is none."""

    @property
    def address(self) -> str:
        """The address of the bundle's host."""
        return self.api.flag("advertise-address")

    @property
    def api_address(self) -> ApiServer:
        """Where the API server of the bundle's host listens."""
        return self.api.listen_address or ApiServer()

    @property
    def host_endpoint(self) -> str:
        """The ``HOST:PORT`` of the API server on the bundle's host."""
        return ApiServer(self.address, self.api_address.secure_port).socket

    @property
    def endpoint(self) -> str:
        """The ``HOST:PORT`` at which the kubelets reach the API, as kubeadm derives it."""
        named = self.named_endpoint
        named = f"[{named}]" if ":" in named and parse_ip_address(named) else named
        address = host_and_port(f"https://{named}", self.api_address.secure_port)
        return ApiServer(*address).socket if named and address else self.host_endpoint

    @property
    def paths(self) -> Paths:
        """The paths that the manifests name."""
        ca, cert, key = map(self.member.file, ("trusted-ca-file", "cert-file", "key-file"))
        return Paths(self.bundle.manifests, self.member.data_dir or "", self.member.wal_dir or "", ca, cert, key)

    @property
    def pki(self) -> str:
        """The directory of the certificates."""
        return posixpath.dirname(posixpath.dirname(self.paths.etcd_ca))

    @property
    def files(self) -> tuple[str, ...]:
        """The paths at which a new machine gets the backup's files, without kubeadm's four manifests."""
        plain_files = [file.path for file in self.bundle.files if not self.bundle.pod_name(file.path)]
        not_copied = (*COMPONENTS, *(entry.name for entry in self.bundle.mirrored))
        return (*plain_files, *(f"{self.bundle.manifests}/{name}.yaml" for name in self.pods if name not in not_copied))

    @property
    def images(self) -> list[str]:
        """The images of all static pods."""
        return sorted(
            {container.image for pod in self.pods.values() for container in (*pod.init_containers, *pod.containers)}
        )

    @property
    def interfaces(self) -> dict[str, str]:
        """The network interfaces that kube-vip needs, each with the path of the manifest that names it."""
        return {
            interface: self.bundle.pods[name].path
            for name, pod in self.pods.items()
            for interface in address_holders.find_interfaces(pod)
        }

    def files_naming(self, addresses: Sequence[str]) -> list[str]:
        """Return the files with one of these addresses, without those that a new machine gets with its own."""
        others = (file.path for file in self.bundle.files if self.bundle.pod_name(file.path) not in COMPONENTS)
        return [path for path in others if self.has_address_in(path, addresses)]

    def has_address_in(self, path: str, addresses: Sequence[str]) -> bool:
        """Return True if the bundle's file at this path has one of these addresses."""
        text = self.bundle.content(path).decode(errors="replace")
        return any(mentions(text, address) for address in addresses)

    def node_at(self, node: Node, address: str) -> Node:
        """Return the node as the manifests describe it at another address."""
        old = _url_host_part(self.address)
        new = _url_host_part(address)
        peer_urls = tuple(url.replace(old, new) for url in self.member.peer_urls)
        client_urls = tuple(url.replace(old, new) for url in self.member.client_urls)
        api_server = self.api_address
        if api_server.bind_address == self.address:
            api_server = replace(api_server, bind_address=address)
        paths = replace(self.paths, workspace=node.paths.workspace)
        return replace(node, peer_urls=peer_urls, client_urls=client_urls, paths=paths, api_server=api_server)

    def obstacles(self) -> Iterator[str]:
        """Yield why the manifests would not work at another address."""
        member = self.member
        api = self.api
        yield from (*member.unclear, *member.dangers, *api.unclear)
        if member.config_file:
            yield f"etcd has the configuration file {member.config_file}"
        if not parse_ip_address(self.address):
            yield f"{API_SERVER} has no --advertise-address"
        if not member.data_dir or member.wal_dir is None:
            yield "etcd's data is not on the host"
        if posixpath.dirname(self.pki) != blank_host.KUBEADM_DIRECTORY:
            yield f"the certificates are not below {blank_host.KUBEADM_DIRECTORY}"
        urls = (*member.peer_urls, *member.client_urls)
        if not member.peer_urls or {_url_host(url) for url in urls} != {self.address}:
            yield f"etcd does not advertise the API server's address {self.address}, but {','.join(urls)}"
        servers = api.urls("etcd-servers")
        if len(servers) != 1 or not (is_loopback(_url_host(servers[0])) or _url_host(servers[0]) == self.address):
            yield f"{API_SERVER} does not use only its own host's etcd, but {','.join(servers)}"

    def with_endpoint(self, endpoint: str) -> Bundle:
        """Return the bundle for a cluster with this endpoint. Raises ParseError."""
        text = edit_yaml(self.bundle.cluster_configuration, lambda data: data.update(controlPlaneEndpoint=endpoint))
        return replace(self.bundle, cluster_configuration=text)


def parse_control_plane(bundle: Bundle) -> ControlPlane:
    """Read the bundle. Raises ParseError."""
    pods: dict[str, StaticPod] = {}
    for file in bundle.files:
        name = bundle.pod_name(file.path)
        if name in pods:
            raise ParseError(f"{bundle.manifests} has two manifests with the name {name}")
        if not name:
            continue
        try:
            pods[name] = pod_manifest.parse_manifest(file.text)
        except ParseError as error:
            raise ParseError(f"{file.path}: {error}") from None
    if lacking := [name for name in COMPONENTS if name not in pods]:
        raise ParseError(f"there is no manifest of {lacking[0]}")
    if not bundle.cluster_configuration.strip():
        raise ParseError("there is no ClusterConfiguration")
    configuration = Untrusted(from_yaml(bundle.cluster_configuration), "ClusterConfiguration")
    endpoint = configuration.text("controlPlaneEndpoint", "")
    if not configuration.text("apiVersion").startswith("kubeadm."):
        raise ParseError("the ClusterConfiguration is not kubeadm's")
    member = host_config.member_config(pods[ETCD], bundle.manifests)
    return ControlPlane(
        bundle, pods, member, host_config.api_server_config(pods[API_SERVER], bundle.manifests), endpoint
    )


def parse_as_planned(bundle: Bundle, planned: FreshHosts | None) -> ControlPlane:
    """Read the bundle, with the quota that a plan for new machines sets. Raises ParseError."""
    etcd = bundle.pods.get(ETCD)
    if etcd and planned and planned.quota_backend_bytes:
        edited = replace(etcd, content=manifest_edits.with_quota(etcd.text, planned.quota_backend_bytes).encode())
        bundle = replace(bundle, files=tuple(edited if file is etcd else file for file in bundle.files))
    return parse_control_plane(bundle)


def address_of(node: Node) -> str:
    """Return the address that a new machine's manifests get."""
    return node.address


def _url_host(url: str) -> str:
    host, _ = host_and_port(url, 0) or ("", 0)
    return host


def _url_host_part(address: str) -> str:
    """Return ``//HOST:``, as a URL has the address."""
    host, _, _ = ApiServer(address).socket.rpartition(":")
    return f"//{host}:"
