"""Find the snapshot in a store that a plan names, or that its selector means now."""

import contextlib
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from typing import Any, TextIO

from runbook.base.text import size, utc
from runbook.hosts.connecting import find_missing_login_files
from runbook.operate.snapshots.private_keys import load_keys_if_encrypted
from runbook.operate.snapshots.unavailable import (
    SnapshotUnavailable,
    offering_other_sources,
    refusing_if_unavailable,
    required_store_location,
    translating_store_errors,
)
from runbook.operate.view.progress import waiting
from runbook.plan.plan import ChoiceWarning, Plan, RestorePlan, Snapshot
from runbook.plan.snapshot_url import SnapshotReference, parse_reference
from runbook.snapshots.members import choice_warnings
from runbook.snapshots.members.followed import as_copies, restoring
from runbook.snapshots.sources.copies import late_arrivals
from runbook.snapshots.sources.foreign.belonging import WantedCluster
from runbook.snapshots.sources.selection import SelectedSnapshot, describe_age, find
from runbook.snapshots.stores.base import Store
from runbook.snapshots.stores.copying import shared_copy
from runbook.snapshots.stores.registry import open_store
from runbook.snapshots.stores.sidecar import Sidecar


def select_snapshot(plan: Plan, stream: TextIO) -> Plan:
    """Return the plan with the name of the snapshot that it means now; print the name on ``stream``.

    Only other tools' backups and late arrivals are read for that. Raises Refused.
    """
    if not isinstance(plan, RestorePlan) or plan.snapshot.store is None or plan.snapshot.name:
        return plan
    source = plan.snapshot
    with refusing_if_unavailable():
        store = open_snapshot_store(plan)
        with caching_downloads(plan, stream), waiting.showing_activity(stream, f"choosing a snapshot in {store.url}"):
            selection = find_in_store(store, plan)
            warnings = find_selection_warnings(store, source, selection)
    with contextlib.suppress(OSError):
        stream.write(f"{source.source} selects {selection.name}: {_describe_selection(selection)}\n")
        stream.writelines(f"warning: {warning}\n" for warning in warnings)
        stream.flush()
    named_source = replace(source, name=selection.name, fingerprints=list_fingerprints(selection), warnings=warnings)
    return replace(plan, snapshot=named_source)


def caching_downloads(plan: Plan, stream: TextIO | None) -> contextlib.AbstractContextManager[object]:
    """Keep what comes from hosts and stores for the next command, if there is a screen on which to say so."""
    if not stream or find_missing_login_files(plan):
        return contextlib.nullcontext()
    return shared_copy.keeping(partial(waiting.say, stream), plan)


def find_selection_warnings(store: Store, source: Snapshot, selection: SelectedSnapshot) -> tuple[ChoiceWarning, ...]:
    """Return the warnings of the selection, which may have been made earlier. Raises SnapshotUnavailable."""
    if source.warnings:
        return source.warnings
    reference = parse_reference(source.source)
    with translating_store_errors(required_store_location(source)):
        warnings = list(choice_warnings.find_choice_warnings(store, reference, selection))
        if selection.sidecar and selection.listing and not reference.moment:
            late = late_arrivals.find_late_snapshots(selection.listing, selection.sidecar)
            chosen = restoring.BaseSnapshot(store, selection.sidecar, (), late=late)
            warnings += restoring.warn_of_late_snapshots(chosen, partial(has_no_newer_writes, source))
    return tuple(warnings)


def log_continues(source: Snapshot, log: restoring.BaseSnapshot, later: Sidecar) -> bool:
    """Return True if a base with its log continues a snapshot. Reads both with the plan's keys."""
    return as_copies.continues_by_content(log, later, _load_identities_for_both(source, log, later))


def has_no_newer_writes(source: Snapshot, log: restoring.BaseSnapshot, late: Sidecar) -> bool:
    """Return True if a snapshot that came late into the store has no write from after a base with its log."""
    identities = _load_identities_for_both(source, log, late)
    return as_copies.is_older_by_content(log, late, identities) or as_copies.continues_by_content(log, late, identities)


def _load_identities_for_both(source: Snapshot, log: restoring.BaseSnapshot, other: Sidecar) -> list[Any]:
    identities: list[Any] = []
    for sidecar in (log.sidecar, other):
        with contextlib.suppress(SnapshotUnavailable):  # only the one that is chosen needs a key
            url = f"{log.store.url}/{sidecar.name}"
            identities += load_keys_if_encrypted(source, SelectedSnapshot(sidecar.name, sidecar), url).identities
    return identities


def list_fingerprints(selection: SelectedSnapshot) -> tuple[tuple[str, str], ...]:
    """Return the fingerprints of the CAs that the snapshot's sidecar records, by file."""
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


def open_snapshot_store(plan: RestorePlan) -> Store:
    """Open the store of the plan's snapshot. Raises SnapshotUnavailable."""
    location = required_store_location(plan.snapshot)
    with translating_store_errors(location):
        return open_store(location, plan)


def wanted_cluster(plan: RestorePlan) -> WantedCluster:
    """Return what identifies the cluster whose backups the plan wants.

    The members are left out for new machines, because their addresses say nothing about a backup.
    """
    return WantedCluster(() if plan.fresh_hosts else plan.members)


def find_in_store(store: Store, plan: RestorePlan) -> SelectedSnapshot:
    """Return the snapshot that the plan names, or the one that it means now. Raises SnapshotUnavailable."""
    source = plan.snapshot
    reference = parse_reference(source.source)
    if source.name:
        reference = SnapshotReference(reference.store_url, source.name)
    with translating_store_errors(required_store_location(source)), offering_other_sources(plan):
        selection = find(
            store,
            reference,
            datetime.now(UTC),
            plan.name,
            needs_bundle=bool(plan.fresh_hosts),
            wanted=wanted_cluster(plan),
            known=plan.forks,
        )
    if source.sha256 and selection.sha256 and selection.sha256 != source.sha256:
        problem = (
            f"{store.url}/{selection.name}: its metadata has the sha256 {selection.sha256}, "
            f"but the plan has {source.sha256}"
        )
        raise SnapshotUnavailable(problem, "correct spec.snapshot.from or spec.snapshot.sha256")
    return selection
