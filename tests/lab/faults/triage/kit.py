"""A responder who asks triage, and pastes what it prints."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

from tests.lab.faults.triage.damage import NAMESPACE, takes_writes
from tests.lab.kit import LabResponder


class Responder(LabResponder):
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

    def assert_whole(self, era: str = "kept") -> None:
        """Assert that all members are in one cluster, accept writes, and have this value in the key ``era``."""
        self.lab.wait_healthy(180)  # a member that has just come back may take a write before it can serve a read
        for node in self.lab.nodes:
            takes_writes(self, node.name)
            assert self.get("m1", "probe") == node.name
            assert (self.get(node.name, "era"), self.get(node.name, "after")) == (era, "")
            assert self.get(node.name, NAMESPACE)
            assert self.get(node.name, "/registry/configmaps/kube-system/kubeadm-config")
            assert self.get(node.name, "balance") in ("", "GOODVALUE")
        assert len(self.etcdctl("m1", "member", "list").splitlines()) == len(self.lab.nodes)


Up = Callable[..., Responder]
