"""What pyproject.toml cannot say about the build: it starts clean, and it records its commit."""

import shutil
import subprocess
import sys
from pathlib import Path

if sys.version_info < (3, 15):  # pip would only say that it finds no version of some dependency
    sys.exit(
        f"runbook needs Python 3.15 or newer, and this is Python {sys.version.split()[0]}. Do one of these:\n"
        "- Copy dist/runbook here: one file that needs no Python. `make dist` builds it on another machine.\n"
        "- Let uv fetch Python 3.15, and install runbook with it: uv tool install --python 3.15 .\n"
        "docs/install.md has the details."
    )

from setuptools import setup
from setuptools.command.build import build
from setuptools.command.sdist import sdist


def record_commit(tree: str) -> None:
    """Write the clone's commit into a copy of the package. An unpacked archive has its commit there already."""
    file = Path(tree, "runbook/engine/runs/commit.txt")
    if not (file.exists() and shutil.which("git")):  # an editable install copies nothing
        return
    # With --git-dir, git takes no repository further up, and also reads the clone of another user, as under sudo.
    head = subprocess.run(["git", "--git-dir=.git", "rev-parse", "--verify", "HEAD"], capture_output=True, check=False)
    if head.returncode == 0:
        file.unlink()  # it may be a hard link to the source
        file.write_bytes(head.stdout)


class Build(build):
    """Start with an empty build directory: setuptools would pack the modules that an earlier version left there."""

    def run(self) -> None:
        """Remove the copy of the package from the last build, then build."""
        shutil.rmtree(f"{self.build_lib}/runbook", ignore_errors=True)
        super().run()
        record_commit(self.build_lib)


class SourceArchive(sdist):
    """A source archive that passes its commit on to the wheels that are built from it."""

    def make_release_tree(self, base_dir: str, files: list[str]) -> None:
        """Copy the files, and record the commit."""
        super().make_release_tree(base_dir, files)
        record_commit(base_dir)


setup(cmdclass={"build": Build, "sdist": SourceArchive})
