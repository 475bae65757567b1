"""Report what a restore would lose: the snapshot's age, and all objects created, changed or deleted since.

The keys of the cluster's newest running member are compared with those of the snapshot, whatever its history. The
cluster goes on writing, so ``runbook.operate.wrap_up.loss_count`` counts again afterwards.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import Any, NamedTuple

from runbook.base.text import duration, listed, plural, rfc3339
from runbook.hosts.programs import identity
from runbook.plan import check_ids
from runbook.plan.check import Answers
from runbook.plan.finding import SALVAGED_SOURCE, Finding, Rank, Severity
from runbook.plan.generation import BUMP_UNIT
from runbook.plan.observations import LossFigures
from runbook.plan.plan import Node, Plan
from runbook.plan.recovery_report import Note, RecoveryReport
from runbook.plan.stakes import CHANGED_NODES, Stakes
from runbook.restore.checks.hazard_findings import warn_of_hazard
from runbook.restore.checks.preflight import running_keys
from runbook.restore.checks.preflight.running_keys import KEY_LISTING, RunningKeys, parse_live_keys
from runbook.restore.checks.preflight.snapshot_content import ContentCheck
from runbook.snapshots.comparison.changes import VERBS, Changes, compare
from runbook.snapshots.comparison.count import SALVAGED
from runbook.snapshots.comparison.hazards import HAZARDS, JOBS_RUN_AGAIN
from runbook.snapshots.comparison.stamps import Stamps, continues, share_a_write, stamps_of
from runbook.snapshots.comparison.summary import (
    count_and_name,
    describe_by_kind,
    describe_effects,
    first_names,
    has_lost_writes,
    select_counts,
    summarize,
)
from runbook.snapshots.etcd_files.format import outside_keys
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.etcd_files.wal.summary import LogTail
from runbook.snapshots.etcd_files.wal.writes import printable_key
from runbook.snapshots.members.recovery.raft_order import Standing
from runbook.snapshots.sources import newer_copies
from runbook.snapshots.sources.newer_places import rank_source_warning
from runbook.snapshots.sources.snapshot_time import file_date, find_snapshot_time
from runbook.snapshots.stores.sidecar import is_name


class _RunningMember(NamedTuple):
    node: Node
    data: RunningKeys


RunningMembers = Sequence[_RunningMember]
"""The members that have listed keys, the highest revision first."""
SAVE_FIRST = (
    "save the new or changed objects that you need (kubectl get KIND -A -o yaml); "
    "if kubectl fails, `runbook triage` says why"
)
TRIAGE_FIRST = "before you restore, run `runbook triage`: a disk may have newer data than the snapshot"
_DIVERGED = "writes that are only in the diverged data on {}"


@dataclass(frozen=True)
class _RestoredData:
    """The restored data and its time, in seconds since 1970; 0 if unknown. ``dated``: that is only the file's date.

    ``compared_with`` is the node whose running etcd gave the changes since. ``foreign`` are those that
    serve an empty cluster, or another one.
    """

    description: str
    timestamp: float
    dated: bool = False
    compared_with: str = ""
    foreign: tuple[str, ...] = ()
    stakes: Stakes | None = None

    def data(self, why: str | None = None) -> dict[str, Any]:
        stamp = datetime.fromtimestamp(self.timestamp, UTC).isoformat(timespec="seconds") if self.timestamp else ""
        return LossFigures(stamp, self.dated, self.compared_with, self.foreign, why=why).as_data()


class WhatIsLost(ContentCheck, id=check_ids.WHAT_IS_LOST):
    """Writes since the snapshot, which a restore loses."""

    rank = Rank.DATA
    reads_data = True
    advice = "Ask `runbook triage` for an option that loses less, or save the new objects first."
    severity = Severity.WARNS
    collectors = (KEY_LISTING,)

    def judge_content(self, plan: Plan, content: Content, answers: Answers, now: float) -> Iterator[Finding]:
        """Report what the restore loses. This only warns: the responder decides which losses are acceptable.

        The first finding has the :class:`LossFigures`. Each hazard has a finding of its own.
        """
        listings = [
            (node, parse_live_keys(listing.keys, listing.identity)) for node, listing in KEY_LISTING.of(answers).items()
        ]
        running = {node.name: member for node, member in listings if member and member.revision}
        revisions = running_keys.revisions_at_stake(list(running.values()))
        findings = list(self._describe_loss(plan, content, listings, now))
        if compared_with := LossFigures.first_among(findings).compared_with:
            # Another member's revision may be higher, but of another history.
            revisions = replace(revisions, revision=running[compared_with].revision)
        for finding in findings:
            yield replace(finding, stakes=revisions.merged_with(finding.stakes or Stakes()))

    def _describe_loss(
        self, plan: Plan, content: Content, listings: Sequence[tuple[Node, RunningKeys | None]], now: float
    ) -> Iterator[Finding]:
        snapshot = plan.as_restore.snapshot
        copies = newer_copies.list_for_plan(plan.as_restore)
        running = [_RunningMember(node, data) for node, data in listings if data and data.revision]
        running.sort(key=lambda member: member.data.revision, reverse=True)
        elsewhere = newer_copies.describe_writes(copies)
        if snapshot.recovery_report and snapshot.is_salvaged:
            yield from self._judge_salvaged_data(
                snapshot.recovery_report.notes, content, next(iter(running), None), now
            )
        elif report := snapshot.recovery_report:
            yield from self._judge_recovered_data(plan, report, content, running, now, elsewhere)
            if running:
                yield from self._warn_if_histories_are_united(plan, report.notes)
        elif listings:
            silence = next((data.why for _, data in listings if data), "no etcd answers")
            yield from self._judge_snapshot_file(
                plan, content, running, _date_snapshot_file(plan, content, now), silence, elsewhere
            )
        if copies:
            saw = f"the restored data lacks writes that are in {newer_copies.describe(copies)}"
            yield self.warns("", saw, newer_copies.advise(copies), {"newer_copies": copies}, rank=Rank.NEWER_DATA)
        if older := newer_copies.list_older_for_plan(plan.as_restore):
            saw = f"the restored data lacks the writes of an older history, which are in {newer_copies.describe(older)}"
            yield self.warns("", saw, "keep that copy if you may need those writes", {"older_copies": older})

    def _judge_snapshot_file(
        self, plan: Plan, content: Content, running: RunningMembers, source: _RestoredData, silence: str, elsewhere: str
    ) -> Iterator[Finding]:
        """Count on the newest member of the snapshot's cluster. ``silence`` says why none is ``running``."""
        foreign = {node.name: why for node, data in running if (why := running_keys.find_mismatch(data, content))}
        source = replace(source, foreign=tuple(foreign))
        if of_same_cluster := [member for member in running if member.node.name not in foreign]:
            newest = of_same_cluster[0]
            yield from self._compare_with_member(
                newest,
                content,
                stamps_of(content),
                source,
                _describe_unseen_writes(plan, of_same_cluster),
                elsewhere,
            )
            return
        source = replace(source, stakes=_uncompared_stakes([member for _, member in running]))
        mismatches = "; ".join(
            f"etcd on {name} holds {identity.describe_mismatch(why)}" for name, why in foreign.items()
        )
        yield from self._report_without_counts(content, source, mismatches or silence, _advise_without_counts(plan))

    def _judge_salvaged_data(
        self, notes: Sequence[Note], content: Content, serving: _RunningMember | None, now: float
    ) -> Iterator[Finding]:
        """Report the loss for salvaged data. There are no counts, because a zero would claim more than is known."""
        source = _date_built_snapshot({}, content, now)
        data = {**source.data(why=SALVAGED), **SALVAGED_SOURCE}
        yield self.warns(
            "",
            f"{source.description}; {SALVAGED}",
            "if you have a backup, first compare it with the salvaged data",
            data,
        )
        yield from self._warn_of_unfinished_jobs(content)
        if serving:
            saw = f"etcd on {serving.node.name} answers; any data there that is not in the salvaged data will be lost"
            yield self.warns("", saw, SAVE_FIRST, {"beside": serving.node.name}, rank=Rank.NEWER_DATA)
        for note in notes:
            note_data = {"note": note["id"], **note["data"]}
            yield self.warns("", note["saw"], note["do"], note_data, rank=rank_source_warning(note_data))

    def _judge_recovered_data(
        self, plan: Plan, report: RecoveryReport, content: Content, running: RunningMembers, now: float, elsewhere: str
    ) -> Iterator[Finding]:
        """Report what the log showed, or else a running member that has taken more writes since: never both."""
        notes = report.notes
        data_by_note = {note["id"]: note["data"] for note in notes}
        source = _date_built_snapshot(data_by_note, content, now)
        restored = stamps_of(content) if running else {}
        candidates = [member for member in running if _may_be_replaced_cluster(member, notes, content)]
        comparable = [member for member in candidates if _has_same_history(member.data, restored, content)]
        # After an earlier restore, the log is of a history that the cluster has left. Its changes are not what is lost.
        has_left_history = not comparable
        if has_left_history:
            comparable = [member for member in candidates if _is_comparable(member.data, restored)]
        compared = {member.node.name for member in comparable}
        apart = {node.name: data for node, data in running if node.name not in compared}
        serving = next(iter(comparable), None)
        unseen = _describe_unseen_writes(plan, comparable) if serving else ""
        last_revision = data_by_note.get("window", {}).get("last", content.revision)
        has_written_since = serving and (has_left_history or serving.data.revision > last_revision)
        rivals = listed(name for name, standing in _disk_standings(notes).items() if standing == Standing.OTHER)
        diverged = _DIVERGED.format(rivals) if rivals else ""
        if serving and has_written_since and serving.data.is_complete:
            if "disk" in data_by_note and "window" not in data_by_note and not has_left_history:
                source = replace(source, stakes=Stakes(outdated_by=serving.node.name))
            yield from self._compare_with_member(serving, content, restored, source, unseen, diverged, elsewhere)
        elif _is_from_copy(plan, report) and not serving and "window" not in data_by_note:
            why = "the source is a copy of a data directory, and no etcd with the same history answers"
            yield from self._report_without_counts(content, source, why, _advise_without_counts(plan))
        else:
            is_confirmed_by_etcd = bool(serving and serving.data.is_complete and not unseen)
            is_replaced_data = _is_log_of_replaced_data(plan, report)
            uncounted = ""
            if has_written_since:
                uncounted = "the writes since the log was read"
            elif not (report.complete and (is_replaced_data or is_confirmed_by_etcd)):
                uncounted = "any writes after the end of the replayed log"
            elif serving and not is_replaced_data:
                source = replace(source, compared_with=serving.node.name)
            summary = data_by_note.get("changes") or {**summarize(Changes()), **report.lost}
            yield from self._report_counts(source, summary, uncounted, diverged, elsewhere)
            if uncounted and not describe_effects(summary):
                yield from self._warn_of_unfinished_jobs(content)
        yield from (self._warn_of_diverged_member(name, data) for name, data in apart.items())
        yield from (self._report_note(note) for note in notes if note["id"] not in ("changes", *VERBS))

    def _warn_of_diverged_member(self, name: str, data: RunningKeys) -> Finding:
        objects = f", {plural(len(data.keys), 'object')}" if data.is_complete else ""
        size = f"revision {data.revision}{objects}"
        saw = f"{name} has its own writes, which the source lacks ({size}); the restore discards those writes"
        do = "if clients wrote data there that you need, save it first"
        warning = self.warns("", saw, do, {"beside": name}, rank=Rank.NEWER_DATA)
        return replace(warning, stakes=_uncompared_stakes([data]))

    def _report_note(self, note: Note) -> Finding:
        data = {"note": note["id"], **note["data"]}
        if note["id"] == "disk":
            data["usable"] = _is_usable(data)
        if not note["do"]:
            return self.ok("", note["saw"], data)
        return self.warns("", note["saw"], note["do"], data, rank=rank_source_warning(data))

    def _warn_if_histories_are_united(self, plan: Plan, notes: Sequence[Note]) -> Iterator[Finding]:
        """Warn if all members already have the history that the plan restores.

        After the plan of one history has run, the plan of another history would succeed too, and would seem to have
        brought its data back.
        """
        recovery = plan.as_restore.snapshot.recovery
        standings = _disk_standings(notes)
        if (
            not (recovery and recovery.force)
            or recovery.until
            or recovery.member_dir
            or recovery.member not in standings
        ):
            return
        if len(standings) > 1 and set(standings.values()) == {Standing.SAME}:
            saw = f"all members have the history of {recovery.member}, so this plan brings no diverged data back"
            do = (
                "if you have already run the plan for the other side of the split brain, do not `finish` that run: "
                f"you can restore the data that it has set aside with member://{recovery.member}?dir=DIRECTORY"
            )
            yield self.warns("", saw, do, {"united": True})

    def _compare_with_member(
        self, member: _RunningMember, content: Content, restored: Stamps, source: _RestoredData, *elsewhere: str
    ) -> Iterator[Finding]:
        node, live = member
        gap = live.revision - content.revision
        has_same_history = _has_same_history(live, restored, content)
        if gap < 0 and (has_same_history or not _is_comparable(live, restored)):
            why = (
                f"etcd on {node.name} is at revision {live.revision}, below the snapshot's {content.revision}: it "
                "started with an empty disk, or is behind, or the snapshot is from another cluster"
            )
            do = "check that the snapshot is from this cluster; `runbook triage` shows whether a disk has newer data"
            yield from self._report_without_counts(content, replace(source, stakes=_uncompared_stakes([live])), why, do)
            return
        if has_same_history:
            distance = f"{plural(gap, 'revision')} before the current one on {node.name}"
            source = replace(source, description=f"{source.description}, {distance}")
        if content.prefix != live.prefix:
            yield from self._report_without_counts(
                content, source, f"objects below {content.prefix} are not listed", SAVE_FIRST
            )
            return
        if not live.is_complete:
            yield from self._report_without_counts(content, source, live.why, SAVE_FIRST)
            return
        unfinished_jobs = {key.encode() for key in content.unfinished_jobs}
        summary = summarize(compare(replaced=live.keys, served=restored, unfinished_jobs=unfinished_jobs))
        why = ""
        is_unknown_member = content.members and live.member not in {member.id for member in content.members}
        # Only a bump keeps two histories from using one revision for different writes.
        is_bumped_fork = gap >= BUMP_UNIT and share_a_write(live.keys, restored)
        if (is_unknown_member or not has_same_history) and not (is_bumped_fork and has_lost_writes(summary)):
            why = (
                f"writes after the snapshot that {node.name} does not have (its etcd was restored, "
                "has started empty, or belongs to another cluster)"
            )
        source = replace(source, compared_with=node.name)
        outside = _describe_outside_keys(live, content) if gap or why else ""
        yield from self._report_counts(source, summary, why, outside, *elsewhere)

    def _report_counts(self, source: _RestoredData, summary: Mapping[str, Any], *uncounted: str) -> Iterator[Finding]:
        """Report the counts of lost changes.

        ``uncounted`` describes what the counts leave out, and is "" for nothing.
        """
        why = ", and ".join(filter(None, uncounted))
        data = {**source.data(), **select_counts(summary), "kinds": summary["kinds"]}
        data |= {"at_least": bool(why), "why": why}
        if counts := describe_by_kind(summary):
            counts += f"; for example: {first_names(summary)}"
            lacking = "Leases, events, changes to existing Nodes" + (f", and {why}" if why else "")
            saw = f"{source.description}; changes since then: {counts}; not counted: {lacking}"
            yield replace(self.warns("", saw, SAVE_FIRST, data), stakes=source.stakes)
        else:
            outcome = f"not counted: {why}" if why else "no object has changed since"
            if summary.get(CHANGED_NODES):
                outcome += "; changes to existing Nodes, such as heartbeats, are not counted"
            yield self.ok("", f"{source.description}; {outcome}", data)
        for hazard_id, objects in summary["named"].items():
            if hazard_id in HAZARDS:  # a kept copy's report may be of a later release
                yield warn_of_hazard(self, HAZARDS[hazard_id], **objects)

    def _report_without_counts(self, content: Content, source: _RestoredData, why: str, do: str) -> Iterator[Finding]:
        saw = f"{source.description}; cannot find out what has changed since then: {why}"
        yield replace(self.warns("", saw, do, source.data(why)), stakes=source.stakes)
        yield from self._warn_of_unfinished_jobs(content)

    def _warn_of_unfinished_jobs(self, content: Content) -> Iterator[Finding]:
        """Warn of the Jobs that had not ended. Without the later changes, any of them may have ended since."""
        if content.unfinished_jobs:
            jobs = count_and_name([key.encode() for key in content.unfinished_jobs])
            yield warn_of_hazard(self, JOBS_RUN_AGAIN, **jobs)


