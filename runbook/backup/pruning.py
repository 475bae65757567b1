"""Apply the retention policy (:mod:`runbook.plan.retention`) to a store. Only runbook's own files are removed."""

import itertools
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any

from runbook.backup import log_window
from runbook.backup.arguments import StoreArgument, Tell, plan_needed_error, translate_errors
from runbook.backup.removal import SIDECAR_CHANGED, Removal
from runbook.base.layout import Screen
from runbook.base.state_directory import state_path
from runbook.base.text import columns, format_timestamp, plural, rfc3339, size, utc
from runbook.base.waits import WAITS
from runbook.plan.backup_plan import Backup, LogShipping
from runbook.plan.fork import NO_FORKS, Forks
from runbook.plan.retention import DatedSnapshot, Filters, RetentionCounts, decide_retention
from runbook.snapshots.sources.copies.copy import copy_from_sidecar
from runbook.snapshots.sources.copies.given_up import withhold_if_given_up
from runbook.snapshots.sources.selection import read_forks
from runbook.snapshots.stores import catalogue, hold, migrations
from runbook.snapshots.stores.base import Store, StoreTrouble
from runbook.snapshots.stores.catalogue import Catalogue, CatalogueItem
from runbook.snapshots.stores.sealing import HashedStream
from runbook.snapshots.stores.sidecar import SUFFIX, Sidecar, base_of, cluster_of, is_signed
from runbook.snapshots.stores.sidecar_cache import SidecarCache

MAX_CLOCK_JUMP = timedelta(days=1)
"""Nothing is pruned if this machine's clock is further ahead of the hosts'."""
TRUST_PERIOD = timedelta(hours=1)
"""A snapshot that was stored or verified within this time is not read again, or each backup would travel twice."""


@dataclass(frozen=True)
class RetentionVerdict:
    """The decision about one snapshot. ``keep_reasons``: the reasons to keep it; () to remove it."""

    sidecar: Sidecar
    keep_reasons: tuple[str, ...]

    @property
    def name(self) -> str:
        """The file name in the store."""
        return self.sidecar.name

    @property
    def at(self) -> str:
        """When the snapshot was taken."""
        return self.sidecar.at


@dataclass(frozen=True)
class PruneDecision:
    """Snapshots to keep, snapshots to remove, sidecars without a snapshot, and log segments to remove."""

    kept: tuple[RetentionVerdict, ...]
    to_remove: tuple[RetentionVerdict, ...]
    orphans: tuple[str, ...] = ()
    segments: tuple[str, ...] = ()
    unreadable: tuple[str, ...] = ()
    """Snapshots that stay without a verdict, because the store did not deliver their sidecars."""
    bundled: frozenset[str] = frozenset()
    """The snapshots and orphans that have a bundle in the store."""
    to_read: Sidecar | None = None
    """The snapshot that must prove to be unchanged before any other is removed."""
    hold_reason: str = ""
    """Why nothing may be removed now."""
    log_warning: str = ""
    """A warning that more or less of the log stays than a plan asks for."""


@dataclass
class PruneOutcome:
    """The result of pruning after a backup. ``is_blocked``: the store grows until a person acts."""

    removed: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    is_blocked: bool = False
    made_room: bool = False


def _always() -> None:
    """Let pruning go on."""


