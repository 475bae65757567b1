"""Download a plan's snapshot from a store, or build it from a log; decrypt and verify it before a host needs it.

No plain file is left here: the copy has no name and ends with this process (``base.scratch``).
"""

import contextlib
import itertools
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Any, TextIO

from runbook.base.errors import NotFound, Refused
from runbook.base.packing import READABLE_FORMATS
from runbook.base.references import references
from runbook.base.shell import Script
from runbook.control_plane.supervisors.kubeadm import new_manifests
from runbook.control_plane.supervisors.kubeadm.stored_bundle import find_first_that_fits, read_for_new_machines
from runbook.hosts.commands import read_only_script
from runbook.hosts.connecting import find_missing_login_files, host_connector
from runbook.operate.snapshots import other_sources, point_in_time_copy
from runbook.operate.snapshots.private_keys import load_keys_if_encrypted, load_private_keys
from runbook.operate.snapshots.store_selection import (
    caching_downloads,
    find_in_store,
    find_selection_warnings,
    has_no_newer_writes,
    list_fingerprints,
    log_continues,
    open_snapshot_store,
    wanted_cluster,
)
from runbook.operate.snapshots.unavailable import (
    SnapshotUnavailable,
    SourceUndecided,
    offering_other_sources,
    refusing_if_unavailable,
    required_store_location,
    translating_recovery_errors,
    translating_store_errors,
)
from runbook.operate.view.progress import waiting
from runbook.plan.bundle import Bundle
from runbook.plan.chosen_source import BACKUPS_CLUSTER, NEWER_DISK, list_choice_checks
from runbook.plan.file.sources import route_node_file_through_store
from runbook.plan.plan import ChoiceWarning, Plan, Recovery, RestorePlan, Snapshot, SourceProblem
from runbook.plan.recovery_url import suggest_store_url
from runbook.plan.snapshot_url import parse_reference
from runbook.plan.step import RunInputs
from runbook.plan.transport import READ_ONLY_CLAIM
from runbook.snapshots.etcd_files.format import file_kind
from runbook.snapshots.members.followed import restoring
from runbook.snapshots.members.recovery.early_copy import COMPACTION_REFUSALS
from runbook.snapshots.sources.copies import in_store
from runbook.snapshots.sources.download import backup_of
from runbook.snapshots.sources.opening.flaws import Use
from runbook.snapshots.sources.opening.opener import Download, open_snapshot
from runbook.snapshots.sources.opening.stored import DownloadProgress
from runbook.snapshots.sources.selection import SelectedSnapshot
from runbook.snapshots.stores import bundles
from runbook.snapshots.stores.base import Store, StoreTrouble
from runbook.snapshots.stores.copying import shared_copy
from runbook.snapshots.stores.sealing import Unsealable
from runbook.snapshots.stores.sidecar import is_name
lazy from runbook.operate.snapshots import recovered_snapshot

_FILE_KIND_SCRIPT = Script(
    "snapshot.KIND", f'f=$1; [ ! -d "$f" ] || echo directory; [ -f "$f" ] || exit 0{file_kind.LOOK_SCRIPT}'
)
_UNREADABLE_REFERENCES = ("snapshot-unavailable", "snapshot-invalid", "member-data-unreadable", "hosts-unknown")
_NO_LOG_ON_HOSTS_REFERENCES = ("wal-gap", "wal-of-other-cluster", "member-data-unreadable", "hosts-unknown")
_HISTORY_GONE_REFERENCES = (*COMPACTION_REFUSALS, "member-data-unreadable", "snapshot-unavailable")


@contextlib.contextmanager
def local_snapshot(plan: Plan, stream: TextIO | None) -> Iterator[Plan]:
    """Yield the plan with its snapshot on this machine until the block ends; show the progress on ``stream``.

    Downloads nothing if this machine cannot log in to the hosts: the next request to them reports that. Raises Refused
    if the snapshot is unavailable, damaged, or not the one that the plan means.
    """
    with contextlib.ExitStack() as stack:
        with refusing_if_unavailable(), caching_downloads(plan, stream):
            if _should_fetch(plan):
                plan = _fetch_or_offer_way_out(plan.as_restore, stack, stream)
        yield plan


