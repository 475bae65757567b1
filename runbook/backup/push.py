"""``runbook snapshot push``: put a snapshot file into a store."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path

from runbook.backup import metrics, verify
from runbook.backup.arguments import Source, Tell, Where, translate_errors
from runbook.backup.origin import Origin
from runbook.backup.suspicion import Baseline
from runbook.backup.verify import PIECE, Proof, naming
from runbook.base.sshsig import load_key
from runbook.base.text import size
from runbook.checks.preflight.data_loss import taken
from runbook.etcd_files.format.trailer import NotASnapshot
from runbook.model.plan import StoreLocation
from runbook.sources.opening.flaws import Use
from runbook.stores import catalogue, upload
from runbook.stores.sidecar import Sidecar


def push(
    file: Path,
    at: Where,
    cluster: str,
    recipients: Sequence[str],
    known: Origin,
    tell: Tell,
    *,
    new_cluster: bool = False,
) -> tuple[Sidecar, list[str]]:
    """Verify a local snapshot and store it; with ``new_cluster`` never as suspect. Return it, and warnings.

    Raises RunbookError, and then leaves nothing incomplete in the store.
    """
    backup = at.backup
    name = backup.name if backup else cluster
    with translate_errors([at.typed("list")]):
        at.store.trial()
        warnings = at.store.covering_disks()
        listed = catalogue.read(at.store, datetime.now(UTC))
    baseline = Baseline() if new_cluster else Baseline.of(listed, name)
    with _proven(file, tell) as (path, proof):
        for warning in proof.warnings:
            tell(f"warning: {warning}")
        tell(
            f"{proof.name}: intact, {size(proof.facts.size)}, revision {proof.facts.revision}; "
            f"storing it in {at.store.url}"
        )
        facts = upload.Facts(  # the file has the cluster version, not the version of the etcd binary
            cluster=name,
            at=datetime.fromtimestamp(taken(proof.content, datetime.now(UTC).timestamp())[0], UTC),
            revision=proof.facts.revision,
            kinds=dict(proof.content.kinds),
            etcd=known.etcd,
            member=known.member,
            fingerprints=dict(known.fingerprints),
            identity=proof.content.identity,
        )
        facts = baseline.judged(facts)
        key = load_key(backup.sign) if backup and backup.sign else None
        keys = backup.recipients if backup else tuple(recipients)
        with translate_errors([at.typed("list")]):
            made = upload.ship(
                at.store, _pieces(path, proof), facts, keys, compress=backup.compress if backup else True, sign=key
            )
    warnings += [baseline.warning(made)] if made.suspect else []
    warnings += ["a pushed snapshot has no bundle: `snapshot save` stores one"] * bool(backup and backup.bundle)
    # An old snapshot that is good says nothing about the cluster as it is now, so it does not end the alert.
    if backup and (made.suspect or new_cluster or not listed.suspects(name, made.taken)):
        warnings += metrics.record(backup, {"suspect": float(bool(made.suspect))})
    return made, warnings


@contextlib.contextmanager
def _proven(file: Path, tell: Tell) -> Iterator[tuple[Path, Proof]]:
    """Yield the verified snapshot of a file that may be packed, or the newest good one of a directory."""
    source = Source(str(file), StoreLocation(""), None, (), tell)
    with naming(str(file), source.listing()):
        opened = verify.open_local(file, Use.TRUST) if file.is_file() else verify.open_typed(source, Use.TRUST)
    with opened:
        yield opened.path, Proof.of(opened)


def _pieces(file: Path, proof: Proof) -> Iterator[bytes]:
    """Read the verified file. Raises NotASnapshot if it was changed or replaced since."""
    try:
        with file.open("rb", buffering=0) as source:
            seen = os.fstat(source.fileno())
            if (seen.st_dev, seen.st_ino, seen.st_size, seen.st_mtime_ns) != proof.content.touched[:4]:
                raise NotASnapshot(f"{file} was changed or replaced after it was verified")
            while piece := source.read(PIECE):
                yield piece
    except OSError as error:
        raise NotASnapshot(f"{file} can no longer be read: {error.strerror}") from error
