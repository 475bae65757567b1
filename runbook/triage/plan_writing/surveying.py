"""Run the survey on the hosts of a command line, for which there is no plan yet."""

import contextlib
from collections import Counter
from collections.abc import Iterable, Sequence
from concurrent.futures import Future, as_completed, wait
from dataclasses import dataclass, field, replace
from functools import partial

from runbook.base import untrusted
from runbook.base.background import await_result, run_in_thread
from runbook.base.ip_versions import loopback_for, with_port
from runbook.control_plane.facts import fitness
from runbook.control_plane.facts.cause import Problem
from runbook.control_plane.facts.causes.certificates import EXPIRES_SOON
from runbook.control_plane.facts.certificate_flaws import find_flaws
from runbook.control_plane.facts.collecting import Collecting, Collector, Cost, Visit, collect
from runbook.control_plane.facts.collectors import certificates
from runbook.control_plane.facts.collectors.kubelet import KUBELET
from runbook.control_plane.facts.collectors.machine import MACHINE
from runbook.control_plane.facts.collectors.services import SERVICES
from runbook.control_plane.facts.discovering import cluster, data, setup
from runbook.control_plane.facts.records import Facts, HostFacts
from runbook.control_plane.facts.records.certificates import ETCD_CLIENT, Certificates, Credential
from runbook.control_plane.facts.records.setup import HostSetup
from runbook.control_plane.facts.requests import as_parallel_request
from runbook.hosts.parallel import connect
from runbook.hosts.programs import etcd
from runbook.hosts.programs.host_config import MemberConfig
from runbook.plan.plan import Node, Plan, Tools
from runbook.plan.services import API_AND_CONTROLLERS, COMPONENTS, ETCD
from runbook.plan.step import Result, RunInputs, Target
from runbook.plan.transport import READ_ONLY_CLAIM, Hosts
from runbook.restore.checks.preflight import etcd_tools
from runbook.restore.checks.preflight.client_access import (
    HandshakeResult,
    candidate_key_pairs,
    handshake_question,
    parse_handshakes,
    root_request,
    why_etcd_would_refuse,
)

KeyPair = tuple[str, str]
"""A certificate and its key, by their paths on the host."""
LATE_HOST_SECONDS = 2.5
"""A host that needs this much longer than the first host does not hold up the questions to the others."""


def _collect_inventory(visit: Visit) -> Collecting[tuple[Result, ...]]:
    answers = yield {str(index): command for index, command in enumerate(etcd_tools.inventory_questions(visit.target))}
    return tuple(answers.values())


PLAN_COLLECTORS = (
    cluster.NODES_OF_EACH,
    data.DATA,
    data.SECRETS,
    Collector("inventory", "the programs", Cost.CLUSTER, _collect_inventory, cluster.has_member),
)


def survey(connections: Hosts, places: Sequence[Node], planned: Sequence[Node] = ()) -> tuple[HostFacts, ...]:
    """Return what each host runs, and whom it knows. The hosts keep their names from the command line.

    A host that is late is probably silent, so the others are asked about the cluster while its login times out. If it
    does answer, all are asked again, because the members' statuses must be of one moment.

    The cluster is not asked if the hosts' own files confirm the ``planned`` nodes.
    """
    readings = [run_in_thread(partial(_read_setup, connections, place)) for place in places]
    _await_prompt_hosts(readings)
    late = {index for index, reading in enumerate(readings) if not reading.done()}
    assumed = [
        HostFacts(places[index], setup=HostSetup("no answer yet")) if index in late else reading.result()
        for index, reading in enumerate(readings)
    ]
    surveyed = _ask_about_cluster(connections, assumed, planned)
    hosts = [await_result(reading) for reading in readings]
    if all(hosts[index].why_silent for index in late):
        return tuple(hosts[index] if index in late else host for index, host in enumerate(surveyed))
    return _ask_about_cluster(connections, hosts, planned)


def _await_prompt_hosts(readings: Sequence[Future[HostFacts]]) -> None:
    """Wait until one host has answered, and then a little for the others."""
    for reading in as_completed(readings):
        if not reading.result().why_silent:
            break
    wait(readings, LATE_HOST_SECONDS)


def _read_setup(connections: Hosts, place: Node) -> HostFacts:
    facts = collect(connections, [Visit(target_of(HostFacts(place)))], (setup.SETUP, setup.UNITS))
    (host,) = facts.hosts
    for gap in facts.not_checked:
        host = replace(host, setup=HostSetup(gap.why))
    if host.why_silent and host.overload:
        reason = f"{host.why_silent}; the host is overloaded: {host.overload.load.description}"
        host = replace(host, setup=replace(host.setup, why_silent=reason))
    return host


