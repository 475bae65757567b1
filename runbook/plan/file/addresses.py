"""The rules for ``readdress`` and ``spec.endpoint``, in a repair and in a restore."""

from collections.abc import Iterator

from runbook.plan.file.problems import KeyPath, quote_value
from runbook.plan.file.rules import (
    API_HOSTS,
    ETCD_RUNS_AS,
    NODES,
    REPAIRS,
    SPEC,
    PathAndMessage,
    PlanView,
    describe_choices,
    node_names,
)
from runbook.plan.network_address import host_and_port, is_self_address, is_self_url, parse_ip_address
from runbook.plan.services import SYSTEMD

ENDPOINT = (*SPEC, "endpoint")
MOVES = (*SPEC, "restore", "readdress")


def _locations_of_key(plan: PlanView, entries: KeyPath, key: str) -> list[KeyPath]:
    return [(*entry, key) for entry in plan.entries(entries) if plan.get((*entry, key))]


def errors(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield why a node cannot move, and why the endpoint cannot be used."""
    restore_moves = _locations_of_key(plan, MOVES, "node")
    names = node_names(plan)
    moved_nodes = set()
    for where in restore_moves:
        name = plan.get(where)
        if names and name not in names:
            yield (
                where,
                f"found the node {quote_value(name)}, which is not in spec.nodes; {describe_choices(name, names)}",
            )
        elif name in moved_nodes:
            yield where, f"found {quote_value(name)} twice; remove one entry"
        moved_nodes.add(name)
    for where in (*restore_moves, *_locations_of_key(plan, REPAIRS, "readdress")):
        if plan.get(ETCD_RUNS_AS) == SYSTEMD or plan.get(API_HOSTS):
            yield (
                where,
                "runbook can change the addresses only of a kubeadm control plane with stacked etcd; "
                "use the cluster's installer",
            )
        elif plan.get((*SPEC, "restore", "freshHosts")):
            yield where, "with freshHosts, each node gets its own address anyway; remove readdress"
        else:
            yield from _address_errors(plan, where)
    if endpoint := plan.get(ENDPOINT):
        if is_self_url(endpoint):
            yield (
                ENDPOINT,
                f"found {quote_value(endpoint)}, which would lead each host to itself; "
                "use an address that all hosts can reach",
            )
        elif not (plan.is_set(REPAIRS) or restore_moves):
            yield ENDPOINT, "a restore changes the endpoint only with restore.readdress, or in restore.freshHosts"


def _address_errors(plan: PlanView, where: KeyPath) -> Iterator[PathAndMessage]:
    old_address_key = (*where[:-1], "oldAddress")
    if (old_address := plan.get(old_address_key)) and is_self_address(old_address):
        yield (
            old_address_key,
            f"found {quote_value(old_address)}, which every host has; "
            "write the address that the node had before it moved",
        )
    for node in plan.entries(NODES):
        peer_urls = list(plan.texts((*node, "peerURLs")))
        if plan.get((*node, "name")) != plan.get(where) or not peer_urls:
            continue
        url_key, url = peer_urls[0]
        host, _ = host_and_port(url, 0) or ("", 0)
        if is_self_address(host) or not parse_ip_address(host):
            yield url_key, f"found {quote_value(url)}, but readdress needs the host's new IP address here"


def warnings(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield a warning for each key that no entry of a repair uses."""
    if _locations_of_key(plan, REPAIRS, "readdress"):
        return
    if plan.get(ENDPOINT) and _locations_of_key(plan, REPAIRS, "reissueCertificates"):
        return
    for where in (ENDPOINT, (*SPEC, "workers")):
        if plan.get(where):
            yield (
                where,
                "this key has no effect, unless the plan uses readdress, or reissueCertificates with an endpoint",
            )