@contextlib.contextmanager
def local_snapshot_for_checks(plan: Plan, stream: TextIO) -> Iterator[Plan]:
    """Like :func:`local_snapshot`, but record a failure in the plan, for the checks to report with their findings."""
    with contextlib.ExitStack() as stack:
        try:
            with caching_downloads(plan, stream):
                if _should_fetch(plan):
                    plan = _fetch_or_offer_way_out(plan.as_restore, stack, stream)
        except SnapshotUnavailable as error:
            offers = tuple(error.offers.items()) if isinstance(error, SourceUndecided) else ()
            problem = SourceProblem(error.problem, error.remedy, offers)
            plan = replace(plan.as_restore, snapshot=replace(plan.as_restore.snapshot, trouble=problem))
        yield plan


def _should_fetch(plan: Plan) -> bool:
    return not (find_missing_login_files(plan) or plan.repair)


def _fetch_or_offer_way_out(plan: RestorePlan, stack: contextlib.ExitStack, stream: TextIO | None) -> RestorePlan:
    def build(other_plan: RestorePlan) -> RestorePlan:
        with contextlib.ExitStack() as trial:
            return _fetch_and_keep_snapshot(other_plan, trial, stream)

    try:
        return _fetch_and_keep_snapshot(plan, stack, stream)
    except SnapshotUnavailable as error:
        raise other_sources.add_way_out(plan, error, build) from error.__cause__


def _fetch_and_keep_snapshot(plan: RestorePlan, stack: contextlib.ExitStack, stream: TextIO | None) -> RestorePlan:
    """Fetch the snapshot as :func:`fetch_snapshot` does, and keep it if it was built for a point in time.

    A later command falls back on the kept snapshot if etcd has compacted its history meanwhile.
    """
    try:
        fetched_plan = fetch_snapshot(plan, stack, stream)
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
    with translating_recovery_errors():
        return point_in_time_copy.reopen_snapshot(plan, stack) if error.reference in _HISTORY_GONE_REFERENCES else None


def fetch_snapshot_for_reading(plan: RestorePlan, stack: contextlib.ExitStack, stream: TextIO) -> Snapshot:
    """Build the plan's snapshot for a command that starts no run; it lasts while ``stack`` is open. Raises Refused."""
    try:
        with shared_copy.keeping_briefly(plan):
            return fetch_snapshot(plan, stack, stream).snapshot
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
        with translating_store_errors(source.store):
            identities = load_private_keys(source, source.name, "").identities
            store = open_snapshot_store(plan)
            sidecar = find_in_store(store, plan).sidecar
            if sidecar and revision:
                sidecar = next(
                    iter(bundles.snapshots_along_log(store, sidecar, revision, sidecar.taken_at.timestamp())), sidecar
                )
            return bundles.read(store, bundles.find_nearest(store, sidecar), identities)
    except SnapshotUnavailable:
        return None