def _is_from_copy(plan: Plan, report: RecoveryReport) -> bool:
    """Return True if the snapshot was built from other files than those which the restore replaces."""
    recovery = plan.as_restore.snapshot.recovery
    is_from_earlier_run = any(note["id"] == "earlier-run" for note in report.notes)
    return is_from_earlier_run or bool(recovery and recovery.reads_copy)


def _is_log_of_replaced_data(plan: Plan, report: RecoveryReport) -> bool:
    """Return True if the replayed log stands for all the data that the restore replaces.

    A log that was applied to a snapshot is that of one member, which may have been behind the others.
    """
    is_one_of_several_logs = len(plan.members) > 1 and any(note["id"] == "log" for note in report.notes)
    return not is_one_of_several_logs and not _is_from_copy(plan, report)


def _advise_without_counts(plan: Plan) -> str:
    needs_no_triage = plan.fresh_hosts or plan.as_restore.was_compared_with_disks  # new machines have no data
    return "check whether you have a newer snapshot" if needs_no_triage else TRIAGE_FIRST


def _uncompared_stakes(members: Sequence[RunningKeys]) -> Stakes:
    """Return stakes with the number of objects, so that the journal has a figure even if the loss was not counted."""
    return Stakes(uncompared=max((len(member.keys) for member in members if member.is_complete), default=None))