class Pruner:
    """The way in which every command prunes a plan's store. ``may_go_on`` raises to end the removals."""

    def __init__(self, backup: Backup, store: Store, tell: Tell, may_go_on: Callable[[], None] = _always) -> None:
        self._backup = backup
        self._store = store
        self._tell = tell
        self._may_go_on = may_go_on
        self._cache = SidecarCache(store, state_path() / "metadata")

    def read_catalogue(self) -> Catalogue:
        """Read the whole store. Raises StoreTrouble."""
        return catalogue.read(self._store, datetime.now(UTC), self._cache)

    def decide(self, contents: Catalogue, hosts_time: datetime | None = None) -> PruneDecision:
        """Decide what goes. ``hosts_time`` is a second opinion about the clock. Raises StoreTrouble."""
        backup = self._backup
        now = datetime.now(UTC)
        held = hold.describe(self._store, backup.name) or describe_clock_doubt(self._store, contents, backup.name, now)
        if hosts_time:
            if not held and now - hosts_time > MAX_CLOCK_JUMP:
                held = (
                    f"this machine's clock says {utc(now)}, but the hosts' clocks say {utc(hosts_time)}; correct the "
                    "clock that is wrong"
                )
            now = min(now, hosts_time + log_window.MAX_CLOCK_LEAD)
        window = log_window.decide(backup, contents, now, is_clock_confirmed=bool(hosts_time))
        forks = read_forks(self._store, contents, Forks.for_members(node.peer_urls for node in backup.hosts.members))
        signed_by = backup.signed_by if backup.signed_by or backup.sign else None
        decide_for = partial(
            decide, contents, backup.name, backup.keep, now, held=held, forks=forks, signed_by=signed_by
        )
        decision = decide_for(window.seconds)
        if window.doubt and contents.logs:
            as_planned = decide_for(backup.follow.keep)
            if len(as_planned.segments) > len(decision.segments):
                return replace(decision, log_warning=f"old shipped logs are not pruned, because {window.doubt}")
        return replace(
            decision, log_warning=log_window.warn_if_shortened(backup, contents) if decision.segments else ""
        )

    def carry_out(self, decision: PruneDecision, locked: list[str]) -> Iterator[str]:
        """Carry out the decision with :func:`carry_out`, and stop removing files if a hold appears meanwhile."""
        try:
            yield from carry_out(self._store, decision, locked, self._tell, self._require_no_hold)
        except StoreTrouble as error:
            if error.reason == SIDECAR_CHANGED:
                self._cache.clear()
            raise

    def prune_unattended(self, contents: Catalogue | None = None, hosts_time: datetime | None = None) -> PruneOutcome:
        """Prune without a question. A failing store only adds a warning, because backups must go on."""
        outcome = PruneOutcome()
        locked: list[str] = []
        try:
            contents = contents or self.read_catalogue()
            decision = self.decide(contents, hosts_time)
            outcome.warnings += _warnings(decision, contents, self._backup.name)
            outcome.is_blocked = bool(decision.hold_reason)
            outcome.made_room = bool(decision.to_remove or decision.segments)
            for name in self.carry_out(decision, locked):
                self._tell(f"pruned {name}")
                outcome.removed.append(name)
        except StoreTrouble as error:
            outcome.warnings.append(f"some old snapshots were not removed: {error}")
            outcome.is_blocked = True
        if locked:
            self._tell(locked_note(locked))
        return outcome

    def make_room(self, hosts_time: datetime | None = None) -> PruneOutcome:
        """Prune a store that has refused a file as full."""
        self._tell(f"{self._store.url} is full: removing what the plan does not keep")
        outcome = self.prune_unattended(hosts_time=hosts_time)
        for warning in outcome.warnings:
            self._tell(f"warning: {warning}")
        return outcome

    def _require_no_hold(self) -> None:
        if held := hold.describe(self._store, self._backup.name):
            raise StoreTrouble(held, "")
        self._may_go_on()


def describe_clock_doubt(store: Store, contents: Catalogue, cluster: str, now: datetime) -> str:
    """Return why this machine's clock may be behind, or "". Its new snapshots would then look like old ones."""
    for item in contents.items:
        is_ahead = item.is_future_dated or item.entry.modified_at > now + catalogue.CLOCK_TOLERANCE
        if is_ahead and not item.is_misdated and cluster_of(item.name) == cluster:
            return (
                f"{store.url} has {item.name} with a date in the future, so a clock is wrong: compare `date -u` on "
                "this machine and on the store's; if both are right, remove that file"
            )
    return ""


