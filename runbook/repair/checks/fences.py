"""Check that a fence stops only wrong data, that no other entry lifts one, and that the virtual IP has left."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace

from runbook.base.text import listed
from runbook.control_plane.checks.facts.cluster import (
    STATUS,
    ClusterView,
    member_statuses,
    parse_cluster_view,
    view_questions,
)
from runbook.control_plane.checks.facts.host import API_URLS, CONFIG
from runbook.control_plane.checks.surveyed import Fact, Surveyed, on_api_hosts, on_members
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.control_plane.supervisors import fence
from runbook.hosts.commands import read_only_command, ssh_command
from runbook.hosts.programs import below_prefix, clients, etcd, membership, repair_files
from runbook.hosts.programs.host_config import ApiServerConfig
from runbook.hosts.programs.identity import BY_KUBEADM, BY_WORKLOADS
from runbook.plan import repair_order
from runbook.plan.check import Answers
from runbook.plan.finding import Finding, Severity, TriageAdvice
from runbook.plan.network_address import host_and_port, is_self_url
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.unknown_answer import UnknownAnswer
from runbook.repair.checks.quorum import TRIAGE

NAME_THE_OTHERS = TriageAdvice(f"if another host has the right data, add it to spec.nodes; otherwise {TRIAGE}")
LIFTED_BY = "only a rollback, `replace`, `add` or a restore starts it again"
_NOT_ASKED = Result(1)


def _hosts_to_fence(plan: Plan) -> list[str]:
    return [repair.target for repair in plan.repair if repair.fences_host]


@dataclass(frozen=True)
class _FenceAnswers:
    """One host's answers for :class:`FenceSafe`. Only a member that may answer is asked the last four questions."""

    log: Result
    port: Result
    api: Result
    listing: Result = _NOT_ASKED
    everyone: Result = _NOT_ASKED
    kubeadm_config: Result = _NOT_ASKED
    workloads: Result = _NOT_ASKED


def _cluster_questions(target: Target, prefix: str) -> dict[str, Command]:
    """Return the questions for the member list, all statuses, and the signs of a real cluster."""
    listing, everyone = view_questions(target)
    return {
        "listing": listing,
        "everyone": everyone,
        "kubeadm_config": below_prefix.setup_question(target, BY_KUBEADM, prefix),
        "workloads": below_prefix.setup_question(target, BY_WORKLOADS, prefix),
    }


def _look_at_data(visit: Visit) -> Collecting[_FenceAnswers]:
    """Collect what a host shows of its data.

    A member that answers is asked for its cluster, if necessary in the same way as its API server asks it.
    """
    target = visit.target
    readyz = clients.kubectl(target, "get", "--raw", "/readyz", timeout=5, early=True)
    asks_api = target.plan.is_stacked and target.name in _hosts_to_fence(target.plan)
    host_answers = yield {
        "log": repair_files.wal_question(target),
        "port": read_only_command("ss", "-Hltn", "sport", "=", f":{clients.client_port(target.node)}"),
        "api": readyz if asks_api else read_only_command("false"),
    }
    api = (yield from CONFIG.collect(visit)).api
    member = yield from STATUS.collect(visit)
    client = None
    if member.status:
        client = target
    elif host_answers["api"].ok and api:
        client = _as_api_server(target, api)
    if client is None:
        return _FenceAnswers(**host_answers)
    cluster_answers = yield _cluster_questions(client, below_prefix.prefix_of(api))
    return _FenceAnswers(**host_answers, **cluster_answers)


FENCE_ANSWERS = Fact(
    "fence_answers",
    "etcd's data",
    Cost.REQUEST,
    _look_at_data,
    on_members,
    lambda target: list(_cluster_questions(target, "$PREFIX").values()),
    keeps_failures=True,
)


@dataclass(frozen=True, kw_only=True)
class _DataCopy(ClusterView):
    """What a host shows of its data. ``empty``: its etcd has answered, and has neither sign of a real cluster."""

    has_log: bool
    listens: bool
    api_ready: bool
    by_kubeadm: bool
    empty: bool

    @classmethod
    def from_answers(cls, status: etcd.EndpointStatus | None, answers: _FenceAnswers) -> _DataCopy:
        signs = (answers.kubeadm_config, answers.workloads)
        return cls(
            **vars(parse_cluster_view(status, answers.listing, answers.everyone)),
            has_log=bool(answers.log.out.strip()),
            listens=bool(answers.port.out.strip()),
            api_ready=answers.api.ok,
            by_kubeadm=bool(answers.kubeadm_config.out.strip()),
            empty=all(sign.ok and not below_prefix.shows_setup(sign) for sign in signs),
        )