def _disk_standings(notes: Sequence[Note]) -> dict[str, str]:
    return {note["data"]["name"]: note["data"].get("standing", "") for note in notes if note["id"] == "disk"}


def _describe_outside_keys(live: RunningKeys, content: Content) -> str:
    """Name the keys that are not compared, although the restore resets them too; "" if neither side has any."""
    prefixes = outside_keys.name_prefixes([*(live.outside or ()), *(start.encode() for start in content.outside)])
    if prefixes:
        return f"keys outside {live.prefix}, such as {listed(map(printable_key, prefixes))}"
    return f"any keys outside {live.prefix}, which etcd did not list" if live.outside is None else ""


def _describe_unseen_writes(plan: Plan, members: RunningMembers) -> str:
    """Say what other members of the cluster may have beyond the first one; "" if nothing."""
    newest, *others = members
    rivals = [
        node.name
        for node, data in others
        if data.is_complete and not continues(newest.data.keys, data.keys, data.revision)
    ]
    if rivals:
        return _DIVERGED.format(listed(rivals))
    if not newest.data.has_leader and len(members) < len(plan.members):
        return f"writes that have not reached {newest.node.name}, which has no leader"
    return ""


def find_time_of_data(plan: Plan, content: Content, now: float) -> float:
    """Return the time of the restored data, as the loss names it, in seconds since 1970; 0 if it is unknown."""
    if report := plan.as_restore.snapshot.recovery_report:
        return _date_built_snapshot({note["id"]: note["data"] for note in report.notes}, content, now).timestamp
    return _date_snapshot_file(plan, content, now).timestamp


