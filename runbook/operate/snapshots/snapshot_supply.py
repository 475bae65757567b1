"""Download a plan's snapshot from a store, decrypt it and verify it before a host needs it.

No plain file is left here: the copy has no name and ends with this process (``snapshots.scratch``). The journal records
the chosen snapshot at the start of a run, so that a later engine, on this machine or another, uses the same one. Keys
and credentials come from this machine's files and environment, and are never written anywhere.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, TextIO

from runbook.base.age_keys import IDENTITY_VARIABLE, NoKey, read_identities
from runbook.base.errors import Halted, NextStep, NotFound, Refused, Unavailable
from runbook.base.packing import READABLE_FORMATS
from runbook.base.references import references
from runbook.base.shell import Script
from runbook.base.text import size, utc
from runbook.etcd_files.format import file_kind
from runbook.etcd_files.format.bolt import NotBolt
from runbook.guidance import next_steps
from runbook.hosts.commands import read_only_script
from runbook.hosts.connecting import find_missing_login_files, host_connector
from runbook.hosts.upload import SourceError
from runbook.members import choice_warnings
from runbook.members.followed import as_copies, restoring
from runbook.members.recovery.early_copy import COMPACTION_REFUSALS
from runbook.model.bundle import Bundle
from runbook.model.plan import ChoiceWarning, Plan, Recovery, RestorePlan, Snapshot, SourceProblem, StoreLocation
from runbook.model.recovery_report import RecoveryReport
from runbook.model.recovery_url import suggest_store_url
from runbook.model.run_status import ROLLBACK_STATUSES
from runbook.model.snapshot_url import SnapshotReference, is_store_reference, parse_reference, store_command
from runbook.model.states import FINISHED
from runbook.model.step import Effect, RunInputs, Step
from runbook.model.transport import READ_ONLY_CLAIM
from runbook.operate.snapshots import approved_data, changed_source, point_in_time_copy, recovered_snapshot
from runbook.planfile.sources import route_node_file_through_store
from runbook.runs.run_history import STORE_SNAPSHOT_URL_FIELD, RunHistory
from runbook.sources.copies import in_store
from runbook.sources.download import backup_of
from runbook.sources.foreign.belonging import WantedCluster
from runbook.sources.opening import flaws
from runbook.sources.opening.flaws import Flawed, Use
from runbook.sources.opening.opener import Download, open_snapshot
from runbook.sources.opening.stored import DownloadProgress
from runbook.sources.selection import NoneFits, SelectedSnapshot, describe_age, find
from runbook.stores import bundles, catalogue
from runbook.stores.base import Store, StoreTrouble
from runbook.stores.copying import shared_copy
from runbook.stores.registry import open_store
from runbook.stores.sealing import Unsealable
from runbook.stores.sidecar import Sidecar, is_signed
from runbook.supervisors.kubeadm import new_manifests
from runbook.supervisors.kubeadm.stored_bundle import find_first_that_fits, read_for_new_machines
from runbook.view.progress import waiting

_FILE_KIND_SCRIPT = Script(
    "snapshot.KIND", f'f=$1; [ ! -d "$f" ] || echo directory; [ -f "$f" ] || exit 0{file_kind.LOOK}'
)
_UNREADABLE_REFERENCES = ("snapshot-unavailable", "snapshot-invalid", "member-data-unreadable", "hosts-unknown")
_HISTORY_GONE_REFERENCES = (*COMPACTION_REFUSALS, "member-data-unreadable", "snapshot-unavailable")


class SnapshotUnavailable(Exception):
    """The snapshot is not available. ``next_steps`` are the commands for the ``remedy``."""

    def __init__(self, problem: str, remedy: str, advice: Sequence[NextStep] = (), reference: str = "") -> None:
        super().__init__(f"{problem}; {remedy}")
        self.problem = problem
        self.remedy = remedy
        self.next_steps = tuple(advice)
        self.reference = reference or "snapshot-unavailable"


@dataclass(frozen=True)
class _PrivateKeys:
    """The keys that decrypt a snapshot, and what an error message says about them."""

    identities: list[Any] = field(default_factory=list)
    note: str = ""


def select_snapshot(plan: Plan, retry_command: str, stream: TextIO) -> Plan:
    """Return the plan with the name of the snapshot that it means now; print the name on ``stream``.

    Only other tools' backups are read for that. ``retry_command`` is the command to type again. Raises Refused.
    """
    if not isinstance(plan, RestorePlan) or plan.snapshot.store is None or plan.snapshot.name:
        return plan
    source = plan.snapshot
    with _refuse_if_unavailable(retry_command):
        store = _open_snapshot_store(plan)
        with _caching_downloads(plan, stream), waiting.showing_activity(stream, f"choosing a snapshot in {store.url}"):
            selection = _find_in_store(store, plan)
        warnings = _selection_warnings(store, source, selection)
    with contextlib.suppress(OSError):
        stream.write(f"{source.source} selects {selection.name}: {_describe_selection(selection)}\n")
        stream.writelines(f"warning: {warning}\n" for warning in warnings)
        stream.flush()
    named_source = replace(source, name=selection.name, fingerprints=_fingerprints(selection), warnings=warnings)
    return replace(plan, snapshot=named_source)


def _selection_warnings(store: Store, source: Snapshot, selection: SelectedSnapshot) -> tuple[ChoiceWarning, ...]:
    """Return the warnings of the selection, which may have been made earlier. Raises SnapshotUnavailable."""
    with _translate_store_errors(_store_location(source)):
        return source.warnings or tuple(
            choice_warnings.find_choice_warnings(store, parse_reference(source.source), selection)
        )


def _fingerprints(selection: SelectedSnapshot) -> tuple[tuple[str, str], ...]:
    return tuple(sorted(selection.sidecar.fingerprints.items())) if selection.sidecar else ()


def _describe_selection(selection: SelectedSnapshot) -> str:
    """Describe the snapshot for the responder: age, size, cluster, revision, verification."""
    sidecar = selection.sidecar
    details = [size(selection.size)]
    if selection.taken:
        time_label = "taken" if sidecar else "written"
        details.insert(0, f"{time_label} {utc(selection.taken)} ({describe_age(selection.taken, datetime.now(UTC))})")
    if selection.choice and selection.choice.chosen:
        details += [
            f"not made by runbook, intact, revision {selection.choice.chosen.copy.revision}",
            selection.choice.effort,
        ]
        return ", ".join(filter(None, details))
    if sidecar is None:
        return ", ".join([*details, "not made by runbook, not checked yet"])
    verified = f"verified {utc(datetime.fromisoformat(sidecar.verified))}" if sidecar.verified else "never verified"
    return ", ".join([*details, f"of {sidecar.cluster}, revision {sidecar.revision}", verified])


@contextlib.contextmanager
def local_snapshot(plan: Plan, retry_command: str, stream: TextIO | None) -> Iterator[Plan]:
    """Yield the plan with its snapshot on this machine until the block ends; show the progress on ``stream``.

    Downloads nothing if this machine cannot log in to the hosts: the next request to them reports that. Raises Refused
    if the snapshot is unavailable, damaged, or not the one that the plan means.
    """
    with contextlib.ExitStack() as stack:
        with _refuse_if_unavailable(retry_command), _caching_downloads(plan, stream):
            if _should_fetch(plan):
                plan = _fetch_and_keep_snapshot(plan.as_restore, stack, stream)
        yield plan


@contextlib.contextmanager
def local_snapshot_for_checks(plan: Plan, stream: TextIO) -> Iterator[Plan]:
    """Like :func:`local_snapshot`, but record a failure in the plan, for the checks to report with their findings."""
    with contextlib.ExitStack() as stack:
        try:
            with _caching_downloads(plan, stream):
                if _should_fetch(plan):
                    plan = _fetch_and_keep_snapshot(plan.as_restore, stack, stream)
        except SnapshotUnavailable as error:
            problem = SourceProblem(error.problem, error.remedy)
            plan = replace(plan.as_restore, snapshot=replace(plan.as_restore.snapshot, trouble=problem))
        yield plan


def _should_fetch(plan: Plan) -> bool:
    return not (find_missing_login_files(plan) or plan.repair)


def _fetch_and_keep_snapshot(plan: RestorePlan, stack: contextlib.ExitStack, stream: TextIO | None) -> RestorePlan:
    """Like :func:`_fetch_snapshot`, but a point in time that one command has built outlasts a compaction."""
    try:
        fetched_plan = _fetch_snapshot(plan, stack, stream)
    except SnapshotUnavailable as error:
        if kept_plan := _fall_back_to_kept_snapshot(plan, stack, error):
            return kept_plan
        if error.reference not in _HISTORY_GONE_REFERENCES:
            raise
        if offers := "; ".join(point_in_time_copy.describe_kept_snapshots(plan)):
            problem = f"{error.problem}; {offers}"
            raise SnapshotUnavailable(problem, error.remedy, error.next_steps, error.reference) from error
        raise
    if stream and not plan.snapshot.is_fetched:
        point_in_time_copy.keep_snapshot(fetched_plan, stream)
    return fetched_plan


def _fall_back_to_kept_snapshot(
    plan: RestorePlan, stack: contextlib.ExitStack, error: SnapshotUnavailable
) -> RestorePlan | None:
    with _translate_recovery_errors():
        return point_in_time_copy.reopen_snapshot(plan, stack) if error.reference in _HISTORY_GONE_REFERENCES else None


def _caching_downloads(plan: Plan, stream: TextIO | None) -> contextlib.AbstractContextManager[object]:
    """Keep what comes from hosts and stores for the next command, if there is a screen on which to say so."""
    if not stream or find_missing_login_files(plan):
        return contextlib.nullcontext()
    return shared_copy.keeping(partial(waiting.say, stream), plan)


def fetch_snapshot_for_reading(plan: RestorePlan, stack: contextlib.ExitStack, stream: TextIO) -> Snapshot:
    """Build the plan's snapshot for a command that starts no run; it lasts while ``stack`` is open. Raises Refused."""
    try:
        with shared_copy.keeping_briefly(plan):
            return _fetch_snapshot(plan, stack, stream).snapshot
    except SnapshotUnavailable as error:
        with contextlib.suppress(SnapshotUnavailable):
            if kept_plan := _fall_back_to_kept_snapshot(plan, stack, error):
                return kept_plan.snapshot
        if isinstance(error.__cause__, NotFound):  # it has the nearest names
            raise error.__cause__ from None
        has_specific_remedy = error.remedy != references()[error.reference].remedy
        raise Refused(str(error) if has_specific_remedy else error.problem, reference=error.reference) from error


