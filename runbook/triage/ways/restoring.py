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
    def choose(self, situation: Situation) -> Way:
        """Return the judgement of the source, as if all hosts were fit for a restore."""

    def judge(self, situation: Situation) -> Way:
        if why := ruled_out(situation.cluster):
            return self.closed(why)
        if situation.cluster.undecided:
            return self.closed("a person must first choose among the histories of the copies")
        way = self.choose(situation)
        if way.outage != RESTORE_OUTAGE:
            return way
        snapshot_size = situation.cluster.snapshot.size if way.source == situation.cluster.snapshot.url else 0
        size = snapshot_size or situation.facts.largest_database
        host_count = sum(not member.silent for member in situation.cluster.members)
        copy_seconds = measured_outage.estimate_copy_seconds(size, host_count, situation.facts.line)
        if measured_outage.is_small(size, copy_seconds):
            return way
        advice = f"; {measured_outage.FASTER_NEARBY_HINT}" if copy_seconds and copy_seconds > progress.SLOW else ""
        return replace(
            way, outage=f"{RESTORE_OUTAGE}: {measured_outage.describe_preparation(size, copy_seconds)}{advice}"
        )

    def restoring(
        self, cluster: Cluster, rank: Rank, why: str, source: str, loses: str, losses: Sequence[Loss], why_not: str = ""
    ) -> Way:
        """Return the open way, with what every restore loses."""
        others = (cluster.other_source or cluster).passed_over
        if others.names and self.id in (Cure.SURVIVOR, Cure.POINT):  # the others lose all writes after their source
            loses = f"{loses}; {others.loses}"
            losses = (*losses, Loss("passed-over", others.names))
        if writes := newer_writes(cluster, source):
            loses += f"; also {writes}"
        if separate := [member for member in cluster.members if member.has_own_cluster]:
            loses += f"; what was written to the separate cluster on {names(separate)} is lost"
        way = self.opened(rank, why, outage=RESTORE_OUTAGE, loses=loses, why_not=why_not)
        return replace(way, source=source, losses=(*losses, *of_separate_clusters(separate)))

    def work(self, situation: Situation) -> Work:
        return preparation(situation, starts_kubelets=may_start_kubelets(situation))

    def stops_empty_cluster(self, situation: Situation, way: Way) -> bool:
        return bool(way.source) and self.work(situation) == Work()


def ruled_out(cluster: Cluster) -> str:
    """Return why no source may be restored; "" if one may."""
    if cluster.runs_elsewhere:
        hosts = listed(unnamed.host for unnamed in cluster.runs_elsewhere)
        return f"etcd runs on {hosts}: a restore would leave two clusters"
    if unexamined := [member for member in cluster.members if member.unexamined]:
        return f"the data of {names(unexamined)} may be elsewhere than etcd looks for it"
    return ""


def unjudged(cluster: Cluster) -> list[Member]:
    """Return the members whose disks have no verdict although their hosts answer, if a restore is needed."""
    return (
        []
        if cluster.viable
        else [member for member in cluster.members if member.data is Data.UNKNOWN and not member.silent]
    )


def passed_over(cluster: Cluster) -> str:
    """Return why no other source than the freshest of the members' logs is recommended; "" if one may be."""
    members = names(unjudged(cluster))
    if not members:
        return ""
    return f"the data of {members} was not verified, and may be newer than what a restore would use"


def after(revision: int) -> tuple[Loss, ...]:
    """Return the loss of all later writes."""
    return (Loss("after-revision", revision=revision),)


def with_option(url: str, option: str) -> str:
    """Add ``NAME=VALUE`` to a source's URL."""
    return f"{url}{'&' if '?' in url else '?'}{option}"


def source_of(cluster: Cluster, way: Way) -> Source:
    """Return what is known of a way's source."""
    copy = cluster.copy_of(way.source)
    known = (cluster.snapshot, cluster.kept, copy.snapshot if copy else None)
    source = next((candidate for candidate in known if candidate and candidate.url == way.source), Source(way.source))
    newer = []
    for other in cluster.newer_than(way.source):
        is_stranger = cluster.is_stranger(other, way.source)
        newer.append(NewerCopy(other.source, other.revision, rfc3339(other.last_write), is_stranger))
    return replace(source, newer_copies=tuple(newer), least_revision=copy.revision if copy else 0)


def hosts_of(situation: Situation) -> list[Member]:
    """Return the hosts that a restore changes. It must stop every API server, also on a silent host."""
    return [
        *(
            member
            for member in situation.cluster.members
            if not (member.silent or situation.process(member).lacks_settings)
        ),
        *situation.cluster.clients,
    ]


