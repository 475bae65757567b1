"""The summary of a dry run, for a scene whose hosts have no etcd that answers."""

import contextlib
import os
import time
from collections.abc import Callable
from pathlib import Path
from unittest import mock

import yaml

from runbook.base.errors import Refused
from runbook.base.layout import UNLIMITED
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.operate.snapshots import recovered_snapshot
from runbook.operate.snapshots.snapshot_supply import local_snapshot
from runbook.plan.file.load import load
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs
from runbook.restore.checks.preflight.data_loss import WhatIsLost
from runbook.snapshots.etcd_files.format import content
from runbook.snapshots.members.recovery.disks import Disk
from tests.support.backup_plan import NODES
from tests.support.questions import summarize_restore


def make_plan(home: Path, snapshot: dict[str, object]) -> Plan:
    login = home / "login"
    login.touch()
    ssh = {"identityFile": os.fspath(login), "knownHostsFile": os.fspath(login)}
    spec = {"snapshot": snapshot, "nodes": NODES, "ssh": ssh}
    document = {"apiVersion": "runbook/v1", "kind": "EtcdRestore", "metadata": {"name": "prod"}, "spec": spec}
    (home / "plan.yaml").write_text(yaml.safe_dump(document))
    return load(home / "plan.yaml")


def choose_latest(home: Path, store: Path) -> tuple[float, str]:
    """Return the last write of what ``?latest`` restores, and its warnings of newer copies; (0, "") if it refuses."""
    plan = make_plan(home, {"from": f"{store.as_uri()}?latest"})
    with contextlib.suppress(Refused), local_snapshot(plan, None) as fetched:
        report = fetched.snapshot.recovery_report
        warnings = [warning.saw for warning in fetched.snapshot.warnings if warning.id == "newer-copy"]
        warnings += [note["saw"] for note in (report.notes if report else ()) if note["id"] == "newer-copy"]
        return content.read(fetched.snapshot.path).renewed, "\n".join(warnings)
    return 0, ""


def summarize(home: Path, source: SnapshotCandidate, open_disks: Callable[[str], list[Disk]]) -> tuple[str, int]:
    """Build the snapshot as a run would. Return the row ``You lose``, and the revision of the restored data."""
    snapshot = {
        "from": source.url.replace("host://", f"file://{home}/"),
        "allowMissingTrailer": source.is_database,
        "newerCopies": [{"source": copy.source} for copy in source.newer_copies],
    }

    def open_host_disks(_members, member_dir=""):
        return contextlib.nullcontext(open_disks(member_dir))

    with (
        mock.patch.object(recovered_snapshot, "open_host_disks", open_host_disks),
        local_snapshot(make_plan(home, snapshot), None) as plan,
    ):
        restored = content.read(plan.snapshot.path)
        no_answers = [(node, None) for node in plan.nodes]
        findings = list(WhatIsLost()._describe_loss(plan, restored, no_answers, time.time()))
        rows = summarize_restore(plan, RunInputs(), findings, UNLIMITED).summary
    return next(row.text for row in rows if row.label == "You lose"), max(restored.revision, restored.compacted)