def read_snapshot_bundle(plan: RestorePlan) -> Bundle | None:
    """Return the bundle of a snapshot that was fetched or built; None if there is none that this machine can open."""
    source = plan.snapshot
    revision = 0
    if source.base and source.recovery_report:
        revision = source.recovery_report.revision
        source = replace(source.base, name=source.recovery_report.base)
    if not source.store:
        return None
    plan = replace(plan, snapshot=source)
    try:
        with _translate_store_errors(source.store):
            identities = _load_private_keys(source, source.name, "").identities
            store = _open_snapshot_store(plan)
            sidecar = _find_in_store(store, plan).sidecar
            if sidecar and revision:
                sidecar = next(
                    iter(bundles.snapshots_along_log(store, sidecar, revision, sidecar.taken_at.timestamp())), sidecar
                )
            return bundles.read(store, bundles.find_nearest(store, sidecar), identities)
    except SnapshotUnavailable:
        return None


class SnapshotSupply:
    """The snapshot of a resumed run: downloaded on demand, and kept until the block ends."""

    def __init__(self, history: RunHistory, sha256: str, retry_command: str) -> None:
        """``sha256``: the snapshot that the run is bound to. ``retry_command``: the command that continues the run."""
        self.history = history
        self.sha256 = sha256
        self.retry_command = retry_command
        self._stack = contextlib.ExitStack()

    def __enter__(self) -> SnapshotSupply:
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def fetch_if_needed(self, plan: Plan, steps: Sequence[Step], stream: TextIO) -> Plan:
        """Return the plan for the engine's start, with its snapshot if a participating host still needs it.

        From the outage on, no host needs it, so that a problem with the store cannot prolong the outage. An absent host
        gets the snapshot when it is back. Raises Halted.
        """
        finished_ids = [step.id() for step in steps if self.history.steps.get(step.id()) in FINISHED]
        is_going_back = self.history.status in ROLLBACK_STATUSES
        is_needed = not is_going_back and any(
            Effect.STAGES_SNAPSHOT in step.effects and step.id() not in finished_ids for step in steps
        )
        if not (is_needed or is_going_back):
            self._warn_if_source_changed(plan, stream)
        return self.fetch(plan, stream) if is_needed and not find_missing_login_files(plan) else plan

    def _warn_if_source_changed(self, plan: Plan, stream: TextIO) -> None:
        """Say if the store no longer has what all hosts have. From the outage on, the store is not asked."""
        history = self.history
        has_outage_begun = history.generation.is_rollback or history.has_effect_begun(Effect.BEGINS_OUTAGE)
        if has_outage_begun or not isinstance(plan, RestorePlan):
            return
        if change := changed_source.describe_change(_pin_to_run(plan, history), history, self.sha256):
            waiting.say(stream, f"warning: {change}; {approved_data.CONTINUES_WITH_STAGED_COPY}")

    def fetch(self, plan: Plan, stream: TextIO | None = None) -> Plan:
        """Return the plan with the run's own snapshot on this machine. Raises Halted if it is not available."""
        if not isinstance(plan, RestorePlan) or not plan.snapshot.needs_supply or plan.snapshot.is_fetched:
            return plan
        try:
            with shared_copy.keeping_briefly(plan):
                if plan.snapshot.recovery:
                    return self._recover_same_snapshot(plan, stream)
                return self._from_store_or_host(_pin_to_run(plan, self.history), stream)
        except SnapshotUnavailable as error:
            error_fields = next_steps.describe_from_journal(self.history, self.history.run_id)
            error_fields["next"] = (
                *error.next_steps,
                NextStep(self.retry_command, "after fixing the problem"),
                *error_fields["next"][1:],
            )
            raise Halted(
                f"the snapshot is not available: {error}", reference="snapshot-unavailable", **error_fields
            ) from error

    def _from_store_or_host(self, plan: RestorePlan, stream: TextIO | None) -> RestorePlan:
        """Go on without the store only if all hosts have the snapshot. Raises SnapshotUnavailable."""
        try:
            return _fetch_snapshot(plan, self._stack, stream, self.sha256)
        except SnapshotUnavailable as error:
            history = self.history
            if not history.has_effect_begun(Effect.STAGES_SNAPSHOT):
                raise
            inputs = RunInputs(history.run_id, self.sha256, absent=history.non_participants)
            with contextlib.closing(host_connector(plan, READ_ONLY_CLAIM)(inputs)) as hosts:
                is_staged = approved_data.is_staged_everywhere(plan, inputs, history, hosts)
                holders = [] if is_staged else approved_data.find_holders(plan, inputs, history, hosts)
            if holders:
                copy_note, save_step = approved_data.describe_copy(holders[0])
                raise SnapshotUnavailable(
                    f"{error.problem}; {copy_note}", error.remedy, (save_step, *error.next_steps)
                ) from error
            with _translate_recovery_errors():
                staged_plan = recovered_snapshot.fetch_staged_snapshot(plan, inputs, self._stack) if is_staged else None
            if not staged_plan:
                raise
            if stream:
                waiting.say(stream, f"warning: {error.problem}; {approved_data.CONTINUES_WITH_STAGED_COPY}")
            return staged_plan

    def _recover_same_snapshot(self, plan: RestorePlan, stream: TextIO | None) -> RestorePlan:
        """Return the plan with the snapshot that the run has built. Raises SnapshotUnavailable."""
        source = plan.snapshot
        report = self.history.recovery or RecoveryReport()
        with _translate_recovery_errors():
            rebuilt = point_in_time_copy.reopen_snapshot(plan, self._stack, self.history.run_id)
            if not rebuilt or open_snapshot(rebuilt.snapshot, Use.IDENTIFY).facts.sha256 != self.sha256:
                rebuilt = recovered_snapshot.fetch_staged_snapshot(
                    plan, RunInputs(self.history.run_id, self.sha256), self._stack
                )
        if not rebuilt:
            rebuilt = _fetch_snapshot(_pin_to_run(plan, self.history), self._stack, stream)
        if open_snapshot(rebuilt.snapshot, Use.IDENTIFY).facts.sha256 != self.sha256:
            rollback_step = NextStep(f"runbook rollback {self.history.run_id}", "then start a new run")
            raise SnapshotUnavailable(
                "the members' data has changed since the run began", "start a new run", (rollback_step,)
            )
        run_snapshot = replace(
            source, path=rebuilt.snapshot.path, recovery_report=report, bundle=rebuilt.snapshot.bundle
        )
        return replace(plan, snapshot=replace(run_snapshot, by_date=rebuilt.snapshot.by_date))