class FenceSafe(Surveyed, id="FenceSafe"):
    """A fence stops neither a real cluster's quorum nor the only copy of its data.

    An empty cluster may always be fenced. Another one may lose its quorum only if a host outside it has data that may
    be the right one.
    """

    advice = "List all hosts in `spec.nodes`, or type `runbook triage`."
    guards = "the fence could stop the real cluster, or the only copy of its data"
    collectors = (CONFIG, STATUS, FENCE_ANSWERS)

    def can_do_without(self, plan: Plan, answers: Answers, unknown: UnknownAnswer) -> bool:
        """Return True for the log of a host that is not being fenced.

        That host's disk may hang. It then counts as having no data, which allows no further fence.
        """
        return unknown.question == "log" and unknown.host not in _hosts_to_fence(plan)

    def applies(self, plan: Plan) -> bool:
        """Apply only if the plan fences a host."""
        return bool(_hosts_to_fence(plan))

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Judge each host to be fenced, as if all of the plan's fences were in place."""
        fenced = {node.name for node, config in CONFIG.of(answers).items() if config.fenced}
        copies = {
            node.name: _DataCopy.from_answers(member_statuses(answers).get(node), host_answers)
            for node, host_answers in FENCE_ANSWERS.of(answers).items()
            if node.name not in fenced
        }
        with_data = {name: copy for name, copy in copies.items() if copy.has_log and not copy.empty}
        others = {name: copy for name, copy in with_data.items() if name not in _hosts_to_fence(plan)}
        for name in _hosts_to_fence(plan):
            if not plan.node(name).is_member:
                saw = "this host has no etcd member, so neither `replace` nor `add` can remove its fence"
                yield self.warns(
                    name, saw, "to remove the fence without a restore, type `runbook rollback` before `finish`"
                )
            elif name in fenced:
                yield self.ok(name, "this host is fenced already")
            elif copy := copies.get(name):
                yield self._judge_fence(plan, name, copy, others)

    def _judge_fence(self, plan: Plan, name: str, copy: _DataCopy, others: Mapping[str, _DataCopy]) -> Finding:
        if copy.empty:
            return self.ok(name, "etcd here has an empty cluster")
        if copy.status and copy.status.leader:
            return self._judge_fence_of_serving_member(plan, name, copy, others)
        if not (copy.has_log or copy.listens):
            return self.ok(name, "etcd here has no data")
        if not others:
            return self.blocks(name, "this may be the only copy of the cluster's data", NAME_THE_OTHERS)
        if copy.listens and not copy.status:
            saw = "etcd here runs but does not answer, so it is unknown whether a real cluster needs its vote"
            if copy.api_ready:
                return self.blocks(
                    name, saw, "set spec.paths to a certificate that etcd accepts, or renew the certificate first"
                )
            return self.warns(name, saw, f"{LIFTED_BY}; if in doubt, {TRIAGE}")
        return self.ok(name, f"etcd here does not serve, and there is data on {listed(others)}")

    def _judge_fence_of_serving_member(
        self, plan: Plan, name: str, copy: _DataCopy, others: Mapping[str, _DataCopy]
    ) -> Finding:
        stopped = {
            member.id
            for target in _hosts_to_fence(plan)
            for member in membership.find_matching(copy.members, plan, target)
        }
        voters = {member.id for member in copy.members if not member.is_learner}
        remaining = (voters - stopped) & membership.serving_with(copy.status, copy.all_statuses)
        if 2 * len(remaining) > len(voters):
            return self.warns(
                name,
                f"etcd here is one of {len(voters)} voting members, and {len(remaining)} of them keep serving",
                LIFTED_BY,
            )
        rivals = [other for other, other_copy in others.items() if _is_rival(plan, copy, other, other_copy)]
        saw = "etcd here serves a cluster that is not empty, and that cluster loses its quorum if this host is fenced"
        if rivals:
            return self.warns(name, saw, f"go on only if the right data is on {listed(rivals)}")
        return self.blocks(name, saw, NAME_THE_OTHERS)


def _as_api_server(target: Target, api: ApiServerConfig) -> Target | None:
    """Return the host with its API server's way to its own member. Any member's certificate is valid for loopback."""
    port = clients.client_port(target.node)
    local_urls = [url for url in api.urls("etcd-servers") if is_self_url(url) and url.endswith(f":{port}")]
    ca, certificate, key = (api.file(f"etcd-{name}file") for name in ("ca", "cert", "key"))
    if not (local_urls and ca and certificate and key):
        return None
    paths = replace(target.node.paths, etcd_ca=ca, etcd_cert=certificate, etcd_key=key)
    return replace(target, host=replace(target.node, client_urls=(local_urls[0],), paths=paths))


