"""Run the hosts' scripts in local shells, without SSH."""

import json
import os
import secrets
import shutil
import subprocess
import time
from pathlib import Path

from runbook.base.redaction import Secret
from runbook.hosts import remote_script
from runbook.hosts.framing import CommandOutput, StreamSplitter
from runbook.plan.step import Command
from runbook.plan.transport import Claim

TOOLS = all(shutil.which(tool) for tool in ("flock", "timeout", "setsid", "stat"))


class ScriptHost:
    """A host as the scripts see it: a run's directory, the host's lock, and a shell."""

    def __init__(self, root: Path, shell: list[str]) -> None:
        self.root = root
        self.shell = shell
        self.dir = root / "run's dir"
        self.lock = root / "the lock"
        self.dir.mkdir(mode=0o700)

    def start(self, script: bytes) -> subprocess.Popen[bytes]:
        env = {"PATH": os.environ["PATH"], "LC_ALL": "C"}
        process = subprocess.Popen(
            [*self.shell, "-s"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            env=env,
            start_new_session=True,
        )
        assert process.stdin
        process.stdin.write(script)
        process.stdin.close()
        process.stdin = None
        return process

    def run(self, nonce: str, script: bytes) -> list[tuple[CommandOutput, CommandOutput]]:
        return pieces(nonce, *self.start(script).communicate(timeout=60))

    def command(self, key: str, *argv: str | Secret, epoch: int = 1, timeout: float = 20.0) -> tuple[str, bytes, bytes]:
        nonce, command = "ab" * 16, Command(argv, timeout=timeout)
        return end(self.run(nonce, self.guarded(epoch).run(nonce, key, self.intent(key), command)))

    def guarded(self, epoch: int = 1, void: tuple[str, ...] = ()) -> remote_script.GuardedScripts:
        return remote_script.GuardedScripts(str(self.dir), "prod-1", Claim(epoch), void)

    def intent(self, key: str) -> str:
        return json.dumps({"key": key})

    def settle(self, epoch: int = 1, wait: float = 5, void: tuple[str, ...] = ()) -> tuple[str, bytes, bytes]:
        nonce = secrets.token_hex(16)
        return end(self.run(nonce, self.guarded(epoch, void).settle(nonce, wait)))

    def files(self, key: str) -> dict[str, str]:
        return {
            p.name.removeprefix(f"{key}."): p.read_text() for p in (self.dir / "commands").iterdir() if key in p.name
        }

    def wait_for(self, name: str) -> Path:
        path = self.dir / name
        for _ in range(6000):
            if path.exists():
                return path
            time.sleep(0.01)
        raise AssertionError(f"{name} never came")


def pieces(nonce: str, out: bytes, err: bytes) -> list[tuple[CommandOutput, CommandOutput]]:
    both = []
    for data in (out, err):
        frames = StreamSplitter(nonce, 10_000_000)
        frames.feed(data)
        both.append(list(frames.pieces))
    assert [p.name for p in both[0]] == [p.name for p in both[1]]
    return list(zip(*both, strict=True))


def end(found: list[tuple[CommandOutput, CommandOutput]]) -> tuple[str, bytes, bytes]:
    assert found[0][0].name == "start"
    out, err = found[-1]
    assert out.name == "end"
    return out.code, out.body, err.body
