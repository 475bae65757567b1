"""What all ways that restore have in common."""

from __future__ import annotations

import shlex
from abc import abstractmethod
from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base.text import listed
from runbook.guidance import measured_outage
from runbook.members.recovery.moment import rfc3339
from runbook.model.plan import NewerCopy
from runbook.model.repairs import PrepareRestore
from runbook.stores.copying import progress
from runbook.supervisors.systemd.unit import hold_of
from runbook.survey.cause import TO_GET_NEW_DATA, TO_RUN_API, Cure, Problem
from runbook.survey.facts.etcd import Cluster, Data, Member, names
from runbook.survey.facts.kubelet import KUBELET, RUNTIME
from runbook.survey.facts.snapshot import Source
from runbook.triage.situation import Situation
from runbook.triage.way import Loss, Rank, Way, WayOut, Work, against_old_data, newer_writes, of_separate_clusters

RESTORE_OUTAGE = "the restore stops the API, but pods keep running"
_RELOAD = "`systemctl daemon-reload`"


class Restore(WayOut):
    """Give all hosts the data of one source. Its ``work`` is what the hosts need first."""

    needs = TO_GET_NEW_DATA | TO_RUN_API

    @abstractmethod
    def choose(self, s: Situation) -> Way:
        """Return the judgement of the source, as if all hosts were fit for a restore."""

    def judge(self, s: Situation) -> Way:
        if why := ruled_out(s.cluster):
            return self.closed(why)
        if s.cluster.undecided:
            return self.closed("a person must first choose among the histories of the copies")
        way = self.choose(s)
        if way.outage != RESTORE_OUTAGE:
            return way
        own = s.cluster.snapshot.size if way.source == s.cluster.snapshot.url else 0
        octets = own or s.facts.largest_database
        host_count = sum(not m.silent for m in s.cluster.members)
        copying = measured_outage.estimate_copy_seconds(octets, host_count, s.facts.line)
        if measured_outage.is_small(octets, copying):
            return way
        advice = f"; {measured_outage.FASTER_NEARBY_HINT}" if copying and copying > progress.SLOW else ""
        return replace(way, outage=f"{RESTORE_OUTAGE}: {measured_outage.describe_preparation(octets, copying)}{advice}")

    def restoring(
        self, c: Cluster, rank: Rank, why: str, source: str, loses: str, losses: Sequence[Loss], why_not: str = ""
    ) -> Way:
        """Return the open way, with what every restore loses."""
        others = (c.other_source or c).passed_over
        if others.names and self.id in (Cure.SURVIVOR, Cure.POINT):  # the others lose all writes after their source
            loses = f"{loses}; {others.loses}"
            losses = (*losses, Loss("passed-over", others.names))
        if writes := newer_writes(c, source):
            loses += f"; also {writes}"
        if apart := [m for m in c.members if m.has_own_cluster]:
            loses += f"; what was written to the separate cluster on {names(apart)} is lost"
        way = self.opened(rank, why, outage=RESTORE_OUTAGE, loses=loses, why_not=why_not)
        return replace(way, source=source, losses=(*losses, *of_separate_clusters(apart)))

    def work(self, s: Situation) -> Work:
        return preparation(s, starts_kubelets=may_start_kubelets(s))

    def stops_empty_cluster(self, s: Situation, way: Way) -> bool:
        return bool(way.source) and self.work(s) == Work()


def ruled_out(c: Cluster) -> str:
    """Return why no source may be restored; "" if one may."""
    if c.runs_elsewhere:
        return f"etcd runs on {listed(one.host for one in c.runs_elsewhere)}: a restore would leave two clusters"
    if unexamined := [m for m in c.members if m.unexamined]:
        return f"the data of {names(unexamined)} may be elsewhere than etcd looks for it"
    return ""


def unjudged(c: Cluster) -> list[Member]:
    """Return the members whose disks have no verdict although their hosts answer, if a restore is needed."""
    return [] if c.viable else [m for m in c.members if m.data is Data.UNKNOWN and not m.silent]


def passed_over(c: Cluster) -> str:
    """Return why no other source than the freshest of the members' logs is recommended; "" if one may be."""
    members = names(unjudged(c))
    if not members:
        return ""
    return f"the data of {members} was not verified, and may be newer than what a restore would use"


def after(revision: int) -> tuple[Loss, ...]:
    """Return the loss of all later writes."""
    return (Loss("after-revision", revision=revision),)


def with_option(url: str, option: str) -> str:
    """Add ``NAME=VALUE`` to a source's URL."""
    return f"{url}{'&' if '?' in url else '?'}{option}"


def source_of(c: Cluster, way: Way) -> Source:
    """Return what is known of a way's source."""
    copy = c.copy_of(way.source)
    known = (c.snapshot, c.kept, copy.snapshot if copy else None)
    found = next((one for one in known if one and one.url == way.source), Source(way.source))
    newer = []
    for other in c.newer_than(way.source):
        is_stranger = c.is_stranger(other, way.source)
        newer.append(NewerCopy(other.source, other.revision, rfc3339(other.last_write), is_stranger))
    return replace(found, newer_copies=tuple(newer), least_revision=copy.revision if copy else 0)


