"""``runbook snapshot save``: choose a member, take a snapshot, store it, prune the store, and report."""

import contextlib
import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import cache, cached_property, partial
from typing import NamedTuple

from runbook.backup import bundling, metrics, pruning, restorable
from runbook.backup.capture import Capture, CaptureRequest, DamagedSnapshot
from runbook.backup.differing_members import LISTING_TIMEOUT
from runbook.backup.earlier_snapshots import EarlierSnapshots
from runbook.backup.etcd_tools import LocalTool, read_uploads
from runbook.backup.going_back import TimeWatch, accept_loss
from runbook.backup.inspection import Inspection
from runbook.backup.member_choice import ChosenMember, choose, targets
from runbook.backup.plain_snapshots import Destination
from runbook.backup.signing import Signing
from runbook.backup.suspicion import Baseline
from runbook.backup.unfinished_run import read_holder, require_no_outage
from runbook.base import untrusted
from runbook.base.background import run_in_thread
from runbook.base.errors import NextStep, Refused, RepeatCommand
from runbook.base.text import size
from runbook.hosts import remote_command, sudo_records
from runbook.hosts.address import Address
from runbook.hosts.commands import read_only_script
from runbook.hosts.connecting import enter_lab
from runbook.hosts.connection import Link
from runbook.hosts.parallel import connect
from runbook.hosts.programs import etcd, key_listing
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.hosts.programs.identity import Identity
from runbook.plan.backup_plan import Backup
from runbook.plan.step import Command, Result, Target
from runbook.plan.transport import READ_ONLY_CLAIM
from runbook.snapshots.etcd_files.format import identity_keys
from runbook.snapshots.etcd_files.format.content import kind_of_place
from runbook.snapshots.members.followed.read_back import ReadBack
from runbook.snapshots.stores import catalogue, hold, upload
from runbook.snapshots.stores.base import FULL, Store, StoreTrouble
from runbook.snapshots.stores.registry import open_store
from runbook.snapshots.stores.sidecar import BUNDLE_SUFFIX, SUFFIX, Sidecar

Tell = Callable[[str], None]
"""Called with each progress message."""


@dataclass(frozen=True)
class SaveResult:
    """The stored snapshot, the duration in seconds, the pruned snapshots, and warnings for the responder."""

    sidecar: Sidecar
    seconds: float
    pruned: tuple[str, ...]
    warnings: tuple[str, ...]


class _StoredSnapshot(NamedTuple):
    sidecar: Sidecar
    warnings: list[str]
    """About what could not be read."""
    bundle_failure: str


class _ClusterContent(NamedTuple):
    identity: Identity | None
    kinds: dict[str, int]
    why_uncounted: str


def save(backup: Backup, tell: Tell, *, new_cluster: bool = False) -> SaveResult:
    """Take, verify, encrypt, store and prune. With ``new_cluster``, the cluster is right as it is now.

    Raises RunbookError, StoreTrouble, NotASnapshot, NoKey, and then leaves nothing incomplete behind.
    """
    saving = _Saving(backup, tell, new_cluster)
    try:
        sidecar = saving.run()
    except BaseException:
        saving.warnings += metrics.record(backup, saving.values)
        for text in dict.fromkeys(saving.warnings):  # the error does not include the warnings
            tell(f"warning: {text}")
        raise
    saving.warnings += metrics.record(backup, saving.values)
    return SaveResult(
        sidecar, time.monotonic() - saving.began, tuple(saving.pruned), tuple(dict.fromkeys(saving.warnings))
    )


