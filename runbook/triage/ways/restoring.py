"""What all ways that restore have in common."""

from abc import abstractmethod
from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base.pasting import format_word
from runbook.base.text import listed
from runbook.control_plane.facts.cause import NEEDS_TO_GET_NEW_DATA, NEEDS_TO_RUN_API, Cure, Problem
from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberDataState, MemberFacts, list_names
from runbook.control_plane.facts.records.kubelet import KUBELET, RUNTIME
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.control_plane.supervisors.systemd.unit import hold_path
from runbook.operate.advice import measured_outage
from runbook.plan.plan import NewerCopy
from runbook.plan.repairs import PrepareRestore
from runbook.snapshots.members.recovery.moment import rfc3339
from runbook.snapshots.sources.copies.timing import Timing
from runbook.snapshots.stores.copying import progress
from runbook.triage.situation import Situation
from runbook.triage.way import (
    LostWrites,
    Rank,
    Way,
    WayRule,
    Work,
    advise_against_old_data,
    describe_lacked_writes,
    list_separate_cluster_losses,
)

RESTORE_OUTAGE = "the restore stops the API, but pods keep running"
_RELOAD = "`systemctl daemon-reload`"


class RestoreRule(WayRule):
    """Give all hosts the data of one source. Its ``plan_work`` is what the hosts need first."""

    needs = NEEDS_TO_GET_NEW_DATA | NEEDS_TO_RUN_API

    @abstractmethod
    def judge_source(self, situation: Situation) -> Way:
        """Return the judgement of the source, as if all hosts were fit for a restore."""

    def judge(self, situation: Situation) -> Way:
        if why := why_no_restore(situation.cluster):
            return self.rule_out(why)
        if situation.cluster.undecided:
            return self.rule_out("the copies of the data belong to different histories, and you must choose one first")
        way = self.judge_source(situation)
        if way.outage != RESTORE_OUTAGE:
            return way
        snapshot_size = situation.cluster.snapshot.size if way.source == situation.cluster.snapshot.url else 0
        size = snapshot_size or situation.facts.largest_database
        host_count = sum(not member.is_silent for member in situation.cluster.members)
        copy_seconds = measured_outage.estimate_copy_seconds(size, host_count, situation.facts.line)
        if measured_outage.is_small(size, copy_seconds):
            return way
        advice = (
            f"; {measured_outage.FASTER_NEARBY_HINT}"
            if copy_seconds and copy_seconds > progress.SLOW_COPY_SECONDS
            else ""
        )
        return replace(
            way, outage=f"{RESTORE_OUTAGE}: {measured_outage.describe_preparation(size, copy_seconds)}{advice}"
        )

    def offer_restore(
        self,
        cluster: ClusterFacts,
        rank: Rank,
        why: str,
        source: str,
        loses: str,
        losses: Sequence[LostWrites],
        why_not: str = "",
    ) -> Way:
        """Return the open way, with what every restore loses."""
        others = (cluster.other_source or cluster).passed_over
        if others.names and self.id in (Cure.SURVIVOR, Cure.POINT):  # the others lose all writes after their source
            loses = f"{loses}; {others.loses}"
            losses = (*losses, LostWrites("passed-over", others.names))
        if writes := describe_lacked_writes(cluster, source):
            loses += f"; also {writes}"
        if separate := [member for member in cluster.members if member.has_own_cluster]:
            loses += f"; also everything that was written to the separate cluster on {list_names(separate)}"
        way = self.offer(rank, why, outage=RESTORE_OUTAGE, loses=loses, why_not=why_not)
        return replace(way, source=source, losses=(*losses, *list_separate_cluster_losses(separate)))

    def plan_work(self, situation: Situation) -> Work:
        return plan_preparation(situation, starts_kubelets=may_start_kubelets(situation))

    def stops_empty_cluster(self, situation: Situation, way: Way) -> bool:
        return bool(way.source) and self.plan_work(situation) == Work()


def why_no_restore(cluster: ClusterFacts) -> str:
    """Return why no source may be restored; "" if one may."""
    if cluster.unnamed_running_members:
        hosts = listed(unnamed.host for unnamed in cluster.unnamed_running_members)
        return f"etcd runs on {hosts}: a restore would leave two clusters"
    if unexamined := [member for member in cluster.members if member.unexamined]:
        return f"the data of {list_names(unexamined)} may not be in the directory where etcd looks for it"
    return ""


def find_unverified_members(cluster: ClusterFacts) -> list[MemberFacts]:
    """Return the members whose disks have no verdict although their hosts answer, if a restore is needed."""
    return (
        []
        if cluster.is_viable
        else [member for member in cluster.members if member.data is MemberDataState.UNKNOWN and not member.is_silent]
    )


def describe_unverified_data(cluster: ClusterFacts) -> str:
    """Return why no other source than the freshest of the members' logs is recommended; "" if one may be."""
    members = list_names(find_unverified_members(cluster))
    if not members:
        return ""
    return f"the data of {members} was not verified, and may be newer than what a restore would use"


def losses_after(revision: int | None) -> tuple[LostWrites, ...]:
    """Return the loss of all later writes. If the revision is unknown, no write is promised to be kept."""
    return (LostWrites("after-revision", revision=revision or 0),)


