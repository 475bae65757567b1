"""Save snapshots of the lab's cluster, as its keeper types it."""

from __future__ import annotations

import json
import os
import subprocess
from pathlib import Path
from typing import Any

import yaml

from tests.lab.conftest import eventually
from tests.lab.kit import LabResponder

WORKSPACE = "/var/lib/etcd-runbook/snapshots"


class BackupResponder(LabResponder):
    """A responder with a backup plan."""

    @property
    def backup(self) -> Path:
        return self.home / "backup.yaml"

    @property
    def store(self) -> Path:
        return self.home / "store"

    @property
    def identity(self) -> Path:
        return self.home / "identity.txt"

    def write_backup(self, **changes: Any) -> Path:
        import pyrage

        identity = pyrage.x25519.Identity.generate()
        self.identity.write_text(f"{identity}\n")
        nodes = [{"name": h.name, "host": h.ip, "peerURLs": [f"https://{h.ip}:2380"]} for h in self.lab.nodes]
        spec: dict[str, Any] = {
            "store": {"url": f"file://{self.store}"},
            "encrypt": {"recipients": [str(identity.to_public())]},
            "nodes": nodes,
            "ssh": {"identityFile": str(self.lab.identity), "knownHostsFile": str(self.lab.known_hosts)},
        }
        spec |= changes
        document = {"apiVersion": "runbook/v1", "kind": "EtcdBackup", "metadata": {"name": "test"}, "spec": spec}
        self.backup.write_text(yaml.safe_dump(document, sort_keys=False))
        return self.backup

    def save(self, *, code: int = 0) -> subprocess.CompletedProcess[str]:
        return self.runbook("snapshot", "save", self.backup, "--output", "json", code=code)

    def saved(self) -> dict[str, Any]:
        document: dict[str, Any] = json.loads(self.save().stdout)
        return document

    def listed(self) -> dict[str, Any]:
        done = self.runbook("snapshot", "list", self.backup, "--output", "json")
        document: dict[str, Any] = json.loads(done.stdout)
        return document

    def stored(self) -> list[str]:
        return sorted(os.listdir(self.store))

    def left_on_hosts(self) -> dict[str, list[str]]:
        """What lies where snapshots are taken: nothing, not even the directory, unless one is being taken."""
        found = {}
        for host in self.lab.nodes:
            text = f"ls -A {WORKSPACE} 2>/dev/null && echo ."
            found[host.name] = self.lab.exec(host.name, ["sh", "-c", text]).stdout.split()
        return found

    def nothing_left(self) -> None:
        eventually("nothing is left", lambda: not any(self.left_on_hosts().values()), within=20)
        saving = ["pgrep", "-f", "snapshot save"]
        eventually("nothing saves", lambda: not any(self.lab.exec(h.name, saving).stdout for h in self.lab.nodes), 20)
