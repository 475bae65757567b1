"""The name of a written plan, where the cluster's own name will not do."""

from __future__ import annotations

import contextlib
import hashlib
import re
from collections.abc import Sequence
from pathlib import Path

from runbook.base.errors import RunbookError
from runbook.discovery.draft import Draft
from runbook.discovery.surveying import fingerprints_of
from runbook.planfile.load import load_backup
from runbook.stores import cluster_names
from runbook.survey.facts import HostFacts


def of_restore(draft: Draft, given: str) -> None:
    """In a store that clusters share, the plan's name selects the snapshots."""
    stored = draft.source.cluster
    if given:
        _rename(draft, given, "from --name")
    elif stored:
        _rename(draft, stored, "the store has several clusters, and the snapshots of this name have the hosts' CAs")
    if stored and draft.name != stored:
        draft.warn("name", f"this name selects among the store's clusters, but the hosts' snapshots are named {stored}")


def of_backup(draft: Draft, given: str, seen: Sequence[HostFacts], out: Path | None) -> None:
    """Snapshots, units and metrics are named after the plan, so two clusters must not get the same name."""
    if given:
        _rename(draft, given, "from --name")
    elif out and (former := _former(draft, out)):
        _rename(draft, former, "from the plan that this one has replaced")
    else:
        peers = " ".join(sorted(url for node in draft.nodes for url in node.peer_urls))
        mark = next(iter(fingerprints_of(seen).values()), hashlib.sha256(peers.encode()).hexdigest())
        why = "the ending tells this cluster from others; snapshots, units and metrics are named after it"
        _rename(draft, cluster_names.distinct(draft.name, mark), why)


def _former(draft: Draft, file: Path) -> str:
    """Return the name of these members' plan in a file that is overwritten; "" if it has none, or a generated one."""
    with contextlib.suppress(RunbookError, OSError):
        if file.is_file():
            backup, _ = load_backup(file)
            is_ours = {node.host for node in backup.hosts.nodes} & {node.host for node in draft.nodes}
            return backup.name if is_ours and not re.fullmatch(rf"{draft.name}-[0-9a-f]{{6}}", backup.name) else ""
    return ""


def _rename(draft: Draft, name: str, why: str) -> None:
    draft.name = name
    draft.said.pop("name", None)
    draft.note("name", why)
