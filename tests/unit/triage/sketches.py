"""Clusters in a few words, such as ``cluster("up up wiped")``, and the whole facts that they stand for."""

import functools
from dataclasses import dataclass, replace
from pathlib import Path

from runbook.base.errors import NextStep
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.records import Facts
from runbook.control_plane.facts.records.client import ApiState
from runbook.control_plane.facts.records.etcd import (
    ClusterFacts,
    MemberDataState,
    MemberFacts,
    MemberListEntry,
    NamespaceDeletion,
    OtherSource,
)
from runbook.control_plane.facts.records.kubelet import KUBELET, RUNTIME
from runbook.control_plane.facts.records.machine import DatabaseFile
from runbook.control_plane.facts.records.member import MemberState
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.control_plane.supervisors.observation import Exit
from runbook.plan.plan import Node
from runbook.plan.services import API_SERVER as API
from runbook.plan.services import COMPONENTS as PODS
from runbook.plan.services import ETCD
from runbook.triage import decision
from runbook.triage import warnings as warning_rules
from runbook.triage.run import replay
from runbook.triage.situation import Situation
from runbook.triage.way import by_hand
from tests.support import healthy_facts


@dataclass(frozen=True)
class Sketch(MemberFacts):
    """A member, and what differs on its host from a healthy one. Files are named by the ends of their paths."""

    api_ready: bool = False
    stopped: tuple = ()
    last_words: str = ""
    kubelet_fails: bool = False
    no_manifest: tuple = ()
    stray: str = ""
    copies: tuple = ()
    unit: str = ""
    blank: bool = False
    fenced: bool = False
    forces_new_cluster: bool = False
    dangers: tuple = ()
    expired: tuple = ()
    premature: tuple = ()
    lost_files: tuple = ()
    lost_addresses: tuple = ()
    clock: int = 0
    full: bool = False


UP = {
    "data": MemberDataState.INTACT,
    "answers": True,
    "serves": True,
    "api_ready": True,
    "revision": 900,
    "has_database": True,
}


def fails(line, **more):
    return {"data": MemberDataState.INTACT, "stopped": (ETCD,), "last_words": f"fatal: {line}", **more}


STATES = {
    "up": UP,
    "waits": UP | {"serves": False, "api_ready": False},
    "no-api": UP | {"api_ready": False, "stopped": (API,)},
    "expired": UP | {"expired": ("peer.crt",)},
    "corrupt": UP | {"data": MemberDataState.CORRUPT},
    "empty": UP | {"data": MemberDataState.EMPTY, "serves": False, "revision": 9},
    "stopped": {"data": MemberDataState.INTACT, "stopped": (KUBELET, ETCD)},
    "fenced": {"data": MemberDataState.INTACT, "stopped": PODS, "fenced": True},
    "fenced-empty": {"data": MemberDataState.EMPTY, "stopped": PODS, "fenced": True},
    "wiped": {"data": MemberDataState.MISSING},
    "removed": {"data": MemberDataState.REMOVED},
    "being-removed": {"data": MemberDataState.REMOVED, "answers": True},
    "silent": {},
    "no-ssh": {"serves": True},
    "unverified": UP | {"data": MemberDataState.UNKNOWN, "unverified": True},
    "slow-api": UP | {"api_ready": False},
    "killed": {"data": MemberDataState.INTACT, "stopped": (ETCD,)},
    "crashes": fails("something new"),
    "bad-flag": fails("flag provided but not defined: -x"),
    "bad-disk": fails("input/output error", data=MemberDataState.DAMAGED),
    "was-full": fails("no space left on device"),
    "moved": fails("cannot assign requested address", lost_addresses=("10.0.0.9",)),
    "keyless": {"data": MemberDataState.DAMAGED, "stopped": (KUBELET, ETCD), "lost_files": ("etcd/ca.crt",)},
    "refused": fails("found data inconsistency with peers", hash=1),
    "diverged": UP | {"data": MemberDataState.CORRUPT, "fault": "hash-differs", "hash": 2},
    "hash-1": UP | {"hash": 1},
    "hash-2": UP | {"hash": 2},
    "reset": {"data": MemberDataState.MISSING, "no_manifest": PODS, "bare": True},
    "unstarted": {"data": MemberDataState.MISSING, "started": False, "absent": True},
    "learner": UP | {"learner": True, "api_ready": False},
    "waiting-learner": {"data": MemberDataState.INTACT, "learner": True, "stopped": (KUBELET, ETCD)},
    "wiped-learner": {"data": MemberDataState.MISSING, "learner": True},
    "forced": UP | {"forces_new_cluster": True, "dangers": ("--force-new-cluster is set",)},
    "future": UP | {"expired": ("peer.crt",), "clock": 40_000_000},
    "past": UP | {"premature": ("peer.crt",), "clock": -40_000_000},
    "kubelet-loops": {"data": MemberDataState.INTACT, "stopped": (KUBELET, ETCD), "kubelet_fails": True},
    "kubelet-expired": UP | {"stopped": (KUBELET,), "expired": ("kubelet.conf",)},
}
ASIDE = OtherSource("member://m1?dir=/var/lib/etcd/member.bak", 700, "the data in member.bak", "later changes")
DELETED = (NamespaceDeletion("payments", 500, "", 3),)
NEEDED = (NamespaceDeletion("kube-system", 500, "", 3, "/registry/configmaps/kube-system/kubeadm-config"),)
UNTIL = "until=before-delete:namespace/payments"


