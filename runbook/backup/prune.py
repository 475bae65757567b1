"""``runbook snapshot prune``: remove the snapshots that no rule of the plan keeps."""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

from runbook.backup import pruning
from runbook.backup.arguments import Tell, Where, _no_plan, translate_errors
from runbook.base.text import columns, plural, stamp
from runbook.stores import catalogue


def prune(at: Where, *, dry_run: bool, confirm: Callable[[str], None], tell: Tell) -> tuple[dict[str, Any], str]:
    """Remove the snapshots that no tier keeps. Raises UsageError without a plan, because only a plan has tiers."""
    backup = at.backup
    if backup is None:
        raise _no_plan(at.word, "prune")
    now = datetime.now(UTC)
    gone: list[str] = []
    locked: list[str] = []
    with translate_errors(
        [at.typed("list")], "snapshots that were reported as removed are gone; all others are unchanged"
    ):
        listed = catalogue.read(at.store, now)
        for warning in at.store.missing_disks():
            tell(f"warning: {warning}")
        for item in listed.unread(backup.name):
            tell(f"warning: {item.name} is kept and not counted: it is {item.why}")
        judged = pruning.judge(listed, backup.name, backup.keep, now)
        if not dry_run and (judged.goes or judged.orphans or judged.segments):
            names = [v.name for v in judged.goes] + [f"{name}.json (its snapshot is gone)" for name in judged.orphans]
            many = f"{len(judged.goes)} of {plural(len(judged.goes) + len(judged.kept), 'snapshot')} of {backup.name}"
            many += f" and {len(judged.orphans)} metadata files without a snapshot" if judged.orphans else ""
            many += f" and {plural(len(judged.segments), 'log segment')}" if judged.segments else ""
            confirm("\n".join([f"  {name}" for name in names] + [f"Remove these ({many}) from {at.store.url}?"]))
            for name in pruning.carry_out(at.store, judged, locked, tell):
                tell(f"removed {name}")
                gone.append(name)
    if judged.unreadable:
        tell(f"warning: snapshots that stay because their metadata files cannot be read: {len(judged.unreadable)}")
    if locked:
        tell(pruning.locked_note(locked))
    document = {
        "store": at.store.url,
        "dry_run": dry_run,
        "kept": [{"name": v.name, "at": v.at, "why": list(v.why)} for v in judged.kept],
        "goes": [{"name": v.name, "at": v.at} for v in judged.goes],
        "removed": gone,
        "locked": locked,
        "orphans": list(judged.orphans),
    }
    rows = [("", "TAKEN", "NAME", "KEPT FOR")]
    rows += [("keep", stamp(v.at), v.name, ", ".join(v.why)) for v in judged.kept]
    rows += [("locked", stamp(v.at), v.name, "the store's retention") for v in judged.goes if v.name in locked]
    verb = "remove" if dry_run else "removed"
    rows += [(verb, stamp(v.at), v.name, "") for v in judged.goes if v.name not in locked]
    text = "\n".join(columns(rows)) if len(rows) > 1 else f"{at.store.url} has no snapshot of {backup.name}."
    return document, text
