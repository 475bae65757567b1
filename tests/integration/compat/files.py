"""Working copies of the files that the releases wrote. `record.py` makes the originals."""

from __future__ import annotations

import json
import shutil
from dataclasses import dataclass
from pathlib import Path

from click.testing import CliRunner

from runbook.cli.main import cli
from runbook.runs.directory import Run


@dataclass
class Laptop:
    """A machine with today's program, on which a release has left its files. The state directory is ``home/state``."""

    home: Path

    def run(self, release, name):
        """Copy the release's stored run of this name, such as "killed", into the state directory, and return it."""
        (source,) = (release.stored / name / "runs").iterdir()
        return Run(shutil.copytree(source, self.home / "state/runs" / source.name))

    def store(self, release, below=""):
        """Bring the release's store here. Return its directory, and the option that decrypts it."""
        key = Path(shutil.copy(release.stored / below / "age-key.txt", self.home))
        key.chmod(0o600)
        return shutil.copytree(release.stored / below / "store", self.home / "store"), ("--identity-file", key)

    def type(self, *words, code=0):
        """Run a runbook command, and assert that it exits with ``code``."""
        env = {"RUNBOOK_STATE_DIR": str(self.home / "state"), "NO_COLOR": "1"}
        done = CliRunner().invoke(cli, list(map(str, words)), prog_name="runbook", env=env)
        assert done.exit_code == code, f"{words}: exit {done.exit_code}\n{done.stdout}\n{done.stderr}"
        return done

    def document(self, *words, code=0):
        """Run a command with ``--output json`` and return the parsed output. Of a stream of events, return the last."""
        out = self.type(*words, "--output", "json", code=code).stdout
        return json.loads(out if out.startswith("{\n") else out.splitlines()[-1])


def host_copy(release):
    """Return the directory that the killed run has on its host."""
    (directory,) = (release.stored / "killed/host/etcd-runbook").glob("test-*")
    return directory


def cut(run, lines):
    """Make the journal what it was when it had so many lines."""
    run.journal_path.write_bytes(b"".join(run.journal_path.read_bytes().splitlines(keepends=True)[:lines]))