def find_source(cluster: ClusterFacts, way: Way) -> SnapshotCandidate:
    """Return what is known of a way's source."""
    copy = cluster.copy_of(way.source)
    known = (cluster.snapshot, cluster.kept, copy.snapshot if copy else None)
    source = next(
        (candidate for candidate in known if candidate and candidate.url == way.source), SnapshotCandidate(way.source)
    )
    revisions = tuple(other.revision for other in cluster.copies_lacked_by(way.source) if other.revision is not None)
    least_revision = (copy and copy.revision) or 0
    return replace(
        source,
        newer_copies=_list_lacked_copies(cluster, way.source, Timing.NEWER),
        older_copies=_list_lacked_copies(cluster, way.source, Timing.OLDER),
        least_revision=least_revision,
        other_revisions=revisions,
    )


def _list_lacked_copies(cluster: ClusterFacts, source: str, timing: Timing) -> tuple[NewerCopy, ...]:
    copies = []
    for other in cluster.copies_lacked_by(source, timing):
        is_stranger = cluster.may_be_of_other_cluster(other, source)
        copies.append(NewerCopy(other.source, other.revision or 0, rfc3339(other.last_write), is_stranger))
    return tuple(copies)


def find_hosts_to_restore(situation: Situation) -> list[MemberFacts]:
    """Return the hosts that a restore changes. It must stop every API server, also on a silent host."""
    return [
        *(
            member
            for member in situation.cluster.members
            if not (member.is_silent or situation.process(member).lacks_settings)
        ),
        *situation.cluster.clients,
    ]


def find_restore_blockers(situation: Situation) -> list[Problem]:
    """Return the faults with which restored hosts would fail too."""
    return [
        problem
        for member in find_hosts_to_restore(situation)
        for problem in situation.blockers(member, RestoreRule.needs)
    ]


def find_gone_members(situation: Situation) -> list[MemberFacts]:
    """Return the members that no plan can have."""
    return [
        member
        for member in situation.cluster.members
        if situation.process(member).lacks_settings or (not member.started and member.absent)
    ]


def find_left_out_members(situation: Situation) -> list[MemberFacts]:
    """Return the silent members that the plan lacks. A run can only do without a minority of the plan's nodes."""
    silent = [member for member in situation.cluster.members if member.is_silent and member.started]
    too_many = 2 * len(silent) >= len(situation.cluster.members) - len(find_gone_members(situation))
    return [member for member in silent if too_many or member.node.host not in situation.cluster.silent_hosts]


def may_start_kubelets(situation: Situation) -> bool:
    """Return True if the restore itself should start stopped kubelets.

    While the cluster serves, a kubelet must prove that it starts before anything is stopped. In a dispute, that proof
    would start a rival cluster.
    """
    must_prove = situation.cluster.has_quorum and not situation.cluster.dispute
    return can_start_kubelets(situation) and not must_prove


def can_start_kubelets(situation: Situation) -> bool:
    """Return True if kubelets are stopped, and a restore of these hosts is able to start them."""
    processes = [situation.process(member) for member in find_hosts_to_restore(situation)]
    return any(KUBELET in process.stopped_daemons for process in processes) and not any(
        process.unit for process in processes
    )


def plan_preparation(situation: Situation, *, starts_kubelets: bool) -> Work:
    """Return what the hosts of a restore need first. ``starts_kubelets``: the restore itself does that."""
    work = Work(by_hand=list(_advise_on_missing_members(situation)))
    down = []
    if any(situation.faults_cured_by(member, Cure.RENEW) for member in find_hosts_to_restore(situation)):
        work.by_hand += advise_against_old_data(situation)
    for member in find_hosts_to_restore(situation):
        process = situation.process(member)
        daemons = [name for name in process.stopped_daemons if not (name == KUBELET and starts_kubelets)]
        work.by_hand += situation.obstacles(member, RestoreRule.needs)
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


def _advise_starting(situation: Situation, member: MemberFacts, daemon: str) -> str:
    work = f"start the {daemon} on {member.name}"
    host = situation.facts.host(member.name)
    if daemon == KUBELET:
        return f"{work} with `systemctl start kubelet`"
    if host and host.kubelet and host.kubelet.runtime:
        return f"{work} with `systemctl start {format_word(host.kubelet.runtime.unit)}`"
    return f"{work} with `systemctl start` and the name of its unit"


def _advise_on_missing_members(situation: Situation) -> Iterator[str]:
    """Yield the work for members that the plan would lack, although the restore needs them."""
    for member in find_gone_members(situation):
        has_data = member.revision and not member.is_broken
        unit = situation.process(member).unit
        if unit and (has_data or member.node.is_api_host):
            yield f"let {unit} start on {member.name}: install it, or remove {hold_path(unit)} and type {_RELOAD}"
        elif has_data:
            yield f"put the manifests back on {member.name}: a restore needs that data"
    if running := [member for member in find_left_out_members(situation) if member.serves]:
        yield f"a restore needs a login on {list_names(running)}: name all hosts"


def _advise_manual_preparation(situation: Situation, down: list[MemberFacts]) -> Iterator[str]:
    """Yield a person's work in the place of the repair that prepares these hosts."""
    danger = "a second cluster" if situation.cluster.dispute else "etcd on its old data"
    yield f"there is no plan yet, because a repair that prepares {list_names(down)} could start {danger}"
    for member in down:
        process = situation.process(member)
        yield f"on {member.name}, type `systemctl stop kubelet`, and leave it stopped: the restore starts it"
        if RUNTIME in process.stopped_daemons:
            yield _advise_starting(situation, member, RUNTIME)
        if process.forces_new_cluster:
            yield process.advise_against_force(member.name)
        if process.moved_manifest:
            yield f"move {process.moved_manifest} back to {member.node.paths.manifests} on {member.name}"
