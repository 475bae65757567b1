"""`find_places` expands patterns as the shell does, but does not wait for a place that hangs."""

import os
import shutil
import subprocess

import pytest

from runbook.base import shell
from tests.support import local_copies

SCRIPT = shell.load(shell.__file__, "find_places") + 'find_places "$@"'


def find_places(root, *patterns, program="sh", path=os.environ["PATH"]):
    words = [program, "-euc", SCRIPT, "x", *(f"{root}{pattern}" for pattern in patterns)]
    printed = subprocess.check_output(words, text=True, env={"PATH": path}, timeout=60)
    return sorted(printed.replace(str(root), "").splitlines())


@pytest.fixture
def root(tmp_path):
    for directory in ("home/alice/etcd", "home/b ob/my-etcd", "home/*/etcd", "home/tab\t/etcd", "opt"):
        (tmp_path / directory).mkdir(parents=True)
    (tmp_path / "home/alice/etcd.db").touch()
    (tmp_path / "backup").symlink_to("nowhere")
    return tmp_path


@pytest.mark.parametrize("program", ["sh", "bash"])
def test_directories_and_links_match(root, program):
    found = find_places(root, "/home/*/*etcd*", "/backup", "/opt", "/missing", "/missing/*", program=program)
    assert found == ["/backup", "/home/*/etcd", "/home/alice/etcd", "/home/b ob/my-etcd", "/opt"]


@pytest.mark.slow
def test_a_place_that_hangs_is_named_and_the_others_are_found(root):
    stat = root / "opt/stat"
    stat.write_text(f'#!/bin/sh\ncase "$*" in */alice*) exec sleep 60 ;; esac\nexec {shutil.which("stat")} "$@"\n')
    stat.chmod(0o755)
    found = find_places(root, "/home/*/my-*", "/home/*/etcd*", path=f"{stat.parent}:{os.environ['PATH']}")
    assert found == ["/home/*/etcd", "/home/b ob/my-etcd", "slow /home/alice"]


@pytest.mark.slow
def test_the_search_for_copies_never_looks_at_a_place_that_hangs(root, monkeypatch):
    (root / "home/bob/etcd/member/snap").mkdir(parents=True)
    (root / "home/bob/etcd/member/snap/db").touch()
    for name, action in (("stat", "exec sleep 60"), ("find", f"touch {root}/touched")):
        program = root / "opt" / name
        program.write_text(f'#!/bin/sh\ncase "$*" in */alice*) {action} ;; esac\nexec {shutil.which(name)} "$@"\n')
        program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{root}/opt:{os.environ['PATH']}")
    listing = local_copies.listing("set_aside", root)
    assert listing.slow_places == ["/home/alice"]
    assert [hit.path for hit in listing.hits_of_kind("data")] == ["/home/bob/etcd/member"]
    assert not (root / "touched").exists()
