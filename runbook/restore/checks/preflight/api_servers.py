"""Check that each API server listens as planned, uses the etcd that is restored, and is in the plan.

The run cannot stop one that the plan lacks, and that would write to the restored members before the data is verified.
Each API server keeps a key with its address in etcd, under a lease of 15 seconds.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import chain

from runbook.base.text import listed
from runbook.control_plane.checks.facts.cluster import STATUS
from runbook.control_plane.checks.facts.host import CONFIG
from runbook.control_plane.checks.surveyed import Fact, LookingCheck, Surveyed
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.control_plane.facts.virtual_ips import RESOLVE_SCRIPT
from runbook.hosts.commands import is_api_host, is_member, is_node, read_only_command, read_only_script, ssh_command
from runbook.hosts.programs import api_leases, member_behind
from runbook.hosts.programs.host_config import ApiServerConfig, HostConfig, MemberConfig
from runbook.hosts.programs.outside_members import addresses_of
from runbook.hosts.programs.ports import CONNECT_TIMEOUT, REACH_SCRIPT, parse_tried_ports
from runbook.plan.check import Answers, hosts_that_answered
from runbook.plan.finding import Finding, Rank
from runbook.plan.network_address import Address, host_and_port, host_of, normalize_host, parse_ip_address
from runbook.plan.plan import ApiServer, Node, Plan
from runbook.plan.services import API_SERVER
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.unknown_answer import OWN_QUESTION
from runbook.restore.checks.preflight import snapshot_content
from runbook.restore.checks.preflight.node_names import api_server_addresses, has_any_address
from runbook.restore.checks.preflight.snapshot_content import UnreadSnapshot
from runbook.snapshots.etcd_files.format.content import Content

CLIENT_PORT = 2379
LOOPBACK_HOSTS = ("127.0.0.1", "localhost", "::1")
NON_CLIENT_URL_FLAGS = ("listen-peer-urls", "listen-metrics-urls")

ADD_API_HOST = "add its host to spec.controlPlane.hosts"
STOP_API_SERVER = "move its kube-apiserver.yaml out of the manifests directory until this rollback has ended"


class ApiServerManifest(Surveyed, id="ApiServerManifest"):
    """Each API server uses the port and the etcd in the plan."""

    advice = "Correct the node's `apiServer` in the plan, or the API server's settings on the host."
    if_ignored = (
        "the run replaces the data of an etcd that this API server does not use, "
        "or waits with the cluster down for an API server that never answers"
    )
    collectors = (CONFIG,)

    def follow_up_commands(self, target: Target, answers: Answers) -> Sequence[Command]:
        """Resolve the names in ``--etcd-servers``: the plan may know these members by address.

        Unless etcd is stacked, also try their ports: such an API server lists all members. Another address may be a
        load balancer's, so ask which member answers there, and ask each planned member who it is. Each line of these
        answers names its subject, so their order does not matter.
        """
        plan = target.plan
        node = target.node
        configs = CONFIG.of(answers)
        api = configs[node].api
        unplanned = _find_unplanned_urls(plan, node, configs[node])
        addresses = _parse_addresses(api.urls("etcd-servers") if api and api.runs_program_directly else ())
        commands = []
        if names := dict.fromkeys(
            host for host, _ in addresses if host not in LOOPBACK_HOSTS and not parse_ip_address(host)
        ):
            commands.append(read_only_script(RESOLVE_SCRIPT, *names))
        if api and unplanned:
            tls_files = map(api.file, ("etcd-cafile", "etcd-certfile", "etcd-keyfile"))
            commands.append(member_behind.member_question(unplanned, *tls_files))
        if node.is_member and any(_find_unplanned_urls(plan, other, config) for other, config in configs.items()):
            paths = node.paths
            commands.append(
                member_behind.member_question(node.client_urls[:1], paths.etcd_ca, paths.etcd_cert, paths.etcd_key)
            )
        if addresses and (unplanned or not _should_use_local_member(plan, node)):
            commands.append(_connect_question(*(str(word) for address in addresses for word in address)))
        return commands

    def possible_follow_ups(self, target: Target) -> Sequence[Command]:
        """Return the same commands for names that only the manifest has."""
        if not is_node(target):
            return ()
        return [
            read_only_script(RESOLVE_SCRIPT, "$NAMES"),
            member_behind.member_question(["$URLS"], "$CA", "$CERTIFICATE", "$KEY"),
            _connect_question("$HOST", "$PORT"),
        ]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block if the API server uses a port or an etcd that is not the one in the plan."""
        for node, config in CONFIG.of(answers).items():
            if (
                node.is_api_host and config.api and config.api.runs_program_directly
            ):  # other checks report a service that is missing
                yield from self._judge_host(plan, node, config.api, answers)

    def _judge_host(self, plan: Plan, node: Node, api: ApiServerConfig, answers: Answers) -> Iterator[Finding]:
        config = CONFIG.of(answers)[node]
        results = answers.get(node.name, ())
        is_stacked = _should_use_local_member(plan, node)
        correction = f"correct this setting in {api.file_name} on the host"
        faults = [(saw, correction) for saw in api.unclear] or list(_find_listen_differences(node, api, correction))
        yield from (self.blocks(node.name, saw, do) for saw, do in faults)
        servers = api.urls("etcd-servers")
        if not servers:
            yield self.blocks(node.name, "--etcd-servers is not set", f"set --etcd-servers in {api.file_name}")
            return
        if api.settings["etcd-servers"].unresolved:
            return  # already reported
        local = _local_member_addresses(plan, node, config.member)
        remote = _other_member_addresses(plan, node)
        addresses_by_url = {url: _resolve_url(url, results) for url in servers}
        unplanned = _find_unplanned_urls(plan, node, config, results)
        remote_urls = [
            url for url, addresses in addresses_by_url.items() if addresses & remote and not addresses & local
        ]
        if unplanned:
            yield self._judge_unplanned(plan, node, api, unplanned, answers)
        elif remote_urls and is_stacked:
            saw = f"--etcd-servers names etcd members on other hosts: {listed(remote_urls)}"
            do = "no action needed: runbook stops, restores and starts all members together"
            yield self.warns(node.name, saw, do, rank=Rank.MINOR)
        yield from self._warn_of_other_storage(node, api)
        if not (unplanned or faults or (remote_urls and is_stacked)):
            uses = "the etcd on its host" if is_stacked else "the members in the plan"
            yield self.ok(node.name, f"the API server uses port {node.api_server.secure_port} and {uses}")

    def _judge_unplanned(
        self, plan: Plan, node: Node, api: ApiServerConfig, urls: Sequence[str], answers: Answers
    ) -> Finding:
        """Judge the URLs that no planned member has: those of a load balancer, a member left out, or another etcd."""
        results = answers.get(node.name, ())
        reached_ids = member_behind.parse_replies(results).member_ids
        planned_ids = set()
        are_all_known = True
        for member in plan.members:
            replies = member_behind.parse_replies(answers.get(member.name, ()))
            if member_id := replies.member_ids.get(member.client_urls[0]):
                planned_ids.add(member_id)
            elif member.client_urls[0] not in replies.refused_urls:
                are_all_known = False
        balancers = [url for url in urls if _may_be_balancer(plan, node, url, answers)]
        unproven = [url for url in urls if url not in balancers or reached_ids.get(url) not in planned_ids]
        if not unproven:
            return self.ok(node.name, f"the API server reaches the members in the plan through {listed(urls)}")

        saw = f"--etcd-servers names {listed(unproven)}, which is not an etcd member in the plan"
        do = f"add that member to spec.nodes, or correct --etcd-servers in {api.file_name}"
        other_ids = {reached_ids[url] for url in unproven if url in reached_ids} - planned_ids
        if other_ids and are_all_known:
            return self.blocks(node.name, f"{saw}: the member {listed(sorted(other_ids))} answers there", do)
        server_count = len(set(api.urls("etcd-servers")))
        if len(balancers) == server_count:
            saw = f"{listed(unproven)} in --etcd-servers may be a load balancer, but runbook cannot see where it leads"
            do = "make sure that the load balancer is running, and forwards only to the members in the plan"
            return self.warns(node.name, saw, do, rank=Rank.OUTSIDE_PLAN)
        are_closed = all(_is_open(url, results) is False for url in unproven)
        if _should_use_local_member(plan, node) or len(unproven) == server_count or not are_closed:
            return self.blocks(node.name, saw, do)
        # As in a restore on the survivors.
        do = (
            "remove that URL from --etcd-servers before the run: if the member there starts again, "
            "the API server would use two clusters"
        )
        return self.warns(node.name, f"{saw}, and does not answer", do, rank=Rank.OUTSIDE_PLAN)

    def _warn_of_other_storage(self, node: Node, api: ApiServerConfig) -> Iterator[Finding]:
        """Warn about objects outside ``/registry`` or in another etcd, which checks and steps do not see."""
        command = ssh_command(node, "less", api.origin)
        prefix = api.etcd_prefix
        if prefix != "/registry":
            saw = f"--etcd-prefix is {prefix}, so other clusters may share this etcd"
            do = (
                "make sure that nothing else uses this etcd, because all of its keys go back in time; "
                f"to see the setting: {command}"
            )
            yield self.warns(node.name, saw, do, rank=Rank.DATA)
        if overrides := api.flag("etcd-servers-overrides"):
            saw = f"--etcd-servers-overrides is {overrides}: runbook does not restore the objects in that other etcd"
            do = f"if you need these objects, restore the other etcd separately; to see the setting: {command}"
            yield self.warns(node.name, saw, do)