def _build_on_stored_base(
    plan: RestorePlan, source: Snapshot, recovery: Recovery, stack: contextlib.ExitStack, stream: TextIO | None
) -> RestorePlan:
    """Build on the newest base that has the moment: with its shipped log, and then with the hosts' log."""
    requested_name = source.name or parse_reference(recovery.base).name
    with translating_recovery_errors(), offering_other_sources(plan):
        store = open_snapshot_store(replace(plan, snapshot=source))
        continues = partial(log_continues, source)
        bases = restoring.find_bases_of_any_tool(
            store,
            plan.name,
            recovery.until,
            requested_name,
            needs_bundle=bool(plan.fresh_hosts),
            wanted=wanted_cluster(plan),
            continues=continues,
            known=plan.forks,
        )
        newest_base = next(bases)
        late_warnings = tuple(restoring.warn_of_late_snapshots(newest_base, partial(has_no_newer_writes, source)))

    def build_on(base: restoring.BaseSnapshot) -> RestorePlan:
        name = base.sidecar.name
        log = None
        if base.segments or base.trusts_date or recovery.until in ("", str(base.sidecar.revision)):
            keys = load_keys_if_encrypted(source, SelectedSnapshot(name, base.sidecar), f"{base.store.url}/{name}")
            log = restoring.StoredLog(base, keys.identities, is_newest=base is newest_base)
        snapshot_with_base = replace(plan.snapshot, base=replace(source, name=name))
        built_plan = _build_from_log(replace(plan, snapshot=snapshot_with_base), recovery, stack, stream, log)
        with translating_recovery_errors():
            owner_warnings = in_store.warnings_about_strange_owner(store, name)
            if base.segments:
                owner_warnings += in_store.warnings_about_strange_owner(store, name, of_log=True)
        warnings = tuple(dict.fromkeys((*base.warnings, *late_warnings, *owner_warnings)))
        if log and base.segments and plan.fresh_hosts:
            with translating_store_errors(required_store_location(source), name):
                bundle, bundle_warnings = _choose_bundle_for_end_of_log(built_plan, log)
            built_plan = replace(built_plan, snapshot=replace(built_plan.snapshot, bundle=bundle))
            warnings += bundle_warnings
        return replace(built_plan, snapshot=replace(built_plan.snapshot, base=source, warnings=warnings))

    failures: list[SnapshotUnavailable] = []
    for base in itertools.chain([newest_base], bases):
        try:
            return build_on(base)
        except SnapshotUnavailable as error:
            failures.append(error)
            if error.reference not in restoring.BASE_TOO_NEW:
                break
    is_too_new = failures[0].reference in restoring.BASE_TOO_NEW
    if is_too_new and (last_resort := restoring.as_last_resort(newest_base, recovery.until)):
        return build_on(last_resort)
    if newest_base.begun_at_moment:
        return build_on(newest_base.begun_at_moment)
    if newest_base.unsigned and (is_too_new or not newest_base.segments):
        with offering_other_sources(plan):
            raise newest_base.unsigned from failures[0]
    problems = [error.problem for error in failures]
    if newest_base.next_log_hint:
        problems[0] = f"{newest_base.next_log_hint}; with the older {newest_base.sidecar.name}: {problems[0]}"
    remedy = failures[0].remedy
    if newest_base.faulty:
        warning = restoring.warning_about_faulty(newest_base.faulty)
        problems.append(warning.saw)
        remedy = f"{remedy.removesuffix('.')}; also {warning.do}"
    raise SnapshotUnavailable("; ".join(problems), remedy, failures[0].next_steps, failures[0].reference)


def _choose_bundle_for_end_of_log(
    plan: RestorePlan, log: restoring.StoredLog
) -> tuple[Bundle | None, tuple[ChoiceWarning, ...]]:
    """Return the bundle that fits the data at the end of the log, and warnings about that choice.

    The control plane may have changed since the base was taken. If no bundle fits, the base's bundle is kept, and a
    check says why it does not fit.
    """
    store = log.base.store
    revision = plan.snapshot.recovery_report.revision if plan.snapshot.recovery_report else log.base.sidecar.revision
    candidates = bundles.snapshots_along_log(store, log.base.sidecar, revision, log.end)
    opened_snapshot = open_snapshot(plan.snapshot, Use.IDENTIFY)
    match = find_first_that_fits(store, candidates, log.identities, opened_snapshot, plan.required_fresh_hosts.files)
    if not match:
        return plan.snapshot.bundle, ()
    sidecar, bundle = match
    if sidecar.sort_key >= candidates[0].sort_key:
        return bundle, ()
    problem = (
        f"using {bundle.name}, because the newer bundle of {candidates[0].name} is unreadable, "
        f"or does not match the data and the plan"
    )
    remedy = (
        "if the control plane changed between these two backups, verify the newer snapshot, and write the plan again"
    )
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
            source = replace(plan.snapshot.base, kept_checks=list_choice_checks(plan.snapshot))
            base = fetch_snapshot(replace(plan, snapshot=source), base_stack, stream).snapshot
        progress = (
            waiting.showing_activity(stream, "reading the write-ahead log") if stream else contextlib.nullcontext()
        )
        with translating_recovery_errors(), progress:
            built_plan = recovered_snapshot.build_snapshot(plan, recovery, base, stack, log)
        if base and NEWER_DISK in list_choice_checks(plan.snapshot):  # it may apply a member's log to the same base
            stack.enter_context(base_stack.pop_all())
            return replace(built_plan, snapshot=replace(built_plan.snapshot, base_copy=base.path))
        return built_plan


