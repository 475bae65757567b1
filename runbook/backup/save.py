"""``runbook snapshot save``: choose a member, take a snapshot, store it, prune the store, and report."""

from __future__ import annotations

import shlex
import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import cache

from runbook.backup import bundling, metrics, pruning
from runbook.backup.capture import Damaged, Order, Taking
from runbook.backup.differing_members import LISTING
from runbook.backup.etcd_tools import Tool, brought
from runbook.backup.inspection import Inspection
from runbook.backup.member_choice import Chosen, choose, targets
from runbook.backup.suspicion import Baseline
from runbook.base import untrusted
from runbook.base.background import beside
from runbook.base.errors import NextStep, Refused
from runbook.base.sshsig import load_key
from runbook.base.text import size
from runbook.cluster import etcd, key_listing
from runbook.cluster.host_config import ETCD_PREFIX
from runbook.cluster.identity import Identity
from runbook.etcd_files.format import identity_keys
from runbook.etcd_files.format.content import named
from runbook.hosts import remote_command
from runbook.hosts.address import Address
from runbook.hosts.commands import script
from runbook.hosts.connecting import enter_lab
from runbook.hosts.connection import Link
from runbook.hosts.parallel import connect
from runbook.model.backup_plan import Backup
from runbook.model.step import Command, Result, Target
from runbook.model.transport import Claim
from runbook.stores import catalogue, upload
from runbook.stores.base import Store, StoreTrouble
from runbook.stores.registry import open_store
from runbook.stores.sidecar import BUNDLE, SUFFIX, Sidecar, cluster_of

Tell = Callable[[str], None]
"""Called with each progress message."""


@dataclass(frozen=True)
class Saved:
    """The stored snapshot, the duration in seconds, the pruned snapshots, and warnings for the responder."""

    sidecar: Sidecar
    seconds: float
    pruned: tuple[str, ...]
    warnings: tuple[str, ...]


def save(backup: Backup, tell: Tell, *, new_cluster: bool = False) -> Saved:
    """Take, verify, encrypt, store and prune. With ``new_cluster``, the snapshot is never suspect.

    Raises RunbookError, StoreTrouble, NotASnapshot, NoKey, and then leaves nothing incomplete behind.
    """
    began, at = time.monotonic(), datetime.now(UTC)
    values: dict[str, float] = {"last_run_timestamp_seconds": at.timestamp(), "last_run_success": 0}
    warnings: list[str] = []
    pruned: list[str] = []
    try:
        bring = brought(backup.hosts)
        store = open_store(backup.store, backup.hosts, tell)
        wrong = clock(store, backup.name, at)
        store.trial()
        warnings += store.covering_disks()
        baseline = Baseline() if new_cluster else Baseline.read(store, backup.name)
        warnings += [wrong] if wrong else []
        enter_lab(backup.hosts)
        hosts = connect(targets(backup), Claim(0))
        tell("asking the members")
        try:
            chosen = choose(backup, hosts, at)
        finally:
            hosts.close()
        warnings += chosen.warnings
        values["members_differ"] = int(chosen.members_differ)
        damaged: list[Damaged] = []
        for member in (chosen, *chosen.spares):
            _announce(backup, member, bring, tell)
            try:
                sidecar, unread, unbundled = _taken(backup, store, baseline, member, bring, at, tell)
                break
            except Damaged as error:
                damaged.append(error)
                warnings.append(f"{error.message}. No old snapshot is removed. Run `runbook triage --deep`")
        else:
            warnings += _discard(store, damaged[1:])
            raise damaged[0]
        if damaged:
            values["members_differ"] = 1
            warnings += [] if sidecar.suspect else _discard(store, damaged)
        warnings += unread
        warnings += [baseline.warning(sidecar)] if sidecar.suspect else []
        values |= _success(sidecar, time.monotonic() - began)
        pruned = [] if wrong or damaged or chosen.members_differ else _pruned(backup, store, tell, warnings)
        if unbundled:
            values["last_run_success"] = 0
            how = "with an incomplete bundle" if sidecar.bundle else "without a bundle"
            raise Refused(
                unbundled,
                reference="bundle-not-stored",
                true=f"the snapshot was stored as {sidecar.name}, {how}",
                means="new machines get what is missing only if another snapshot's bundle has it",
                next=(NextStep(f"runbook snapshot save {shlex.quote(str(backup.file))}", "once the problem is fixed"),),
            )
    except BaseException:
        warnings += metrics.record(backup, values)
        for text in warnings:  # the error does not include the warnings
            tell(f"warning: {text}")
        raise
    warnings += metrics.record(backup, values)
    return Saved(sidecar, time.monotonic() - began, tuple(pruned), tuple(warnings))