def blockers(situation: Situation) -> list[Problem]:
    """Return the faults with which restored hosts would fail too."""
    return [problem for member in hosts_of(situation) for problem in situation.blockers(member, Restore.needs)]


def gone(situation: Situation) -> list[Member]:
    """Return the members that no plan can have."""
    return [
        member
        for member in situation.cluster.members
        if situation.process(member).lacks_settings or (not member.started and member.absent)
    ]


def left_out(situation: Situation) -> list[Member]:
    """Return the silent members that the plan lacks. A run can only do without a minority of the plan's nodes."""
    silent = [member for member in situation.cluster.members if member.silent and member.started]
    too_many = 2 * len(silent) >= len(situation.cluster.members) - len(gone(situation))
    return [member for member in silent if too_many or member.node.host not in situation.cluster.silent_hosts]


def may_start_kubelets(situation: Situation) -> bool:
    """Return True if the restore itself should start stopped kubelets.

    While the cluster serves, a kubelet must prove that it starts before anything is stopped. In a dispute, that proof
    would start a rival cluster.
    """
    must_prove = situation.cluster.quorum and not situation.cluster.dispute
    return can_start_kubelets(situation) and not must_prove


def can_start_kubelets(situation: Situation) -> bool:
    """Return True if kubelets are stopped, and a restore of these hosts is able to start them."""
    processes = [situation.process(member) for member in hosts_of(situation)]
    return any(KUBELET in process.stopped_daemons for process in processes) and not any(
        process.unit for process in processes
    )


def preparation(situation: Situation, *, starts_kubelets: bool) -> Work:
    """Return what the hosts of a restore need first. ``starts_kubelets``: the restore itself does that."""
    work = Work(by_hand=list(_advise_on_missing_members(situation)))
    down = []
    if any(situation.cured(member, Cure.RENEW) for member in hosts_of(situation)):
        work.by_hand += against_old_data(situation)
    for member in hosts_of(situation):
        process = situation.process(member)
        daemons = [name for name in process.stopped_daemons if not (name == KUBELET and starts_kubelets)]
        work.by_hand += situation.obstacles(member, Restore.needs)
        if process.unit or not member.node.is_member:
            work.by_hand += [
                _advise_starting(situation, member, name) for name in reversed(daemons) if process.has_pods
            ]
            if process.forces_new_cluster:
                work.by_hand.append(process.advise_against_force(member.name))
        elif process.moved_manifest or process.forces_new_cluster or daemons:
            work.repairs.append(PrepareRestore(member.name, process.moved_manifest, process.config_file))
            if process.is_stopped or process.stopped_daemons or process.moved_manifest:
                down.append(member)
    if down and (situation.cluster.dispute or situation.cluster.needs_restore):
        return Work(by_hand=[*work.by_hand, *_advise_manual_preparation(situation, down)])
    return work


def _advise_starting(situation: Situation, member: Member, daemon: str) -> str:
    work = f"start the {daemon} on {member.name}"
    host = situation.facts.host(member.name)
    if daemon == KUBELET:
        return f"{work} with `systemctl start kubelet`"
    if host and host.kubelet and host.kubelet.runtime:
        return f"{work} with `systemctl start {shlex.quote(host.kubelet.runtime.unit)}`"
    return f"{work} with `systemctl start` and the name of its unit"


def _advise_on_missing_members(situation: Situation) -> Iterator[str]:
    """Yield the work for members that the plan would lack, although the restore needs them."""
    for member in gone(situation):
        has_data = member.revision and not member.broken
        unit = situation.process(member).unit
        if unit and (has_data or member.node.is_api_host):
            yield f"let {unit} start on {member.name}: install it, or remove {hold_of(unit)} and type {_RELOAD}"
        elif has_data:
            yield f"put the manifests back on {member.name}: a restore needs that data"
    if running := [member for member in left_out(situation) if member.serves]:
        yield f"a restore needs a login on {names(running)}: name all hosts"


def _advise_manual_preparation(situation: Situation, down: list[Member]) -> Iterator[str]:
    """Yield a person's work in the place of the repair that prepares these hosts."""
    danger = "a second cluster" if situation.cluster.dispute else "etcd on its old data"
    yield f"there is no plan yet, because a repair that prepares {names(down)} could start {danger}"
    for member in down:
        process = situation.process(member)
        yield f"on {member.name}, type `systemctl stop kubelet`, and leave it stopped: the restore starts it"
        if RUNTIME in process.stopped_daemons:
            yield _advise_starting(situation, member, RUNTIME)
        if process.forces_new_cluster:
            yield process.advise_against_force(member.name)
        if process.moved_manifest:
            yield f"move {process.moved_manifest} back to {member.node.paths.manifests} on {member.name}"
