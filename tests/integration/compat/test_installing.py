"""`pip install .` on a machine that has had a release."""

import shutil
import sys
import zipfile

import pytest

from tests.integration.compat.releases import FIRST, ROOT, run, uv

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]


def pull(clone):
    """Do what `git pull` does to a clone: today's files replace the tracked ones, and build/ stays."""
    run("git", "-C", clone, "rm", "-r", "--quiet", ".")
    for name in run("git", "-C", ROOT, "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0"):
        if (ROOT / name).is_file():
            (clone / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, clone / name)


def modules(clone, to):
    run(sys.executable, "-m", "pip", "wheel", "--quiet", "--no-deps", "--no-build-isolation", "--wheel-dir", to, clone)
    with zipfile.ZipFile(next(to.iterdir())) as wheel:
        return {name for name in wheel.namelist() if name.startswith("runbook/")}


@pytest.mark.slow
def test_nothing_of_a_stale_build_directory_is_packed(tmp_path):
    clone = FIRST.check_out(tmp_path / "clone")
    released = modules(clone, tmp_path / "released")
    pull(clone)
    gone = {name for name in released if not (ROOT / name.replace("runbook/schemas/", "schemas/")).exists()}
    assert gone
    assert all((clone / "build/lib" / name).exists() for name in gone)
    assert modules(clone, tmp_path / "today") & gone == set()


@pytest.mark.lab
def test_an_installation_over_the_first_release_restores(responder, tmp_path):
    clone, venv = FIRST.check_out(tmp_path / "clone"), tmp_path / "venv"
    uv("venv", "--quiet", "--python", sys.executable, venv)
    install = (
        sys.executable,
        "-m",
        "pip",
        "--python",
        venv / "bin/python",
        "install",
        "--quiet",
        "--no-compile",
        clone,
    )
    run(*install)
    pull(clone)
    run(*install)
    assert list(venv.glob("lib/*/site-packages/runbook/procedures/scripts/*.py")), "pip keeps the files of 0.1.0"
    responder.typed([venv / "bin/runbook", "preview", "--check", responder.plan], 0)
    responder.typed([venv / "bin/runbook", "run", responder.plan, "--yes"], 0)
    responder.restored()