def _is_rival(plan: Plan, fenced: _DataCopy, name: str, other: _DataCopy) -> bool:
    """Return True if the other host has another history. Against kubeadm's ConfigMap, an unread disk proves nothing."""
    if other.by_kubeadm != fenced.by_kubeadm:
        return other.by_kubeadm
    if not fenced.members:
        return False
    is_foreign = bool(other.status and fenced.status and other.status.cluster_id != fenced.status.cluster_id)
    # A first node that was restored alone keeps the cluster's ID and its own, but knows no other member.
    known = {member.id for member in other.members if other.status and other.status.leader}
    has_left = bool(known and fenced.status and fenced.status.member_id not in known)
    return is_foreign or has_left or not membership.find_matching(fenced.members, plan, name)


def _nodes_started_on_their_data(plan: Plan) -> set[str]:
    """Return the nodes whose services the plan would start on the data that they have."""
    named = {repair.target for repair in plan.repair if repair.concerns_whole_host and repair.may_start_etcd}
    named |= {name for repair in plan.repair for name in repair.then_start}
    return named - {*repair_order.newcomers(plan.repair), *_hosts_to_fence(plan)}


class StaysFenced(Surveyed, id="StaysFenced"):
    """The plan does not try to start a fenced host with a restart or a renewal."""

    advice = "Use the repair `replace` or `add` for that host, or restore the cluster."
    guards = "a fenced host could serve its wrong data again"
    collectors = (CONFIG,)

    def applies(self, plan: Plan) -> bool:
        """Apply only if the plan starts a host on its own data."""
        return bool(_nodes_started_on_their_data(plan))

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select the hosts that are started."""
        return host.name in _nodes_started_on_their_data(plan)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block on a fenced host. The steps would leave the fence in place, and wait in vain."""
        for node, config in CONFIG.of(answers).items():
            if config.fenced:
                do = f"to renew its certificates, add `filesOnly: true`; to bring it back, {TRIAGE}"
                yield self.blocks(node.name, f"this host is fenced: {LIFTED_BY}", TriageAdvice(do))
            else:
                yield self.ok(node.name, "this host is not fenced")


def _list_held_addresses(visit: Visit) -> Collecting[Result]:
    """Ask which of the API's addresses the host has, and which of kube-vip's and keepalived's."""
    urls = yield from API_URLS.collect(visit)
    addresses = filter(None, (host_and_port(url, 0) for url in urls))
    endpoints = dict.fromkeys(host for host, _ in addresses)
    return (yield {"held": fence.held_addresses(visit.target, *endpoints)})["held"]


HELD_ADDRESSES = Fact(
    "held_addresses",
    "the virtual IPs",
    Cost.LOCAL,
    _list_held_addresses,
    on_api_hosts,
    lambda target: [fence.held_addresses(target, "$ENDPOINT")],
    keeps_failures=True,
)


class FencedAddress(Surveyed, id="FencedAddress"):
    """A fenced host has given up its virtual IP."""

    advice = "Stop the program that holds the address on that host, and remove the address."
    severity = Severity.WARNS
    collectors = (API_URLS, HELD_ADDRESSES)

    def applies(self, plan: Plan) -> bool:
        """Apply only if the plan leaves a host fenced."""
        return bool(repair_order.fenced_nodes(plan.repair))

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select the fenced hosts."""
        return host.name in repair_order.fenced_nodes(plan.repair)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Warn of each address that stays on a fenced host, because its clients reach no API server."""
        for node, result in HELD_ADDRESSES.of(answers).items():
            if not result.ok:
                saw = f"it is unknown whether this host still has a virtual IP: {result.tail(1)}"
                yield self.warns(node.name, saw, f"look at its addresses: {ssh_command(node, 'ip', 'address')}")
            elif not result.out.strip():
                yield self.ok(node.name, "this host has no virtual IP")
            for address, _, device in (line.partition(" ") for line in result.out.splitlines()):
                remove = ssh_command(node, "ip", "address", "del", address, "dev", device)
                saw = f"this host still has {address}, so clients of that address may reach no API server"
                yield self.warns(
                    node.name,
                    saw,
                    f"if that is a virtual IP, stop the program that holds it on this host, then: {remove}",
                )