def fetch_snapshot(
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
            if error.reference in _NO_LOG_ON_HOSTS_REFERENCES and source.base and _names_own_snapshot(source.base):
                with contextlib.suppress(SnapshotUnavailable):  # the snapshot may have a shipped log
                    return _build_on_stored_base(plan, source.base, source.recovery, stack, stream)
            if error.reference in _UNREADABLE_REFERENCES and (store_url := suggest_store_url(source.source)):
                problem = f"{error.problem}; if this is a store of snapshots, write {store_url}"
                raise SnapshotUnavailable(problem, error.remedy, error.next_steps, error.reference) from error
            raise
    if source.store is None or source.is_fetched:
        return plan
    store = open_snapshot_store(plan)
    selection = find_in_store(store, plan)
    snapshot_url = f"{store.url}/{selection.name}"
    _require_same_sha256(snapshot_url, selection.sha256, run_sha256)
    keys = load_keys_if_encrypted(source, selection, snapshot_url)
    download_progress = DownloadProgress(f"fetching {snapshot_url}", selection.size)
    with translating_store_errors(source.store, selection.name, keys.note):
        warnings = find_selection_warnings(store, source, selection)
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
            source, path=copy.path, name=selection.name, fingerprints=list_fingerprints(selection), warnings=warnings
        )
        fetched_source = replace(fetched_source, stamp=selection.stamp)
        if not (selection.sidecar or parse_reference(source.source).name):
            fetched_source = replace(fetched_source, by_date=snapshot_url)
        if plan.fresh_hosts:

            def keys_for(name: str) -> list[Any]:
                return keys.identities or load_private_keys(source, name, "").identities

            with copy.path.open("rb") as file:
                bundle = read_for_new_machines(
                    store,
                    selection,
                    file,
                    copy.unpacked.files,
                    keys_for,
                    plan.required_fresh_hosts.files,
                )
            if bundle.lost_host:
                bundle = _add_new_manifests(plan, bundle)
                is_resumed = bool(run_sha256)  # before a run starts, a check warns
                if stream and is_resumed and plan.required_fresh_hosts.from_mirror_pods is None:
                    waiting.say(stream, f"warning: {new_manifests.WITHOUT_LIST}")
            fetched_source = replace(fetched_source, bundle=bundle)
        elif BACKUPS_CLUSTER in list_choice_checks(source):
            fetched_source = replace(fetched_source, bundled_ca=_read_bundled_ca(store, selection, keys.identities))
    _require_same_sha256(snapshot_url, copy.facts.sha256, run_sha256)
    return replace(plan, snapshot=fetched_source)


def _names_own_snapshot(source: Snapshot) -> bool:
    """Return True for the URL of a snapshot that runbook has saved in a store."""
    return source.store is not None and is_name(parse_reference(source.source).name)


def _read_bundled_ca(store: Store, selection: SelectedSnapshot, identities: Sequence[Any]) -> str:
    """Return ca.crt from the snapshot's own bundle; "" if it cannot be read. The data's copy of it may be encrypted."""
    if not (selection.sidecar and selection.sidecar.bundle and identities):
        return ""
    try:
        bundle = bundles.read(store, selection.sidecar.bundle, identities)
    except StoreTrouble, Unsealable:
        return ""
    return bundle.content(f"{bundle.pki}/ca.crt").decode(errors="replace")


def _add_new_manifests(plan: RestorePlan, bundle: Bundle) -> Bundle:
    """Return the bundle with the manifests that are written for the new machines. Raises SnapshotUnavailable."""
    with contextlib.closing(host_connector(plan, READ_ONLY_CLAIM)(RunInputs())) as hosts:
        try:
            return new_manifests.add_to(bundle, hosts, [node.name for node in plan.nodes], plan.fresh_hosts)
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
