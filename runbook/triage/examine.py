"""From the hosts' first answers to all facts: the survey, and then the disks. Nothing is written on any host."""

import contextlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace

from runbook.base.errors import HostLocked, Refused, RunbookError
from runbook.base.references import references
from runbook.base.text import listed, printable
from runbook.control_plane.facts import collecting
from runbook.control_plane.facts.analyzing import analyze
from runbook.control_plane.facts.causes.quorum import HOSTS_EMPTY
from runbook.control_plane.facts.collectors.machine import MACHINE
from runbook.control_plane.facts.discovering import units
from runbook.control_plane.facts.discovering.cluster import LATE_ROSTER, is_serving_voter
from runbook.control_plane.facts.members import cluster_of
from runbook.control_plane.facts.records import Facts, HostFacts, NotChecked
from runbook.control_plane.facts.records.etcd import Advice, ClusterFacts, MemberFacts
from runbook.control_plane.facts.subjects import analyzers, collectors
from runbook.hosts.address import Address
from runbook.hosts.parallel import SshHosts, connect
from runbook.hosts.programs.identity import setup_of
from runbook.operate.advice import foreign_lock
from runbook.operate.advice.measured_outage import SMALL_SNAPSHOT_BYTES
from runbook.plan.host_lock import describe_lock_holder
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.services import API_AND_CONTROLLERS, COMPONENTS, ETCD
from runbook.plan.step import RunInputs, Target
from runbook.plan.transport import READ_ONLY_CLAIM, Hosts
from runbook.triage import depth, membership
from runbook.triage.disk_reading import DiskVisit, with_disks
from runbook.triage.plan_writing import failed_logins
from runbook.triage.plan_writing.draft import Draft
from runbook.triage.plan_writing.empty_hosts import HostsEmpty
from runbook.triage.plan_writing.surveying import newest_backups, target_of
from runbook.triage.search import CopySearch

ProgressCallback = Callable[[str], object]
"""Is called with what triage waits for."""


@dataclass(frozen=True)
class TriageOptions:
    """How far to look. Deletions count from ``since``, in seconds since 1970."""

    since: float
    deep: bool = False
    monitor: bool = False
    despite_locks: bool = False
    """Look at hosts that a run has locked, but not at their data."""


def require_unlocked(seen: Sequence[HostFacts], given_plan: Plan | None = None) -> None:
    """Raise HostLocked for an unfinished run. What looks broken may be its work, and a repair would undo that work."""
    locked = [(host, host.setup.lock_holder) for host in seen if host.setup.lock_holder]
    if locked:
        _, holder = locked[0]
        hosts = [host for host, other in locked if other.run == holder.run]
        targets = [target_of(host, len(seen)) for host in hosts]
        raise HostLocked(
            f"an unfinished run has locked {listed(host.setup.name or host.name for host in hosts)}: "
            f"{describe_lock_holder(holder)}",
            reference="run-locked",
            facts="no host was changed, and no plan was written",
            meaning="that run may have stopped the cluster: resume it or roll it back before you repair anything",
            next=foreign_lock.advice_for_holder(
                holder, [replace(target, plan=given_plan or target.plan) for target in targets]
            ),
        )


