"""The state of a lab, seen from the operator's network."""

import socket
import ssl
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from runbook.lab.errors import LabError
from runbook.lab.guest.jsonhttp import Client, client_context
from runbook.lab.guest.kubeobjects import ready_condition
from runbook.lab.handle import LabHandle
from runbook.lab.layout import Host

POLL = 0.05  # seconds


def etcd_context(lab: LabHandle) -> ssl.SSLContext:
    """Return the TLS context of an etcd client."""
    pki = lab.layout.pki
    return client_context(str(pki / "etcd-ca.crt"), str(pki / "etcd-client.crt"), str(pki / "etcd-client.key"))


def api_context(lab: LabHandle) -> ssl.SSLContext:
    """Return the TLS context of the cluster's administrator."""
    pki = lab.layout.pki
    return client_context(str(pki / "ca.crt"), str(pki / "admin.crt"), str(pki / "admin.key"))


def api_client(lab: LabHandle, host: Host, timeout: float = 5.0) -> Client:
    """Return a client for one node's API server."""
    return Client(host.url(6443), api_context(lab), timeout)


def wait_healthy(lab: LabHandle, timeout: float) -> None:
    """Wait until the lab's cluster is ready. Raises LabError, with what is not ready, after ``timeout`` seconds."""
    deadline = time.monotonic() + timeout

    def wait() -> None:
        clients = {host: api_client(lab, host, 2.0) for host in lab.api_hosts}
        try:
            until_ready(clients)
        finally:
            for client in clients.values():
                client.close()

    def until_ready(clients: dict[Host, Client]) -> None:
        while missing := describe_not_ready(lab, clients):
            if time.monotonic() > deadline:
                raise LabError(
                    f"lab {lab.name} is not healthy after {timeout:g} s: {'; '.join(missing)}. To see the containers: "
                    f"`runbook lab --name {lab.name} exec m1 -- crictl ps -a`; "
                    f"to remove the lab: `runbook lab --name {lab.name} down`"
                )
            time.sleep(POLL)

    lab.in_operator(wait)


def describe_not_ready(lab: LabHandle, clients: dict[Host, Client]) -> list[str]:
    """Return a description of everything that is not ready yet; [] if all is well."""
    problems = []
    nodes: dict[str, str] = {}
    for host, client in clients.items():
        try:
            status, _ = client.request("GET", "/readyz")
            if status != 200:
                problems.append(f"{host.name}: API server is not ready")
                continue
            status, node_list = client.request("GET", "/api/v1/nodes")
            if status != 200:  # forbidden in its first second
                problems.append(f"{host.name}: API server does not list the nodes (HTTP {status})")
            nodes = {item["metadata"]["name"]: ready_condition(item) for item in node_list.get("items", [])}
        except OSError as error:
            problems.append(f"{host.name}: API server does not answer ({error})")
    return problems or [f"node {node.name} is not Ready" for node in lab.kube_nodes if nodes.get(node.name) != "True"]


def status(lab: LabHandle) -> dict[str, Any]:
    """Return whether the lab is up and, if it is, its parameters, its files and the status of each host."""
    if not lab.is_up:
        return {"name": lab.name, "up": False, "hosts": []}
    spec = lab.spec

    def host_statuses() -> list[dict[str, Any]]:
        with ThreadPoolExecutor(12) as pool:
            return list(pool.map(lambda host: host_status(lab, host), lab.hosts))

    parameters = {key: spec[key] for key in ("nodes", "workers", "user")} | {
        "wal_dir": spec.get("wal_dir", ""),
        "api_hosts": spec.get("api_hosts", 0),
        "units": spec.get("units", ""),
    }
    paths = {
        "directory": lab.dir,
        "identity": lab.identity,
        "known_hosts": lab.known_hosts,
        "ssh_config": lab.ssh_config,
    }
    paths |= {"kubeconfig": lab.kubeconfig}
    return {
        "name": lab.name,
        "up": True,
        **parameters,
        **{key: str(path) for key, path in paths.items()},
        "hosts": lab.in_operator(host_statuses),
    }


def host_status(lab: LabHandle, host: Host) -> dict[str, Any]:
    """Return one host's state: power, cable, and which ports answer."""
    entry: dict[str, Any] = {"name": host.name, "alias": host.alias, "ip": host.ip, "worker": host.worker}
    entry["running"] = lab.host_pid(host.name) is not None
    entry["plugged"] = not lab.layout.unplugged(host.name).exists()
    reachable = entry["running"] and entry["plugged"]
    ports = {"ssh": 22} if host.worker else {"ssh": 22, "etcd": 2379, "api": 6443}
    for name, port in ports.items():
        entry[name] = reachable and is_port_open(host.ip, port)
    return entry


def is_port_open(ip: str, port: int) -> bool:
    """Return True if the port accepts a connection within a second."""
    try:
        socket.create_connection((ip, port), 1.0).close()
    except OSError:
        return False
    return True