def _warnings(decision: PruneDecision, contents: Catalogue, cluster: str) -> Iterator[str]:
    if decision.hold_reason:
        yield f"nothing is pruned: {decision.hold_reason}"
    if decision.log_warning:
        yield decision.log_warning
    for item in contents.items:
        if item.is_misdated and cluster_of(item.name) == cluster:
            yield (
                f"{item.name} is {item.why}; check `date -u` on this machine. Only if this clock is right, remove "
                "that file from the store, because it will look like the newest snapshot when its date comes"
            )


def decide(
    contents: Catalogue,
    cluster: str,
    keep: RetentionCounts,
    now: datetime,
    log_keep: float = LogShipping.keep,
    held: str = "",
    forks: Forks = NO_FORKS,
    signed_by: Sequence[str] | None = None,
) -> PruneDecision:
    """Turn the policy's decision about one cluster into files. Other clusters in the store have their own plans."""
    snapshots = [(item, item.sidecar) for item in contents.items if item.sidecar and item.sidecar.cluster == cluster]
    dated = [_as_dated_snapshot(item, sidecar, contents) for item, sidecar in snapshots]
    filters = _build_filters({item.name: sidecar for item, sidecar in snapshots}, forks, signed_by)
    retention = decide_retention(dated, keep, timedelta(seconds=log_keep), now, held=bool(held), filters=filters)
    verdicts = [
        RetentionVerdict(replace(sidecar, name=item.name), tuple(retention.keep_reasons[item.name]))
        for item, sidecar in snapshots
    ]
    kept = tuple(verdict for verdict in verdicts if verdict.keep_reasons)
    unreadable = tuple(item.name for item in contents.unreadable(cluster))
    if held:
        return PruneDecision(kept, (), unreadable=unreadable, hold_reason=held)

    unjudged = {item.name for item in contents.items} - retention.keep_reasons.keys()
    segments = []
    for base in contents.logs:
        if cluster_of(base) == cluster and base not in retention.kept_logs and base not in unjudged:
            segments += contents.segments(base)
    good = [sidecar for item, sidecar in snapshots if item.is_good]
    return PruneDecision(
        kept,
        to_remove=tuple(verdict for verdict in verdicts if not verdict.keep_reasons),
        orphans=tuple(sidecar.name for sidecar in contents.orphans if sidecar.cluster == cluster),
        segments=tuple(segments),
        unreadable=unreadable,
        bundled=contents.bundled,
        to_read=_choose_snapshot_to_read(good, {verdict.name for verdict in kept}, now),
    )


def _build_filters(sidecars: Mapping[str, Sidecar], forks: Forks, signed_by: Sequence[str] | None) -> Filters:
    """Return the selection's own tests. Each one counts alone too, because the way out of a refusal lifts only one.

    The selection itself is not asked, because it may block. ``signed_by`` is None for a plan that does not sign. If it
    is empty, a restore plan may still require the signature, so any signature counts.
    """

    def is_trusted(snapshot: DatedSnapshot) -> bool:
        if signed_by is None:
            return True
        sidecar = sidecars[snapshot.name]
        return is_signed(sidecar, signed_by) if signed_by else bool(sidecar.signature)

    def is_present(snapshot: DatedSnapshot) -> bool:
        return not withhold_if_given_up(copy_from_sidecar(snapshot.name, sidecars[snapshot.name]), forks).abandoned

    return {
        "that no restore gave up": is_present,
        "that the plan trusts": is_trusted,
        "that the plan would restore": lambda snapshot: is_trusted(snapshot) and is_present(snapshot),
    }