def can_fetch_again(plan: RestorePlan, history: RunHistory, sha256: str) -> bool:
    """Return True if the store or the members still give the run's snapshot. It is fetched or built to find out."""
    unfetched = _pin_to_run(replace(plan, snapshot=plan.snapshot.as_written()), history)
    try:
        with contextlib.ExitStack() as stack, shared_copy.keeping_briefly(plan), _translate_recovery_errors():
            fetched_plan = _fetch_snapshot(unfetched, stack, None, sha256)
            return open_snapshot(fetched_plan.snapshot, Use.IDENTIFY).facts.sha256 == sha256
    except SnapshotUnavailable:
        return False


def is_shown_by_store(plan: RestorePlan, history: RunHistory, sha256: str) -> bool:
    """Return True if a brief look proves that the store still has the run's snapshot."""
    return not plan.snapshot.recovery and changed_source.is_unchanged(_pin_to_run(plan, history), history, sha256)


def _pin_to_run(plan: RestorePlan, history: RunHistory) -> RestorePlan:
    """Return the plan with the snapshot that its selector meant when the run began."""
    source = plan.snapshot
    if source.recovery:
        return replace(plan, snapshot=recovered_snapshot.pin_source(source, history.recovery or RecoveryReport()))
    name = str(history.header.get(STORE_SNAPSHOT_URL_FIELD, ""))
    store = f"{source.store.url}/" if source.store else ""
    name = name.removeprefix(store) if store and name.startswith(store) else name.rpartition("/")[2]
    return replace(plan, snapshot=replace(source, name=name))


