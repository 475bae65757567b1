"""Working copies of the files that the releases wrote. `record.py` makes the originals."""

import shutil
from pathlib import Path

from runbook.engine.runs.directory import Run
from tests.support.driver.in_process import InProcessDriver


class Laptop(InProcessDriver):
    """A machine with today's program, on which a release has left its files. The state directory is ``home/state``."""

    def run(self, release, name):
        """Copy the release's stored run of this name, such as "killed", into the state directory, and return it."""
        (source,) = (release.stored / name / "runs").iterdir()
        return Run(shutil.copytree(source, self.home / "state/runs" / source.name))

    def store(self, release, below=""):
        """Bring the release's store here. Return its directory, and the option that decrypts it."""
        key = Path(shutil.copy(release.stored / below / "age-key.txt", self.home))
        key.chmod(0o600)
        return shutil.copytree(release.stored / below / "store", self.home / "store"), ("--identity-file", key)


def host_copy(release):
    """Return the directory that the killed run has on its host."""
    (directory,) = (release.stored / "killed/host/etcd-runbook").glob("test-*")
    return directory


def cut(run, lines):
    """Make the journal what it was when it had so many lines."""
    run.journal_path.write_bytes(b"".join(run.journal_path.read_bytes().splitlines(keepends=True)[:lines]))
