"""This machine's shell in the place of a host, for the scripts that read etcd's files. It counts what would travel."""

import shlex
import shutil
import subprocess
from dataclasses import replace
from pathlib import Path

from runbook.plan.step import Result, RunInputs, Target
from runbook.snapshots.members.recovery.disks import HostDisk
from runbook.snapshots.stores.copying.host_files import SEND_SCRIPT, HostFiles
from tests.support.fake.sessions import plan

ALWAYS = ("sh", "awk", "base64", "cat", "cmp", "cut", "dd", "grep", "head", "od", "sha256sum")
ALWAYS += ("stat", "tail", "tr", "wc")
EQUIPMENT = {"all": ("python3", "gzip", "zstd"), "no-zstd": ("python3", "gzip"), "no-python": ("gzip",), "bare": ()}


class ShellHost:
    """``cuts`` are the numbers of bytes after which the next long answers break off."""

    def __init__(self, monkeypatch, directory: Path, equipment: str = "all") -> None:
        self.bin, self.moved, self.cuts = directory / f"bin-{equipment}", 0, []
        self.bin.mkdir()
        for name in (*ALWAYS, *EQUIPMENT[equipment]):
            if found := shutil.which(name):
                (self.bin / name).symlink_to(found)
        monkeypatch.setattr(HostFiles, "_answer", self._answer)
        monkeypatch.setattr(HostFiles, "_output", self._output)
        monkeypatch.setattr(HostDisk, "has_quorum", lambda _: False)
        monkeypatch.setenv("RUNBOOK_STATE_DIR", str(directory / "state"))

    def _run(self, argv, given=b""):
        env = {"PATH": str(self.bin), "LC_ALL": "C"}
        return subprocess.run(argv, input=given, env=env, capture_output=True, check=False)

    def _answer(self, command):
        done = self._run(command.argv)
        self.moved += len(done.stdout)
        return Result(done.returncode, done.stdout.decode(errors="replace"), done.stderr.decode(errors="replace"))

    def _output(self, words):
        functions = 'frame() { :; }; encrypted() { shift; "$@"; }'
        text = f"{{ {functions}; set -- {shlex.join(words)}\n{SEND_SCRIPT.replace('read -r _', ':')}\nexit; }}\n"
        out = self._run(["sh"], text.encode()).stdout
        if self.cuts and len(out) > self.cuts[0]:
            out = out[: self.cuts.pop(0)]
        self.moved += len(text) + len(out)
        yield from (out[at : at + 32_000] for at in range(0, len(out), 32_000))

    def spent(self) -> int:
        """Bytes since the last call."""
        moved, self.moved = self.moved, 0
        return moved


def target(data: Path, name: str = "m1") -> Target:
    """A node with this data directory."""
    made = plan()
    node = made.nodes[0]
    return Target(made, RunInputs(), replace(node, name=name, host=name, paths=replace(node.paths, data_dir=str(data))))
