"""Keep a backup that runbook has chosen from replacing newer data on the disks of a cluster without quorum."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace

from runbook.checks.facts.cluster import STATUS
from runbook.checks.preflight.running_cluster import RUNNING_CLUSTER, find_foreign_members, find_serving_members
from runbook.checks.preflight.snapshot_content import ContentCheck, content_in
from runbook.checks.surveyed import ExaminingCheck
from runbook.comparison.summary import describe_by_kind, first_names
from runbook.etcd_files.format.content import Content
from runbook.members.recovery import newer_disk
from runbook.members.recovery.disks import open_host_disks
from runbook.model.check import Answers
from runbook.model.earlier_look import HAD_QUORUM
from runbook.model.finding import OTHER_SOURCES, Finding, Rank
from runbook.model.plan import Plan, Snapshot
from runbook.model.recovery_url import is_choice_left_open, pin_shipped_log
from runbook.model.stakes import ServiceLevel
from runbook.model.step import RunInputs, Target
from runbook.model.transport import Hosts
from runbook.planfile.sources import store_file_url


@dataclass(frozen=True)
class DiskSearch:
    """What the disks have shown. ``failure`` says why they could not all be compared."""

    newer: newer_disk.NewerDisk | None = None
    has_quorum: bool = False
    failure: str = ""


class NewerDisk(ContentCheck, ExaminingCheck[DiskSearch], id="NewerDisk"):
    """No disk has newer data than the backup that runbook chose.

    The disks are copied to your machine only if the cluster has no quorum.
    """

    rank = Rank.NEWER_DATA
    reads_data = True
    always_recorded = True
    needs_download = True
    advice = (
        "Type one of the two commands that the error prints. The first restores the disk's newer data. The second "
        "names the backup, and so says that you accept the loss."
    )
    guards = "a backup could replace newer data that can still be restored"
    collectors = (STATUS, RUNNING_CLUSTER)
    optional_facts = (STATUS.field, RUNNING_CLUSTER.field)
    """If a member does not say that it has a quorum, its disk is read."""

    def applies(self, plan: Plan) -> bool:
        """Apply only if runbook has chosen the backup. A name, a moment and a checksum are a person's choice."""
        snapshot = plan.as_restore.snapshot
        backup = snapshot.base or snapshot
        return snapshot.is_fetched and is_choice_left_open(snapshot.source) and not backup.sha256

    def examine(self, plan: Plan, inputs: RunInputs, answers: Answers, hosts: Hosts) -> DiskSearch:
        """Compare the disks with the backup, unless the backup's cluster has a quorum.

        A quorum of an empty cluster, or of another one, does not count.
        """
        content = content_in(answers)
        if not content or inputs.without_snapshot:
            return DiskSearch()
        foreign = find_foreign_members(answers, content)
        if find_serving_members(answers) - foreign or _was_accepted_while_serving(inputs):
            return DiskSearch(has_quorum=True)
        members = [node for node in RUNNING_CLUSTER.of(answers) if node.name not in inputs.absent]
        if set(members) <= foreign:
            return DiskSearch()
        snapshot = plan.as_restore.snapshot
        backup = newer_disk.ChosenBackup(content, _name_backup(snapshot), snapshot.base_copy or snapshot.path)
        try:
            with open_host_disks([Target(plan, inputs, node) for node in members]) as disks:
                newer = newer_disk.find_newer_disk(disks, backup)
                unanswered = [f"{disk.name}: {disk.read_error}" for disk in disks if disk.is_host_silent]
                return DiskSearch(newer, failure="; ".join(unanswered))
        except OSError as error:
            return DiskSearch(failure=f"this machine: {error.strerror or error}")

    def judge_content(self, plan: Plan, content: Content, answers: Answers, now: float) -> Iterator[Finding]:
        """Block if a disk is newer, and offer both sources. Other checks warn of a disk that cannot be read."""
        search = self.examine_result(answers)
        pinned = _pin_backup(plan.as_restore.snapshot)
        if search.has_quorum:
            yield self.ok("", "the cluster has a quorum, so its disks were not read", HAD_QUORUM)
        elif newer := search.newer:
            saw = (
                f"the disk of {newer.host} has newer data than the backup: it is at revision {newer.revision}, and the "
                f"backup at {content.revision}; changes since the backup: {describe_by_kind(newer.summary)}; "
                f"for example: {first_names(newer.summary)}"
            )
            do = f"restore from {newer.source} to keep these changes, or name the backup to discard them"
            sources = {
                newer.source: "restores the newer data from the disk",
                pinned: "restores the backup, and discards the newer data",
            }
            yield replace(self.blocks("", saw, do), data={OTHER_SOURCES: sources})
        elif search.failure:
            saw = f"it is unknown whether a disk has newer data, because a disk could not be copied ({search.failure})"
            do = "fix that failure, or name the backup"
            sources = {
                plan.as_restore.snapshot.source: "compares the disks again",
                pinned: "restores the backup, and discards any newer data",
            }
            yield replace(self.blocks("", saw, do), data={OTHER_SOURCES: sources})
        else:
            yield self.ok("", "no readable disk continues the backup with later changes to objects")


def _was_accepted_while_serving(inputs: RunInputs) -> bool:
    """Return True if the run or its approved dry run began on a serving cluster.

    Whoever restores a serving cluster accepts the loss of its writes, so its death since then is no reason to refuse.
    """
    was_approved_with_quorum = bool(inputs.content_sha256) and ServiceLevel.DOWN not in inputs.missing_at_preview
    had_quorum = bool(inputs.earlier_look and inputs.earlier_look.had_quorum)
    return was_approved_with_quorum or had_quorum or inputs.was_revived


def _pin_backup(snapshot: Snapshot) -> str:
    """Return the source that names the same backup, with as much of its shipped log as was applied."""
    report = snapshot.recovery_report
    if report and any(note["id"] == "followed" for note in report.notes):
        return pin_shipped_log(snapshot.place_of_backups, report.base, report.revision)
    return _name_backup(snapshot)


def _name_backup(snapshot: Snapshot) -> str:
    """Return the source that names the same backup, without its shipped log."""
    report = snapshot.recovery_report
    return store_file_url(snapshot.place_of_backups, report.base if report else snapshot.name)