@contextlib.contextmanager
def _translate_recovery_errors() -> Iterator[None]:
    """Turn the errors of a recovery from a write-ahead log into SnapshotUnavailable."""
    try:
        yield
    except Refused as error:
        raise SnapshotUnavailable(
            error.message, references()[error.reference].remedy, reference=error.reference
        ) from error
    except StoreTrouble as error:
        raise SnapshotUnavailable(error.what, error.do) from error
    except (OSError, SourceError) as error:
        raise SnapshotUnavailable(f"cannot build the snapshot: {error}", "no partial copy was kept") from error


def _build_on_stored_base(
    plan: RestorePlan, source: Snapshot, recovery: Recovery, stack: contextlib.ExitStack, stream: TextIO | None
) -> RestorePlan:
    """Build on the newest base that has the moment: with its followed log, or else with the hosts' log."""
    requested_name = source.name or parse_reference(recovery.base).name
    with _translate_recovery_errors():
        store = _open_snapshot_store(replace(plan, snapshot=source))
        continues = partial(_log_continues, source)
        if not source.signed_by:
            bases = restoring.find_bases_of_any_tool(
                store,
                plan.name,
                recovery.until,
                requested_name,
                needs_bundle=bool(plan.fresh_hosts),
                wanted=_backup_criteria(plan),
                continues=continues,
            )
        else:
            bases = iter(restoring.find_bases(store, plan.name, recovery.until, requested_name, continues=continues))
        newest_base = next(bases)
    failures: list[SnapshotUnavailable] = []
    for base in itertools.chain([newest_base], bases):
        name = base.sidecar.name
        log = None
        if base.segments or recovery.until in ("", str(base.sidecar.revision)):
            keys = _load_keys_if_encrypted(source, SelectedSnapshot(name, base.sidecar), f"{base.store.url}/{name}")
            log = restoring.StoredLog(base, keys.identities, source.signed_by)
        try:
            snapshot_with_base = replace(plan.snapshot, base=replace(source, name=name))
            built_plan = _build_from_log(replace(plan, snapshot=snapshot_with_base), recovery, stack, stream, log)
            with _translate_recovery_errors():
                warnings = tuple(dict.fromkeys((*base.warnings, *in_store.warn_of_strange_owner(store, name))))
            if log and base.segments and plan.fresh_hosts:
                with _translate_store_errors(_store_location(source), name):
                    bundle, bundle_warnings = _choose_bundle_for_end_of_log(built_plan, log)
                built_plan = replace(built_plan, snapshot=replace(built_plan.snapshot, bundle=bundle))
                warnings += bundle_warnings
            return replace(built_plan, snapshot=replace(built_plan.snapshot, base=source, warnings=warnings))
        except SnapshotUnavailable as error:
            failures.append(error)
            if error.reference not in restoring.BASE_TOO_NEW:
                break
    problems = [error.problem for error in failures]
    remedy = failures[0].remedy
    if newest_base.faulty:
        warning = restoring.warn_of_faulty(newest_base.faulty)
        problems.append(warning.saw)
        remedy = f"{remedy.removesuffix('.')}; also {warning.do}"
    raise SnapshotUnavailable("; ".join(problems), remedy, failures[0].next_steps, failures[0].reference)