class _Saving:
    """The stages of one backup. They add to the metrics' ``values`` and to the ``warnings``, which outlast an error."""

    def __init__(self, backup: Backup, tell: Tell, new_cluster: bool) -> None:
        self.backup = backup
        self.tell = tell
        self.new_cluster = new_cluster
        self.began = time.monotonic()
        self.values: dict[str, float] = {"last_run_timestamp_seconds": time.time(), "last_run_success": 0}
        self.warnings: list[str] = []
        self.pruned: list[str] = []
        self._hosts_time: datetime | None = None
        self._may_prune = True
        self._signing = Signing.from_plan(backup)
        self._earlier = EarlierSnapshots(Destination.from_plan(backup), catalogue.Catalogue(()))

    @cached_property
    def store(self) -> Store:
        store = open_store(self.backup.store, self.backup.hosts, self.tell)
        store.extend_retries()
        return store

    @cached_property
    def pruner(self) -> pruning.Pruner:
        return pruning.Pruner(self.backup, self.store, self.tell)

    @cached_property
    def read_back(self) -> ReadBack:
        return ReadBack(self.store, self.backup.signed_by)

    def run(self) -> Sidecar:
        try:
            sidecar, bundle_failure = self._store_snapshot()
        except StoreTrouble as error:
            if error.reason != FULL or not self._make_room():
                raise
            sidecar, bundle_failure = self._store_snapshot()
        bad_signature = self._signing.find_shortfall(self.store.url, sidecar)
        self.values |= _success_metrics(sidecar, time.monotonic() - self.began, is_trusted=not bad_signature)
        went_back = None if self.new_cluster else TimeWatch(self.store, self._earlier).find_shortfall(sidecar)
        shortfall = (
            went_back
            or self._earlier.find_shortfall(sidecar)
            or _find_shortfall(self.backup, sidecar, bundle_failure)
            or bad_signature
            or Destination.from_plan(self.backup).find_shortfall(sidecar)
            or _find_exposure(self.backup, sidecar)
        )
        self.values["last_run_success"] = int(shortfall is None)
        self._prune()
        if shortfall:
            raise shortfall
        return sidecar

    def _store_snapshot(self) -> tuple[Sidecar, str]:
        """Return the sidecar, and why the bundle has failed. The store is tried before any host does work."""
        uploads = read_uploads(self.backup.hosts)
        with self.store.cached_listing():
            self._earlier = EarlierSnapshots.read(Destination.from_plan(self.backup), self.pruner.read_catalogue)
            contents = self._earlier.contents
            if self._earlier.trouble:
                self._may_prune = False
            else:
                self._measure_restore_point(contents)
        if self.new_cluster:  # first, because the hold may have filled the store
            accept_loss(self.store, self.backup.name)
        try:
            self.store.require_writable()
        except StoreTrouble as error:
            if error.reason == FULL:  # whether it may be pruned depends on the members
                self._release_if_agreed(self._choose(datetime.now(UTC)))
            raise
        self.warnings += self.store.covering_disks()
        baseline = self._earlier.build_baseline(new_cluster=self.new_cluster)
        at = datetime.now(UTC)
        chosen = self._choose(at)
        damaged: list[DamagedSnapshot] = []
        for member in (chosen, *chosen.spares):
            if not member.is_current:
                _require_new_data(self.backup, self.store, member, contents)
            _announce(self.backup, member, uploads, self.tell)
            try:
                sidecar, warnings, bundle_failure = _capture_and_store(
                    self.backup, self.store, baseline, member, uploads, at, self.tell
                )
                break
            except DamagedSnapshot as error:
                damaged.append(error)
                self.warnings.append(f"{error.message}. No old snapshot is removed. Run `runbook triage --deep`")
                self._hold(f"{member.target.name} gave a damaged snapshot")
        else:
            self.warnings += _discard(self.store, damaged[1:])
            raise damaged[0]
        self.warnings += warnings
        if sidecar.suspect:
            self.warnings.append(baseline.warning(sidecar))
        elif damaged:
            self.warnings += _discard(self.store, damaged)
        else:
            self._release_if_agreed(chosen)
        return sidecar, bundle_failure

    def _measure_restore_point(self, contents: catalogue.Catalogue) -> None:
        stored = restorable.find_restore_point(self.backup, self.store, contents, self.read_back)
        self.values["restorable_timestamp_seconds"] = stored.at

    def _choose(self, at: datetime) -> ChosenMember:
        enter_lab(self.backup.hosts)
        hosts = connect(targets(self.backup), READ_ONLY_CLAIM)
        self.tell("asking the members")
        try:
            chosen = choose(self.backup, hosts, at)
        except Refused as error:
            if error.reference == "several-clusters":
                self._hold("the members belonged to different clusters")
            raise
        finally:
            hosts.close()
        self.warnings += chosen.warnings
        self.values |= {"members_differ": 0, "members_unusable": chosen.unusable, "members_unplanned": chosen.unplanned}
        self._hosts_time = chosen.hosts_time
        if chosen.locked_by:
            self._may_prune = False
            self.warnings.append(
                f"no old snapshot is removed, because the unfinished run {chosen.locked_by} may need it"
            )
        if chosen.members_differ:
            self._hold("the members had different data")
        elif not chosen.members_agree and hold.is_marked_here(self.store, self.backup.name):
            self._hold("an earlier doubt about the members' data was not yet resolved")
        return chosen

    def _hold(self, reason: str) -> None:
        self.values |= {"members_differ": 1, "prune_blocked": 1}
        try:
            hold.place(self.store, self.backup.name, reason, datetime.now(UTC))
        except StoreTrouble as error:
            self._may_prune = False
            self.warnings.append(
                "the hold that stops pruning could not be written to the store, so stop all other commands that "
                f"prune this store: {error}"
            )

    def _release_if_agreed(self, chosen: ChosenMember) -> None:
        if not chosen.members_agree:
            return
        try:
            hold.release(self.store, self.backup.name)
        except StoreTrouble as error:
            self.warnings.append(f"the members agree, but the hold that stops pruning could not be removed: {error}")

    def _make_room(self) -> bool:
        if not self._may_prune:
            return False
        outcome = self.pruner.make_room(self._hosts_time)
        self.pruned += outcome.removed
        self.values["prune_blocked"] = int(outcome.is_blocked)
        return outcome.made_room

    def _prune(self) -> None:
        contents = None
        with contextlib.suppress(StoreTrouble), self.store.cached_listing():  # the pruner tries again, and warns
            listed = self.pruner.read_catalogue()
            self._measure_restore_point(listed)
            contents = listed
        if not self._may_prune:
            return
        metrics.record(self.backup, self.values)  # a long prune may outlast the service's deadline
        outcome = self.pruner.prune_unattended(contents, self._hosts_time)
        self.pruned += outcome.removed
        self.warnings += outcome.warnings
        self.values["prune_blocked"] = int(outcome.is_blocked)