def _date_snapshot_file(plan: Plan, content: Content, now: float) -> _RestoredData:
    """Describe when a snapshot file was taken.

    Only runbook's own snapshots have a file date that can be trusted, because a download gives them the date in their
    sidecar.
    """
    latest = file_date(content) if is_name(plan.as_restore.snapshot.name) else now
    timestamp, is_file_date = find_snapshot_time(content, latest)
    evidence = "the file's date, which copying may have changed" if is_file_date else "its Leases"
    return _RestoredData(
        f"the snapshot was taken {_describe_age(timestamp, now, f'according to {evidence}')}", timestamp, is_file_date
    )


def _date_built_snapshot(notes: Mapping[str, Mapping[str, Any]], content: Content, now: float) -> _RestoredData:
    """Return the one time of a snapshot that was built: where its followed log ends, or else its Leases."""
    stored = {} if "window" in notes else notes.get("followed") or notes.get("not-followed") or {}
    if stored.get("end"):
        timestamp = datetime.fromisoformat(stored["end"]).timestamp()
        evidence = "according to the store"
    else:
        timestamp = content.renewed
        evidence = "according to its Leases"
    if not 0 < timestamp < now + 86_400:  # a node's clock may be far off
        return _RestoredData("the age of the restored data is unknown, because no Lease in it shows a usable time", 0)
    return _RestoredData(f"the restored data is from {_describe_age(timestamp, now, evidence)}", timestamp)