def _log_continues(source: Snapshot, log: restoring.BaseSnapshot, later: Sidecar) -> bool:
    identities: list[Any] = []
    for sidecar in (log.sidecar, later):
        with contextlib.suppress(SnapshotUnavailable):  # only the one that is chosen needs a key
            url = f"{log.store.url}/{sidecar.name}"
            identities += _load_keys_if_encrypted(source, SelectedSnapshot(sidecar.name, sidecar), url).identities
    return as_copies.continues_by_content(log, later, identities)


def _choose_bundle_for_end_of_log(
    plan: RestorePlan, log: restoring.StoredLog
) -> tuple[Bundle | None, tuple[ChoiceWarning, ...]]:
    """The control plane may have changed since the base. If no bundle fits, the base's stays, and a check says why."""
    store = log.base.store
    revision = plan.snapshot.recovery_report.revision if plan.snapshot.recovery_report else log.base.sidecar.revision
    candidates = bundles.snapshots_along_log(store, log.base.sidecar, revision, log.end, log.signed_by)
    opened_snapshot = open_snapshot(plan.snapshot, Use.IDENTIFY)
    match = find_first_that_fits(
        store, candidates, log.identities, opened_snapshot, log.signed_by, plan.required_fresh_hosts.files
    )
    if not match:
        return plan.snapshot.bundle, ()
    sidecar, bundle = match
    if sidecar.sort_key >= candidates[0].sort_key:
        return bundle, ()
    problem = (
        f"taking {bundle.name}: the newer one of {candidates[0].name} is unreadable, or does not fit data and plan"
    )
    remedy = "if the control plane has changed between the two, verify that snapshot, and write the plan again"
    return bundle, (ChoiceWarning("newer-faulty", problem, remedy),)