def _find_shortfall(backup: Backup, sidecar: Sidecar, bundle_failure: str) -> Refused | None:
    """Return the error for a snapshot that was stored, but is not the backup that the plan asks for."""
    if sidecar.leaderless:
        return _no_leader_error(backup, sidecar.member, f"its data was stored as {sidecar.name}")
    if not bundle_failure:
        return None
    how = "with an incomplete bundle" if sidecar.bundle else "without a bundle"
    steps = [RepeatCommand.unchanged("once the problem is fixed")]
    if sidecar.suspect:
        steps.insert(0, NextStep("runbook triage --help", "triage finds out whether the cluster has lost its data"))
    return Refused(
        bundle_failure,
        reference="bundle-not-stored",
        facts=f"the snapshot was stored as {sidecar.name}, {how}",
        meaning="a restore on new machines gets the missing files only if another snapshot's bundle has them",
        next=tuple(steps),
    )


def _find_exposure(backup: Backup, sidecar: Sidecar) -> Refused | None:
    """Return the error for a backup from hosts on which sudo records Secrets unencrypted."""
    if not (exposed := sudo_records.find_exposed(backup.hosts.nodes)):
        return None
    return Refused(
        f"{sudo_records.describe_exposure(exposed)}; {sudo_records.REMEDY}",
        reference="sudo-records-secrets",
        facts=f"the snapshot was stored as {sidecar.name}",
        meaning="the backup is usable; protect or delete the recordings, which are usually in /var/log/sudo-io",
        next=(RepeatCommand.unchanged("once the problem is fixed"),),
    )


def _require_new_data(backup: Backup, store: Store, member: ChosenMember, contents: catalogue.Catalogue) -> None:
    """Raise an error if a snapshot of this member, which is not current, would add nothing new to the store.

    Frozen data must not hide newer data. Nor may its copies displace, one by one, the snapshots from before the
    trouble.
    """
    item = contents.newest(backup.name)
    newest = item.sidecar if item else None
    stored = restorable.find_restore_point(replace(backup, signed_by=()), store, contents)  # unsigned data counts too
    revision = max(stored.revision, newest.revision if newest else 0)
    if member.status.revision < revision:
        reason = f"the store has newer data, at revision {revision}"
    elif newest and newest.leaderless and newest.revision == member.status.revision:
        reason = f"{newest.name} already has this revision"
    else:
        return
    raise _no_leader_error(backup, member.target.name, f"no snapshot was taken, because {reason}")


def _no_leader_error(backup: Backup, member: str, facts: str) -> Refused:
    return Refused(
        f"no member of {backup.name} can provide a current snapshot: {member} answers, but has no leader",
        reference="no-member-fit",
        facts=facts,
        meaning="the cluster has lost its quorum, or runs without this member; other members may have later writes",
        next=(
            NextStep("runbook triage --help", "triage finds out which it is"),
            RepeatCommand.unchanged("once a member has a leader"),
        ),
    )


