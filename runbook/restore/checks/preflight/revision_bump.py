"""Check that the restored revision will be higher than any that clients have seen."""

import os
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from runbook.base import untrusted
from runbook.base.text import listed
from runbook.control_plane.checks.facts.cluster import STATUS, member_statuses
from runbook.control_plane.checks.surveyed import ExaminingCheck, LookingCheck, Surveyed
from runbook.engine.runs.grown_bump import GROWN
from runbook.hosts.commands import is_member
from runbook.hosts.programs import etcd
from runbook.plan import check_ids
from runbook.plan.check import Answers, hosts_that_answered
from runbook.plan.finding import NO_ACTION, REVISION_UNKNOWN, Finding, Rank
from runbook.plan.generation import MAX_REVISION, round_up_bump
from runbook.plan.plan import Cluster, NewerCopy, Plan
from runbook.plan.step import Command, RunInputs, Target
from runbook.plan.transport import Hosts
from runbook.plan.unknown_answer import OWN_QUESTION
from runbook.restore.checks.preflight import snapshot_content
from runbook.restore.checks.preflight.earlier_restores import SEEN_REVISION, list_earlier_restores
from runbook.restore.checks.preflight.running_cluster import RUNNING_CLUSTER, find_foreign_members
from runbook.restore.checks.preflight.snapshot_content import UnreadSnapshot, fetch_from_node
from runbook.restore.checks.preflight.snapshot_integrity import snapshot_status_question
from runbook.snapshots.etcd_files.format.bolt import Database, NotBolt
from runbook.snapshots.members.recovery.note_texts import BUILT_EARLIER
from runbook.snapshots.members.recovery.stopped_databases import read_positions
from runbook.snapshots.sources.opening.flaws import Flawed

MARGIN = 1_000_000_000
"""etcd's own advice: enough for a week at under 1,500 writes per second."""
HEADROOM = 10_000_000
"""Revisions that a busy cluster may make between the checks and the outage."""
REVISIONS_PER_HOUR = 3600 * 1_000_000
"""The bump in a plan that ``init`` wrote within the last hour is high enough for one restore; see
:func:`unreachable_revision`."""
_REVISIONS_PER_DAY = 24 * REVISIONS_PER_HOUR


@dataclass(frozen=True)
class ReachedRevision:
    """The revision that the cluster had in an earlier run. Clients have seen more, by the writes since."""

    run: str = ""
    revision: int = 0
    is_exact: bool = True

    def __str__(self) -> str:
        verb = "has reached" if self.is_exact else "may have reached"
        return f"the run {self.run} shows that the cluster {verb} revision {self.revision}"


def sufficient_bump(current: int, snapshot: int) -> int:
    """Return a bump that lifts the snapshot above the current revision, with a margin for writes until the outage."""
    return round_up_bump(current - snapshot + MARGIN)