def examine(draft: Draft, seen: Sequence[HostFacts], options: TriageOptions, tell: ProgressCallback) -> Facts:
    """Return the facts of the plan's hosts. Any other host that was named is looked at as a worker."""
    plan = draft.to_plan()
    answering = membership.find_answering_nodes(plan, draft, seen)
    facts_by_member = {node.name: host for node, host in answering.items()}
    api_only_hosts = {
        node: host
        for node, host in membership.find_api_only_hosts(plan, seen).items()
        if host not in answering.values()
    }
    visits = _make_visits(plan, answering | api_only_hosts, seen)
    nodes = [visit.target for visit in visits if visit.target.host in answering]
    with (
        contextlib.closing(connect([visit.target for visit in visits], READ_ONLY_CLAIM)) as hosts,
        contextlib.ExitStack() as stack,
    ):
        facts = _with_overloads(_run_collectors(hosts, visits, tell), seen)
        kubeadm_version = next((host.kubeadm.get("kubernetesVersion", "") for host in seen if host.kubeadm), "")
        facts = replace(facts, kubeadm_version=printable(kubeadm_version).removeprefix("v"))
        cluster = cluster_of(facts, analyze(facts, analyzers()).problems)
        cluster = replace(
            cluster,
            members=tuple(
                replace(member, has_database=_has_database(facts.host(member.name))) for member in cluster.members
            ),
            clients=(
                *cluster.clients,
                *(MemberFacts(node, why=host.why_silent) for node, host in api_only_hosts.items() if host.why_silent),
            ),
            silent_hosts=tuple(host.place.host for host in seen if host.why_silent),
            failed_logins=tuple(
                (host.place.host, advice) for host in seen if (advice := failed_logins.advise_on_login(host))
            ),
            snapshot=draft.source,
            stacked=plan.is_stacked,
            setup=setup_of(plan),
        )
        search = CopySearch(draft.source, seen, hosts, visits, facts, stack)
        visit = DiskVisit(plan, draft, seen, hosts, nodes, facts_by_member, options.since, tell, facts, search)
        visit = replace(visit, deep=options.deep, monitor=options.monitor)
        try:
            cluster = with_disks(replace(cluster, voters=0), visit)
            if cluster.searched or cluster.deletions or not cluster.serves_its_data:
                cluster = replace(cluster, found=newest_backups(search.hosts_with_backups))
            upload_rate = 0 if options.monitor else _measure_upload_rate(facts, cluster, hosts, nodes)
            return replace(facts, etcd=cluster, line=upload_rate)
        except OSError as error:
            failure = Refused(f"the answer depends on the members' data, but {error}", reference="no-room-in-tmpdir")
            facts = replace(facts, not_checked=(*facts.not_checked, depth.describe_lack_of_room(error)))
        except Refused as error:
            failure = error
    return _facts_without_data(facts, seen, failure)


def _measure_upload_rate(facts: Facts, cluster: ClusterFacts, hosts: SshHosts, nodes: Sequence[Target]) -> int:
    """Measure the line with 2 MiB, if the cluster is down until much data has crossed it."""
    if cluster.is_viable or max(facts.largest_database, cluster.snapshot.size) <= SMALL_SNAPSHOT_BYTES:
        return 0
    remote = [target for target in nodes if not Address.from_target(target).is_local]
    names = [target.name for target in remote or nodes]
    return round(hosts.measure_upload_rate(names[:1], 2 << 20) or 0)


def examine_without_plan(seen: Sequence[HostFacts], refusal: RunbookError, tell: ProgressCallback) -> Facts:
    """Return the facts of hosts whose settings make no plan, such as an only control plane with a broken etcd.yaml."""
    names = [host.setup.name or host.hostname.lower() for host in seen]
    nodes = {}
    for host, name in zip(seen, names, strict=True):
        if host.setup.member or host.setup.api or host.setup.has_etcd_manifest or host.setup.kubeconfig:
            services = _infer_services(host)
            node = replace(target_of(host, len(seen)).node, peer_urls=host.setup.peer_urls, services=services)
            is_unique = name and names.count(name) == 1
            nodes[replace(node, name=name if is_unique else host.name)] = host
    visits = [
        _make_visit(Plan("triage", tuple(nodes), runs_as=host.setup.runs_as), node, host)
        for node, host in nodes.items()
    ]
    visits += _make_visits(Plan("triage", tuple(nodes)), {}, [host for host in seen if host not in nodes.values()])
    with contextlib.closing(connect([visit.target for visit in visits], READ_ONLY_CLAIM)) as hosts:
        facts = _with_overloads(_run_collectors(hosts, visits, tell), seen)
    return _facts_without_data(facts, seen, refusal)


def _with_overloads(facts: Facts, seen: Sequence[HostFacts]) -> Facts:
    """Add the overloads of the visited hosts, and of those that were too slow even for the first question."""
    hosts = (*facts.hosts, *(host for host in seen if host.why_silent))
    return replace(facts, overloads=tuple(host.overload for host in hosts if host.overload))


