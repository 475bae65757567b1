"""Fetch or build the snapshot that a restore would use, only to read objects from it."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import TextIO

from runbook.base import scratch
from runbook.base.errors import Refused, UsageError
from runbook.base.redaction.typed import masked
from runbook.etcd_files.changes import VERBS
from runbook.etcd_files.objects.encryption import EncryptionKey, decrypt, keys_in
from runbook.hosts.connecting import enter_lab
from runbook.hosts.upload import SourceTrouble
from runbook.members.recovery.disks import HostDisk
from runbook.model.plan import Plan, RestorePlan, Snapshot, StoreLocation
from runbook.model.recovery_url import FRESHEST
from runbook.model.step import RunInputs, Target
from runbook.operate import snapshot_supply
from runbook.planfile.builder import snapshot_of
from runbook.planfile.locations import snapshot_url
from runbook.runs.directory import state_dir
from runbook.sources.opening.flaws import Use
from runbook.sources.opening.opener import open_snapshot
from runbook.supervisors.kubeadm.needs import encryption_file


@dataclass(frozen=True)
class Copy:
    """The snapshot's temporary ``path``, and the doubts about its content, each with its ID."""

    path: Path
    warnings: Mapping[str, str]
    bundled_keys: Callable[[], list[EncryptionKey]]
    """Returns the keys for encryption at rest in the snapshot's bundle, if there is one that can be opened."""


@contextlib.contextmanager
def built(
    url: str,
    hosts: Plan | None,
    store: StoreLocation,
    identity_file: Path | None,
    stream: TextIO,
    keys: Sequence[EncryptionKey] = (),
) -> Iterator[Copy]:
    """Yield the copy until the block ends. ``store`` has the endpoint and the region. Raises UsageError and Refused.

    Nothing is restored, so a cluster with quorum is no reason to refuse. ``keys`` show when a deletion began.
    """
    if fault := snapshot_url(url):
        raise UsageError(masked(f"{url} {fault}"), reference="recovery-url-invalid")
    values = {"from": url, "store": {"endpoint": store.endpoint, "region": store.region}}
    source = snapshot_of(values | ({"identityFile": str(identity_file)} if identity_file else {}), Path.cwd())
    if source.recovery:
        how = replace(source.recovery, force=True, accepts_unprotected=True, decrypt=partial(decrypt, keys=keys))
        source = replace(source, recovery=how)
    plan = RestorePlan(**(hosts or Plan("", ())).shared(), snapshot=source)
    _require_node(source, plan)
    with contextlib.ExitStack() as held:
        made = snapshot_supply.recovered(plan, held, stream)
        warnings = {warning.saw: warning.id for warning in made.warnings if warning.do}
        for note in made.account.notes if made.account else ():
            if note["do"] and note["id"] not in VERBS:
                warnings[note["saw"]] = note["id"]
        path = made.path if made.supplied else _plain_file(plan, held)
        if not made.recovery:  # a recovery has verified what it has built, and its notes say what is missing
            try:
                opened = held.enter_context(open_snapshot(path, Use.READ, name=made.shown))
            except OSError as error:
                raise Refused(f"{source.source}: {error}", reference="snapshot-unavailable") from error
            path = opened.path
            warnings |= {flaw.text(opened.name): flaw.id for flaw in opened.flaws}
        yield Copy(path, warnings, partial(_bundled_keys, replace(plan, snapshot=made)))


def _plain_file(plan: RestorePlan, held: contextlib.ExitStack) -> Path:
    """Return a file on this machine for a snapshot that is in no store."""
    source = plan.snapshot
    try:
        if source.node:
            file, path = held.enter_context(scratch.held(0, state_dir))
            enter_lab(plan)
            with contextlib.closing(HostDisk(Target(plan, RunInputs(), plan.node(source.node)))) as disk:
                disk.download(str(source.path), file)
        else:
            path = source.path
    except (OSError, SourceTrouble) as error:
        raise Refused(f"{source.source}: {error}", reference="snapshot-unavailable") from error
    return path


def _bundled_keys(plan: RestorePlan) -> list[EncryptionKey]:
    bundle = snapshot_supply.bundle_beside(plan)
    try:
        return keys_in(bundle.content(encryption_file(bundle))) if bundle else []
    except ValueError:  # the cluster did not encrypt
        return []


def _require_node(source: Snapshot, plan: Plan) -> None:
    member = source.recovery.member if source.recovery else ""
    named = (source.base or source).node or ("" if member == FRESHEST else member)
    names = [node.name for node in plan.members]
    if named and names and named not in names:
        said = f"{source.source}: the plan has no node {named}; its nodes are {', '.join(names)}"
        raise UsageError(said, reference="recovery-url-invalid")