def _should_use_local_member(plan: Plan, node: Node) -> bool:
    """Return True if the host's API server should use only the member beside it."""
    return node.is_member and not plan.runs_as.etcd_unit


def _connect_question(*words: str) -> Command:
    return read_only_script(REACH_SCRIPT, str(CONNECT_TIMEOUT), *words)


def _is_open(url: str, results: Sequence[Result]) -> bool | None:
    """Return whether the host could connect to that port; None if it has not tried."""
    address = host_and_port(url, CLIENT_PORT)
    if not address:
        return None
    host, port = address
    attempts = {tried: words for result in results for tried, words in parse_tried_ports(result).items()}
    if (host, str(port)) not in attempts:
        return None
    exit_code, *_ = attempts[host, str(port)]
    return exit_code == "0"


def _find_unplanned_urls(plan: Plan, node: Node, config: HostConfig, results: Sequence[Result] = ()) -> list[str]:
    """Return the URLs in the host's ``--etcd-servers`` that are no planned member's."""
    if not (node.is_api_host and config.api and config.api.runs_program_directly):
        return []
    planned = _local_member_addresses(plan, node, config.member) | _other_member_addresses(plan, node)
    return [url for url in dict.fromkeys(config.api.urls("etcd-servers")) if not _resolve_url(url, results) & planned]