def _announce(backup: Backup, chosen: Chosen, bring: Sequence[Tool], tell: Tell) -> None:
    about = f"revision {chosen.status.revision}, {size(chosen.status.db_size)}"
    tell(f"saving on {chosen.target.name} ({chosen.node.host}): {about}")
    if bring:
        tell(f"uploading {' and '.join(t.name for t in bring)} from {backup.hosts.tools.upload}")


def _discard(store: Store, attempts: Sequence[Damaged]) -> list[str]:
    """Remove what these attempts of this command have stored, because pruning never would. Return warnings."""
    try:
        for name in (name for attempt in attempts for name in attempt.stored):
            store.remove(name)
    except StoreTrouble as error:
        return [f"a damaged snapshot stays in the store: {error.what}"]
    return []


def clock(store: Store, cluster: str, now: datetime) -> str:
    """Return a warning if the store's newest files have times in the future, else "".

    Raises StoreTrouble if the store cannot be read, and so before any host does work.
    """
    ahead = [e.name for e in store.entries() if e.at > now + catalogue.AHEAD and cluster_of(e.name) == cluster]
    if not ahead:
        return ""
    return (
        f"{store.url} has {ahead[-1]} with a date in the future, so a clock is wrong: compare `date -u` on this "
        "machine and on the store's; no old snapshot is removed until the clocks agree"
    )


def _taken(
    backup: Backup, store: Store, baseline: Baseline, chosen: Chosen, bring: tuple[Tool, ...], at: datetime, tell: Tell
) -> tuple[Sidecar, list[str], str]:
    """Return the stored snapshot's sidecar, warnings about what could not be read, and why the bundle has failed."""
    files = bundling.read(chosen.target) if backup.bundle else bundling.Read()
    unbundled = [files.why]
    key = load_key(backup.sign) if backup.sign else None
    order = Order(chosen.target, f"{backup.name}-{int(at.timestamp())}", chosen.status.db_size, bring, chosen.tools)
    with Taking(Link(Address.of(chosen.target)), order) as taking:
        taking.save()
        revision = _status(taking.status, chosen).revision if order.has_etcdutl else 0
        at_revision = f" at revision {revision}" if revision else ""
        tell(f"storing {size(taking.size)}{at_revision} in {store.url}")

        @cache
        def reading() -> Future[tuple[Identity | None, dict[str, int], str]]:
            return beside(lambda: _content(chosen, taking.tool("etcdctl"), revision or inspection.revision))

        if revision:  # the member counts while the file travels
            reading()
        facts = upload.Facts(
            cluster=backup.name,
            at=at,
            revision=revision,
            etcd=chosen.status.version,
            kubernetes=chosen.kubernetes,
            member=chosen.target.name,
            cluster_id=f"{chosen.status.cluster_id:x}",
            fingerprints=dict(chosen.fingerprints),
        )

        inspection = Inspection(taking.pieces(), taking.size, off_disk=bool(backup.recipients), required=not revision)

        def completed() -> upload.Facts:
            identity, kinds, uncounted = reading().result()
            known = replace(facts, revision=revision or inspection.revision)
            return baseline.judged(
                replace(known, kinds=kinds, identity=identity, damaged=inspection.damage), counted=not uncounted
            )

        sidecar = upload.ship(
            *(store, inspection, facts, backup.recipients),
            compress=backup.compress,
            late=completed,
            sign=key,
            bundle=files.bundle,
            refused=unbundled.append,
        )
    if sidecar.damaged:
        error = Damaged(
            f"the snapshot from {chosen.target.name} is damaged: {sidecar.damaged}",
            reference="snapshot-invalid",
            true=f"it was stored as {sidecar.name} and marked as damaged; no older snapshot was removed",
            means="?latest still selects the previous snapshot, and this member may need to be replaced",
            next=(NextStep("runbook triage --help", "with --deep, triage reads each member's disk"),),
        )
        endings = ("", BUNDLE, SUFFIX) if sidecar.bundle else ("", SUFFIX)
        error.stored = tuple(sidecar.name + ending for ending in endings)
        raise error
    identity, _, uncounted = reading().result()
    unknown = f"etcd on {chosen.target.name} did not say which Kubernetes cluster it holds"
    warnings = (uncounted, "" if identity else unknown, *files.warnings, *inspection.warnings(sidecar.name))
    return sidecar, [text for text in warnings if text], unbundled[-1]


