"""Crafted snapshots, and plans that restore them."""

from dataclasses import replace
from pathlib import Path

from runbook.plan.finding import Finding
from runbook.plan.plan import Plan, Snapshot, Verify
from tests.support.healthy_cluster import PLAN, Change, findings
from tests.support.snapshot_file import History, keyspace, snapshot

POD = b"/registry/pods/a/b"


def plan_with_history(tmp_path: Path, history: History, **buckets: dict[bytes, bytes]) -> Plan:
    """A plan whose snapshot has this history, and no other wishes."""
    path = tmp_path / "s.db"
    path.touch(0o600)
    path.write_bytes(snapshot(keyspace(history, **buckets)))  # type: ignore[arg-type]
    return replace(PLAN, snapshot=Snapshot(str(path), path), verify=Verify())


def findings_of_check(check: str, *changes: Change, plan: Plan = PLAN) -> list[Finding]:
    return [f for f in findings(*changes, plan=plan) if f.check == check]