def _build_from_log(
    plan: RestorePlan,
    recovery: Recovery,
    stack: contextlib.ExitStack,
    stream: TextIO | None,
    log: restoring.StoredLog | None = None,
) -> RestorePlan:
    with contextlib.ExitStack() as base_stack:
        base = None
        if plan.snapshot.base:
            base = _fetch_snapshot(replace(plan, snapshot=plan.snapshot.base), base_stack, stream).snapshot
        progress = (
            waiting.showing_activity(stream, "reading the write-ahead log") if stream else contextlib.nullcontext()
        )
        with _translate_recovery_errors(), progress:
            return recovered_snapshot.build_snapshot(plan, recovery, base, stack, log)


@contextlib.contextmanager
def _refuse_if_unavailable(retry_command: str) -> Iterator[None]:
    """Turn SnapshotUnavailable into Refused: nothing has been started."""
    try:
        yield
    except SnapshotUnavailable as error:
        raise Refused(
            f"spec.snapshot.from: {error}",
            reference=error.reference,
            facts="no host is changed",
            meaning="the run did not start, because it needs the snapshot",
            next=(*error.next_steps, NextStep(retry_command, "after fixing the problem")),
        ) from error


@contextlib.contextmanager
def _translate_store_errors(location: StoreLocation, name: str = "", key_note: str = "") -> Iterator[None]:
    """Turn errors of a store and of the snapshot ``name`` into SnapshotUnavailable.

    ``key_note`` describes the decryption key, for the message.
    """
    url = f"{location.url}/{name}" if name else location.url
    list_advice = (NextStep(store_command("list", location), "lists the other snapshots"),)
    try:
        yield
    except StoreTrouble as error:
        raise SnapshotUnavailable(error.what, error.do, list_advice if isinstance(error, NoneFits) else ()) from error
    except Flawed as error:
        is_archive_flaw = error.flaw.id in (error.reference, flaws.NO_SNAPSHOT)
        reference = error.reference if is_archive_flaw else ""
        raise SnapshotUnavailable(error.message, "nothing was sent to any host", list_advice, reference) from error
    except Refused as error:
        raise SnapshotUnavailable(
            error.message, "nothing was sent to any host", list_advice, error.reference
        ) from error
    except NotBolt as error:
        raise SnapshotUnavailable(f"{url} {error}", "use another snapshot", list_advice) from error
    except Unsealable as error:
        remedy = (
            "the file or its metadata file was changed, or the key is wrong: use another snapshot, or the right key"
        )
        raise SnapshotUnavailable(f"{url}: {error}{key_note}", remedy, list_advice) from error
    except Unavailable as error:
        raise SnapshotUnavailable(error.message, "install the OpenSSH client, which verifies the signature") from error
    except NoKey as error:
        raise SnapshotUnavailable(
            str(error), f"set spec.snapshot.identityFile or {IDENTITY_VARIABLE} to a file with a private key"
        ) from error
    except OSError as error:
        raise SnapshotUnavailable(f"cannot download {url}: {error}", "no partial copy was kept") from error


