"""What becomes of the saved copies after a run. A copy goes early only if the cluster shows all its objects."""

import contextlib
import time
from collections.abc import Collection, Iterable, Iterator, Sequence

from runbook.base.pasting import format_command
from runbook.base.text import list_briefly, printable, utc
from runbook.base.untrusted import ParseError
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice.repairs import has_changed_cluster
from runbook.plan import note_ids
from runbook.plan.finding import NOT_BACK, Finding
from runbook.plan.plan import Plan
from runbook.plan.run_status import RunStatus
from runbook.plan.step import RunInputs
from runbook.plan.transport import Hosts
from runbook.revert.apply import cluster_objects, source_comparison, volumes
from runbook.revert.checks.afterwards import Undeleted
from runbook.revert.parcel.scopes import Purpose
from runbook.revert.saved.kept_copy import RECENT_SUFFIX, KeptCopy
from runbook.revert.view.result import UNDELETE_ENDED


def copies_by_entry(findings: Iterable[Finding]) -> dict[str, KeptCopy]:
    """Return the copy of each entry."""
    source_findings = [finding for finding in findings if finding.data.get("about") == note_ids.SOURCE]
    return {
        name: KeptCopy.with_name(file)
        for finding in source_findings
        for name in _names_in_findings([finding])
        for file in _names_in_findings([finding], "copies")
    }


def record_run_outcome(plan: Plan, history: RunHistory) -> None:
    """Record which objects nobody waits for any more, or that a rollback has taken them away again."""
    if not cluster_objects.undelete_entries(plan):
        return
    findings = history.findings
    settled_names = _names_in_findings(findings, "uids")
    # If something is not back, the new namespace may be deleted to make room for the old one.
    if not _names_in_findings(findings, NOT_BACK):
        settled_names |= _names_in_findings(findings, "existing")
    for copy in _copies_of_run(plan, findings):
        with copy.recording() as record:
            record.runs = [run_id for run_id in record.runs if run_id != history.run_id]
            if history.status != RunStatus.ROLLED_BACK and not history.closed:
                record.runs.append(history.run_id)
            if history.status in UNDELETE_ENDED:
                record.settled = sorted({*record.settled, *settled_names})
            elif history.status == RunStatus.ROLLED_BACK and has_changed_cluster(history):
                record.owe(_names_in_findings(findings, "uids"))
                record.undone = time.time()
                record.settled = sorted(set(record.settled) - settled_names)


def record_restored_objects(plan: Plan, inputs: RunInputs, history: RunHistory, hosts: Hosts) -> None:
    """Ask the cluster what is back, while the host still has the run's list. Without an answer, the copies stay."""
    if not cluster_objects.undelete_entries(plan):
        return
    findings = history.findings
    target = cluster_objects.host_of(plan, inputs)
    if not (copies := _copies_of_run(plan, findings)) or target.name in history.absent:
        return
    ask = cluster_objects.asker_for(hosts, target)
    with contextlib.suppress(ParseError):
        cluster_state = cluster_objects.parse_objects(
            cluster_objects.require_output(ask(cluster_objects.look_at_run(target)))
        )
        comparison = source_comparison.compare(cluster_state, cluster_state.items, ask, target)
        workload_state = cluster_objects.parse_objects(
            cluster_objects.require_output(ask(cluster_objects.look(target, Purpose.WORK)))
        )
        verify_findings = [finding for finding in findings if finding.check == Undeleted.id()]
        # A change to an object after it was verified is ordinary work. But an operator may have replaced a password.
        edited = [name for name in comparison.differing_created if not name.startswith("secret/")]
        verified = _names_in_findings(verify_findings, "uids") - _names_in_findings(verify_findings, NOT_BACK)
        lasting_parts = {
            str(item.id) for item in workload_state.items if item.part and workload_state.find_lasting(item.id)
        }
        expected = {str(item.id) for item in workload_state.expected}
        not_made = {str(item.id) for item in source_comparison.find_not_recreated(workload_state)}
        restored = {*comparison.restored, *verified.intersection(edited), *lasting_parts, *(expected - not_made)}
        missing = {*comparison.missing, *comparison.differing} - restored
        for item, fate in volumes.fates(workload_state):
            volume = volumes.volume_of(item)
            if workload_state.find_lasting(volume) or fate is volumes.VolumeFate.DELETED:
                restored.add(str(volume))
            else:
                missing.add(str(volume))
        if not copies_by_entry(findings):  # a bare parcel has no more than its run
            with KeptCopy.for_plan(plan).recording() as record:
                record.owed = []
        _update_owed_objects(copies, restored, missing)


