"""A store with sealed snapshots and logs of any age, which a restore really reads. The logs have no writes."""

import json
import subprocess
from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import yaml
from click.testing import Result

from runbook.backup.follow.chain import Chain
from runbook.base.sshsig import load_key
from runbook.operate.snapshots.snapshot_supply import local_snapshot
from runbook.plan.file.load import load
from runbook.snapshots.members.followed.segment import Header
from runbook.snapshots.members.recovery.rebuild import open_database
from runbook.snapshots.stores.sidecar import Sidecar, with_signature
from tests.support.backup_plan import NODES
from tests.support.driver.in_process import invoke
from tests.support.store import IDENTITY, PUBLIC, REVISION, SAMPLE, FilledStore


class History:
    """Times are given in hours before ``now``."""

    def __init__(self, home: Path) -> None:
        self.home = home
        self.shelf = FilledStore(home / "store")
        self.now = datetime.now(UTC).replace(microsecond=0)
        (home / "age").write_text(str(IDENTITY))
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", home / "key"], check=True)
        self.key = load_key(home / "key")
        self.signed = {"require": "signed", "signedBy": [(home / "key.pub").read_text().strip()]}

    def ago(self, hours: float) -> datetime:
        return self.now - timedelta(hours=hours)

    def save(self, hours: float, *, signed: bool = True, cluster: str = "prod", **facts: Any) -> Sidecar:
        sidecar = self.shelf.put(hours=hours, now=self.now, recipients=(PUBLIC,), cluster=cluster)
        sidecar = replace(sidecar, **facts)
        self.shelf.write(with_signature(sidecar, self.key) if signed else sidecar)
        return sidecar

    def ship(
        self, base: Sidecar, hours: Sequence[float], *, writes: int = 99, signed: bool = True, start: int = REVISION
    ) -> list[Path]:
        """Add a segment for each time. In the first ``writes`` of them, the member has reported a new revision."""
        with SAMPLE.open("rb") as file:
            head = Header(open_database(file).applied())
        chain = Chain(self.shelf.store, self.key if signed else None, base, head)
        for number, age in enumerate(hours, 1):
            chain.append(replace(head, at=int(self.ago(age).timestamp()), revision=start + min(number, writes)), [])
        return sorted(self.shelf.path.glob(f"{base.name}.*.log"))

    def plan(self, source: str = "", **settings: Any) -> Path:
        """Write a restore plan. Its hosts do not exist."""
        snapshot = {"from": source or f"{self.shelf.url}?latest", "identityFile": "age", **settings}
        spec = {"snapshot": snapshot, "nodes": NODES, "ssh": {"identityFile": "key", "knownHostsFile": "key.pub"}}
        document = {"apiVersion": "runbook/v1", "kind": "EtcdRestore", "metadata": {"name": "prod"}, "spec": spec}
        (self.home / "plan.yaml").write_text(yaml.safe_dump(document))
        return self.home / "plan.yaml"

    def restore(self, plan: Path) -> tuple[str, str]:
        """Build what a run would restore. Return its base, and the time up to which it has all writes."""
        with local_snapshot(load(plan), None) as built:
            report = built.snapshot.recovery_report
        return report.base, next(note["data"]["end"] for note in report.notes if note["id"].endswith("followed"))

    def list(self, *words: object, code: int = 0) -> Result:
        done = invoke("snapshot", "list", *words)
        assert done.exit_code == code, done.output
        return done

    def json(self, *words: object, code: int = 0) -> dict[str, Any]:
        document: dict[str, Any] = json.loads(self.list(*words, "--output=json", code=code).stdout)
        return document
