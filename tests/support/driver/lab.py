"""The driver's back end for a lab: it knows the hosts and their keys, and writes plans for them."""

import functools
import json
import os
import subprocess
import sys
import tarfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml
import zstandard

from runbook.lab import Lab
from tests.support.driver.base import TypedCommand
from tests.support.driver.process import ProcessDriver
from tests.support.driver.witness import Witness


@dataclass
class LabDriver(ProcessDriver, Witness):
    """A person at a lab."""

    lab: Lab
    home: Path
    is_in_lab_network = False
    """Whether commands start in the operator's network. Otherwise runbook has to enter that network by itself."""

    def popen(self, *args: str | Path, cwd: Path | None = None) -> subprocess.Popen[str]:
        start = functools.partial(super().popen, *args, cwd=cwd)
        return self.lab.in_operator(start) if self.is_in_lab_network else start()

    def logins(self, user: str = "root", hosts: str = "") -> list[str]:
        """Return one --host option for each node, followed by the two options for the SSH key and the known hosts."""
        lab = self.lab
        words = [f"--host={user}@{node.ip}" for node in lab.nodes if not hosts or node.name in hosts]
        return [*words, f"--identity-file={lab.identity}", f"--known-hosts-file={lab.known_hosts}"]

    def triage(self, *more: str | Path, user: str = "root", hosts: str = "", code: int = 0) -> dict[str, Any]:
        """The JSON document, with the ways by ID."""
        words = (*self.logins(user, hosts), "--output=json", *more)
        said = self.runbook("triage", *words, code=code, cwd=self.home).stdout
        print(said)
        found = json.loads(said)
        return {**found, "ways": {way["id"]: way for way in found.get("ways", ())}}

    def paste(self, command: str) -> str:
        """Run a line in a shell. Without a terminal, ``--yes`` answers the question of `runbook run`."""
        line = f"{command} --yes" if command.startswith("runbook run ") and "--approve" not in command else command
        env = {**os.environ, "RUNBOOK_STATE_DIR": str(self.home / "state")}
        env["PATH"] = f"{Path(sys.executable).parent}:{env['PATH']}"
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        process = self.lab.popen_operator(["sh", "-c", line], env=env, cwd=self.home, **streams)
        said = process.communicate(timeout=400)[0].decode()
        assert process.returncode == 0, f"{line}\n{said}"
        return said

    def follow(self, way: dict[str, Any]) -> None:
        """Paste the commands of a way, up to the next triage."""
        for step in way["steps"]:
            if step["command"] and not step["command"].startswith("runbook triage "):
                self.paste(step["command"])

    def diagnosed_logs(self) -> list[bytes]:
        """The logs of etcd that ``runbook diagnose`` collects for the open run."""
        self.runbook("diagnose", "-o", file := self.home / "diagnosis.tar.zst")
        with zstandard.open(file, "rb") as stream, tarfile.open(fileobj=stream, mode="r|") as archive:
            return [archive.extractfile(one).read() for one in archive if "etcd-log" in one.name]

    # Restores.

    @property
    def plan(self) -> Path:
        return self.home / "plan.yaml"

    def write_plan(self, **changes: Any) -> Path:
        """The plan of this lab; ``changes`` are put into its spec."""
        nodes = [{"name": h.name, "host": h.ip, "peerURLs": [h.url(2380)]} for h in self.lab.nodes]
        spec: dict[str, Any] = {
            "snapshot": {"from": f"file://{self.snapshot}"},
            "nodes": nodes,
            "ssh": {"identityFile": str(self.lab.identity), "knownHostsFile": str(self.lab.known_hosts)},
            "verify": {"secrets": ["default/known"], "rbac": ["clusterrole/cluster-admin"]},
        }
        spec |= changes
        document = {"apiVersion": "runbook/v1", "kind": "EtcdRestore", "metadata": {"name": "test"}, "spec": spec}
        self.plan.write_text(yaml.safe_dump(document, sort_keys=False))
        return self.plan

    # Backups.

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

    def save(self, *, code: int = 0) -> TypedCommand:
        return self.runbook("snapshot", "save", self.backup, "--output", "json", code=code)

    def saved(self) -> dict[str, Any]:
        return self.document("snapshot", "save", self.backup)

    def listed(self) -> dict[str, Any]:
        return self.document("snapshot", "list", self.backup)

    def stored(self) -> list[str]:
        return sorted(os.listdir(self.store))