def default_bump(current: int, snapshot: int) -> int:
    """Return the bump of a plan that names none: as many billions as it takes to stay above the current revision."""
    return max(1, (current + HEADROOM - snapshot) // MARGIN + 1) * MARGIN


def unreachable_revision(now: float) -> int:
    """Return a revision that no cluster can have reached at this time (seconds since 1970).

    It grows by a million per second, faster than etcd can write. So a restore to this revision is also above any
    earlier restore of this kind.
    """
    return int(now) * 1_000_000


def bump_after_total_loss(highest_known: int, snapshot: int) -> int:
    """Return a bump for a cluster whose last revision no host can tell.

    It comes from the clock, unless an earlier bump has put the highest known revision ahead of the clock.
    """
    clock = unreachable_revision(time.time())
    if highest_known + HEADROOM < clock:
        return round_up_bump(clock - snapshot)
    return sufficient_bump(highest_known, snapshot)


def read_local_revision(path: Path) -> int | None:
    """Return the last revision of a snapshot on the responder's machine; None if it cannot be read."""
    try:
        fd = os.open(path, os.O_RDONLY | os.O_CLOEXEC | os.O_NONBLOCK)
    except OSError:
        return None
    try:
        octets = os.fstat(fd).st_size
        return Database(fd, octets - octets % 512).last_revision()
    except NotBolt, OSError:
        return None
    finally:
        os.close(fd)


class Bump(Surveyed, LookingCheck[int | None], ExaminingCheck[int], id=check_ids.BUMP):
    """The restored revision is above the cluster's current one."""

    advice = "Set `spec.cluster.bumpRevision` to the number in the message."
    guards = "revisions would be used twice, and clients would silently keep outdated objects"
    skip_on_catch_up = True
    always_recorded = True
    slow = True
    fetches_snapshot = True
    collectors = (STATUS, RUNNING_CLUSTER)
    cluster_facts = (STATUS.field,)
    optional_facts = (RUNNING_CLUSTER.field, OWN_QUESTION)
    """Without the snapshot's revision, the outage checks the bump again."""

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for the revision of a snapshot on this host."""
        if _known_snapshot_revision(target.inputs) is not None:
            return ()
        return (
            [snapshot_status_question(target)]
            if is_member(target) and target.plan.as_restore.snapshot.node == target.name
            else ()
        )

    def look(self, plan: Plan, inputs: RunInputs) -> int | None:
        """Return the snapshot's revision. For a snapshot on a node, read the downloaded copy."""
        if (revision := _known_snapshot_revision(inputs)) is not None:
            return revision
        if not plan.as_restore.snapshot.node:
            return read_local_revision(plan.as_restore.snapshot.path)
        try:
            return fetch_from_node(plan).result().facts.revision
        except Flawed, ValueError, OSError:
            return None

    def examine(self, plan: Plan, inputs: RunInputs, answers: Answers, hosts: Hosts) -> int:
        """Return the highest revision in the databases of stopped members, if the bump depends on it; else 0.

        An earlier restore may have raised it.
        """
        if not plan.as_restore.cluster.bump_may_grow or _highest_revision_on_disks(plan):
            return 0
        if _revisions_of_same_cluster(plan, inputs, answers):
            return 0
        nodes = [Target(plan, inputs, node) for node, state in STATUS.of(answers).items() if not state.status]
        if not nodes:
            return 0
        revisions = [position.revision for position in read_positions(hosts, nodes).values()]
        return max((revision for revision in revisions if revision <= MAX_REVISION), default=0)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Add the cluster's revision to the finding. After a total loss, it is the floor for a later run."""
        revisions = {
            node.name: status.revision
            for node, status in member_statuses(answers).items()
            if status.revision <= MAX_REVISION
        }
        highest = max(_highest_revision_on_disks(plan), self.examine_result(answers) or 0, *revisions.values())
        for finding in self._judge_bump(plan, inputs, answers, revisions, highest):
            yield replace(finding, data={**finding.data, SEEN_REVISION: highest}) if highest else finding

    def _judge_bump(
        self, plan: Plan, inputs: RunInputs, answers: Answers, revisions: Mapping[str, int], highest: int
    ) -> Iterator[Finding]:
        """Judge whether the restored revision is high enough.

        With a lower revision, watches would continue at revisions that now have another meaning.
        """
        snapshot = self.look_result(answers)
        if snapshot is None:
            snapshot = _snapshot_revision_on_host(plan, answers)
        if snapshot is None:
            if STATUS.of(answers):
                do = "no action needed: runbook checks the bump again during the outage, before it stops etcd"
                saw = "cannot read the snapshot's revision, so the revision bump was not checked"
                yield replace(self.warns("", saw, do, NO_ACTION), code=REVISION_UNKNOWN)
            return
        bump = plan.as_restore.cluster.bump_revision
        reached = _reached_by_earlier_runs(plan, inputs, snapshot)
        only_a_journal_knows = reached.revision > max(highest, snapshot)
        if plan.as_restore.cluster.bump_may_grow:
            needed, evidence = self._choose_bump(plan, inputs, answers, snapshot, highest, reached)
            if needed > Cluster.bump_revision:
                bump = max(bump, needed)
                do = "no action needed: the plan does not set spec.cluster.bumpRevision, so runbook chooses the bump"
                saw = f"{evidence}, so the revision bump grows to {bump}"
                yield self.warns("", saw, do, {**NO_ACTION, GROWN: bump})
                return
        restored = snapshot + bump
        on_disks = _highest_revision_on_disks(plan)
        current = max(revisions.values(), default=None)
        copies = (*plan.as_restore.newer_copies, *plan.as_restore.older_copies)
        furthest_copy = max(copies, key=lambda copy: copy.revision, default=None)
        if bump == 0:
            do = "set spec.cluster.bumpRevision: 1000000000 in the plan"
            saw = "the plan has no revision bump: existing watches and informers will not notice the restore"
            yield self.warns("", saw, do)
        elif only_a_journal_knows and highest < restored <= reached.revision + HEADROOM:
            yield self._judge_overtaken_bump(snapshot, restored, reached, is_total_loss=highest < snapshot)
        elif furthest_copy and (current or 0) < restored <= furthest_copy.revision:
            yield self._judge_bump_below_copy(snapshot, restored, furthest_copy)
        elif on_disks and restored >= max(snapshot, on_disks, *revisions.values()) + MARGIN // 2:
            yield self.ok("", f"the restored revision will be {restored}, far above the data on the members' disks")
        elif current is None or current < snapshot:
            if restored >= unreachable_revision(time.time()) - REVISIONS_PER_HOUR:
                yield self._judge_bump_from_clock(plan, snapshot)
            else:
                yield self._judge_without_revision(snapshot, restored, current, unreachable_revision(time.time()))
        elif restored > current:
            saw = (
                f"the restored revision will be {snapshot} + {bump} = {restored}, above the current revision {current}"
            )
            yield self.ok("", saw)
        else:
            where = listed(f"{host} {revision}" for host, revision in revisions.items())
            saw = (
                f"the restored revision would be {snapshot} + {bump} = {restored}, which is not above the current "
                f"revision {current} ({where})"
            )
            yield self.blocks(
                "", saw, f"in the plan, set spec.cluster.bumpRevision: {sufficient_bump(current, snapshot)}"
            )

    def _choose_bump(
        self, plan: Plan, inputs: RunInputs, answers: Answers, snapshot: int, highest: int, reached: ReachedRevision
    ) -> tuple[int, str]:
        """Return the bump for a plan that names none, and the evidence for it.

        A host only tells which revision clients have seen if it has the snapshot's cluster, and is not behind it.
        """
        on_disks = max(_highest_revision_on_disks(plan), self.examine_result(answers) or 0)
        told_by_hosts = max([on_disks, *_revisions_of_same_cluster(plan, inputs, answers)])
        if told_by_hosts < snapshot:
            copies = (*plan.as_restore.newer_copies, *plan.as_restore.older_copies)
            highest_known = max([snapshot, highest, reached.revision, *(copy.revision for copy in copies)])
            return bump_after_total_loss(highest_known, snapshot), "no host can tell which revision clients have seen"
        if reached.revision > highest:
            return default_bump(reached.revision + MARGIN // 2, snapshot), str(reached)
        return default_bump(highest, snapshot), f"the cluster has reached revision {highest}"

    def _judge_overtaken_bump(
        self, snapshot: int, restored: int, reached: ReachedRevision, *, is_total_loss: bool
    ) -> Finding:
        """Judge a number in the plan that does not clear an earlier run's revisions.

        A cluster that has data below them was set back by other means, so its clients may have started anew.
        """
        saw = (
            f"{reached}; if clients have seen that data, the restored revision {restored} is too low, "
            "and their watches will receive no events"
        )
        higher = sufficient_bump(reached.revision, snapshot)
        do = f"in the plan, remove spec.cluster.bumpRevision, or set spec.cluster.bumpRevision: {higher}"
        report = self.blocks if is_total_loss and reached.is_exact else self.warns
        return report("", saw, do)

    def _judge_bump_below_copy(self, snapshot: int, restored: int, copy: NewerCopy) -> Finding:
        """Judge a bump that does not clear the revision of a copy which the plan names."""
        saw = (
            f"{copy.source} has reached revision {copy.revision}; if clients have seen its data, the restored "
            f"revision {restored} is too low, and their watches stay silent"
        )
        do = f"in the plan, set spec.cluster.bumpRevision: {sufficient_bump(copy.revision, snapshot)}"
        return self.warns("", saw, do)

    def _judge_bump_from_clock(self, plan: Plan, snapshot: int) -> Finding:
        """Judge a bump that only another restore of this kind can have overtaken."""
        bump = plan.as_restore.cluster.bump_revision
        restored = snapshot + bump
        clock = unreachable_revision(time.time())
        copies = (*plan.as_restore.newer_copies, *plan.as_restore.older_copies)
        known = max([snapshot, *(copy.revision for copy in copies)])
        if known >= clock:
            return self._judge_cluster_ahead_of_clock(snapshot, restored, known)
        if restored > clock + _REVISIONS_PER_DAY:
            saw = (
                f"the restored revision {restored} is far above the one that runbook derives from the clock, "
                "so the bump that runbook chooses after a future loss of all etcd data could be too small"
            )
            do = "unless clients have seen such revisions, or triage chose this bump, set spec.cluster.bumpRevision: "
            return self.warns("", saw, f"{do}{round_up_bump(clock - snapshot)}")
        saw = f"the restored revision {restored} is above any that the cluster can have reached"
        return self.ok("", f"{saw}, unless an earlier restore has used this bump or a higher one")

    def _judge_cluster_ahead_of_clock(self, snapshot: int, restored: int, known: int) -> Finding:
        """Judge the bump of a cluster that an earlier bump has put beyond :func:`unreachable_revision`."""
        saw = (
            f"the cluster's last revision is unknown, but a copy has reached {known}; "
            f"if clients have seen a revision above {restored}, their watches will receive no events"
        )
        if restored < known + MARGIN // 2:
            return self.warns(
                "", saw, f"in the plan, set spec.cluster.bumpRevision: {sufficient_bump(known, snapshot)}"
            )
        do = (
            f"no action needed, unless the cluster was restored after revision {known}, "
            f"or has made {restored - known} revisions since then; in that case, "
            "raise spec.cluster.bumpRevision by those bumps and revisions"
        )
        return self.warns("", saw, do, rank=Rank.MINOR)

    def _judge_without_revision(self, snapshot: int, restored: int, current: int | None, safe_revision: int) -> Finding:
        """Judge without a usable revision: no etcd answers, or etcd started empty after the data was lost."""
        why = "no host reports etcd's current revision"
        if current is not None:
            why = (
                f"etcd is at revision {current}, below the snapshot's revision {snapshot}, so etcd's data is new, or "
                "was restored after the snapshot"
            )
        saw = f"{why}; if clients have seen a revision above {restored}, their watches will receive no events"
        do = (
            "no action needed, unless the cluster was restored after this snapshot was taken, "
            f"or has made {restored - snapshot} revisions since then; in that case, set spec.cluster.bumpRevision: "
            f"{safe_revision - snapshot}"
        )
        has_margin = restored >= snapshot + MARGIN // 2
        return self.warns("", saw, do, rank=Rank.MINOR if has_margin else Rank.UNRANKED)


def _revisions_of_same_cluster(plan: Plan, inputs: RunInputs, answers: Answers) -> list[int]:
    """Return the revisions of the running members, except those of an empty cluster or of another one."""
    statuses = member_statuses(answers)
    if not statuses:
        return []
    content = snapshot_content.read_snapshot_content(plan, inputs)
    foreign = set() if isinstance(content, UnreadSnapshot) else find_foreign_members(answers, content)
    revisions = [status.revision for node, status in statuses.items() if node not in foreign]
    return [revision for revision in revisions if revision <= MAX_REVISION]


def _known_snapshot_revision(inputs: RunInputs) -> int | None:
    """Return the revision of the approved snapshot, whose source may have been overwritten since."""
    return inputs.earlier_look.snapshot_revision if inputs.earlier_look else None


def _reached_by_earlier_runs(plan: Plan, inputs: RunInputs, snapshot: int) -> ReachedRevision:
    """Return the highest revision at which another run on this machine has found or started the cluster.

    If a journal lacks it, the run's bump is added to what the cluster had reached, unless the snapshot is newer.
    """
    if inputs.earlier_look and inputs.earlier_look.is_data_unchanged:
        return ReachedRevision()
    restores = [restore for restore in list_earlier_restores(plan.name, plan.members) if restore.run != inputs.run]
    if not restores:
        return ReachedRevision()
    content = snapshot_content.read_snapshot_content(plan, inputs)
    uid = "" if isinstance(content, UnreadSnapshot) else content.identity.uid
    taken = 0.0 if isinstance(content, UnreadSnapshot) else content.renewed
    highest = ReachedRevision()
    for restore in restores:
        if uid and restore.cluster_uid and uid != restore.cluster_uid:
            continue
        is_from_the_clock = restore.bump > unreachable_revision(restore.outage) // 2
        if restore.revision:
            revision = restore.revision
        elif taken > restore.outage or (is_from_the_clock and snapshot > restore.bump):
            revision = restore.bump
        elif is_from_the_clock:  # it spans all earlier bumps
            revision = snapshot + restore.bump
        else:
            revision = max(snapshot, highest.revision) + restore.bump
        if revision > highest.revision:
            highest = ReachedRevision(restore.run, revision, is_exact=bool(restore.revision))
    return highest


def _highest_revision_on_disks(plan: Plan) -> int:
    """Return the highest revision on the members' disks, if the snapshot was built from their logs; else 0.

    A copy of a data directory does not show how far the cluster has got since. A log may go beyond its database, but
    not by the half of :data:`MARGIN` that the caller adds.
    """
    recovery = plan.as_restore.snapshot.recovery
    if not (recovery and plan.as_restore.snapshot.recovery_report) or recovery.reads_copy:
        return 0
    notes = plan.as_restore.snapshot.recovery_report.notes
    note_ids = {note["id"] for note in notes}
    if BUILT_EARLIER in note_ids or not note_ids & {"disk", "log"}:
        return 0
    return max(int(note["data"].get(name) or 0) for note in notes for name in ("revision", "last"))


def _snapshot_revision_on_host(plan: Plan, answers: Answers) -> int | None:
    for _, (status,) in hosts_that_answered(answers, plan.members):
        if status.ok:
            try:
                return etcd.parse_snapshot_status(status.out).revision
            except untrusted.ParseError:
                return None
    return None