def release_copies(plan: Plan, history: RunHistory) -> Iterator[str]:
    """Remove the copies that a closed run has no more to give from. Yield what has become of each."""
    if not (cluster_objects.undelete_entries(plan) and history.closed):
        return
    findings = history.findings
    copies = _copies_of_run(plan, findings)
    for copy in copies:
        with copy.recording() as record:
            record.runs = [run_id for run_id in record.runs if run_id != history.run_id]
            # The responder has accepted what exists, so its deletion is another accident.
            if history.status in UNDELETE_ENDED:
                namespaces = {name for name in _names_in_findings(findings, NOT_BACK) if name.startswith("namespace/")}
                record.settled = sorted({*record.settled, *_names_in_findings(findings, "existing"), *namespaces})
    yield from _remove_unneeded_copies(copies, findings)


def release_copies_without_run(findings: Sequence[Finding]) -> Iterator[str]:
    """Remove the copies that are no longer needed when no run starts, because the objects already exist.

    Yield what has become of the copies, as :func:`release_copies` does.
    """
    copies = set(copies_by_entry(findings).values())
    _update_owed_objects(
        copies,
        _names_in_findings(finding for finding in findings if finding.data.get("about") == note_ids.EXISTING),
        set(),
    )
    for copy in copies:
        with copy.recording() as record:
            if record.owed == []:  # it stays only for a rollback, and a later deletion is another accident
                record.settled = sorted({*record.settled, *_names_in_findings(findings)})
    return _remove_unneeded_copies(copies, findings)


def _update_owed_objects(copies: Iterable[KeptCopy], restored: set[str], missing: set[str]) -> None:
    for copy in copies:
        with copy.recording() as record:
            if record.owed is not None:
                record.owed = sorted(set(record.owed) - (restored - set(record.shadowed)))
            record.owe(missing)


def _remove_unneeded_copies(copies: Collection[KeptCopy], findings: Sequence[Finding]) -> Iterator[str]:
    mentioned_copies = {KeptCopy.with_name(file) for file in _names_in_findings(findings, "copies")}
    removed_count = 0
    existing_copies = [copy for copy in {*copies, *mentioned_copies} if copy.path.exists()]
    for copy in sorted(existing_copies, key=lambda copy: copy.path):
        record = copy.read_record()
        try:
            if copy in copies and record.owed == [] and not record.runs:
                copy.remove()
                removed_count += not copy.is_of_revert
                continue
            reason = "runbook cannot confirm that its objects are back"
            if any(copy == saved_copy.aside for saved_copy in copies):
                reason = "it has other versions of the objects that were written during the deletion"
            elif copy not in copies and copy.path.stem.endswith(RECENT_SUFFIX):
                reason = "it has other deleted objects of the namespace, which this run did not bring back"
            elif copy not in copies:
                reason = "it belongs to another deletion"
            elif record.owed:
                reason = f"these objects are not back: {printable(list_briefly(record.owed, 6))}"
            elif record.runs:
                reason = f"a rollback of {list_briefly(record.runs)} would need it"
            remove_command = format_command(t"rm {copy.path}")
            yield (
                f"An encrypted copy stays until {utc(copy.expires_at)}, because {reason}. "
                f"It may be the only copy of those objects. To delete it now:\n  {remove_command}"
            )
        except OSError as error:
            yield f"The copy {copy.path} could not be removed: {error.strerror}."
    if removed_count == 1:
        yield "The saved copy of a deletion was removed, because all its objects are back."
    elif removed_count:
        yield f"The saved copies of {removed_count} deletions were removed, because all their objects are back."


def _copies_of_run(plan: Plan, findings: Sequence[Finding]) -> set[KeptCopy]:
    """Return the run's kept copies that still exist.

    If the journal names no copy, the copy is found from the plan.
    """
    return {copy for copy in copies_by_entry(findings).values() or [KeptCopy.for_plan(plan)] if copy.path.exists()}


def _names_in_findings(findings: Iterable[Finding], key: str = "names") -> set[str]:
    """Return the names that the findings list under ``key`` in their data.

    A value that is neither a list nor a mapping is skipped, because an adopted journal may contain any data.
    """
    return {
        str(name)
        for finding in findings
        if isinstance(finding.data.get(key), list | dict)
        for name in finding.data[key]
    }
