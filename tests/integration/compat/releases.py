"""The released programs, each installed from git into an environment of its own, with the dependencies that it locked.

The environments are kept in the lab's cache. Your clone is only read.
"""

import fcntl
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from runbook.lab.toolchain import cache_dir

ROOT = Path(__file__).resolve().parents[3]
STORED = Path(__file__).with_name("stored")


class NoHistory(Exception):
    """Neither this checkout nor its origin has the commit."""


def run(*argv, cwd=None):
    done = subprocess.run(list(map(str, argv)), cwd=cwd, capture_output=True, text=True, check=False, timeout=600)
    assert done.returncode == 0, f"{argv}: exit {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


def uv(*words):
    return run(Path(sys.executable).with_name("uv"), *words)


def _git(*words):
    """Return what git prints; "" if it fails, or is missing."""
    try:
        done = subprocess.run(["git", *map(str, words)], capture_output=True, text=True, check=False, timeout=120)
    except FileNotFoundError, subprocess.TimeoutExpired:
        return ""
    return done.stdout.strip() if done.returncode == 0 else ""


@dataclass(frozen=True)
class Release:
    version: str
    commit: str
    locked: str
    """The file that pins its dependencies."""
    journal_module: str
    pythons: str = ">=3.11,<3.15"
    """The versions of Python for which its locked packages have wheels."""

    def __str__(self):
        return self.version

    @property
    def stored(self):
        """The directory with the files that this release wrote."""
        return STORED / self.version

    def check_out(self, to):
        """Put the commit into a new directory. A shallow clone's origin is asked for it. Raises NoHistory."""
        origin = _git("-C", ROOT, "remote", "get-url", "origin") if (ROOT / ".git").exists() else ""
        _git("init", "--quiet", to)
        for source in filter(None, (ROOT, origin)):
            _git("-C", to, "-c", "credential.interactive=false", "fetch", "--quiet", "--depth=1", source, self.commit)
            if _git("-C", to, "rev-parse", "--verify", "--quiet", f"{self.commit}^{{commit}}"):
                run("git", "-C", to, "checkout", "--quiet", "-b", "released", self.commit)
                return to
        raise NoHistory(f"neither {ROOT} nor its origin has the commit {self.commit}: use a full clone")

    def python(self):
        """Return the Python of the release's environment, which is made on first use. Raises NoHistory."""
        home = cache_dir() / "releases" / self.commit[:12]
        home.parent.mkdir(parents=True, exist_ok=True)
        python = home / "venv/bin/python"
        with open(f"{home}.lock", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not ((home / "ready").exists() and python.exists()):
                shutil.rmtree(home, ignore_errors=True)
                source = self.check_out(home / "source")
                uv("venv", "--quiet", "--python", self.pythons, home / "venv")
                pinned = ("--constraint", source / self.locked)
                uv("pip", "install", "--quiet", "--python", python, *pinned, f"git+{source.as_uri()}@{self.commit}")
                shutil.rmtree(source)
                (home / "ready").touch()
        return python


FIRST = Release("0.1.0", "465b10bfe23566ecef45bf18696d26b4e07de2fc", "constraints.txt", "runbook.journal")
SECOND = Release("0.2.0", "9968abf940e90ed816ab6470ac91c3e483aa7fd6", "requirements.txt", "runbook.runs.journal")
THIRD = Release("0.3.0", "fd2b3d72a73dac75bb445c0c6673cb4c613c5243", "requirements.txt", "runbook.runs.journal")
FOURTH = Release("0.4.0", "e759869a47944225e8f38a96cb3836d23db56556", "requirements.txt", "runbook.runs.journal")
FIFTH = Release("0.5.0", "c063c494c37215526cb3e2f32e8a134291021a43", "requirements.txt", "runbook.runs.journal")
SIXTH = Release("0.6.0", "0d7b90c0850f6052daad62549550b04cdd070dc3", "requirements.txt", "runbook.runs.journal")
SEVENTH = Release("0.7.0", "542edfcfa709e54606286ead9bf8d3b4eceb9314", "requirements.txt", "runbook.runs.journal")
EIGHTH = Release("0.8.0", "7efc46b8d4eef9bed7de5a96bb74e507ddbb02e0", "requirements.txt", "runbook.runs.journal")
NINTH = Release("0.9.0", "3f7d208f959c40fa57b52f58792c915fdbe3007c", "requirements.txt", "runbook.runs.journal")
TENTH = Release(
    "0.10.0", "d412bcc96d19f1e07f5b234d4f2ca7000bb919a1", "requirements.txt", "runbook.runs.journal", "==3.15.*"
)
ELEVENTH = Release(
    "0.11.0", "5ebc76393f06f301d37a81a7644d9c812e123afa", "requirements.txt", "runbook.engine.runs.journal", "==3.15.*"
)
RELEASES = (FIRST, SECOND, THIRD, FOURTH, FIFTH, SIXTH, SEVENTH, EIGHTH, NINTH, TENTH, ELEVENTH)
RESUMABLE = RELEASES[1:]
"""The releases whose unfinished runs today's program continues. They also sign, follow and drill."""
WITH_REPAIRS = RELEASES[2:]
"""The releases that have repairs, units and new machines."""
WITH_FACTS = RELEASES[3:]
"""The releases that save facts and keep a copy of a moment, and that undelete, fence, reissue, move and revert."""
WITH_SPARE_KEYS = RELEASES[4:]
"""The releases that keep whole deletions, and spare keys beside a kept copy."""
WITH_CUSTOM_STEPS = RELEASES[5:]
"""The releases that run a plan's custom steps, and that put a hold on a store."""
WITH_ACCEPTED_REVISION = RELEASES[6:]
"""The releases that journal the revision whose loss was accepted."""
WITH_IGNORED_CHECKS = RELEASES[6:]
"""The releases that take --ignore-check."""
WITH_KEPT_SNAPSHOTS = RELEASES[7:]
"""The releases whose rollback keeps the only copy of the snapshot on a host."""
WITH_REVERTS = RELEASES[9:]
"""The releases that revert objects, edit restored objects, and record their forks."""
WITH_CHANGES = RELEASES[10:]
"""The releases that revert a change by its number, take `forkStore`, and remove kept data from any machine."""
LAST = RELEASES[-1]
ANNOUNCED_OPTION_BREAKS: set[str] = set()
"""What today's command line has changed since LAST on purpose. The changelog has an upgrade step for each."""
ANNOUNCED_OUTPUT_BREAKS: set[str] = set()
"""The same for exit codes and JSON."""