def _is_usable(disk: Mapping[str, Any]) -> bool:
    """Return True if a disk's figures show a readable database and a whole log, of the history that is restored."""
    whole_log = disk.get("tail", LogTail.CORRUPT) != LogTail.CORRUPT
    return whole_log and bool(disk.get("revision")) and disk.get("standing") in (Standing.SAME, Standing.BEHIND)


def _may_be_replaced_cluster(member: _RunningMember, notes: Sequence[Note], content: Content) -> bool:
    """Return False if this running member is of another cluster, or has lost the election among the disks."""
    standings = (note["data"].get("standing") for note in notes if note["data"].get("name") == member.node.name)
    if any(standing in (Standing.EMPTY, Standing.OTHER) for standing in standings):
        return False
    return not running_keys.find_mismatch(member.data, content)


def _has_same_history(live: RunningKeys, restored: Stamps, content: Content) -> bool:
    """Return True if the running member's data continues the restored data, or is continued by it."""
    if live.revision >= content.revision:
        return continues(live.keys, restored, content.revision)
    return not live.is_complete or continues(restored, live.keys, live.revision)


def _is_comparable(live: RunningKeys, restored: Stamps) -> bool:
    """Return True if a member of another history has listed all its keys, and has forked from the restored data."""
    return live.is_complete and share_a_write(live.keys, restored)


def _describe_age(timestamp: float, now: float, evidence: str) -> str:
    age = duration(max(0, now - timestamp))
    return f"{age} ago ({rfc3339(datetime.fromtimestamp(timestamp, UTC))}, {evidence})"
