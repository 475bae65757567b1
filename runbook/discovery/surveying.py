"""Run the survey on the hosts of a command line, for which there is no plan yet."""

from __future__ import annotations

import contextlib
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace

from runbook.base import untrusted
from runbook.base.ip_versions import loopback_for, with_port
from runbook.checks.preflight import etcd_tools
from runbook.checks.preflight.client_access import Tried, handshakes, objection, pairs, root_request, verdicts
from runbook.cluster import etcd
from runbook.cluster.host_config import MemberConfig
from runbook.hosts.parallel import connect
from runbook.model.plan import Node, Plan, Tools
from runbook.model.services import API_AND_CONTROLLERS, COMPONENTS, ETCD
from runbook.model.step import Result, RunInputs, Target
from runbook.model.transport import READ_ONLY_CLAIM, Hosts
from runbook.survey import fitness
from runbook.survey.cause import Problem
from runbook.survey.causes.certificates import EXPIRES_SOON
from runbook.survey.certificate_flaws import flaws
from runbook.survey.collecting import Collecting, Collector, Cost, Visit, collect
from runbook.survey.collectors import certificates
from runbook.survey.collectors.kubelet import KUBELET
from runbook.survey.collectors.machine import MACHINE
from runbook.survey.collectors.services import SERVICES
from runbook.survey.discovering import cluster, data, setup
from runbook.survey.facts import Facts, HostFacts
from runbook.survey.facts.certificates import ETCD_CLIENT, Certificates, Credential
from runbook.survey.facts.setup import HostSetup
from runbook.survey.requests import side_by_side

Pair = tuple[str, str]
"""A certificate and its key, by their paths on the host."""


def _inventory(visit: Visit) -> Collecting[tuple[Result, ...]]:
    answers = yield {str(index): command for index, command in enumerate(etcd_tools.inventory(visit.target))}
    return tuple(answers.values())


FOR_A_PLAN = (
    cluster.NODES_OF_EACH,
    data.DATA,
    data.SECRETS,
    Collector("inventory", "the programs", Cost.CLUSTER, _inventory, cluster.has_member),
)


def survey(hosts: Hosts, places: Sequence[Node]) -> tuple[HostFacts, ...]:
    """Return what each host runs, and whom it knows. The hosts keep their names from the command line."""
    first = collect(hosts, [Visit(target(HostFacts(one))) for one in places], (setup.SETUP, setup.UNITS))
    unread = {gap.host: HostSetup(gap.why) for gap in first.not_checked}
    seen = added(hosts, [replace(s, setup=unread.get(s.name, s.setup)) for s in first.hosts], MACHINE)
    of_etcd = (cluster.STATUS, cluster.ROSTER)
    seen = added(hosts, seen, *of_etcd, CLIENT_PAIR, cluster.NODES_OF_FIRST, cluster.NODES_IN_DOUBT, cluster.KUBEADM)
    return added(hosts, seen, *of_etcd) if any(s.setup.has_other_pair for s in seen) else seen


def added(hosts: Hosts, seen: Sequence[HostFacts], *collectors: Collector) -> tuple[HostFacts, ...]:
    """Return the hosts with the facts of further collectors."""
    visits = [Visit(target(s, len(seen)), s.setup.config) for s in seen if not s.silent]
    facts = collect(hosts, visits, collectors, known=Facts(tuple(seen)))
    found = {s.name: s for s in facts.hosts}
    for gap in facts.not_checked:
        s = found[gap.host]
        # Half an answer would read as "no addresses". Triage asks for those again.
        found[s.name] = replace(s, machine=None) if gap.id == MACHINE.field else replace(s, unseen=(*s.unseen, gap))
    return tuple(found.values())


@dataclass
class ForPlans:
    """Asks each host once for what only a plan needs, however many plans one command writes."""

    _known: dict[str, HostFacts] = field(default_factory=dict)

    def added_to(self, seen: Sequence[HostFacts]) -> list[HostFacts]:
        """Return the hosts with those facts."""
        if new := [s for s in seen if s.name not in self._known]:
            with contextlib.closing(connect([target(s) for s in new], READ_ONLY_CLAIM)) as hosts:
                self._known |= {s.name: s for s in added(hosts, new, *FOR_A_PLAN)}
        return [self._known[s.name] for s in seen]


def target(s: HostFacts, count: int = 1) -> Target:
    """Return the host as a target, with the paths and URLs of its own files; ``count`` hosts in all."""
    own = s.setup
    address = next(iter(s.addresses), "")
    urls = own.client_urls or (f"https://{with_port(loopback_for(address), 2379)}",)
    services = (ETCD,) if own.etcd_only and own.unit else COMPONENTS
    node = replace(s.node, paths=own.paths, client_urls=urls, api_server=own.api_server, services=services)
    tools = Tools(own.tools.get("etcdctl", "etcdctl"), own.tools.get("etcdutl", "etcdutl"))
    return Target(Plan("init", (node,) * count, tools=tools, runs_as=own.runs_as), RunInputs(run="init"), node)


