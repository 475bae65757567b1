"""What the tests of whole runs share: a plan for a lab, the command line as a responder types it, and independent eyes.

The eyes use nothing of the product's own proofs: they ask etcd and the disks directly.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import json
import math
import os
import re
import shutil
import signal
import subprocess
import tarfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml
import zstandard

from runbook.lab import Lab
from runbook.runs.journal import Line, read
from runbook.triage.depth import SMALL_DISKS_BYTES
from tests.support import launcher
from tests.support.closing_terminal import window
from tests.support.events import check_events
from tests.support.patience import PATIENT

BUMP = 1_000_000_000
ETCD_ID = r"\b[0-9a-f]{12,16}\b"


def etcd_ids(text: str) -> list[str]:
    """The ids of clusters and members in a message."""
    return re.findall(ETCD_ID, text)


def mentions(text: str, *facts: str) -> bool:
    """Whether one line of the text has all of these facts."""
    return any(all(fact in line for fact in facts) for line in text.splitlines())


def enlarged(lab: Lab) -> Lab:
    """As in production, make each database so large that triage only skims it, even on a lone survivor."""
    lab.fill(objects=0, mb=math.ceil(SMALL_DISKS_BYTES / 2**20))
    return lab


@functools.lru_cache(maxsize=1)
def _journal(path: Path, _content: bytes) -> list[Line]:
    """Tests look at the journal every few milliseconds. Verifying it each time would take a whole core."""
    return read(path)[0]


def _watch(process: subprocess.Popen[str], gate: launcher.Gate, holds: Callable[[], bool], pause: float) -> bool:
    """Whether it holds before the command ends. Until then the command is let through the gate."""
    limit = time.monotonic() + 600
    while process.poll() is None and time.monotonic() < limit:
        if gate.holds(holds):
            return True
        time.sleep(pause)
    return False


@dataclass
class LabResponder:
    """A responder at a lab: a state directory, a plan, and a snapshot."""

    lab: Lab
    home: Path
    run_id: str = ""
    stops_between_commands = False  # for `kill_at`; otherwise a run only waits between the moves of its steps
    _gate = None  # of the command that is being started

    @property
    def plan(self) -> Path:
        return self.home / "plan.yaml"

    @property
    def snapshot(self) -> Path:
        return self.home / "snapshot.db"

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

    # The command line.

    def argv(self, *args: str | Path) -> list[str]:
        return launcher.command(*args, gate=self._gate)

    def popen(self, *args: str | Path, cwd: Path | None = None) -> subprocess.Popen[str]:
        env = {**os.environ, "RUNBOOK_STATE_DIR": str(self.home / "state"), "NO_COLOR": "1"}
        argv, pipe = self.argv(*args), subprocess.PIPE
        streams = {"stdin": subprocess.DEVNULL, "stdout": pipe, "stderr": pipe}
        # in a session of its own, it cannot ask for a password on the developer's terminal
        return subprocess.Popen(argv, env=env, cwd=cwd, text=True, start_new_session=True, **streams)

    @contextlib.contextmanager
    def gated(self, *args: str | Path) -> Iterator[tuple[subprocess.Popen[str], launcher.Gate]]:
        """Start a command that waits for the test before each move of a step; it is killed if the block leaves it."""
        gate = self._gate = launcher.Gate(commands=self.stops_between_commands)
        try:
            process = self.popen(*args)
        finally:
            self._gate = None
        try:
            yield process, gate
        finally:
            process.kill()
            process.wait()
            gate.remove()

    def runbook(
        self, *args: str | Path, code: int | None = 0, timeout: float = 600, cwd: Path | None = None
    ) -> subprocess.CompletedProcess[str]:
        """Type a command; fails where its exit code is another one."""
        process = self.popen(*args, cwd=cwd)
        try:
            out, err = process.communicate(timeout=timeout)
        finally:
            process.kill()  # It has a session of its own, so Ctrl-C does not reach it.
        done = subprocess.CompletedProcess(args, process.returncode, out, err)
        assert code is None or done.returncode == code, f"{args}: exit {done.returncode}\n{out}\n{err}"
        check_events(args, out)
        return done

    def lines(self) -> list[Line]:
        """The newest run's journal, as far as it is written."""
        found = sorted((self.home / "state/runs").glob("*/journal.jsonl"), key=lambda p: p.stat().st_mtime)
        return list(_journal(found[-1], found[-1].read_bytes())) if found else []

    def forget_runs(self) -> None:
        """Remove the finished runs, so that `lines` has nothing until the next run starts."""
        shutil.rmtree(self.home / "state/runs", ignore_errors=True)

    def blocker(self, check: str, fact: str) -> Line:
        """The finding of this check that names the fact and blocked the newest run; fails where there is none."""
        blocking = [line for line in self.lines() if line.get("severity") == "blocks"]
        found = [line for line in blocking if line["check"] == check and fact in line["saw"]]
        assert found, blocking
        return found[-1]

    def kill_at(self, command: tuple[str | Path, ...], when: Callable[[Line], bool], *, after: int = 0) -> Line:
        """Type a command, and SIGKILL it at the first journal line, past ``after`` lines, for which ``when`` holds."""
        found: list[Line] = []

        def line_is_there() -> bool:
            found.extend(itertools.islice(filter(when, self.lines()[after:]), 1))
            return bool(found)

        with self.gated(*command) as (process, gate):
            # Each look costs CPU, and there is no hurry if the program waits before each command.
            _watch(process, gate, line_is_there, 0.03 if self.stops_between_commands else 0.005)
        out, err = process.communicate(timeout=30)
        assert found, f"{command} ended with {process.returncode} before the line came\n{out}\n{err}"
        return found[0]

    def during(
        self, command: tuple[str | Path, ...], when: Callable[[Line], bool], do: Callable[[], object], *, code: int = 0
    ) -> subprocess.CompletedProcess[str]:
        """Type a command; at the first new journal line for which ``when`` holds, hold it still, do that, let it go on.

        Returns how it ended; fails where the line never comes, or the exit code is another one.
        """
        known = self.lines()

        def line_is_there() -> bool:
            lines = self.lines()
            return any(when(line) for line in (lines[len(known) :] if lines[:1] == known[:1] else lines))

        return self.held_once(command, line_is_there, do, code=code, pause=0.005)

    def hang_up(self, command: tuple[str | Path, ...], when: Callable[[Line], bool], *, after: int = 0) -> int:
        """Type a command on a terminal, and close that where :meth:`kill_at` would kill. Return the exit code."""
        with window(["-m", "runbook", *command], self.home / "state") as terminal:
            terminal.watch_until(lambda: any(map(when, self.lines()[after:])))
            assert terminal.process.poll() is None, "the command has ended before its terminal"
            terminal.close()
            return terminal.exit_code()

    def held_once(
        self,
        command: tuple[str | Path, ...],
        holds: Callable[[], bool],
        do: Callable[[], object],
        *,
        code: int = 0,
        pause: float = 0.001,
    ) -> subprocess.CompletedProcess[str]:
        """As :meth:`during`, once that holds."""
        with self.gated(*command) as (process, gate):
            if came := _watch(process, gate, holds, pause):
                process.send_signal(signal.SIGSTOP)
                gate.remove()
                do()
                process.send_signal(signal.SIGCONT)
            else:
                process.kill()
            out, err = process.communicate(timeout=600)
        done = subprocess.CompletedProcess(command, process.returncode, out, err)
        assert came, f"{command} ended with {done.returncode} before it came to that\n{out}\n{err}"
        assert done.returncode == code, f"{command}: exit {done.returncode}\n{out}\n{err}"
        check_events(command, out)
        return done

    def status(self) -> dict[str, Any]:
        """``runbook status --output json`` of the newest run."""
        newest = self.lines()[0]["run"]
        document: dict[str, Any] = json.loads(self.runbook("status", newest, "--output", "json").stdout)
        return document

    def diagnosed_logs(self) -> list[bytes]:
        """The logs of etcd that ``runbook diagnose`` collects for the open run."""
        self.runbook("diagnose", "-o", file := self.home / "diagnosis.tar.zst")
        with zstandard.open(file, "rb") as stream, tarfile.open(fileobj=stream, mode="r|") as archive:
            return [archive.extractfile(one).read() for one in archive if "etcd-log" in one.name]

    # Independent eyes.

    def etcdctl(self, host: str, *args: str) -> str:
        pki = "/etc/kubernetes/pki/etcd"
        flags = [f"--cacert={pki}/ca.crt", f"--cert={pki}/server.crt", f"--key={pki}/server.key", *PATIENT]
        at = self.lab.host(host)
        own = f"--endpoints={at.local_etcd if at.api else at.url(2379)}"
        done = self.lab.exec(host, ["etcdctl", own, *flags, *args], check=True)
        return done.stdout

    def put(self, key: str, value: str) -> None:
        self.etcdctl(self.lab.nodes[0].name, "put", key, value)

    def get(self, host: str, key: str) -> str:
        return self.etcdctl(host, "get", key, "--print-value-only").strip()

    def revision(self, host: str) -> int:
        status = json.loads(self.etcdctl(host, "endpoint", "status", "-w", "json"))
        return int(status[0]["Status"]["header"]["revision"])

    def take_snapshot(self) -> int:
        """A snapshot with the key ``era`` at ``kept``, after which it becomes ``lost``; its revision."""
        self.etcdctl(self.lab.nodes[0].name, "del", "after")
        self.put("era", "kept")
        revision = self.revision(self.lab.nodes[0].name)
        self.lab.snapshot(self.snapshot)
        self.put("era", "lost")
        self.put("after", "the snapshot")
        return revision

    def assert_restored(self, least: int, members: str = "") -> None:
        """All members hold the same, restored data: N members, one cluster, equal hashes, no alarm, right content.

        ``members``: what stands before the host's name in each member's.
        """
        names = {h.name for h in self.lab.nodes}
        urls = {h.url(2380) for h in self.lab.nodes}
        clusters, hashes = set(), set()
        at = min(self.revision(h) for h in names)  # the API servers write on: what all of them have
        for host in names:
            listed = json.loads(self.etcdctl(host, "member", "list", "-w", "json"))
            assert {m["name"] for m in listed["members"]} == {f"{members}{name}" for name in names}
            assert {u for m in listed["members"] for u in m["peerURLs"]} == urls
            assert not any(m.get("isLearner") for m in listed["members"])
            clusters.add(listed["header"]["cluster_id"])
            for found in json.loads(
                self.etcdctl(host, "endpoint", "hashkv", "--cluster", "--rev", str(at), "-w", "json")
            ):
                hashes.add((found["HashKV"]["hash"], found["HashKV"]["compact_revision"]))
            assert self.revision(host) >= least
            assert self.get(host, "era") == "kept"
            assert self.get(host, "after") == ""
            assert "alarm" not in self.etcdctl(host, "alarm", "list")
        assert len(clusters) == 1
        assert len(hashes) == 1, hashes

    def assert_old(self, least: int) -> None:
        """The old data serves on every host, with what was written after the snapshot.

        At the old revision after a swap back; above all that was shown after a rollback that restored.
        """
        restored = any("back_to" in line for line in self.lines())
        for host in self.lab.nodes:
            assert self.get(host.name, "era") == "lost"
            assert self.get(host.name, "after") == "the snapshot"
            assert least <= self.revision(host.name)
            assert (self.revision(host.name) >= least + BUMP) == restored

    def tree(self) -> set[str]:
        """Every file of the places that a run may touch, with its host, type, mode and owner; the manifests' contents.

        A set, so that a failed comparison lists what differs. The records of forks are left out, and so is the
        workspace itself, because they stay after `finish`.
        """
        text = (
            "cd / && find etc/kubernetes var/lib -xdev \\( -path var/lib/etcd/member -o -path var/lib/etcd-wal "
            "-o -path var/lib/etcd-runbook/forks -o -path var/lib/kubelet -o -path 'var/lib/runbook-lab*' \\) -prune "
            "-o ! -path var/lib/etcd-runbook -printf '%y %m %u %p\\n' | sort;"
            "sha256sum etc/kubernetes/manifests/*"
        )
        seen = {h.name: self.lab.exec(h.name, ["sh", "-c", text], check=True).stdout for h in self.lab.nodes}
        return {f"{name}: {line}" for name, out in seen.items() for line in out.splitlines()}
