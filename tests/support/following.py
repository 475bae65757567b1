"""The follower on real etcd members on loopback, with a store in a directory."""

import json
import shutil
import subprocess
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import IO, Any

import yaml

from runbook.backup.follow import member as followed
from runbook.backup.follow.follower import Follower
from runbook.backup.member_choice import targets
from runbook.operate.snapshots.snapshot_supply import local_snapshot
from runbook.plan.backup_plan import Backup
from runbook.plan.file.load import load
from runbook.plan.plan import Plan
from runbook.plan.step import Command, Result
from tests.support.backup_plan import NODES, make_backup_plan
from tests.support.members import Json, Member
from tests.support.store import IDENTITY, PUBLIC, FilledStore


class LocalMember(followed.FollowedMember):
    """A stand-in for SSH and TLS. The scripts that read the log are the real ones."""

    def __init__(self, plan: Backup, data: Path, etcd: Member | None = None) -> None:
        super().__init__(targets(plan)[0])
        self.name, self.etcd, self._wal_dir = data.name, etcd, str(data / "member/wal")

    def describe(self) -> tuple[str, dict[str, str]]:
        return "", {}

    def require_no_outage(self) -> None:
        pass

    def copy_database(self, out: IO[bytes]) -> None:
        assert self.etcd
        out.write(self.etcd.snapshot().read_bytes()[:-32])
        out.flush()

    def _ask(self, commands: Sequence[Command]) -> Sequence[Result]:
        return [self._run(command.unmasked_argv()[2], *command.unmasked_argv()[4:]) for command in commands]

    def _run(self, script: str, *words: str) -> Result:
        if self.etcd and script == followed.STATUS:
            try:
                # etcd answers a write just before it counts it as applied. Tests expect that write in this round.
                while (status := self.etcd.call("maintenance/status")).get("raftAppliedIndex") != status.get(
                    "raftIndex"
                ):
                    pass
                return Result(0, json.dumps(status))
            except OSError:
                return Result(1)
        done = subprocess.run(["sh", "-c", script, "sh", *words], capture_output=True, text=True, check=False)
        return Result(done.returncode, done.stdout, done.stderr)


class FollowedStore:
    """A store, its keys, and plans for it."""

    def __init__(self, home: Path, members: Sequence[Member]) -> None:
        self.home, self.members, self.shelf = home, members, FilledStore(home / "store")
        (home / "age").write_text(str(IDENTITY))
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", home / "key"], check=True)
        signers = [(home / "key.pub").read_text().strip()]
        self.keys = {"identityFile": str(home / "age"), "require": "signed", "signedBy": signers}

    def backup(self, **spec: Any) -> Backup:
        usual: Json = {"store": {"url": self.shelf.url}, "encrypt": {"recipients": [PUBLIC]}, "sign": "key"}
        return make_backup_plan(self.home, name="prod", **usual | spec)

    def follower(self, **spec: Any) -> Follower:
        plan = self.backup(**spec)
        return Follower(plan, self.shelf.store, [LocalMember(plan, m.data, m) for m in self.members], print)

    def follow(self, **spec: Any) -> Follower:
        """Start a new follower, and return it after its first round."""
        follower = self.follower(**spec)
        follower.sync_with_store()
        follower.run_round()
        return follower

    def files(self, ending: str) -> list[Path]:
        return sorted(self.shelf.path.glob(f"*{ending}"))

    def plan(self, query: str) -> Plan:
        """Its hosts do not exist."""
        ssh = {"identityFile": "key", "knownHostsFile": "key.pub"}
        spec = {"snapshot": {"from": f"{self.shelf.url}?{query}", **self.keys}, "nodes": NODES, "ssh": ssh}
        document = {"apiVersion": "runbook/v1", "kind": "EtcdRestore", "metadata": {"name": "prod"}, "spec": spec}
        (self.home / "plan.yaml").write_text(yaml.safe_dump(document))
        return load(self.home / "plan.yaml")

    def build(self, query: str = "latest") -> Json:
        """Build the snapshot for ``Member.restored``, and return the account."""
        with local_snapshot(self.plan(query), None) as plan:
            shutil.copy(plan.snapshot.path, self.members[0].box.directory / "built.db")
            account: Json = asdict(plan.snapshot.recovery_report)
            return account
