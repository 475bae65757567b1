"""Hosts that have copies of a run, and a machine that adopts it."""

import hashlib
import subprocess
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from runbook.engine.runs import directory as runs
from runbook.engine.runs.journal import Journal
from runbook.engine.runs.replicas import JOURNAL_FILE
from runbook.hosts import remote_script
from runbook.operate.adopt import takeover
from runbook.operate.adopt.host_copies import AdoptRequest
from runbook.operate.replay import replay
from runbook.plan.plan import Paths, Ssh
from runbook.plan.step import Command, Result, Target
from runbook.plan.transport import Claim, FileChunk
from runbook.restore import steps as kubeadm
from tests.support.script_host import end, pieces

RUN = "prod-20260409t140000z-0001"
STEPS = [s.id() for s in kubeadm.STEPS]

YAML = """\
apiVersion: runbook/v1
kind: EtcdRestore
metadata: {name: prod}
spec:
  snapshot: {from: "file:///s.db"}
  nodes:
    - {name: m1, host: 10.0.1.10, peerURLs: ["https://10.0.1.10:2380"]}
    - {name: m2, host: 10.0.1.11, peerURLs: ["https://10.0.1.11:2380"]}
    - {name: m3, host: 10.0.1.12, peerURLs: ["https://10.0.1.12:2380"]}
  ssh: {user: ops, port: 2222, jump: bastion}
"""
HOSTS = {"m1": "10.0.1.10", "m2": "10.0.1.11", "m3": "10.0.1.12"}
NONCE = "ab" * 16


@dataclass
class DirectoryHosts:
    """Connections to hosts that are directories here: ``WORKSPACE`` and the lock lie below each one's own root."""

    root: Path
    targets: Mapping[str, Target]
    claim: Claim
    silent: set[str]

    def _root(self, name: str) -> Path:
        place = self.targets[name].host.host
        return self.root / next(m for m, host in HOSTS.items() if host == place)

    def _there(self, name: str, words: Sequence[str]) -> list[str]:
        moved = ("/var/", "/srv/")
        return [f"{self._root(name)}{word}" if word.startswith(moved) else word for word in words]

    def ask(self, asks: Mapping[str, Sequence[Command]]) -> dict[str, tuple[Result, ...]]:
        return {name: tuple(self._ask(name, command) for command in commands) for name, commands in asks.items()}

    def _ask(self, name: str, command: Command) -> Result:
        if self._root(name).name in self.silent:
            return Result(None, err="no answer")
        done = subprocess.run(self._there(name, command.unmasked_argv()), capture_output=True, text=True, check=False)
        out = done.stdout.replace(f"{self._root(name)}/", "/")
        return Result(done.returncode, out, done.stderr)

    def write_copies(self, copies: Mapping[str, Sequence[FileChunk]]) -> dict[str, Result]:
        return {name: self._keep(name, pieces_) for name, pieces_ in copies.items()}

    def _keep(self, name: str, copies: Sequence[FileChunk]) -> Result:
        if self._root(name).name in self.silent:
            return Result(None, err="no answer")
        target = self.targets[name]
        guarded = remote_script.GuardedScripts(self._there(name, [target.run_dir])[0], target.inputs.run, self.claim)
        script = guarded.keep(NONCE, copies)
        done = subprocess.run(["/bin/sh", "-s"], input=script, capture_output=True, check=False)
        if b" end " not in done.stdout:
            return Result(done.returncode, err=done.stderr.decode().splitlines()[-1])
        code, out, err = end(pieces(NONCE, done.stdout, done.stderr))
        return Result(int(code), out.decode(), err.decode())

    def close(self) -> None:
        """Nothing to drop."""