def _as_dated_snapshot(item: CatalogueItem, sidecar: Sidecar, contents: Catalogue) -> DatedSnapshot:
    uid = sidecar.identity.uid if sidecar.identity else ""
    return DatedSnapshot(
        item.name,
        sidecar.taken_at,
        verified=item.is_good,
        suspect=item.is_suspect,
        revision=sidecar.revision,
        problem="" if item.is_suspect else item.why,  # suspect ones expire, or they would fill the store
        is_base=migrations.is_base(sidecar, contents.logs),
        log_end=log_window.last_growth(item, contents),
        has_bundle=bool(sidecar.bundle),
        has_complete_bundle=bool(sidecar.bundle and not sidecar.bundle.is_incomplete),
        history=f"{sidecar.cluster_id} {uid}" if sidecar.cluster_id else "",
    )


def _choose_snapshot_to_read(good: Sequence[Sidecar], kept_names: set[str], now: datetime) -> Sidecar | None:
    """Return the newest snapshot that stays, if good ones go and it is the only one left or its mark is old."""
    kept = [sidecar for sidecar in good if sidecar.name in kept_names]
    if not kept or len(kept) == len(good):
        return None
    newest = max(kept, key=lambda sidecar: sidecar.sort_key)
    if len(kept) == 1 or now - datetime.fromisoformat(newest.verified) > TRUST_PERIOD:
        return newest
    return None


def carry_out(
    store: Store,
    decision: PruneDecision,
    locked: list[str] | None = None,
    tell: Tell = lambda _: None,
    may_go_on: Callable[[], None] = _always,
) -> Iterator[str]:
    """Remove snapshots, oldest first, and yield the name of each removed one.

    A file that the store's retention protects is added to ``locked``, and left for a later prune. Raises StoreTrouble:
    at once if the store does not answer or ``to_read`` is damaged, and at the end if the store has refused for another
    reason. ``tell`` gets the progress of that reading.
    """
    if decision.to_read:
        _require_unchanged(store, decision.to_read, tell)
    removal = Removal(store, decision.bundled, may_go_on, [] if locked is None else locked)
    oldest_first = sorted((verdict.sidecar for verdict in decision.to_remove), key=lambda sidecar: sidecar.sort_key)
    yield from removal.remove_snapshots(oldest_first)
    for name in decision.orphans:
        removal.remove_orphan(name)
    staying = {verdict.name for verdict in decision.to_remove} - removal.removed
    for base, segments in itertools.groupby(decision.segments, base_of):
        if base not in staying:
            removal.remove_log(list(segments))
    if removal.refusals:
        raise removal.refusals[0]


def _require_unchanged(store: Store, sidecar: Sidecar, tell: Callable[[str], None]) -> None:
    """Read the stored file, which needs no key. If it has changed, mark it as damaged and raise StoreTrouble."""
    total = size(sidecar.stored.size)
    tell(f"reading {sidecar.name} ({total}), to check that it is intact before other snapshots are removed")
    stored = HashedStream(store.read(sidecar.name))
    reported_at = time.monotonic()
    for _ in stored:
        if time.monotonic() - reported_at >= WAITS.next_notice:
            reported_at = time.monotonic()
            tell(f"read {size(stored.size)} of {total}")
    if (stored.size, stored.sha256) == (sidecar.stored.size, sidecar.stored.sha256):
        return
    fault = "does not have the SHA-256 in its metadata file"
    what = f"nothing was pruned, because {sidecar.name} {fault}"
    damaged = replace(sidecar, verified="", damaged=f"{rfc3339(datetime.now(UTC))}: the stored file {fault}")
    try:
        store.write(sidecar.name + SUFFIX, [damaged.to_json().encode()], overwrite=True)
    except StoreTrouble as error:
        raise StoreTrouble(f"{what}, and cannot be marked as damaged: {error.what}", error.do) from error
    raise StoreTrouble(f"{what}, and is now marked as damaged", "check the store, and take a new snapshot")


def locked_note(locked: Sequence[str]) -> str:
    """Say that these files stay for now."""
    return f"the store's retention still protects {plural(len(locked), 'old file')}; a later prune tries again"


