"""Check that the hosts reach each other's peer ports, and find the addresses through which clients reach the API."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from urllib.parse import urlsplit

from runbook.base.ip_versions import with_port
from runbook.base.text import listed
from runbook.checks import concerns
from runbook.checks.facts.cluster import STATUS, answering
from runbook.checks.facts.host import API_URLS, CONFIG
from runbook.checks.surveyed import Surveyed
from runbook.hosts.commands import is_member, ssh_command
from runbook.model import repair_order
from runbook.model.check import Answers, hosts_that_answered, plan_hosts
from runbook.model.finding import NO_ACTION, Finding, Severity
from runbook.model.network_address import host_and_port
from runbook.model.plan import Node, Plan
from runbook.model.step import Command, RunInputs, Target
from runbook.survey import peers
from runbook.survey.facts.member import MemberState

RESTARTING = 15.0
"""Seconds during which an unreachable port is tried again."""


def _must_connect(plan: Plan, one: Node, other: Node) -> bool:
    """Return True if both hosts are members in the end, and the plan starts one of them."""
    last = repair_order.members_before(plan, len(plan.repair))
    stay = all(node in last and not concerns.is_only_fenced(plan, node) for node in (one, other))
    return one != other and stay and (concerns.needs_etcd(plan, one) or concerns.needs_etcd(plan, other))


class PeerPorts(Surveyed, id="PeerPorts"):
    """The hosts can reach each other's peer ports."""

    advice = "Open the peer ports in the firewalls between the hosts."
    if_ignored = "the members do not reach each other, and the run halts while it waits for etcd"
    collectors = (STATUS,)

    def applies(self, plan: Plan) -> bool:
        """Not for a single node, which has no peers, nor for a repair that starts no member."""
        return len(plan.members) > 1 and any(concerns.needs_etcd(plan, node) for node in plan.members)

    def retry_seconds(self, plan: Plan) -> float:
        """An etcd that is restarting does not listen all the time."""
        return RESTARTING

    def host_commands(self, target: Target) -> Sequence[Command]:
        """All peer ports at once, even the host's own. A refused connection is an answer too."""
        return [peers.question(target.plan.members)] if is_member(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Only connections between hosts that both answer are judged; dead hosts are reported already.

        A dead cluster usually refuses connections. But if an etcd is known to listen there, from its own host or from
        another one that can connect, a firewall refuses them, and the check blocks. It also blocks if there is no route
        or no permission. A restart only warns, because the member may be needed for a quorum with another host.
        """
        asked = {node.name: node for node, _ in hosts_that_answered(answers, plan.members)}
        members = {
            node.name: MemberState(answering(answers).get(node), peers=peers.connections(plan.members, reach))
            for node, (reach,) in hosts_that_answered(answers, plan.members)
        }
        for node in asked.values():
            if not members[node.name].peers:
                yield self.ok(node.name, "not tested: the host has no bash")
                continue
            others = [name for name, other in asked.items() if _must_connect(plan, node, other)]
            if lost := [one for one in peers.blocked(node.name, members) if one.member in others]:
                shown = listed(f"{one.member} at {with_port(one.host, one.port)} ({one.error})" for one in lost)
                do = "open the port in the firewalls between the hosts"
                do += "; if etcd was only restarting, try again" if any(one.refused for one in lost) else ""
                do += f"; to test the port: {ssh_command(node, 'nc', '-vz', lost[0].host, lost[0].port)}"
                operation = "repair" if plan.repair else "restore"
                saw = f"this host cannot reach {shown}; after a {operation}, "
                saw += "the etcd members could not connect to each other"
                joins = {node.name, *(one.member for one in lost)} & {*repair_order.newcomers(plan.repair)}
                yield (self.blocks if joins or not plan.repair else self.warns)(node.name, saw, do)
            else:
                refused = [one.member for one in members[node.name].peers if one.refused and one.member in others]
                but = f" (refused by {listed(refused)}: no listener, or a firewall)" if refused else ""
                yield self.ok(node.name, f"this host can reach {listed(others) or 'no other host'}{but}")


HOLDERS = {
    "kube-vip": "kube-vip holds the address, and needs a working API server to elect its leader",
    "keepalived": "keepalived holds the address",
}
"""Static pods that hold a virtual IP, by a part of their name."""


class ApiAddress(Surveyed, id="ApiAddress"):
    """Clients reach the API servers without a load balancer."""

    advice = "No action is needed: the verification asks that address."
    skip_on_catch_up = True
    severity = Severity.WARNS
    collectors = (API_URLS, CONFIG)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """A virtual IP or load balancer is down during the outage, and some need the API in order to recover."""
        own = {"localhost", "127.0.0.1", "::1", *(one.old_address for one in plan.readdress)}
        for place in plan_hosts(plan):
            own |= {place.name, place.host}
        for node in plan.nodes:
            own |= {urlsplit(u).hostname or "" for u in (*node.peer_urls, *node.client_urls)}
        for config in CONFIG.of(answers).values():
            own -= {*config.virtual_ips}
        fronts: dict[str, list[str]] = {}
        read, holders = False, set[str]()
        for node, servers in API_URLS.of(answers).items():
            services = CONFIG.of(answers)[node].services
            holders |= {tool for tool in HOLDERS for name in services if tool in name}
            read = read or bool(servers)
            for server in servers:
                address = host_and_port(server, 0)
                if ((address and address[0]) or server) not in own:
                    fronts.setdefault(server, []).append(node.name)
        for server, hosts in fronts.items():
            saw = f"clients on {listed(hosts)} reach the API through {server}, a virtual IP or load balancer"
            held = "".join(f"; {text}" for tool, text in HOLDERS.items() if tool in holders)
            do = f"no action needed: after the restore, runbook checks that {server} answers again{held}"
            yield self.warns("", saw, do, NO_ACTION)
        if read and not fronts:
            yield self.ok("", "clients connect to each API server directly, not through a load balancer")
