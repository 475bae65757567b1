"""Where the real cluster's Kubernetes comes from, with a stand-in for micromamba."""

import platform
import sys

import pytest

from runbook.lab.errors import MissingProgram
from tests.cluster.real import releases
from tools import condaforge

RELEASE = releases.RELEASES[releases.DEFAULT]
MICROMAMBA = """#!/bin/sh
while [ "$1" != --prefix ]; do shift; done
mkdir -p "$2/bin" "$2/conda-meta"
touch "$2/bin/kubectl" "$2/bin/kubectl-convert"
echo '{{"sha256": "{sha256}"}}' > "$2/conda-meta/$(echo "$3" | tr = -).json"
"""


@pytest.fixture
def folder(tmp_path, monkeypatch):
    monkeypatch.setattr(platform, "machine", lambda: "x86_64")
    monkeypatch.setattr(sys, "platform", "linux")
    (tmp_path / "programs").mkdir()
    return tmp_path / "programs"


def install(folder, monkeypatch, sha256):
    micromamba = folder.with_name("micromamba")
    micromamba.write_text(MICROMAMBA.format(sha256=sha256))
    micromamba.chmod(0o755)
    monkeypatch.setattr(condaforge, "on_path", lambda _: micromamba)
    releases.install(releases.DEFAULT, ["kubectl"], folder, otherwise="build it")


def test_only_the_wanted_program_is_kept(folder, monkeypatch):
    install(folder, monkeypatch, RELEASE.sha256["kubernetes-client"])
    assert [path.name for path in folder.iterdir()] == ["kubectl"]


def test_a_package_with_another_checksum_is_refused(folder, monkeypatch):
    with pytest.raises(MissingProgram, match="0" * 64):
        install(folder, monkeypatch, "0" * 64)
    assert list(folder.iterdir()) == []


def test_without_micromamba_both_ways_on_are_named(folder, monkeypatch):
    monkeypatch.setattr(condaforge, "on_path", lambda _: None)
    with pytest.raises(MissingProgram, match=r"micromamba.*build it"):
        releases.install(releases.DEFAULT, ["kubectl"], folder, otherwise="build it")