def prune(
    store_argument: StoreArgument, *, dry_run: bool, confirm: Callable[[str], None], tell: Tell
) -> tuple[dict[str, Any], str]:
    """Remove the snapshots and logs that the plan does not keep. Raises UsageError without a plan."""
    backup = store_argument.backup
    if backup is None:
        raise plan_needed_error(store_argument.argument, "prune")
    pruner = Pruner(backup, store_argument.store, tell)
    removed: list[str] = []
    locked: list[str] = []
    meaning = "snapshots that were reported as removed are gone; all others are unchanged"
    with translate_errors([store_argument.list_command()], meaning):
        contents = pruner.read_catalogue()
        for warning in store_argument.store.missing_disks():
            tell(f"warning: {warning}")
        for item in contents.from_later_release(backup.name):
            tell(f"warning: {item.name} is kept and not counted: it is {item.why}")
        decision = pruner.decide(contents)
        for warning in _warnings(decision, contents, backup.name):
            tell(f"warning: {warning}")
        if not dry_run and (decision.to_remove or decision.orphans or decision.segments):
            confirm(_format_question(decision, backup.name, store_argument.store.url))
            for name in pruner.carry_out(decision, locked):
                tell(f"removed {name}")
                removed.append(name)
    if decision.unreadable:
        tell(f"warning: snapshots that stay because their metadata files cannot be read: {len(decision.unreadable)}")
    if locked:
        tell(locked_note(locked))
    document = {
        "store": store_argument.store.url,
        "dry_run": dry_run,
        "kept": [
            {"name": verdict.name, "at": verdict.at, "why": list(verdict.keep_reasons)} for verdict in decision.kept
        ],
        "goes": [{"name": verdict.name, "at": verdict.at} for verdict in decision.to_remove],
        "removed": removed,
        "locked": locked,
        "orphans": list(decision.orphans),
        "segments": len(decision.segments),
        "held": decision.hold_reason,
    }
    text = (
        _format_table(decision, locked, dry_run=dry_run)
        or f"{store_argument.store.url} has no snapshot of {backup.name}."
    )
    if decision.segments:
        text += f"\n\nlog segments that the plan does not keep: {len(decision.segments)}"
    return document, text


def _format_question(decision: PruneDecision, cluster: str, store_url: str) -> str:
    names = [verdict.name for verdict in decision.to_remove]
    names += [f"{name}.json (its snapshot is gone)" for name in decision.orphans]
    total = len(decision.to_remove) + len(decision.kept)
    summary = f"{len(decision.to_remove)} of {plural(total, 'snapshot')} of {cluster}"
    if decision.orphans:
        summary += f" and {len(decision.orphans)} metadata files without a snapshot"
    if decision.segments:
        summary += f" and {plural(len(decision.segments), 'log segment')}"
    question = Screen.current().wrap(f"Remove these ({summary}) from {store_url}?")
    return "\n".join([*(f"  {name}" for name in names), *question])


def _format_table(decision: PruneDecision, locked: Sequence[str], *, dry_run: bool) -> str:
    """Return "" if the cluster has no snapshot."""
    verb = "remove" if dry_run else "removed"
    locked_names = set(locked)
    protected = [verdict for verdict in decision.to_remove if verdict.name in locked_names]
    removable = [verdict for verdict in decision.to_remove if verdict.name not in locked_names]
    rows = [
        ("keep", format_timestamp(verdict.at), verdict.name, ", ".join(verdict.keep_reasons))
        for verdict in decision.kept
    ]
    rows += [("locked", format_timestamp(verdict.at), verdict.name, "the store's retention") for verdict in protected]
    rows += [(verb, format_timestamp(verdict.at), verdict.name, "") for verdict in removable]
    if not rows:
        return ""
    return "\n".join(columns([("", "TAKEN", "NAME", "KEPT FOR"), *rows]))