def _announce(backup: Backup, chosen: ChosenMember, uploads: Sequence[LocalTool], tell: Tell) -> None:
    tell(f"saving on {chosen.target.name} ({chosen.node.host}): about {size(chosen.status.db_size)}")
    if uploads:
        tell(f"uploading {' and '.join(tool.name for tool in uploads)} from {backup.hosts.tools.upload}")


def _discard(store: Store, attempts: Sequence[DamagedSnapshot]) -> list[str]:
    """Remove what these attempts of this command have stored, because pruning never would. Return warnings."""
    try:
        for name in (name for attempt in attempts for name in attempt.stored_files):
            store.remove(name)
    except StoreTrouble as error:
        return [f"a damaged snapshot stays in the store: {error.what}"]
    return []


def _capture_and_store(
    backup: Backup,
    store: Store,
    baseline: Baseline,
    chosen: ChosenMember,
    uploads: tuple[LocalTool, ...],
    at: datetime,
    tell: Tell,
) -> _StoredSnapshot:
    """Take a snapshot on this member, and store it. Raises DamagedSnapshot if another member's may be better."""
    bundle_reading = bundling.read(chosen.target, chosen.prefix) if backup.bundle else bundling.BundleReading()
    bundle_reading = bundle_reading.judged_by(backup)
    bundle_failures = [bundle_reading.why]
    request = CaptureRequest(
        chosen.target, f"{backup.name}-{int(at.timestamp())}", chosen.status.db_size, uploads, chosen.tools
    )
    with Capture(Link(Address.from_target(chosen.target)), request) as capture:
        _save_outside_outage(capture, chosen.target)
        revision = _parse_status(capture.status, chosen).revision if request.has_etcdutl else 0
        at_revision = f" at revision {revision}" if revision else ""
        tell(f"storing {size(capture.size)}{at_revision} in {store.url}")

        @cache
        def content_future() -> Future[_ClusterContent]:
            return run_in_thread(
                lambda: _ask_for_content(chosen, capture.tool_path("etcdctl"), revision or inspection.revision)
            )

        if revision:  # the member counts while the file travels
            content_future()
        metadata = upload.SnapshotMetadata(
            cluster=backup.name,
            at=at,
            revision=revision,
            etcd=chosen.status.version,
            kubernetes=chosen.kubernetes,
            member=chosen.target.name,
            cluster_id=f"{chosen.status.cluster_id:x}",
            fingerprints=dict(chosen.fingerprints),
            leaderless=not chosen.is_current,
        )

        inspection = Inspection(capture.pieces(), capture.size, off_disk=bool(backup.recipients), required=not revision)

        def final_metadata() -> upload.SnapshotMetadata:
            identity, kinds, why_uncounted = content_future().result()
            complete = replace(
                metadata,
                revision=revision or inspection.revision,
                kinds=kinds,
                identity=identity,
                damaged=inspection.damage,
            )
            return baseline.mark_if_suspect(complete, counted=not why_uncounted)

        sidecar = upload.upload_snapshot(
            store,
            inspection,
            metadata,
            backup.recipients,
            compress=backup.compress,
            final_metadata=final_metadata,
            signing_key=Signing.from_plan(backup).key,
            bundle=bundle_reading.bundle,
            on_bundle_refused=bundle_failures.append,
        )
    if sidecar.damaged:
        raise _damaged_error(chosen, sidecar)
    identity, _, why_uncounted = content_future().result()
    unknown = f"etcd on {chosen.target.name} did not say which Kubernetes cluster it holds"
    warnings = (
        why_uncounted,
        "" if identity else unknown,
        *bundle_reading.warnings,
        *inspection.warnings(sidecar.name),
    )
    return _StoredSnapshot(sidecar, [text for text in warnings if text], bundle_failures[-1])


def _damaged_error(chosen: ChosenMember, sidecar: Sidecar) -> DamagedSnapshot:
    error = DamagedSnapshot(
        f"the snapshot from {chosen.target.name} is damaged: {sidecar.damaged}",
        reference="snapshot-invalid",
        facts=f"it was stored as {sidecar.name} and marked as damaged; no older snapshot was removed",
        meaning="?latest still selects the previous snapshot, and this member may need to be replaced",
        next=(NextStep("runbook triage --help", "with --deep, triage reads each member's disk"),),
    )
    endings = ("", BUNDLE_SUFFIX, SUFFIX) if sidecar.bundle else ("", SUFFIX)
    error.stored_files = tuple(sidecar.name + ending for ending in endings)
    return error