def _open_snapshot_store(plan: RestorePlan) -> Store:
    location = _store_location(plan.snapshot)
    with _translate_store_errors(location):
        return open_store(location, plan)


def _store_location(source: Snapshot) -> StoreLocation:
    if source.store is None:
        raise AssertionError("the snapshot is not in a store")
    return source.store


def _backup_criteria(plan: RestorePlan) -> WantedCluster:
    """The addresses of new machines say nothing of a backup."""
    return WantedCluster(() if plan.fresh_hosts else plan.members)


def _find_in_store(store: Store, plan: RestorePlan) -> SelectedSnapshot:
    """Return the snapshot that the plan names, or the one that it means now. Raises SnapshotUnavailable."""
    source = plan.snapshot
    reference = parse_reference(source.source)
    if source.name:
        reference = SnapshotReference(reference.store_url, source.name)
    with _translate_store_errors(_store_location(source)):
        selection = find(
            store,
            reference,
            datetime.now(UTC),
            plan.name,
            own_only=bool(source.signed_by),
            needs_bundle=bool(plan.fresh_hosts),
            wanted=_backup_criteria(plan),
        )
        if source.signed_by and not is_signed(selection.sidecar, source.signed_by):
            problem = f"{store.url}/{selection.name} is not signed by a key in spec.snapshot.signedBy"
            raise NoneFits(problem, f"it may be forged; {_suggest_signed_snapshot(store, source.signed_by)}")
    if source.sha256 and selection.sha256 and selection.sha256 != source.sha256:
        problem = (
            f"{store.url}/{selection.name}: its metadata has the sha256 {selection.sha256}, "
            f"but the plan has {source.sha256}"
        )
        raise SnapshotUnavailable(problem, "correct spec.snapshot.from or spec.snapshot.sha256")
    return selection


def _suggest_signed_snapshot(store: Store, keys: Sequence[str]) -> str:
    """Name the newest good snapshot that is signed."""
    for item in catalogue.read(store, datetime.now(UTC)).items:
        if item.is_good and item.sidecar and is_signed(item.sidecar, keys):
            url = f"{store.url}/{item.name}"
            url = url if is_store_reference(url) else f"{store.url}?at={item.sidecar.at}"
            return f"for the newest signed snapshot, set spec.snapshot.from to {url}"
    return "this store has no snapshot that these keys have signed"


def _fetch_snapshot(
    plan: RestorePlan, stack: contextlib.ExitStack, stream: TextIO | None, run_sha256: str = ""
) -> RestorePlan:
    """Return the plan with its snapshot on this machine while ``stack`` is open. Raises SnapshotUnavailable."""
    if plan.snapshot.node and _is_packed_on_node(plan, plan.snapshot.node):
        plan = route_node_file_through_store(plan)
    source = plan.snapshot
    if source.recovery and not source.is_fetched:
        if source.base and source.recovery.from_store:
            return _build_on_stored_base(plan, source.base, source.recovery, stack, stream)
        try:
            return _build_from_log(plan, source.recovery, stack, stream)
        except SnapshotUnavailable as error:
            if error.reference in _UNREADABLE_REFERENCES and (store_url := suggest_store_url(source.source)):
                problem = f"{error.problem}; if this is a store of snapshots, write {store_url}"
                raise SnapshotUnavailable(problem, error.remedy, error.next_steps, error.reference) from error
            raise
    if source.store is None or source.is_fetched:
        return plan
    store = _open_snapshot_store(plan)
    selection = _find_in_store(store, plan)
    snapshot_url = f"{store.url}/{selection.name}"
    _require_same_sha256(snapshot_url, selection.sha256, run_sha256)
    keys = _load_keys_if_encrypted(source, selection, snapshot_url)
    download_progress = DownloadProgress(f"fetching {snapshot_url}", selection.size)
    with _translate_store_errors(source.store, selection.name, keys.note):
        warnings = _selection_warnings(store, source, selection)
        with waiting.printing_notices(stream, lambda: str(download_progress)) if stream else contextlib.nullcontext():
            copy = open_snapshot(
                backup_of(store, selection),
                Use.IDENTIFY,  # the checks report the other flaws, together with all else
                sha256=source.sha256 or None,
                allow_raw=source.allow_missing_trailer,
                download=Download(keys.identities, download_progress),
            )
        stack.enter_context(copy)
        fetched_source = replace(
            source, path=copy.path, name=selection.name, fingerprints=_fingerprints(selection), warnings=warnings
        )
        fetched_source = replace(fetched_source, stamp=selection.stamp)
        if not (selection.sidecar or parse_reference(source.source).name):
            fetched_source = replace(fetched_source, by_date=snapshot_url)
        if plan.fresh_hosts:

            def keys_for(name: str) -> list[Any]:
                return keys.identities or _load_private_keys(source, name, "").identities

            with copy.path.open("rb") as file:
                bundle = read_for_new_machines(
                    store,
                    selection,
                    file,
                    copy.unpacked.files,
                    keys_for,
                    source.signed_by,
                    plan.required_fresh_hosts.files,
                )
            if bundle.lost_host:
                bundle = _add_new_manifests(plan, bundle)
            fetched_source = replace(fetched_source, bundle=bundle)
    _require_same_sha256(snapshot_url, copy.facts.sha256, run_sha256)
    return replace(plan, snapshot=fetched_source)


