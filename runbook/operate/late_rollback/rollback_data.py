"""The data that a rollback restores: choose its host and the end of its log, and determine the revision above all."""

import contextlib
from collections.abc import Mapping
from dataclasses import replace
from typing import NoReturn

from runbook.base.errors import Halted, NextStep, Refused
from runbook.base.typed_command import Changes
from runbook.base.untrusted import ParseError
from runbook.engine.operation import CannotPrepareRollback
from runbook.engine.run_handle import RunHandle
from runbook.hosts.programs import etcd
from runbook.operate.advice import run_commands
from runbook.operate.late_rollback import rollback_source
from runbook.plan.events import Event
from runbook.plan.generation import (
    FIRST_GENERATION,
    MAX_REVISION,
    OLD_DATA,
    REVISION_MARGIN,
    GenerationOptions,
    round_up_bump,
)
from runbook.plan.states import FINISHED
from runbook.plan.step import Effect, Step, Target
from runbook.restore import set_aside_data
from runbook.snapshots.etcd_files.wal import summary as wal
from runbook.snapshots.etcd_files.wal.writes import UncertainEntries
from runbook.snapshots.members.recovery.raft_order import Election
from runbook.snapshots.members.remote_reader import Unanswered, Unreadable


class RollbackData:
    """Finds out what the steps of a rollback's generation need to know."""

    def __init__(self, active_run: RunHandle, options: GenerationOptions) -> None:
        self.active_run = active_run
        self.options = options

    def prepare_for(self, step: Step) -> None:
        """Journal what this step needs, unless that is known. Raises CannotPrepareRollback, Halted."""
        active_run = self.active_run
        if step in active_run.procedure.once_per_run_steps:
            return
        source = active_run.generation.source_host
        if source in active_run.history.absent and not self._is_snapshot_staged():
            raise CannotPrepareRollback(
                "the host with the snapshot is absent",
                f"{source} does not answer, but the rollback was to use its copy of the "
                f"{active_run.generation.incoming_data} data; "
                "start the rollback again: it will use another host's copy",
                self._first_command(),
            )
        if not active_run.generation.source_host:
            self._choose_and_record_source()
        if Effect.MAKES_SNAPSHOT not in step.effects and not active_run.generation.sha256:
            self._record_snapshot_and_bump()

    def _is_snapshot_staged(self) -> bool:
        """True if every host has the snapshot, so that the host that made it is not needed any more."""
        return all(
            runner.state in FINISHED
            for runner in self.active_run.steps
            if Effect.STAGES_SNAPSHOT in runner.step.effects
        )

    def _choose_and_record_source(self) -> None:
        """Choose the host with the best copy of the set-aside data, and the end of its log; journal both."""
        active_run = self.active_run
        try:
            with rollback_source.read_set_aside_data(active_run.hosts, active_run.executor.members) as set_aside:
                set_aside.exclude_other_clusters(self._expected_cluster_id())
                source = self._elect_source(set_aside)
        except OSError as error:
            raise CannotPrepareRollback(
                "no room on this machine", f"the write-ahead logs could not be copied: {error}"
            ) from error
        disk = source.disk
        election = source.election
        if not (log := disk.log):
            raise AssertionError("a source has a log")
        if not election.complete:
            committed_index = min(log.last_index, max(disk.applied, election.committed))
            log = self._resolve_uncertain_entries(disk.name, log, committed_index, election)
        cut = set_aside_data.build_log_cut(log, disk.position, gently=bool(self._read_running_revisions()))
        fields = {"source": disk.name, "cut": cut}
        active_run.journal.append(
            Event.SOURCE,
            fields | {"passed_over": set_aside.find_passed_over_hosts(source), "unverified": source.unverified_reason},
        )
        active_run.rebind()

    def _elect_source(self, set_aside: rollback_source.SetAsideData) -> rollback_source.RollbackSource:
        """Hold the election, and journal each host's figures. Raises CannotPrepareRollback, Halted."""
        active_run = self.active_run
        data_label = active_run.generation.incoming_data
        requested_host = self.options.source_host or active_run.generation.requested_source
        if self.options.accept_older and not requested_host and not set_aside.hosts_with_data:
            requested_host = next(iter(set_aside.wiped_hosts), "")
        source = None
        refusal_reference = ""
        try:
            source = set_aside.choose_source(requested_host)
        except Refused as error:
            refusal_reference = error.reference
        silent_reasons = {
            disk.name: disk.read_error or "it does not answer" for disk in set_aside.disks if disk.is_host_silent
        }
        may_be_elsewhere = silent_reasons or active_run.history.absent
        has_only_empty_cluster = set_aside.wiped_hosts and not set_aside.hosts_with_data
        restorable = bool(source or may_be_elsewhere or set_aside.usable_hosts or has_only_empty_cluster)
        active_run.journal.append(
            Event.ELECTION,
            {"figures": set_aside.describe_hosts(), "with_data": set_aside.hosts_with_data, "restorable": restorable},
        )
        if silent_reasons and not (source and (requested_host or source.election.complete)):
            self._raise_hosts_silent(silent_reasons, f"the {data_label} data could not be read on every host")
        if not source:
            self._raise_no_source(set_aside, requested_host, disagree=refusal_reference == "members-disagree")
        return source

    def _raise_no_source(
        self, set_aside: rollback_source.SetAsideData, requested_host: str, *, disagree: bool
    ) -> NoReturn:
        """Raises CannotPrepareRollback with each host's figures, and the choices that are left."""
        data_label = self.active_run.generation.incoming_data
        host_lines = "".join(f"\n  {name}: {description}" for name, description in set_aside.describe_hosts().items())
        rollback_command = self._first_command()
        choices = [
            NextStep(f"{rollback_command} --from {name}", f"restores the {data_label} data of {name}")
            for name in set_aside.usable_hosts
        ]
        if not choices:
            choices = [
                NextStep(f"runbook status {self.active_run.inputs.run}", "shows how to continue with the current data")
            ]
        if disagree:
            message = f"the hosts' {data_label} data differs, and nothing shows which is right:{host_lines}"
            raise CannotPrepareRollback("the hosts have different data", message, *choices)
        if set_aside.wiped_hosts and not set_aside.hosts_with_data:
            choices = [NextStep(f"{rollback_command} --accept-older", "restores that empty cluster anyway")]
            raise CannotPrepareRollback(
                "no data to restore", f"the only {data_label} data is a new, empty cluster:{host_lines}", *choices
            )
        on_host = f" on {requested_host}" if requested_host else ""
        raise CannotPrepareRollback(
            "no data to restore", f"no {data_label} data was found{on_host} that can be restored:{host_lines}", *choices
        )

    def _raise_hosts_silent(self, silent_reasons: Mapping[str, str], headline: str) -> NoReturn:
        """Halt the run and raise Halted, because these hosts do not answer.

        They may have data that no other host has.
        """
        active_run = self.active_run
        message = f"{headline}: {'; '.join(f'{host}: {reason}' for host, reason in silent_reasons.items())}"
        active_run.halt("", message)
        raise Halted(f"halted: {message}", reference="host-silent", **active_run.describe_situation())

    def _expected_cluster_id(self) -> int:
        """The ID of the cluster to restore, if this run created it; 0 if it is older than the run."""
        active_run = self.active_run
        history = active_run.history
        earlier_generations = [
            ended.generation
            for ended in history.earlier_generations
            if ended.generation.data_to_restore == active_run.generation.data_to_restore
        ]
        if not earlier_generations:
            return 0
        plan = active_run.approved_plan
        generation = earlier_generations[-1]
        token = generation.token if generation.is_rollback else _original_restore_target(active_run).cluster_token
        return etcd.cluster_id(etcd.member_ids({node.name: node.peer_urls for node in plan.members}, token).values())

    def _resolve_uncertain_entries(
        self, winner: str, log: wal.Log, committed_index: int, election: Election
    ) -> wal.Log:
        """Return the log with or without the entries above ``committed_index``, which may have been acknowledged.

        Entries that only the other hosts had are lost, so the responder must decide in any case.
        """
        active_run = self.active_run
        wal_dir = next(
            set_aside_data.set_aside_wal_dir(target) for target in active_run.executor.members if target.name == winner
        )
        if self.options.keep_uncertain is None:
            self._raise_decision_needed(winner, wal_dir, range(committed_index + 1, log.last_index + 1), election)
        if self.options.keep_uncertain or committed_index == log.last_index:
            return log
        try:
            return rollback_source.scan_host_log(active_run.hosts, winner, wal_dir, last_index=committed_index)
        except Unanswered as error:
            self._raise_hosts_silent(
                {winner: str(error)},
                f"the write-ahead log of the {active_run.generation.incoming_data} data could not be read",
            )
        except Unreadable as error:
            raise CannotPrepareRollback(
                "the log cannot be read",
                f"the write-ahead log of the {active_run.generation.incoming_data} data "
                f"on {winner} cannot be read: {error}",
            ) from error

    def _raise_decision_needed(self, winner: str, wal_dir: str, entries: range, election: Election) -> NoReturn:
        """Raises CannotPrepareRollback, because the log may lack writes. ``entries`` are the uncertain ones."""
        active_run = self.active_run
        reason = "no majority of the members has an intact write-ahead log of this history"
        if election.best != election.winner:
            reason = f"the log of {election.best} is newer than that of {winner}"
        last = entries.stop - 1
        lines = [f"{reason}:"]
        lines += [f"  {name}: {description}" for name, description in active_run.history.election_figures.items()]
        lines.append(f"The log of {winner} ends at entry {last}. Acknowledged writes that it does not have are lost.")
        if not entries:
            raise CannotPrepareRollback(
                "acknowledged writes may be missing",
                "\n".join(lines),
                self._advise_option(
                    {"--keep-uncertain": True}, f"accepts that, and restores the whole log of {winner}"
                ),
            )

        uncertain = UncertainEntries()
        with contextlib.suppress(Unreadable):
            log = rollback_source.scan_host_log(active_run.hosts, winner, wal_dir, committed_index=entries.start - 1)
            uncertain = log.uncertain
        lines.append(
            f"Its entries {entries.start} to {last} may or may not have been acknowledged to clients. They contain "
            "these writes:"
        )
        lines += [f"  entry {write.index}: {write.verb} {write.key}" for write in uncertain.writes]
        if uncertain.writing > len(uncertain.writes):
            lines.append(f"  and more: {uncertain.writing} of these entries contain writes")
        raise CannotPrepareRollback(
            "it is uncertain which entries were acknowledged",
            "\n".join(lines),
            self._advise_option(
                {"--keep-uncertain": True},
                "keeps the uncertain entries: a write that was reported to its client as failed may take effect",
            ),
            self._advise_option(
                {"--drop-uncertain": True},
                "drops the uncertain entries: a write that was reported to its client as successful may be lost",
            ),
        )

    def _record_snapshot_and_bump(self) -> None:
        """Journal the snapshot's SHA-256, revision, and the bump that lifts it above all revisions seen by clients."""
        active_run = self.active_run
        source_host = active_run.generation.source_host
        source_target = next(target for target in active_run.executor.members if target.name == source_host)
        stats_command = active_run.procedure.snapshot_stats(source_target)
        answer = active_run.hosts.ask({source_host: [stats_command]})[source_host][0]
        if answer.unknown:
            self._raise_hosts_silent(
                {source_target.name: answer.tail()},
                f"the snapshot of the {active_run.generation.incoming_data} data could not be read",
            )
        try:
            snapshot = set_aside_data.parse_snapshot_stats(answer)
        except ParseError as error:
            raise CannotPrepareRollback(
                "the revision of the snapshot is unknown",
                f"the revision of the snapshot on {source_target.name} is unknown: {error}",
            ) from error
        restored_revision = self._read_restored_revision()
        self._require_not_older_than_snapshot(snapshot.revision, restored_revision)
        required_revision = self._find_revision_ceiling(restored_revision) + REVISION_MARGIN
        bump = max(REVISION_MARGIN, round_up_bump(required_revision - snapshot.revision))
        fields = {
            "sha256": snapshot.sha256,
            "revision": snapshot.revision,
            "bump": bump,
            "token": active_run.generation.token,
        }
        active_run.journal.append(Event.GENERATION, fields)
        active_run.rebind()

    def _read_restored_revision(self) -> int:
        """The revision of the data in place when this run put it there; 0 if no host knows."""
        active_run = self.active_run
        previous_generation = active_run.history.before_generation.generation
        bump = active_run.approved_plan.as_restore.cluster.bump_revision
        return set_aside_data.read_restored_revision(
            active_run.hosts, active_run.executor.members, previous_generation, bump
        )

    def _require_not_older_than_snapshot(self, old_revision: int, restored_revision: int) -> None:
        """Raises CannotPrepareRollback if the old data is older than the snapshot that was restored.

        After a total loss, the kubelet starts a new, empty etcd. Its data is then the old data, and going back to it
        would lose everything.
        """
        active_run = self.active_run
        snapshot_revision = restored_revision - active_run.approved_plan.as_restore.cluster.bump_revision
        if (
            active_run.generation.data_to_restore != OLD_DATA
            or self.options.accept_older
            or active_run.history.before_generation.generation.is_rollback
            or old_revision >= snapshot_revision
        ):
            return
        reason = "the old data belongs to a new, empty cluster"
        if (
            active_run.generation.source_host
            in active_run.history.wanted_back[active_run.generation.base_number].with_data
        ):
            reason = (
                f"{active_run.generation.source_host} was behind the member from which the snapshot was taken, or had "
                "diverged"
            )
        raise CannotPrepareRollback(
            "the old data is older than the snapshot",
            f"the old data ends at revision {old_revision}, "
            f"but the restored snapshot is newer (revision {snapshot_revision}): {reason}"
            + "".join(
                f"\n  {name}: {description}" for name, description in active_run.history.election_figures.items()
            ),
            self._advise_option({"--accept-older": True}, "restores the old data anyway"),
        )

    def _find_revision_ceiling(self, restored_revision: int) -> int:
        """Return a revision that the data in place has not passed. Raises CannotPrepareRollback if no host knows one.

        A running etcd reports its revision. Otherwise, the log limits the number of entries since this run put the data
        in place, and each entry raises the revision by at most one.
        """
        active_run = self.active_run
        revisions = self._read_running_revisions()
        stopped_members = [target for target in active_run.executor.members if target.name not in revisions]
        members_to_scan = stopped_members if restored_revision else []
        ceilings = {}
        silent_reasons = {}
        for target in members_to_scan:
            try:
                log = rollback_source.scan_host_log(
                    active_run.hosts, target.name, set_aside_data.current_wal_dir(target)
                )
                ceilings[target.name] = wal.highest_revision(log, restored_revision)
            except Unreadable as error:
                if isinstance(error, Unanswered):
                    silent_reasons[target.name] = str(error)
        revisions |= {
            name: ceiling for name, ceiling in ceilings.items() if ceiling is not None and ceiling <= MAX_REVISION
        }
        # A majority has every revision that clients have seen, so at least one of this many hosts has it.
        member_count = len(active_run.plan.members)
        hosts_needed = member_count - member_count // 2
        if not self.options.above_revision and len(revisions) < hosts_needed:
            if silent_reasons:
                self._raise_hosts_silent(silent_reasons, "the current revision of the cluster could not be read")
            unknown_hosts = [target.name for target in active_run.executor.members if target.name not in revisions]
            raise CannotPrepareRollback(
                "the current revision is unknown",
                f"the current revision of the cluster is unknown: it cannot be read from etcd or its write-ahead log "
                f"on {', '.join(unknown_hosts)}",
                self._advise_option(
                    {"--above": "REVISION"},
                    "REVISION: higher than any revision that a client may have seen",
                ),
            )
        return max([*revisions.values(), self.options.above_revision])

    def _read_running_revisions(self) -> dict[str, int]:
        active_run = self.active_run
        return set_aside_data.read_running_revisions(
            active_run.hosts, active_run.executor.members, active_run.procedure.etcd_status
        )

    def _advise_option(self, option: Changes, note: str) -> NextStep:
        """Return the rollback command with one more decision, besides those that the user has typed."""
        return self._first_command().with_typed_options().replacing(option, note)

    def _first_command(self) -> NextStep:
        """Return the command that begins this rollback."""
        history = self.active_run.history.before_generation
        return NextStep(run_commands.rollback_command(history, self.active_run.inputs.run).command)


def _original_restore_target(active_run: RunHandle) -> Target:
    """Return the first member as a target of the original restore. Any member would do."""
    return Target(
        active_run.approved_plan,
        replace(active_run.inputs, generation=FIRST_GENERATION),
        active_run.approved_plan.members[0],
    )