def _save_outside_outage(capture: Capture, target: Target) -> None:
    """Save the snapshot on the host, and then raise HostLocked if a run's outage has begun meanwhile.

    An outage that has begun since the member was chosen may have stopped etcd, or replaced its data.
    """
    ask = partial(_ask, target)
    try:
        capture.save()
    except Refused:
        require_no_outage(target, read_holder(target, ask), ask)
        raise
    require_no_outage(target, read_holder(target, ask), ask)


def _ask(target: Target, commands: Sequence[Command]) -> Sequence[Result]:
    link = Link(Address.from_target(target))
    try:
        return remote_command.ask(link, commands)
    finally:
        link.drop()


def _parse_status(text: str, chosen: ChosenMember) -> etcd.SnapshotStatus:
    """Parse etcdutl's status of the snapshot. Raises Refused if it is invalid or the snapshot has no keys."""
    try:
        status = etcd.parse_snapshot_status(text)
    except untrusted.ParseError as error:
        why = f"etcdutl on {chosen.target.name} cannot read the snapshot: {error}"
    else:
        if status.total_key:
            return status
        why = f"the snapshot from {chosen.target.name} is empty: it has no keys"
    raise DamagedSnapshot(
        why,
        reference="snapshot-invalid",
        facts="no snapshot was stored, and nothing is left on the host",
        meaning="the previous snapshot is still the newest",
        next=(RepeatCommand.unchanged(),),
    )


def _ask_for_content(chosen: ChosenMember, program: str, revision: int) -> _ClusterContent:
    """Ask the member for the cluster's identity and for :func:`_count_kinds`, both at the snapshot's revision."""
    target = chosen.target
    paths = target.node.paths
    url = target.node.client_urls[0]
    etcdctl = (
        program,
        f"--cacert={paths.etcd_ca}",
        f"--cert={paths.etcd_cert}",
        f"--key={paths.etcd_key}",
    )
    gets = [
        Command((*etcdctl, f"--endpoints={url}", *arguments), changes=False)
        for arguments in identity_keys.etcdctl_arguments(chosen.prefix, revision)
    ]
    if not chosen.is_current:  # the listing needs a quorum
        identity = identity_keys.parse_identity(_ask(target, gets))
        return _ClusterContent(identity, {}, "the objects could not be counted by kind without a leader")
    list_keys = read_only_script(
        key_listing.LIST_SCRIPT,
        url,
        "",
        str(LISTING_TIMEOUT),
        str(revision),
        "",
        *etcdctl,
        timeout=LISTING_TIMEOUT + 30,
    )
    *answers, listing = _ask(target, [*gets, replace(list_keys, large_output=True)])
    identity = identity_keys.parse_identity(answers)
    kinds, why_uncounted = _count_kinds(listing, chosen.prefix)
    return _ClusterContent(identity, kinds, why_uncounted)


def _count_kinds(result: Result, prefix: str) -> tuple[dict[str, int], str]:
    """Return the number of objects by kind, or why they could not be counted."""
    rows, why = key_listing.parse_lines(result)
    if not key_listing.is_complete(rows):
        last_words = rows[-1].split() if rows else []
        reported = " ".join(last_words[1:]) if last_words[:1] == ["failed"] else ""
        why = why or reported or result.tail(1) or "the listing is incomplete"
        return {}, f"the objects could not be counted by kind: {why[:200]}"
    if key_listing.listed_prefix(rows) not in (prefix, ETCD_PREFIX) and prefix != ETCD_PREFIX:
        return {}, "the objects could not be counted by kind: several clusters share this etcd"
    kinds: dict[str, int] = {}
    for place, _, _ in key_listing.listed_objects(rows):
        kinds[kind_of_place(place)] = kinds.get(kind_of_place(place), 0) + 1
    return dict(sorted(kinds.items(), key=lambda pair: (-pair[1], pair[0]))), ""


def _success_metrics(sidecar: Sidecar, seconds: float, *, is_trusted: bool) -> dict[str, float]:
    """Return the metrics to update after a snapshot was stored.

    A doubtful snapshot leaves the figures of the newest good snapshot unchanged, so that the alert on its age fires
    too.
    """
    if sidecar.suspect or sidecar.leaderless or not is_trusted:
        return {"suspect": int(bool(sidecar.suspect))}
    return {
        **metrics.object_count(sidecar),
        "suspect": 0,
        "last_success_timestamp_seconds": sidecar.taken_at.timestamp(),
        "verified_timestamp_seconds": datetime.fromisoformat(sidecar.verified).timestamp(),
        "size_bytes": sidecar.size,
        "stored_size_bytes": sidecar.stored.size,
        "revision": sidecar.revision,
        "duration_seconds": seconds,
    }