def _is_as_planned(host: HostFacts, planned: Sequence[Node]) -> bool:
    """Return True if etcd and the API server are static pods, and a plan has the member's own client certificate."""
    found = host.setup
    is_stacked = found.member and found.api and not found.unit
    own_pair = (found.paths.etcd_cert, found.paths.etcd_key)
    pairs = [(node.paths.etcd_cert, node.paths.etcd_key) for node in planned if node.name == found.name]
    return bool(is_stacked) and own_pair in pairs


def _ask_about_cluster(
    connections: Hosts, hosts: Sequence[HostFacts], planned: Sequence[Node]
) -> tuple[HostFacts, ...]:
    surveyed = add_facts(connections, hosts, MACHINE)
    if planned and all(_is_as_planned(host, planned) for host in hosts if not host.why_silent):
        return surveyed
    etcd_collectors = (cluster.STATUS, cluster.ROSTER)
    surveyed = add_facts(
        connections,
        surveyed,
        *etcd_collectors,
        CLIENT_PAIR,
        cluster.NODES_OF_FIRST,
        cluster.NODES_IN_DOUBT,
        cluster.KUBEADM,
    )
    return (
        add_facts(connections, surveyed, *etcd_collectors)
        if any(host.setup.has_other_pair for host in surveyed)
        else surveyed
    )


def add_facts(connections: Hosts, hosts: Sequence[HostFacts], *collectors: Collector) -> tuple[HostFacts, ...]:
    """Return the hosts with the facts of further collectors."""
    visits = [Visit(target_of(host, len(hosts)), host.setup.config) for host in hosts if not host.why_silent]
    facts = collect(connections, visits, collectors, known=Facts(tuple(hosts)))
    by_name = {host.name: host for host in facts.hosts}
    for gap in facts.not_checked:
        host = by_name[gap.host]
        # Half an answer would read as "no addresses". Triage asks for those again.
        by_name[host.name] = (
            replace(host, machine=None) if gap.id == MACHINE.field else replace(host, unseen=(*host.unseen, gap))
        )
    return tuple(by_name.values())


def log_in_and_add_facts(hosts: Sequence[HostFacts], *collectors: Collector) -> tuple[HostFacts, ...]:
    """Return :func:`add_facts` for hosts whose survey has ended."""
    with contextlib.closing(connect([target_of(host) for host in hosts], READ_ONLY_CLAIM)) as connections:
        return add_facts(connections, hosts, *collectors)


@dataclass
class PlanFactsCache:
    """Asks each host once for what only a plan needs, however many plans one command writes."""

    _known: dict[str, HostFacts] = field(default_factory=dict)

    def add_to(self, hosts: Sequence[HostFacts]) -> list[HostFacts]:
        """Return the hosts with those facts."""
        if new := [host for host in hosts if host.name not in self._known]:
            self._known |= {host.name: host for host in log_in_and_add_facts(new, *PLAN_COLLECTORS)}
        return [self._known[host.name] for host in hosts]


def target_of(host: HostFacts, count: int = 1) -> Target:
    """Return the host as a target, with the paths and URLs of its own files; ``count`` hosts in all."""
    host_setup = host.setup
    address = next(iter(host.addresses), "")
    urls = host_setup.client_urls or (f"https://{with_port(loopback_for(address), 2379)}",)
    services = (ETCD,) if host_setup.is_etcd_only and host_setup.unit else COMPONENTS
    node = replace(
        host.node, paths=host_setup.paths, client_urls=urls, api_server=host_setup.api_server, services=services
    )
    tools = Tools(host_setup.tools.get("etcdctl", "etcdctl"), host_setup.tools.get("etcdutl", "etcdutl"))
    return Target(Plan("init", (node,) * count, tools=tools, runs_as=host_setup.runs_as), RunInputs(run="init"), node)


def _list_control_planes(hosts: Sequence[HostFacts]) -> list[tuple[HostFacts, Node]]:
    """Return each host that has etcd or an API server, together with its node.

    A locked host is left out, because the run that has locked it may have stopped it.
    """
    control_planes = []
    for host in hosts:
        services = (*([ETCD] if host.setup.member else []), *(API_AND_CONTROLLERS if host.setup.api else ()))
        if services and not host.setup.lock_holder:
            control_planes.append(
                (host, replace(target_of(host).node, services=services, peer_urls=host.setup.peer_urls))
            )
    return control_planes


def with_fitness(connections: Hosts, hosts: Sequence[HostFacts]) -> tuple[HostFacts, ...]:
    """Add the facts that show whether the services would start again."""
    visits = [
        Visit(
            replace(target_of(host, len(hosts)), host=node),
            host.setup.config,
            recent_answers=dict(host.setup.recent_answers),
        )
        for host, node in _list_control_planes(hosts)
    ]
    return collect(connections, visits, (KUBELET, SERVICES), known=Facts(tuple(hosts))).hosts