def hosts_of(s: Situation) -> list[Member]:
    """Return the hosts that a restore changes. It must stop every API server, also on a silent host."""
    return [*(m for m in s.cluster.members if not (m.silent or s.process(m).lacks_settings)), *s.cluster.clients]


def blockers(s: Situation) -> list[Problem]:
    """Return the faults with which restored hosts would fail too."""
    return [one for m in hosts_of(s) for one in s.blockers(m, Restore.needs)]


def gone(s: Situation) -> list[Member]:
    """Return the members that no plan can have."""
    return [m for m in s.cluster.members if s.process(m).lacks_settings or (not m.started and m.absent)]


def left_out(s: Situation) -> list[Member]:
    """Return the silent members that the plan lacks. A run can only do without a minority of the plan's nodes."""
    silent = [m for m in s.cluster.members if m.silent and m.started]
    too_many = 2 * len(silent) >= len(s.cluster.members) - len(gone(s))
    return [m for m in silent if too_many or m.node.host not in s.cluster.silent_hosts]


def may_start_kubelets(s: Situation) -> bool:
    """Return True if the restore itself should start stopped kubelets.

    While the cluster serves, a kubelet must prove that it starts before anything is stopped. In a dispute, that proof
    would start a rival cluster.
    """
    must_prove = s.cluster.quorum and not s.cluster.dispute
    return can_start_kubelets(s) and not must_prove


def can_start_kubelets(s: Situation) -> bool:
    """Return True if kubelets are stopped, and a restore of these hosts is able to start them."""
    processes = [s.process(m) for m in hosts_of(s)]
    return any(KUBELET in one.stopped_daemons for one in processes) and not any(one.unit for one in processes)


def preparation(s: Situation, *, starts_kubelets: bool) -> Work:
    """Return what the hosts of a restore need first. ``starts_kubelets``: the restore itself does that."""
    work = Work(by_hand=list(_to_take_part(s)))
    down = []
    if any(s.cured(m, Cure.RENEW) for m in hosts_of(s)):
        work.by_hand += against_old_data(s)
    for m in hosts_of(s):
        process = s.process(m)
        daemons = [name for name in process.stopped_daemons if not (name == KUBELET and starts_kubelets)]
        work.by_hand += s.obstacles(m, Restore.needs)
        if process.unit or not m.node.is_member:
            work.by_hand += [_to_start(s, m, name) for name in reversed(daemons) if process.has_pods]
            if process.forces_new_cluster:
                work.by_hand.append(process.advise_against_force(m.name))
        elif process.moved_manifest or process.forces_new_cluster or daemons:
            work.repairs.append(PrepareRestore(m.name, process.moved_manifest, process.config_file))
            if process.is_stopped or process.stopped_daemons or process.moved_manifest:
                down.append(m)
    if down and (s.cluster.dispute or s.cluster.needs_restore):
        return Work(by_hand=[*work.by_hand, *_without_a_start(s, down)])
    return work


def _to_start(s: Situation, m: Member, daemon: str) -> str:
    work = f"start the {daemon} on {m.name}"
    host = s.facts.host(m.name)
    if daemon == KUBELET:
        return f"{work} with `systemctl start kubelet`"
    if host and host.kubelet and host.kubelet.runtime:
        return f"{work} with `systemctl start {shlex.quote(host.kubelet.runtime.unit)}`"
    return f"{work} with `systemctl start` and the name of its unit"


def _to_take_part(s: Situation) -> Iterator[str]:
    """Yield the work for members that the plan would lack, although the restore needs them."""
    for m in gone(s):
        has_data = m.revision and not m.broken
        unit = s.process(m).unit
        if unit and (has_data or m.node.is_api_host):
            yield f"let {unit} start on {m.name}: install it, or remove {hold_of(unit)} and type {_RELOAD}"
        elif has_data:
            yield f"put the manifests back on {m.name}: a restore needs that data"
    if running := [m for m in left_out(s) if m.serves]:
        yield f"a restore needs a login on {names(running)}: name all hosts"


def _without_a_start(s: Situation, down: list[Member]) -> Iterator[str]:
    """Yield a person's work in the place of the repair that prepares these hosts."""
    danger = "a second cluster" if s.cluster.dispute else "etcd on its old data"
    yield f"there is no plan yet, because a repair that prepares {names(down)} could start {danger}"
    for m in down:
        process = s.process(m)
        yield f"on {m.name}, type `systemctl stop kubelet`, and leave it stopped: the restore starts it"
        if RUNTIME in process.stopped_daemons:
            yield _to_start(s, m, RUNTIME)
        if process.forces_new_cluster:
            yield process.advise_against_force(m.name)
        if process.moved_manifest:
            yield f"move {process.moved_manifest} back to {m.node.paths.manifests} on {m.name}"
