"""What users install: the wheel and the source archive, built here without a network."""

import shutil
import subprocess
import sys
import tarfile
import tomllib
import zipfile
from email import message_from_bytes
from email.message import Message
from pathlib import Path

import pytest

from runbook import __version__

ROOT = Path(__file__).parents[2]
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
BUILD = """
import os, sys, tarfile
from setuptools import build_meta
out = sys.argv[1]
source = build_meta.build_sdist(out)
tarfile.open(os.path.join(out, source)).extractall()
os.chdir(source.removesuffix(".tar.gz"))
build_meta.build_wheel(out)
"""
"""As pip and uv do it: the wheel is built from the source archive."""


def list_files(*folders: str) -> set[str]:
    """List the files below these folders of the clone; without those for tools, such as .shellcheckrc."""
    found = [path for folder in folders for path in (ROOT / folder).rglob("*") if path.is_file()]
    return {str(path.relative_to(ROOT)) for path in found if path.suffix != ".pyc" and path.name[0] != "."}


@pytest.fixture(scope="module")
def built(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A directory with the wheel and the source archive."""
    copy, out = tmp_path_factory.mktemp("clone") / "clone", tmp_path_factory.mktemp("dist")
    without = shutil.ignore_patterns(".*", "__pycache__", "build", "dist", "*.egg-info")
    shutil.copytree(ROOT, copy, symlinks=True, ignore=without)
    for folder in ("plans", "tests/integration/compat/stored"):  # these have hidden directories
        shutil.copytree(ROOT / folder, copy / folder, dirs_exist_ok=True)
    done = subprocess.run(
        [sys.executable, "-c", BUILD, str(out)], cwd=copy, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    return out


@pytest.fixture(scope="module")
def wheel(built: Path) -> zipfile.ZipFile:
    return zipfile.ZipFile(next(built.glob("etcd_runbook-*.whl")))


def read_metadata(wheel: zipfile.ZipFile) -> Message:
    return message_from_bytes(wheel.read(f"etcd_runbook-{__version__}.dist-info/METADATA"))


def test_the_package_and_pyproject_have_the_same_version() -> None:
    assert PROJECT["version"] == __version__


@pytest.mark.slow
def test_the_wheel_has_the_expected_metadata_and_entry_point(wheel: zipfile.ZipFile) -> None:
    said = read_metadata(wheel)
    assert said["Name"] == "etcd-runbook"
    assert said["Version"] == __version__
    assert said["License-Expression"] == "MIT"
    always = [line for line in said.get_all("Requires-Dist", []) if "extra ==" not in line]
    assert len(always) == len(PROJECT["dependencies"])
    assert said.get_all("Provides-Extra") is None
    pythons = {str(c).rpartition(" ")[2] for c in said.get_all("Classifier", []) if ":: Python :: 3." in str(c)}
    assert pythons == {"3.15"}
    assert said["Requires-Python"] == ">=3.15"
    assert said["Keywords"].split(",")[0] == "etcd"
    assert said["Project-URL"] is None, "no address is known yet"
    assert said["Home-page"] is None, "no address is known yet"
    assert said["Description-Content-Type"] == "text/markdown"
    scripts = wheel.read(f"etcd_runbook-{__version__}.dist-info/entry_points.txt").decode()
    assert scripts.split() == ["[console_scripts]", "runbook", "=", "runbook.cli.main:main"]


@pytest.mark.slow
def test_the_wheel_has_the_program_its_schemas_the_plans_and_the_manual(wheel: zipfile.ZipFile) -> None:
    data, info = (f"etcd_runbook-{__version__}.{kind}/" for kind in ("data", "dist-info"))
    names = {name for name in wheel.namelist() if not name.startswith(info)}
    schemas = {f"runbook/{name}" for name in list_files("schemas")}
    plans = {f"{data}data/share/doc/etcd-runbook/{name}" for name in (*list_files("plans"), "plans/team/.gitignore")}
    pages = [
        ROOT / "CHANGELOG.md",
        *ROOT.glob("docs/*.md"),
        *ROOT.glob("docs/*.svg"),
        *ROOT.glob("docs/reference/*.md"),
    ]
    manual = {f"{data}data/share/doc/etcd-runbook/{page.relative_to(ROOT)}" for page in pages}
    assert schemas
    assert plans
    assert names == list_files("runbook") | schemas | plans | manual | {f"{data}data/share/man/man1/runbook.1"}


@pytest.mark.slow
def test_help_names_the_installed_page_for_the_person_on_call(wheel: zipfile.ZipFile, tmp_path: Path) -> None:
    install = ("install", "--no-deps", "--no-index", "--no-compile", "--ignore-installed", "--prefix", tmp_path)
    subprocess.run([sys.executable, "-m", "pip", *install, str(wheel.filename)], capture_output=True, check=True)
    packages = next(tmp_path.glob("lib*/*/site-packages"))
    argv = [sys.executable, "-m", "runbook", "--help"]
    shown = subprocess.run(argv, cwd=packages, capture_output=True, text=True, check=True).stdout
    page = Path(shown.splitlines()[-1].strip())
    assert page.is_relative_to(tmp_path)
    assert page.read_text() == (ROOT / "docs/on-call.md").read_text()


@pytest.mark.slow
def test_the_source_archive_has_all_that_a_clone_has(built: Path) -> None:
    with tarfile.open(next(built.glob("etcd_runbook-*.tar.gz"))) as archive:
        names = {name.partition("/")[2] for name in archive.getnames()}
    wanted = list_files("benchmarks", "docs", "plans", "runbook", "schemas", "tests", "tools")
    assert wanted | {path.name for path in ROOT.glob("[!.]*") if path.is_file()} <= names
