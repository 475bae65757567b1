"""Check that the hosts reach each other's peer ports, and find the addresses through which clients reach the API."""

from collections.abc import Iterator, Mapping, Sequence
from urllib.parse import urlsplit

from runbook.base.ip_versions import with_port
from runbook.base.text import listed
from runbook.control_plane.checks import concerns
from runbook.control_plane.checks.facts.cluster import STATUS, member_statuses
from runbook.control_plane.checks.facts.host import API_URLS, CONFIG
from runbook.control_plane.checks.surveyed import Surveyed
from runbook.control_plane.facts import peers
from runbook.control_plane.facts.records.member import MemberState
from runbook.hosts.commands import is_member, ssh_command
from runbook.plan import repair_order
from runbook.plan.check import Answers, hosts_that_answered, plan_hosts
from runbook.plan.finding import NO_ACTION, Finding, Severity
from runbook.plan.network_address import host_and_port
from runbook.plan.plan import Node, Plan
from runbook.plan.step import Command, RunInputs, Target
from runbook.plan.unknown_answer import has_failed_on_host

RESTART_SECONDS = 15.0
"""Seconds during which an unreachable port is tried again."""


def _must_connect(plan: Plan, first: Node, second: Node) -> bool:
    """Return True if both hosts are members in the end, and the plan starts one of them."""
    final_members = repair_order.members_before(plan, len(plan.repair))
    both_stay = all(node in final_members and not concerns.is_only_fenced(plan, node) for node in (first, second))
    return first != second and both_stay and (concerns.needs_etcd(plan, first) or concerns.needs_etcd(plan, second))


class PeerPorts(Surveyed, id="PeerPorts"):
    """The hosts can reach each other's peer ports."""

    advice = "Open the peer ports in the firewalls between the hosts."
    if_ignored = "the members do not reach each other, and the run halts while it waits for etcd"
    collectors = (STATUS,)

    def applies(self, plan: Plan) -> bool:
        """Apply unless there is a single node, which has no peers, or the plan is a repair that starts no member."""
        return len(plan.members) > 1 and any(concerns.needs_etcd(plan, node) for node in plan.members)

    def retry_seconds(self, plan: Plan) -> float:
        """Return the time for retries, because an etcd that is restarting does not listen all the time."""
        return RESTART_SECONDS

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Try all peer ports at once, even the host's own. A refused connection is an answer too."""
        return [peers.question(target.plan.members)] if is_member(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report blocked connections between hosts that both answer. Dead hosts are reported by another check.

        A dead cluster usually refuses connections. But if an etcd is known to listen there, from its own host or from
        another one that can connect, a firewall refuses them, and the check blocks. It also blocks if there is no route
        or no permission. A restart only warns, because the member may be needed for a quorum with another host.
        """
        attempts_by_node = {node: attempts for node, (attempts,) in hosts_that_answered(answers, plan.members)}
        members = {
            node.name: MemberState(
                member_statuses(answers).get(node), peers=peers.parse_connections(plan.members, attempts)
            )
            for node, attempts in attempts_by_node.items()
        }
        for node, attempts in attempts_by_node.items():
            if has_failed_on_host(attempts):
                needs_peers = not plan.repair or node.name in repair_order.newcomers(plan.repair)
                report = self.blocks if needs_peers else self.warns
                saw = f"it is unknown whether this host can reach the other members: {attempts.tail(1)}"
                yield report(node.name, saw, "find out why the host is slow or failing, then try again")
            elif members[node.name].peers:
                needed = [other.name for other in attempts_by_node if _must_connect(plan, node, other)]
                yield self._judge_host(plan, node, members, needed)
            else:
                yield self.ok(node.name, "not tested: the host has no bash")

    def _judge_host(self, plan: Plan, node: Node, members: Mapping[str, MemberState], needed: Sequence[str]) -> Finding:
        blocked = [peer for peer in peers.find_blocked(node.name, members) if peer.member in needed]
        if not blocked:
            refusing = [peer.member for peer in members[node.name].peers if peer.refused and peer.member in needed]
            refusals = f" (refused by {listed(refusing)}: no listener, or a firewall)" if refusing else ""
            return self.ok(node.name, f"this host can reach {listed(needed) or 'no other host'}{refusals}")
        ports = listed(f"{peer.member} at {with_port(peer.host, peer.port)} ({peer.error})" for peer in blocked)
        operation = "repair" if plan.repair else "restore"
        saw = f"this host cannot reach {ports}; after a {operation}, the etcd members could not connect to each other"
        do = "open the port in the firewalls between the hosts"
        if any(peer.refused for peer in blocked):
            do += "; if etcd was only restarting, try again"
        do += f"; to test the port: {ssh_command(node, 'nc', '-vz', blocked[0].host, blocked[0].port)}"
        cut_off_newcomers = {node.name, *(peer.member for peer in blocked)} & {*repair_order.newcomers(plan.repair)}
        report = self.blocks if cut_off_newcomers or not plan.repair else self.warns
        return report(node.name, saw, do)


VIRTUAL_IP_HOLDERS = {
    "kube-vip": "kube-vip holds the address, and needs a working API server to elect its leader",
    "keepalived": "keepalived holds the address",
}
"""Static pods that hold a virtual IP, by a part of their name."""


class ApiAddress(Surveyed, id="ApiAddress"):
    """Clients reach the API servers without a load balancer."""

    advice = "No action is needed: runbook checks that address after the restore."
    skip_on_catch_up = True
    severity = Severity.WARNS
    collectors = (API_URLS, CONFIG)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Warn if clients use a virtual IP or load balancer.

        It is down during the outage, and some need the API in order to recover.
        """
        host_addresses = _list_host_addresses(plan)
        for config in CONFIG.of(answers).values():
            host_addresses -= {*config.virtual_ips}
        clients_by_endpoint: dict[str, list[str]] = {}
        holders: set[str] = set()
        for node, servers in API_URLS.of(answers).items():
            services = CONFIG.of(answers)[node].services
            holders |= {tool for tool in VIRTUAL_IP_HOLDERS for name in services if tool in name}
            for server in servers:
                host, _ = host_and_port(server, 0) or ("", 0)
                if (host or server) not in host_addresses:
                    clients_by_endpoint.setdefault(server, []).append(node.name)
        for server, clients in clients_by_endpoint.items():
            saw = f"clients on {listed(clients)} reach the API through {server}, a virtual IP or load balancer"
            held_by = "".join(f"; {text}" for tool, text in VIRTUAL_IP_HOLDERS.items() if tool in holders)
            do = f"no action needed: after the restore, runbook checks that {server} answers again{held_by}"
            yield self.warns("", saw, do, NO_ACTION)
        if any(API_URLS.of(answers).values()) and not clients_by_endpoint:
            yield self.ok("", "clients connect to each API server directly, not through a load balancer")


def _list_host_addresses(plan: Plan) -> set[str]:
    """Return every name and address that leads to one host of the plan."""
    addresses = {"localhost", "127.0.0.1", "::1", *(move.old_address for move in plan.readdress)}
    for host in plan_hosts(plan):
        addresses |= {host.name, host.host}
    for node in plan.nodes:
        addresses |= {urlsplit(url).hostname or "" for url in (*node.peer_urls, *node.client_urls)}
    return addresses
