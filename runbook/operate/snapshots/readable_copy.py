"""Fetch or build the snapshot that a restore would use, only to read objects from it."""

import contextlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import TextIO

from runbook.base import scratch
from runbook.base.errors import Refused, UsageError
from runbook.base.redaction.typed import mask_input
from runbook.control_plane.supervisors.kubeadm.needs import encryption_file
from runbook.engine.runs.directory import state_dir
from runbook.hosts.connecting import enter_lab
from runbook.hosts.upload import SourceError
from runbook.operate.snapshots import snapshot_supply
from runbook.plan.file.backup import signature_as_plan_values
from runbook.plan.file.builder import build_plan_snapshot
from runbook.plan.file.locations import check_snapshot_url
from runbook.plan.plan import Plan, RestorePlan, Snapshot, StoreLocation
from runbook.plan.recovery_url import FRESHEST
from runbook.plan.step import RunInputs, Target
from runbook.snapshots.comparison.changes import VERBS
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey, decrypt, parse_keys
from runbook.snapshots.members.recovery.disks import HostDisk
from runbook.snapshots.sources.opening.flaws import Use
from runbook.snapshots.sources.opening.opener import open_snapshot


@dataclass(frozen=True)
class ReadableSnapshot:
    """The snapshot's temporary ``path``, and the doubts about its content, each with its ID."""

    path: Path
    warnings: Mapping[str, str]
    read_bundled_keys: Callable[[], list[EncryptionKey]]
    """Returns the keys for encryption at rest in the snapshot's bundle, if there is one that can be opened."""


@dataclass(frozen=True)
class StoreAccess:
    """How a source's store is read: ``location`` has its endpoint and region, and ``identity_file`` its age key."""

    location: StoreLocation
    identity_file: Path | None = None


@contextlib.contextmanager
def readable_snapshot(
    url: str,
    hosts_plan: Plan | None,
    access: StoreAccess,
    stream: TextIO,
    keys: Sequence[EncryptionKey] = (),
    *,
    rounds_up: bool = False,
) -> Iterator[ReadableSnapshot]:
    """Yield the copy until the block ends. Raises UsageError and Refused.

    Nothing is restored, so a cluster with quorum is no reason to refuse. ``keys`` show when a deletion began.
    """
    if fault := check_snapshot_url(url):
        raise UsageError(mask_input(f"{url} {fault}"), reference="recovery-url-invalid")
    store, identity_file = access.location, access.identity_file
    settings = {"from": url, "store": {"endpoint": store.endpoint_option, "region": store.region}}
    signature = signature_as_plan_values(hosts_plan.signed_by if hosts_plan else ())
    source = build_plan_snapshot(
        settings | signature | ({"identityFile": str(identity_file)} if identity_file else {}), Path.cwd()
    )
    if source.recovery:
        recovery = replace(source.recovery, force=True, accepts_unprotected=True, decrypt=partial(decrypt, keys=keys))
        source = replace(source, recovery=replace(recovery, rounds_up=rounds_up))
    plan = RestorePlan(**(hosts_plan or Plan("", ())).common_fields(), snapshot=source)
    _require_known_node(source, plan)
    with contextlib.ExitStack() as stack:
        fetched = snapshot_supply.fetch_snapshot_for_reading(plan, stack, stream)
        warnings = {warning.saw: warning.id for warning in fetched.warnings if warning.do}
        notes = fetched.recovery_report.notes if fetched.recovery_report else ()
        for note in notes:
            if note["do"] and note["id"] not in VERBS:
                warnings[note["saw"]] = note["id"]
        path = fetched.path if fetched.needs_supply else _fetch_plain_file(plan, stack)
        if not fetched.recovery:  # a recovery has verified what it has built, and its notes say what is missing
            try:
                opened = stack.enter_context(open_snapshot(path, Use.READ, name=fetched.display_name))
            except OSError as error:
                raise Refused(f"{source.source}: {error}", reference="snapshot-unavailable") from error
            path = opened.path
            warnings |= {flaw.describe(opened.name): flaw.id for flaw in opened.flaws}
        yield ReadableSnapshot(path, warnings, partial(_read_bundled_keys, replace(plan, snapshot=fetched)))


def _fetch_plain_file(plan: RestorePlan, stack: contextlib.ExitStack) -> Path:
    """Return a file on this machine for a snapshot that is in no store."""
    source = plan.snapshot
    try:
        if source.node:
            file, path = stack.enter_context(scratch.file_with_path(0, state_dir))
            enter_lab(plan)
            with contextlib.closing(HostDisk(Target(plan, RunInputs(), plan.node(source.node)))) as disk:
                disk.download(str(source.path), file)
        else:
            path = source.path
    except (OSError, SourceError) as error:
        raise Refused(f"{source.source}: {error}", reference="snapshot-unavailable") from error
    return path


def _read_bundled_keys(plan: RestorePlan) -> list[EncryptionKey]:
    bundle = snapshot_supply.read_snapshot_bundle(plan)
    try:
        return parse_keys(bundle.content(encryption_file(bundle))) if bundle else []
    except ValueError:  # the cluster did not encrypt
        return []


def _require_known_node(source: Snapshot, plan: Plan) -> None:
    member = source.recovery.member if source.recovery else ""
    source_node = (source.base or source).node or ("" if member == FRESHEST else member)
    member_names = [node.name for node in plan.members]
    if source_node and member_names and source_node not in member_names:
        message = f"{source.source}: the plan has no node {source_node}; its nodes are {', '.join(member_names)}"
        raise UsageError(message, reference="recovery-url-invalid")
