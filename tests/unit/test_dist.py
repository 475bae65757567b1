"""The parts of `make dist` that need no download."""

import os
import platform
import runpy
import shutil
import subprocess
import sys
import tarfile

import pytest

from tools import dist, standalone


def test_the_source_archive_is_repacked_with_one_time_and_one_owner(tmp_path):
    (tmp_path / "tool").write_text("text")
    (tmp_path / "tool").chmod(0o700)
    with tarfile.open(tmp_path / "source.tar.gz", "w:gz") as archive:
        archive.add(tmp_path / "tool", "tool")
    dist.same_times(tmp_path / "source.tar.gz", 1000)
    with tarfile.open(tmp_path / "source.tar.gz") as archive:
        (entry,) = archive.getmembers()
        assert entry.mtime == 1000
        assert entry.mode == 0o755
        assert entry.uid == 0
        assert entry.uname == ""
        assert archive.extractfile(entry).read() == b"text"


def test_an_old_python_is_told_the_cause_and_a_way_out(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(sys, "version_info", (3, 9, 18))
        with pytest.raises(SystemExit, match=r"(?s)3\.15 or newer.*dist/runbook"):
            runpy.run_path(str(dist.ROOT / "setup.py"))


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("readelf"), reason="needs readelf")
def test_a_newer_glibc_and_a_missing_library_are_found(tmp_path, monkeypatch):
    shutil.copy(shutil.which("readelf"), tmp_path)
    monkeypatch.setattr(standalone, "NEWEST_GLIBC", (2, 1))
    needs = {fault.split()[-1][:3] for fault in standalone.too_demanding(tmp_path)}
    assert needs == {"GLI", "lib"}


@pytest.fixture
def start(tmp_path):
    """Start a one-file program whose interpreter prints what it gets."""
    if (sys.platform, platform.machine()) != ("linux", "x86_64"):
        pytest.skip("the file is for Linux on x86-64")
    (python := tmp_path / "tree/bin" / standalone.PYTHON).parent.mkdir(parents=True)
    python.write_text('#!/bin/sh\necho "$RUNBOOK_PROGRAM|$4|$LD_LIBRARY_PATH|$PYTHONHOME|$(cat)"; exit 7')
    python.chmod(0o755)
    standalone.pack(tmp_path / "tree", tmp_path / "run book", 0)
    env = {"PATH": os.defpath, "RUNBOOK_UNPACK_DIR": str(tmp_path), "PYTHONHOME": "/other"}
    options = {"cwd": tmp_path, "env": env, "input": "typed", "capture_output": True, "text": True}
    return lambda: subprocess.run(["./run book", "a b"], **options, check=False)


def test_the_one_file_passes_everything_on_and_sets_no_library_path(start):
    for cache in ("empty", "filled"):
        done = start()
        assert done.stdout == "./run book|a b|||typed\n", cache
        assert done.returncode == 7, cache


def test_a_cache_that_others_can_write_is_not_used(start, tmp_path):
    start()
    next(tmp_path.glob("runbook-unpacked-*")).chmod(0o777)
    for attempt in ("first", "repeated"):
        done = start()
        assert done.returncode == 2, attempt
        assert "RUNBOOK_UNPACK_DIR" in done.stderr, attempt


def test_a_file_that_is_cut_short_says_so(start, tmp_path):
    os.truncate(tmp_path / "run book", (tmp_path / "run book").stat().st_size - 9)
    for attempt in ("first", "repeated"):
        done = start()
        assert done.returncode == 2, attempt
        assert "cut short" in done.stderr, attempt


def test_another_architecture_is_refused_even_with_a_filled_cache(start, tmp_path):
    start()
    standalone.pack(tmp_path / "tree", tmp_path / "run book", 0, standalone.ARM64)
    for attempt in ("first", "repeated"):
        done = start()
        assert done.returncode == 2, attempt
        assert done.stderr.split()[-1] == "dist/runbook", attempt