def find_lasting_problems(hosts: Sequence[HostFacts]) -> list[Problem]:
    """Return what a restore would not cure, by the facts of :func:`with_fitness`."""
    control_planes = (
        HostFacts(node, host.machine, kubelet=host.kubelet, services=host.services)
        for host, node in _list_control_planes(hosts)
    )
    return fitness.find_lasting_problems(Facts(tuple(control_planes)))


def fingerprints_of(hosts: Iterable[HostFacts]) -> dict[str, str]:
    """Return the fingerprints of the CAs that most members' hosts have, as in a sidecar; etcd's comes first."""
    by_host = (
        certificates.fingerprints(target_of(host).node, host.certificates)
        for host in hosts
        if host.setup.member and host.certificates
    )
    counted = Counter(tuple(fingerprints.items()) for fingerprints in by_host if fingerprints)
    ordered = sorted(counted, key=lambda fingerprints: (counted[fingerprints], len(fingerprints), fingerprints))
    return dict(ordered[-1]) if ordered else {}


def describe_missed_backups(hosts: Iterable[HostFacts]) -> list[str]:
    """Return a warning for each reason why the members' hosts may have more backups than are suggested."""
    members = (host for host in hosts if host.setup.member)
    return [
        text
        for host in members
        for text in (*host.backups.describe_untrusted(host.label), *host.backups.describe_gaps(host.label))
    ]


def newest_backups(hosts: Iterable[HostFacts]) -> tuple[str, ...]:
    """Return the URLs of the three newest files that the members' hosts have in the usual places."""
    backups = (
        (backup.modified_at, f"host://{host.label}{backup.path}")
        for host in hosts
        if host.setup.member
        for backup in host.backups.backups()
    )
    return tuple(url for _, url in sorted(backups, reverse=True)[:3])


def _choose_client_pair(visit: Visit) -> Collecting[HostSetup]:
    """Choose by the answers of a running etcd; for a dead one, by its manifest and the certificates."""
    host_setup = visit.host_facts.setup
    if visit.host_facts.statuses:
        answer = (yield {"request": as_parallel_request(root_request(visit.target))})["request"]
        if not etcd.DENIED.search(answer.err):
            return host_setup
    tried = candidate_key_pairs(host_setup.paths)
    if host_setup.api:
        api_pair = (host_setup.api.file("etcd-certfile"), host_setup.api.file("etcd-keyfile"))
        if all(api_pair):
            tried = list(dict.fromkeys([*tried, api_pair]))
    accepted, rejection = yield from try_pairs(visit, tried)
    if accepted == tried[0]:
        return host_setup
    if accepted:
        certificate, key = accepted
        host_setup = replace(
            host_setup, paths=replace(host_setup.paths, etcd_cert=certificate, etcd_key=key), has_other_pair=True
        )
    return replace(host_setup, rejection=rejection)


def try_pairs(visit: Visit, tried: Sequence[KeyPair]) -> Collecting[tuple[KeyPair | None, str]]:
    """Return the first pair that etcd accepts, or would once it runs, and the objection to the first one tried."""
    host_setup = visit.host_facts.setup
    files = [
        Credential(role=ETCD_CLIENT, path=path, key=key, ca=host_setup.paths.etcd_ca, needed=True)
        for path, key in tried
    ]
    results = yield {"tls": handshake_question(visit.target, tried), "files": certificates.question(files)}
    objections = {}
    with contextlib.suppress(untrusted.ParseError):
        parsed = certificates.parse_answer(files, results["files"])
        objections = {pair: _find_objection(pair, host_setup.member, parsed) for pair in tried}
    attempts = parse_handshakes(results["tls"])
    accepted = next(
        (
            pair
            for pair in tried
            for attempt in attempts
            if attempt == HandshakeResult("accepted", pair[0], attempt.why)
        ),
        None,
    )
    refused = next((attempt.why for attempt in attempts if attempt.verdict in ("refused", "denied")), "")
    if not (accepted or refused):
        accepted = next((pair for pair, why in objections.items() if not why), None)
    return accepted, objections.get(tried[0]) or refused


def _has_tls(visit: Visit) -> bool:
    return bool(visit.host_facts.setup.member) and visit.target.node.has_tls


def _find_objection(pair: KeyPair, member: MemberConfig | None, parsed: Certificates) -> str:
    """Return the objection to a pair, judged by the files alone."""
    file = next(credential for credential in parsed.files if (credential.path, credential.key) == pair)
    file_flaws = (str(flaw) for flaw in find_flaws(parsed) if flaw.file == file and flaw.cause is not EXPIRES_SOON)
    return next(file_flaws, "") or why_etcd_would_refuse(file, member)


CLIENT_PAIR = Collector("setup", "etcd's certificates", Cost.CLUSTER, _choose_client_pair, _has_tls)