def _add_new_manifests(plan: RestorePlan, bundle: Bundle) -> Bundle:
    """Raises SnapshotUnavailable."""
    with contextlib.closing(host_connector(plan, READ_ONLY_CLAIM)(RunInputs())) as hosts:
        try:
            return new_manifests.add_to(bundle, hosts, [node.name for node in plan.nodes])
        except new_manifests.NotWritten as error:
            raise SnapshotUnavailable(error.what, error.do) from error


def _is_packed_on_node(plan: RestorePlan, node: str) -> bool:
    """Return True if the node's file is packed, whatever its name. Whoever reads it next reports any trouble.

    Raises SnapshotUnavailable for a directory, which may be etcd's own with an older snapshot in it.
    """
    with contextlib.closing(host_connector(plan, READ_ONLY_CLAIM)(RunInputs())) as hosts:
        (answer,) = hosts.ask({node: [read_only_script(_FILE_KIND_SCRIPT, str(plan.snapshot.path))]})[node]
    if answer.out.strip() == "directory" and not plan.snapshot.recovery:
        url = plan.snapshot.source
        problem = f"{url} is a directory; for the newest good backup in it, write {url}/"
        raise SnapshotUnavailable(problem, "correct spec.snapshot.from")
    kind = file_kind.parse(dict(line.split(" ", 1) for line in answer.out.splitlines() if " " in line))
    return kind is not None and kind.packed in READABLE_FORMATS


def _require_same_sha256(snapshot_url: str, sha256: str, run_sha256: str) -> None:
    """Raise SnapshotUnavailable if the run would continue with a different snapshot."""
    if run_sha256 and sha256 and sha256 != run_sha256:
        problem = f"{snapshot_url} now has the sha256 {sha256}, but this run started with {run_sha256}"
        raise SnapshotUnavailable(problem, "the file was replaced: put the original back, or start a new run")


def _load_keys_if_encrypted(source: Snapshot, selection: SelectedSnapshot, snapshot_url: str) -> _PrivateKeys:
    """Return this machine's keys for the snapshot, and a note on them; nothing if it is not encrypted."""
    if not (selection.sidecar and selection.sidecar.stored.recipients):
        return _PrivateKeys()
    recipients_note = f" for {', '.join(selection.sidecar.stored.recipients)}"
    return _load_private_keys(source, snapshot_url, recipients_note, selection.name)


def _load_private_keys(source: Snapshot, snapshot_url: str, recipients_note: str, name: str = "") -> _PrivateKeys:
    path_from_env = os.environ.get(IDENTITY_VARIABLE, "")
    key_file = Path(path_from_env).expanduser() if path_from_env else source.identity_file
    if key_file is None:
        raise SnapshotUnavailable(
            f"{snapshot_url} is encrypted{recipients_note}, and no private key was given to decrypt it",
            f"set spec.snapshot.identityFile or {IDENTITY_VARIABLE} to the file with the private key",
            (
                NextStep(
                    f"export {IDENTITY_VARIABLE}=FILE",
                    "FILE: an age identity (AGE-SECRET-KEY-…), or an SSH private key",
                ),
            ),
        )
    with _translate_store_errors(_store_location(source), name):
        try:
            note = f" (encrypted{recipients_note}; the private key is from {key_file})"
            return _PrivateKeys(read_identities(key_file), note)
        except OSError as error:
            setting = IDENTITY_VARIABLE if path_from_env else "spec.snapshot.identityFile"
            raise SnapshotUnavailable(
                f"{snapshot_url} is encrypted, and the key file {key_file} ({setting}) cannot be read: "
                f"{error.strerror}",
                "correct the path or its permissions",
                (NextStep(f"ls -l {shlex.quote(str(key_file))}"),),
            ) from error
