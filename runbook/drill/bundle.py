"""Check that a drilled snapshot's bundle would make a working cluster of it."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from runbook.drill.record import Record
from runbook.etcd_files.format.content import Content
from runbook.stores.base import Store
from runbook.stores.sidecar import Sidecar
from runbook.supervisors.kubeadm import stored


def judge(
    store: Store, sidecar: Sidecar | None, keys: Sequence[Any], snapshot: Path, content: Content, record: Record
) -> None:
    """Record the check ``bundle``, if the sidecar names one. Raises StoreTrouble and OSError."""
    if not (sidecar and sidecar.bundle):
        return
    verdict = stored.judge(store, sidecar.bundle, keys, snapshot, content)
    if verdict.state is not stored.State.COMPLETE:
        record.note("bundle", "failed", verdict.saw)
    else:
        record.note("bundle", "warned" if verdict.unproven else "passed", verdict.saw)