def _ask(n: Target, commands: Sequence[Command]) -> Sequence[Result]:
    link = Link(Address.of(n))
    try:
        return remote_command.ask(link, commands)
    finally:
        link.drop()


def _status(text: str, chosen: Chosen) -> etcd.SnapshotStatus:
    """Parse etcdutl's status of the snapshot. Raises Refused if it is invalid or the snapshot has no keys."""
    try:
        status = etcd.snapshot_status(text)
    except untrusted.ParseError as error:
        why = f"etcdutl on {chosen.target.name} cannot read the snapshot: {error}"
    else:
        if status.total_key:
            return status
        why = f"the snapshot from {chosen.target.name} is empty: it has no keys"
    raise Damaged(
        why,
        reference="snapshot-invalid",
        true="no snapshot was stored, and nothing is left on the host",
        means="the previous snapshot is still the newest",
        next=(f"runbook snapshot save {shlex.quote(str(chosen.target.plan.file))}",),
    )


def _content(chosen: Chosen, program: str, revision: int) -> tuple[Identity | None, dict[str, int], str]:
    """Ask the member for the cluster's identity and for :func:`_kinds`, both at the snapshot's revision."""
    n = chosen.target
    paths, url = n.node.paths, n.node.client_urls[0]
    etcdctl = (
        program,
        f"--cacert={paths.etcd_ca}",
        f"--cert={paths.etcd_cert}",
        f"--key={paths.etcd_key}",
    )
    gets = [
        Command((*etcdctl, f"--endpoints={url}", *words), changes=False)
        for words in identity_keys.questions(chosen.prefix, revision)
    ]
    ask = script(key_listing.LIST, url, "", str(LISTING), str(revision), "", *etcdctl, timeout=LISTING + 30)
    *got, listing = _ask(n, [*gets, replace(ask, large=True)])
    return (identity_keys.answered(got), *_kinds(listing, chosen.prefix))


def _kinds(result: Result, prefix: str) -> tuple[dict[str, int], str]:
    """Return the number of objects by kind, or why they could not be counted."""
    listed, why = key_listing.lines(result)
    if not key_listing.is_whole(listed):
        ended = listed[-1].split() if listed else []
        why = why or (" ".join(ended[1:]) if ended[:1] == ["failed"] else "") or result.tail(1) or "it took too long"
        return {}, f"the objects could not be counted by kind: {why[:200]}"
    if key_listing.prefix(listed) not in (prefix, ETCD_PREFIX) and prefix != ETCD_PREFIX:
        return {}, "the objects could not be counted by kind: several clusters share this etcd"
    kinds: dict[str, int] = {}
    for place, _, _ in key_listing.objects(listed):
        kinds[named(place)] = kinds.get(named(place), 0) + 1
    return dict(sorted(kinds.items(), key=lambda pair: (-pair[1], pair[0]))), ""


def _pruned(backup: Backup, store: Store, tell: Tell, warnings: list[str]) -> list[str]:
    """Return the pruned snapshots. A store error only adds a warning, because the new snapshot was stored."""
    gone: list[str] = []
    locked: list[str] = []
    try:
        now = datetime.now(UTC)
        judged = pruning.judge(catalogue.read(store, now), backup.name, backup.keep, now)
        for name in pruning.carry_out(store, judged, locked, tell):
            tell(f"pruned {name}")
            gone.append(name)
    except StoreTrouble as error:
        warnings.append(f"some old snapshots were not removed: {error.what}; {error.do}")
    if locked:
        tell(pruning.locked_note(locked))
    return gone


def _success(sidecar: Sidecar, seconds: float) -> dict[str, float]:
    """A suspect snapshot leaves the figures of the newest good one, so that the alert on its age fires too."""
    if sidecar.suspect:
        return {"last_run_success": 1, "suspect": 1}
    return {
        "last_run_success": 1,
        "suspect": 0,
        "last_success_timestamp_seconds": sidecar.taken.timestamp(),
        "verified_timestamp_seconds": datetime.fromisoformat(sidecar.verified).timestamp(),
        "size_bytes": sidecar.size,
        "stored_size_bytes": sidecar.stored.size,
        "revision": sidecar.revision,
        "duration_seconds": seconds,
    }