def _control_planes(seen: Sequence[HostFacts]) -> list[tuple[HostFacts, Node]]:
    """A run may have stopped a host that it has locked, so that one is left out."""
    found = []
    for s in seen:
        services = (*([ETCD] if s.setup.member else []), *(API_AND_CONTROLLERS if s.setup.api else ()))
        if services and not s.setup.holder:
            found.append((s, replace(target(s).node, services=services, peer_urls=s.setup.peer_urls)))
    return found


def with_fitness(hosts: Hosts, seen: Sequence[HostFacts]) -> tuple[HostFacts, ...]:
    """Add the facts that show whether the services would start again."""
    visits = [
        Visit(replace(target(s, len(seen)), host=node), s.setup.config, answered=dict(s.setup.answered))
        for s, node in _control_planes(seen)
    ]
    return collect(hosts, visits, (KUBELET, SERVICES), known=Facts(tuple(seen))).hosts


def lasting_problems(seen: Sequence[HostFacts]) -> list[Problem]:
    """Return what a restore would not cure, by the facts of :func:`with_fitness`."""
    hosts = (HostFacts(at, s.machine, kubelet=s.kubelet, services=s.services) for s, at in _control_planes(seen))
    return fitness.lasting_problems(Facts(tuple(hosts)))


def fingerprints_of(seen: Iterable[HostFacts]) -> dict[str, str]:
    """Return the fingerprints of the CAs that most members' hosts have, as in a sidecar; etcd's comes first."""
    read = (
        certificates.fingerprints(target(s).node, s.certificates) for s in seen if s.setup.member and s.certificates
    )
    counted = Counter(tuple(one.items()) for one in read if one)
    ordered = sorted(counted, key=lambda one: (counted[one], len(one), one))
    return dict(ordered[-1]) if ordered else {}


def missed_backups(seen: Iterable[HostFacts]) -> list[str]:
    """Return a warning for each reason why the members' hosts may have more backups than are suggested."""
    members = (s for s in seen if s.setup.member)
    return [text for s in members for text in (*s.backups.strangers(s.label), *s.backups.gaps(s.label))]


def newest_backups(seen: Iterable[HostFacts]) -> tuple[str, ...]:
    """Return the URLs of the three newest files that the members' hosts have in the usual places."""
    found = ((one.at, f"host://{s.label}{one.path}") for s in seen if s.setup.member for one in s.backups.backups())
    return tuple(url for _, url in sorted(found, reverse=True)[:3])


def _client_pair(visit: Visit) -> Collecting[HostSetup]:
    """Choose by the answers of a running etcd; for a dead one, by its manifest and the certificates."""
    own = visit.own.setup
    if visit.own.statuses:
        answer = (yield {"request": side_by_side(root_request(visit.target))})["request"]
        if not etcd.DENIED.search(answer.err):
            return own
    tried = pairs(own.paths)
    if own.api:
        api_pair = (own.api.file("etcd-certfile"), own.api.file("etcd-keyfile"))
        if all(api_pair):
            tried = list(dict.fromkeys([*tried, api_pair]))
    files = [Credential(role=ETCD_CLIENT, path=path, key=key, ca=own.paths.etcd_ca, needed=True) for path, key in tried]
    got = yield {"tls": handshakes(visit.target, tried), "files": certificates.question(files)}
    objections = {}
    with contextlib.suppress(untrusted.ParseError):
        seen = certificates.read(files, got["files"])
        objections = {pair: _why(pair, own.member, seen) for pair in tried}
    answers = verdicts(got["tls"])
    good = next((pair for pair in tried for t in answers if t == Tried("accepted", pair[0], t.why)), None)
    refused = next((t.why for t in answers if t.verdict in ("refused", "denied")), "")
    if not (good or refused):
        good = next((pair for pair, why in objections.items() if not why), None)
    if good == tried[0]:
        return own
    if good:
        certificate, key = good
        own = replace(own, paths=replace(own.paths, etcd_cert=certificate, etcd_key=key), has_other_pair=True)
    return replace(own, rejection=objections.get(tried[0]) or refused)


def _has_tls(visit: Visit) -> bool:
    return bool(visit.own.setup.member) and visit.target.node.has_tls


def _why(pair: Pair, member: MemberConfig | None, seen: Certificates) -> str:
    """Return the objection to a pair, judged by the files alone."""
    file = next(one for one in seen.files if (one.path, one.key) == pair)
    own = (str(flaw) for flaw in flaws(seen) if flaw.file == file and flaw.cause is not EXPIRES_SOON)
    return next(own, "") or objection(file, member)


CLIENT_PAIR = Collector("setup", "etcd's certificates", Cost.CLUSTER, _client_pair, _has_tls)
