"""Every build knows its commit, so that a journal can name the program that wrote it."""

import json
import shutil
import sys

import pytest

from tests.integration.compat.releases import ROOT, run

pytestmark = [pytest.mark.slow, pytest.mark.costly]
NEEDED = ("pyproject.toml", "setup.py", ".gitattributes", "README.md", "LICENSE", "docs/runbook.1")
NEEDED += (
    "CHANGELOG.md",
    "plans/team/.gitignore",
    "runbook/__init__.py",
    "runbook/engine/__init__.py",
    "runbook/engine/runs/commit.txt",
    "runbook/engine/runs/__init__.py",
    "runbook/engine/runs/program_source.py",
)
ASK = "import json, runbook.engine.runs.program_source as it; print(json.dumps(it.origin()))"


@pytest.mark.parametrize("source", ["clone", "git-archive", "source-archive"])
def test_an_installation_names_its_commit(source, tmp_path):
    clone, installed = tmp_path / "clone", tmp_path / "installed"
    for name in ("schemas", "runbook/base"):
        shutil.copytree(ROOT / name, clone / name, ignore=shutil.ignore_patterns("__pycache__"))
    for name in NEEDED:
        (clone / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, clone / name)
    (clone / "runbook/engine/runs/commit.txt").write_text("$Format:%H$\n")  # these tests may run in an archive
    git = ("git", "-C", clone, "-c", "user.name=Test", "-c", "user.email=test@example.org")
    for words in (("init",), ("add", "."), ("commit", "-m", "All")):
        run(*git, *words)
    if source == "git-archive":
        run(*git, "archive", "--prefix=runbook/", "-o", tmp_path / "runbook.tar.gz", "HEAD")
    if source == "source-archive":
        run(sys.executable, "-c", "import setuptools.build_meta as it; it.build_sdist('..')", cwd=clone)
    offline = ("--no-deps", "--no-build-isolation", "--no-index", "--no-cache-dir", "--no-compile")
    run(sys.executable, "-m", "pip", "install", *offline, "--target", installed, next(tmp_path.glob("*.gz"), clone))
    assert json.loads(run(sys.executable, "-c", ASK, cwd=installed))["commit"] == run(*git, "rev-parse", "HEAD").strip()
    assert run(*git, "diff") == ""