def _may_be_balancer(plan: Plan, node: Node, url: str, answers: Answers) -> bool:
    """Return False for a member that the plan leaves out, and for what looks like a mistake.

    A balancer without a backend may refuse connections. But on the cluster's own hosts, or with stacked etcd, a closed
    port is more likely a wrong one.
    """
    results = answers.get(node.name, ())
    addresses = _resolve_url(url, results)
    hosts = {host for host, _ in addresses}
    ports = {port for _, port in addresses}
    members = [config.member for config in CONFIG.of(answers).values() if config.member]
    if hosts & set(LOOPBACK_HOSTS).union(*map(addresses_of, plan.nodes)):
        other_urls = [url for member in members for flag in NON_CLIENT_URL_FLAGS for url in member.urls(flag)]
        other_ports = {port for _, port in _parse_addresses(other_urls, default_port=0)}
        return bool(_is_open(url, results)) and not ports & other_ports
    peer_urls = [url for member in members for url in chain(*member.initial_cluster.values())]
    if not addresses or hosts.intersection(map(host_of, peer_urls)):
        return False
    return bool(_is_open(url, results)) or not _should_use_local_member(plan, node)


def _parse_addresses(urls: Iterable[str], default_port: int = CLIENT_PORT) -> list[Address]:
    addresses = (host_and_port(url, default_port) for url in urls)
    return [address for address in addresses if address]


def _resolve_url(url: str, results: Sequence[Result]) -> set[Address]:
    """Return the addresses of a URL: as written, and as the host resolves its name."""
    written = host_and_port(url, CLIENT_PORT)
    if written is None:
        return set()
    host, port = written
    addresses = {written}
    for result in results:
        for line in result.out.splitlines():
            match line.split():
                case [name, resolved] if name == host:
                    addresses.add((normalize_host(resolved), port))
    return addresses


def _find_listen_differences(node: Node, api: ApiServerConfig, correction: str) -> Iterator[tuple[str, str]]:
    """Yield the difference from the plan, with its advice. A plan without an address reaches 127.0.0.1."""
    actual = api.listen_address
    planned = node.api_server
    flags = listed(f"--{name}={api.flag(name)}" for name in ("bind-address", "secure-port") if name in api.settings)
    if actual is None:
        yield f"{flags} is not a valid address and port", correction
    elif actual != planned and (planned.bind_address or actual != ApiServer("127.0.0.1", planned.secure_port)):
        saw = f"{api.file_name} has {flags or 'no address and no port'}, but the plan has {planned.socket}"
        keys = f'apiServer: {{bindAddress: "{actual.bind_address}", securePort: {actual.secure_port}}}'
        yield saw, f"set `{keys}` for {node.name} in spec.nodes, or let `runbook init` write the plan"


def _local_member_addresses(plan: Plan, node: Node, etcd: MemberConfig | None) -> set[Address]:
    """Return the client addresses of this host's member, under all its names."""
    urls = list(etcd.urls("listen-client-urls") if etcd else ())
    urls += [url for member in plan.members if member.name == node.name for url in member.client_urls]
    addresses = _parse_addresses(urls)
    hosts = {*LOOPBACK_HOSTS, normalize_host(node.host), node.name, *(host for host, _ in addresses)}
    return {(host, port) for host in hosts for _, port in addresses}