def _infer_services(host: HostFacts) -> tuple[str, ...]:
    setup = host.setup
    has_etcd_settings = setup.member or setup.has_etcd_manifest
    if not has_etcd_settings and units.has_unusable_member(setup.units, setup.api):
        return API_AND_CONTROLLERS
    if setup.is_etcd_only:
        return (ETCD,)
    return API_AND_CONTROLLERS if host.is_api_only else COMPONENTS


def _facts_without_data(facts: Facts, seen: Sequence[HostFacts], refusal: RunbookError) -> Facts:
    _, remedy = references()[refusal.reference]
    advice = Advice(refusal.reference, printable(refusal.message), remedy)
    if again := next((step for step in refusal.next if step.verb == "triage"), None):
        advice = replace(advice, command=again.command, does=again.note)
    if isinstance(refusal, HostsEmpty):
        (init,) = refusal.next
        advice = replace(advice, id=HOSTS_EMPTY.id, remedy=refusal.meaning, command=init.command, does=init.note)
    silent = (
        NotChecked("host", host.name, f"the host {host.name}: {host.why_silent}") for host in seen if host.why_silent
    )
    return replace(facts, etcd=replace(cluster_of(facts), no_plan=advice), not_checked=(*facts.not_checked, *silent))


def _make_visits(plan: Plan, nodes: Mapping[Node, HostFacts], seen: Sequence[HostFacts]) -> list[collecting.Visit]:
    others = {
        host_facts.place.host: host_facts
        for host_facts in seen
        if host_facts not in nodes.values() and not host_facts.why_silent
    }
    workers = [
        (Worker(address, host_facts.place.ssh), host_facts)
        for address, host_facts in others.items()
        if all(address != node.name for node in nodes)
    ]
    visits = [
        *(_make_visit(plan, node, host_facts) for node, host_facts in nodes.items() if not host_facts.why_silent),
        *(_make_visit(plan, worker, host_facts) for worker, host_facts in workers),
    ]
    statuses = [status for host_facts in seen if host_facts.setup.is_recent for status in host_facts.statuses]
    lacks_leader = bool(statuses) and not any(status.leader for status in statuses)
    return [replace(visit, lacks_leader=lacks_leader) for visit in visits]


def _make_visit(plan: Plan, place: Node | Worker, host: HostFacts) -> collecting.Visit:
    """Return a visit that uses the host's own tools: triage uploads none."""
    other_target = Target(replace(plan, tools=target_of(host).plan.tools), RunInputs(run="triage"), place)
    known = HostFacts(place, host.machine, setup=host.setup, overload=host.overload)
    answered = {}
    if host.setup.is_recent:
        answered = dict(host.setup.recent_answers)
        if is_serving_voter(host) and host.roster.members:
            known = replace(known, member=host.member, roster=host.roster, registered=host.registered)
    gaps = tuple(replace(gap, host=place.name) for gap in dict.fromkeys(host.unseen))
    return collecting.Visit(other_target, host.setup.config, Facts((known,), gaps), answered)


def _run_collectors(hosts: Hosts, visits: Sequence[collecting.Visit], tell: ProgressCallback) -> Facts:
    """Run all collectors, which begin with what each visit knows."""
    machine = replace(MACHINE, is_needed=lambda visit: not visit.host_facts.machine)
    wanted = [machine, *(collector for collector in collectors() if collector is not MACHINE), LATE_ROSTER]
    facts = collecting.collect(hosts, visits, wanted, tell, Facts(tuple(visit.host_facts for visit in visits)))
    collected_fields = {collector.field for collector in wanted}
    earlier_gaps = (gap for visit in visits for gap in visit.known.not_checked)
    remaining_gaps = (
        gap for gap in earlier_gaps if gap.id not in collected_fields or not getattr(facts.host(gap.host), gap.id)
    )
    return replace(facts, not_checked=(*remaining_gaps, *facts.not_checked))


def _has_database(host: HostFacts | None) -> bool:
    """Return True if the host is a member whose database file exists and is not empty.

    If the look at its disk has failed, a member is assumed to have a database.
    """
    return bool(host and host.setup.member and (host.disks is None or host.disks.database))