def cluster(states, **facts):
    members = []
    for n, state in enumerate(states.split(), 1):
        node = Node(f"m{n}", f"cp{n}", (f"https://cp{n}:2380",), (f"https://cp{n}:2379",))
        members.append(Sketch(node, id=n, **STATES[state]))
    survivor = "member://freshest" * any(member.data is MemberDataState.INTACT for member in members)
    roster = tuple(MemberListEntry(member.id, member.name, member.node.peer_urls, member.learner) for member in members)
    silent = tuple(member.node.host for member in members if member.is_silent)
    return replace(
        ClusterFacts(tuple(members), len(members), SnapshotCandidate(), survivor, roster=roster, silent_hosts=silent),
        **facts,
    )


def changed(cluster_facts, at=0, **values):
    return replace(
        cluster_facts,
        members=tuple(
            replace(member, **values) if member is cluster_facts.members[at] else member
            for member in cluster_facts.members
        ),
    )


def _service(m, one):
    one = replace(one, listens=(), advertises="", configured=one.name not in m.no_manifest)
    if one.name in (*m.stopped, *m.no_manifest):
        one = replace(one, running=False, age=None, exit=Exit(0, ago=5))
    if one.name != ETCD:
        return one
    if m.last_words:
        one = replace(one, exit=Exit(1, ago=5, lasted=0, fatal=(m.last_words,)))
    one = replace(one, origin=m.unit or one.origin, is_unit=bool(m.unit))
    if m.unit:
        one = replace(one, halt=(f"systemctl stop {m.unit}",))
    return replace(one, moved_to=m.stray, copies=m.copies, listens=m.lost_addresses)


def _credential(m, one, now):
    if one.path.endswith(m.expired):
        one = replace(one, not_after=now - 1000)
    if one.path.endswith(m.premature):
        one = replace(one, not_before=now + 1000)
    return replace(one, lost=tuple(path for path in (one.path, one.key) if path.endswith(m.lost_files)))


def _daemon(m, name, one):
    failure = "exit code 1" if m.kubelet_fails and name == KUBELET else ""
    return replace(one, state="inactive", age=None, failure=failure) if name in m.stopped else one


def _member(m, alone):
    """Each host was collected as a cluster of its own, so it needs the IDs that all share."""
    leader = int(m.serves or m.has_own_cluster)
    status = replace(alone.status, cluster_id=7, member_id=1, revision=900, leader=leader, is_learner=m.learner)
    return replace(alone, status=status)


@functools.cache
def _host(m):
    h = healthy_facts.collect_facts(m.node).hosts[0]
    flawed = (*m.expired, *m.premature, *m.lost_files)
    files = (file for file in h.certificates.files if file.path.endswith(flawed) or file.key.endswith(flawed))
    disks = tuple(replace(disk, free=5 << 20) if m.full else disk for disk in h.disks.disks)
    return replace(
        h,
        machine=replace(h.machine, addresses=("10.0.1.10",), clock=m.clock),
        disks=replace(h.disks, disks=disks, database=DatabaseFile("/", 1 << 20)),
        kubelet=replace(
            h.kubelet, daemon=_daemon(m, KUBELET, h.kubelet.daemon), runtime=_daemon(m, RUNTIME, h.kubelet.runtime)
        ),
        services=replace(
            h.services,
            services=tuple(_service(m, service) for service in h.services.services),
            runtime_error="connection refused" if RUNTIME in m.stopped else "",
            **{key: getattr(m, key) for key in ("blank", "fenced", "forces_new_cluster", "dangers")},
        ),
        certificates=replace(h.certificates, files=tuple(_credential(m, file, h.certificates.now) for file in files)),
        member=_member(m, h.member) if m.answers else MemberState(),
        api=h.api if m.api_ready else ApiState(said="no answer in time"),
        requests=h.requests if m.api_ready else None,
        routes=None,
        nodes=None,
    )


def facts_of(cluster_facts):
    return Facts(
        tuple(_host(member) for member in (*cluster_facts.members, *cluster_facts.clients) if not member.is_silent),
        etcd=cluster_facts,
        blockers=(),
    )


@functools.lru_cache(2048)
def _analysis(cluster_facts):
    return Situation.from_facts(facts_of(cluster_facts)).analysis


def situation(cluster_facts):
    return Situation(facts_of(cluster_facts), cluster_facts, _analysis(cluster_facts))


def decide(cluster_facts):
    return decision.decide(situation(cluster_facts))


def work_of(kind, cluster_facts):
    return decision.WAYS[kind].plan_work(situation(cluster_facts))


def warnings(cluster_facts):
    return list(warning_rules.find_warnings(situation(cluster_facts)))


def problem_ids(cluster_facts):
    return [problem.id for problem in situation(cluster_facts).analysis.problems]


REPAIRS = [kind for kind in decision.WAYS if kind not in (Cure.NOTHING, Cure.INVESTIGATE, *decision.RESTORES)]


def report(cluster_facts):
    """Return the report as if the repairs' plans were written."""

    def with_plan(way):
        if not (way.open and way.id in REPAIRS and (found := work_of(way.id, cluster_facts)).repairs):
            return way
        plan = f"{way.id}.yaml"
        return replace(way, plan=plan, steps=(NextStep(f"runbook run {plan}"), *map(by_hand, found.by_hand)))

    history = replay(facts_of(cluster_facts), Path("facts.json"))
    return replace(history, ways=tuple(map(with_plan, history.ways)))