@dataclass
class AdoptionScene:
    """Three hosts and the machines that work on a run of theirs; ``machine`` switches to another one."""

    root: Path
    patch: pytest.MonkeyPatch
    silent: set[str] = field(default_factory=set)
    workspace: str = Paths.workspace
    contacts: list[Target] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.text = YAML.encode()
        for name in HOSTS:
            self.dir(name).mkdir(parents=True)
        self.machine("a")

    def machine(self, name: str) -> None:
        self.patch.setenv("RUNBOOK_STATE_DIR", str(self.root / f"machine-{name}"))

    def dir(self, name: str) -> Path:
        return self.root / f"{name}{self.workspace}/{RUN}"

    def connect(self, there: Sequence[Target], claim: Claim) -> DirectoryHosts:
        self.contacts = list(there)
        return DirectoryHosts(self.root, {t.name: t for t in there}, claim, self.silent)

    def adopt(self, *names: str, wanted: str = "", workspace: str = "") -> takeover.Takeover:
        words = [f"root@{HOSTS[name]}" for name in names or HOSTS]
        given = workspace or Paths.workspace
        typed = AdoptRequest(tuple(words), {}, given, wanted)
        return takeover.take_over(typed, Ssh(), self.connect)  # type: ignore[arg-type]

    def begin(self) -> runs.Run:
        header = {
            "plan_sha256": hashlib.sha256(self.text).hexdigest(),
            "plan_base": str(self.root),
            "snapshot_sha256": "ab" * 32,
            "nodes": list(HOSTS),
        }
        return runs.create(RUN, self.text, header)

    def engine(
        self, run: runs.Run, owner: str, work: Callable[[Journal], object] = lambda _: None, *, knows: bool = True
    ) -> list[int | None]:
        """One engine: its line, its work on the journal, its claim of all hosts with the journal; their answers.

        Where it is refused, it ``knows`` it, or was killed before it could write that down.
        """
        with run.locked() as book:
            book.epoch += 1
            known = replay(book.lines).owners
            book.append("engine", {"owner": owner, "command": "resume"})
            work(book)
            hosts = self.connect(self.everyone(run), Claim(book.epoch, owner, known, book.public_key))
            copies = [FileChunk(file, 0, data) for file, data in run.read_plan_files().items()]
            answers = hosts.write_copies({name: [*copies, FileChunk(JOURNAL_FILE, 0, book.tail(0))] for name in HOSTS})
            if knows and any(result.code == 97 for result in answers.values()):
                book.append("superseded", {"said": "", "adopt": "runbook adopt"})
        return [result.code for result in answers.values()]

    def everyone(self, run: runs.Run) -> list[Target]:
        from runbook.plan.file import load as planfile
        from runbook.plan.step import RunInputs

        plan, _ = planfile.read(self.text, run.plan_path, base=self.root)
        return [Target(plan, RunInputs(run=RUN), node) for node in plan.nodes]

    def command(self, key: str, *names: str) -> None:
        """A changing command was begun there."""
        for name in names or HOSTS:
            (self.dir(name) / "commands").mkdir(exist_ok=True)
            (self.dir(name) / f"commands/{key}.intent").write_text('{"key": ""}\n')


@pytest.fixture
def place(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AdoptionScene:
    return AdoptionScene(tmp_path, monkeypatch)


def journal_up_to(step: str, to: str = "DONE", back: str = "") -> Callable[[Journal], object]:
    """The journal's lines of a run that has reached that step; ``back``: and has then begun to go back."""

    def write(book: Journal) -> None:
        history = replay(book.lines)
        if history.status == "planned":
            book.append("state", {"from": "planned", "to": "outage", "why": ""})
        for name in STEPS[: STEPS.index(step)]:
            if history.steps.get(name) != "DONE":
                book.append("step", {"from": "PENDING", "to": "DONE", "trigger": "proceed", "saw": {}}, step=name)
        book.append("step", {"from": "PENDING", "to": to, "trigger": "proceed", "saw": {}}, step=step)
        if back:
            book.append("state", {"from": "outage", "to": "rolling-back", "why": back})

    return write