def _other_member_addresses(plan: Plan, node: Node) -> set[Address]:
    """Return the client addresses of the other members, also under the names of their hosts."""
    addresses: set[Address] = set()
    for member in plan.members:
        if member.name != node.name:
            for host, port in _parse_addresses(member.client_urls):
                addresses |= {(host, port), (normalize_host(member.host), port)}
    return addresses


def _list_addresses(visit: Visit) -> Collecting[set[str]]:
    listing = (yield {"listing": read_only_command("ip", "-o", "addr")})["listing"]
    return {normalize_host(address) for address in re.findall(r" inet6? ([^ /]+)", listing.out)}


def _has_api_server_unit(visit: Visit) -> bool:
    return is_api_host(visit.target) and bool(visit.target.plan.runs_as.unit_of(API_SERVER))


UNIT_HOST_ADDRESSES = Fact(
    "unit_host_addresses", "the addresses", Cost.LOCAL, _list_addresses, _has_api_server_unit, keeps_failures=True
)
"""The addresses of a host whose API server is a unit, which may advertise none."""


class ApiServersListed(Surveyed, LookingCheck[Content | UnreadSnapshot | None], id="ApiServersListed"):
    """Every API server that uses an external etcd is in the plan."""

    rank = Rank.OUTSIDE_PLAN
    advice = "Add the host to `spec.controlPlane.hosts`, or make sure that its API server never starts again."
    guards = "an API server that is not stopped could write from its old cache into the restored data"
    skip_on_catch_up = True
    slow = True
    fetches_snapshot = True
    collectors = (CONFIG, STATUS, UNIT_HOST_ADDRESSES)
    cluster_facts = (STATUS.field, OWN_QUESTION)
    """Every member has the same leases, but each host has its own addresses."""

    def applies(self, plan: Plan) -> bool:
        """Apply unless etcd is stacked. With stacked etcd, the checks of the members find such a host."""
        return not plan.is_stacked

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask each member for the API servers' addresses in its data."""
        return [api_leases.leases_question(target)] if is_member(target) else ()

    def look(self, plan: Plan, inputs: RunInputs) -> Content | UnreadSnapshot | None:
        """Return the snapshot's content, read once for all checks. A rollback does not need the file."""
        return None if inputs.generation.is_rollback else snapshot_content.read_snapshot_content(plan, inputs)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report the API servers that are not in the plan.

        Leases expire only while etcd has a leader. So an address from a member without a leader, or from the snapshot,
        may be out of date.
        """
        apis = [config.api for node, config in CONFIG.of(answers).items() if node.is_api_host]
        planned = api_server_addresses(plan, apis).union(*UNIT_HOST_ADDRESSES.of(answers).values())
        content = snapshot_content.content_in(answers)
        former = api_leases.addresses_in_keys(content.kept if content else ())
        running: list[str] = []
        for node, (leases,) in hosts_that_answered(answers, plan.members):
            if leases.ok and STATUS.of(answers)[node].has_leader:
                running += api_leases.addresses_in_keys(leases.out.split())
            else:
                former += api_leases.addresses_in_keys(leases.out.split())
        remedy = _advise_on_unplanned_api_server(plan, inputs)
        absent_but_running = [
            node.name for node in plan.api_hosts if node.name in inputs.absent and has_any_address(node, running)
        ]
        if absent_but_running:
            saw = (
                f"the run would leave out {listed(absent_but_running)}, but the API server there uses the other members"
            )
            yield self.blocks("", saw, "make that host reachable, or power it off and check again after 15 s")
        elif unplanned := _find_unplanned(running, planned):
            do = f"{remedy}; if no API server runs there, delete the key {api_leases.PREFIX}{unplanned[0]} in etcd"
            yield self.blocks("", f"an API server at {listed(unplanned)} uses this etcd, but is not in the plan", do)
        elif unplanned := _find_unplanned(former, planned):
            saw = f"an API server at {listed(unplanned)} has used this etcd, and is not in the plan"
            yield self.warns("", saw, f"{remedy}, or make sure that it does not run, and never starts again")
        elif running:
            yield self.ok("", "all API servers that use this etcd are in the plan")
        else:
            saw = (
                "no working etcd member lists the API servers, so runbook cannot tell whether all of them are in the "
                "plan"
            )
            yield self.warns(
                "", saw, "compare the API server hosts in the plan with the backends of your load balancer"
            )


def _find_unplanned(addresses: Iterable[str], planned: Collection[str]) -> list[str]:
    return [address for address in dict.fromkeys(addresses) if normalize_host(address) not in planned]


def _advise_on_unplanned_api_server(plan: Plan, inputs: RunInputs) -> str:
    if not inputs.generation.is_rollback:
        return ADD_API_HOST if plan.api_only_hosts else "list the hosts of all API servers in spec.controlPlane.hosts"
    return (
        "keep its unit stopped until this rollback has ended" if plan.runs_as.unit_of(API_SERVER) else STOP_API_SERVER
    )
