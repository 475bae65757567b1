"""Check that a drilled snapshot's bundle would make a working cluster of it."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from runbook.base.text import plural
from runbook.drill.record import Record
from runbook.snapshots import bundles
from runbook.snapshots.format.content import Content
from runbook.snapshots.sealing import Unsealable
from runbook.snapshots.sidecar import Sidecar
from runbook.snapshots.stores.base import Store
from runbook.supervisors.kubeadm import fit


def judge(
    store: Store, sidecar: Sidecar | None, keys: Sequence[Any], snapshot: Path, content: Content, record: Record
) -> None:
    """Record the check ``bundle``, if the sidecar names one. Raises StoreTrouble and OSError."""
    if not (sidecar and sidecar.bundle):
        return
    try:
        bundle = bundles.read(store, sidecar.bundle, keys)
    except Unsealable as error:
        record.note("bundle", "failed", str(error))
        return
    found = fit.judge(bundle, snapshot, content)
    if found.faults:
        record.note("bundle", "failed", f"the bundle does not fit the snapshot: {'; '.join(found.faults)}")
    elif found.unproven:
        record.note("bundle", "warned", f"the bundle is intact, but {'; '.join(found.unproven)}")
    else:
        saw = f"the bundle has {plural(len(bundle.files), 'file')}, with the CAs and keys of the snapshot's cluster"
        record.note("bundle", "passed", saw)
