"""A small file is replaced completely or not at all."""

import contextlib
import errno
import fcntl
import os
import stat

import pytest

from runbook.base.files import flush_to_disk, replace_file


@pytest.mark.parametrize(("mode", "has"), [(0o600, 0o600), (0o644, 0o644), (None, 0o640)])
def test_only_a_file_without_a_mode_of_its_own_follows_the_umask(tmp_path, mode, has):
    before = os.umask(0o027)
    try:
        replace_file(tmp_path / "file", b"new", mode)
    finally:
        os.umask(before)
    assert (stat.S_IMODE((tmp_path / "file").stat().st_mode), (tmp_path / "file").read_bytes()) == (has, b"new")


def test_a_write_that_fails_leaves_the_old_file_and_nothing_else(tmp_path, monkeypatch):
    def full(_):
        raise OSError("No space left on device")

    (file := tmp_path / "file").write_bytes(b"old")
    monkeypatch.setattr(os, "fsync", full)
    with pytest.raises(OSError, match="No space"):
        replace_file(file, b"new")
    assert (list(tmp_path.iterdir()), file.read_bytes()) == ([file], b"old")


def test_a_share_that_syncs_no_directory_still_gets_the_file(tmp_path, monkeypatch):
    seen = []

    def fsync(fd):
        seen.append((tmp_path / "file").exists())
        if stat.S_ISDIR(os.fstat(fd).st_mode):
            raise OSError(errno.EINVAL, "Invalid argument")

    monkeypatch.setattr(os, "fsync", fsync)
    replace_file(tmp_path / "file", b"new")
    assert seen == [False, True]


@pytest.mark.parametrize(("failure", "falls_back"), [(errno.ENOTSUP, True), (errno.EIO, False)])
def test_a_mac_takes_fsync_only_where_the_file_system_has_nothing_better(failure, falls_back, monkeypatch):
    def full_sync(fd, command):
        raise OSError(failure, os.strerror(failure))

    synced = []
    monkeypatch.setattr(fcntl, "F_FULLFSYNC", 51, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", full_sync)
    monkeypatch.setattr(os, "fsync", synced.append)
    with contextlib.nullcontext() if falls_back else pytest.raises(OSError, match="Input/output"):
        flush_to_disk(7)
    assert synced == ([7] if falls_back else [])
