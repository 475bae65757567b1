"""A directory as a store: whole or not at all, never over another, and nothing left by a writer that was killed."""

import errno
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from runbook.snapshots.stores.base import AlreadyThere, NotThere, StoreTrouble
from runbook.snapshots.stores.files import LocalStore
from tests.support.golden import golden
from tests.support.golden_errors import raises_golden

NAME = "a-20260409t140000z-3f2a.db"


@pytest.fixture
def store(tmp_path: Path) -> LocalStore:
    return LocalStore(tmp_path)


def names(store: LocalStore) -> list[str]:
    return sorted(os.listdir(store.path))


def test_what_is_written_is_read_and_private(store: LocalStore) -> None:
    before = os.umask(0)
    try:
        store.write(NAME, [b"ab", b"", b"c" * 3_000_000])
    finally:
        os.umask(before)
    assert b"".join(store.read(NAME)) == b"ab" + b"c" * 3_000_000
    assert (store.path / NAME).stat().st_mode & 0o777 == 0o600
    assert [(e.name, e.size) for e in store.entries()] == [(NAME, 3_000_002)]
    assert names(store) == [NAME]


def test_a_name_that_is_taken(store: LocalStore) -> None:
    store.write(NAME, [b"old"])
    with raises_golden(AlreadyThere):
        store.write(NAME, [b"new"])
    assert b"".join(store.read(NAME)) == b"old"
    store.write(NAME, [b"new"], overwrite=True)
    assert b"".join(store.read(NAME)) == b"new"
    assert names(store) == [NAME]


def test_a_source_that_breaks_leaves_nothing(store: LocalStore) -> None:
    def broken() -> Iterator[bytes]:
        yield b"x" * 100
        raise ConnectionError("the link is lost")

    with pytest.raises(ConnectionError, match="the link is lost"):
        store.write(NAME, broken())
    assert names(store) == []


def test_reading_a_missing_file_fails_and_removing_it_does_not(store: LocalStore) -> None:
    with pytest.raises(NotThere, match=NAME):
        list(store.read(NAME))
    store.remove(NAME)


def test_a_removed_file_is_no_longer_listed(store: LocalStore) -> None:
    store.write(NAME, [b"x"])
    store.remove(NAME)
    assert names(store) == []


def test_a_directory_that_is_not_there_is_not_made(tmp_path: Path) -> None:
    store = LocalStore(tmp_path / "not-mounted")
    for work in (store.entries, lambda: store.write(NAME, [b"x"]), lambda: store.remove(NAME)):
        with raises_golden(StoreTrouble):
            work()
    assert not store.path.exists()


@pytest.mark.parametrize("name", ["", ".", "..", "../b", "a/../../b", "/etc/passwd"])
def test_names_that_lead_elsewhere(store: LocalStore, name: str) -> None:
    for work in (lambda: list(store.read(name)), lambda: store.remove(name)):
        with raises_golden(ValueError):
            work()


def test_nothing_is_removed_from_a_folder(store: LocalStore) -> None:
    """Other tools' backups may be read there."""
    with raises_golden(ValueError):
        store.remove("a/b")


def test_links_and_directories_are_not_listed_as_files_of_the_store(store: LocalStore, tmp_path: Path) -> None:
    (store.path / "link.db").symlink_to("/etc/passwd")
    (store.path / "dir.db").mkdir()
    assert store.entries() == []
    with pytest.raises(StoreTrouble):
        list(store.read("link.db"))


def test_a_full_disk(store: LocalStore, monkeypatch: pytest.MonkeyPatch) -> None:
    """Any write beyond the limit on a file's size fails as one on a full disk does; the real one is in the lab."""

    def full(_: int, __: object) -> int:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr("os.write", full)
    with raises_golden(StoreTrouble) as caught:
        store.write(NAME, [b"x"])
    assert "No space left on device" in caught.value.what
    assert names(store) == []


def test_reading_a_small_file_fails_above_its_size_limit(store: LocalStore) -> None:
    store.write(NAME, [b"x" * 100])
    assert store.read_small(NAME, 100) == b"x" * 100
    with raises_golden(StoreTrouble):
        store.read_small(NAME, 99)


WRITER = """
import sys, time
from pathlib import Path
from runbook.snapshots.stores.files import LocalStore
def slow():
    yield b"x" * 100_000
    print("begun", flush=True)
    time.sleep(60)
    yield b"y"
LocalStore(Path(sys.argv[1])).write(sys.argv[2], slow())
"""


@pytest.mark.slow
def test_the_next_writer_removes_the_partial_file_of_a_killed_writer(store: LocalStore) -> None:
    """And one that lives is left alone."""
    command = [sys.executable, "-c", WRITER, str(store.path)]
    with (
        subprocess.Popen([*command, "living.db"], stdout=subprocess.PIPE, text=True) as living,
        subprocess.Popen([*command, "killed.db"], stdout=subprocess.PIPE, text=True) as killed,
    ):
        try:
            for writer in (living, killed):
                assert writer.stdout
                assert writer.stdout.readline() == "begun\n"
            assert store.entries() == []
            killed.kill()
            killed.wait()
            assert len(names(store)) == 2
            store.write(NAME, [b"x"])
            left = [name for name in names(store) if name != NAME]
            assert len(left) == 1
            assert left[0].startswith(".living.db.")
        finally:
            living.kill()


def test_a_trial_of_writing_leaves_nothing(store: LocalStore) -> None:
    store.require_writable()
    assert names(store) == []
    (store.path / f".{NAME}.0123abcd.part").write_bytes(b"of a writer that was killed")
    store.require_writable()
    assert names(store) == []
    store.write(NAME, [b"x"])


def test_a_trial_finds_out_what_a_writer_would(
    store: LocalStore, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with raises_golden(StoreTrouble):
        LocalStore(tmp_path / "not-mounted").require_writable()

    def no_links(*_: object, **__: object) -> None:
        raise PermissionError(errno.EPERM, os.strerror(errno.EPERM))

    monkeypatch.setattr(os, "link", no_links)
    with raises_golden(StoreTrouble):
        store.require_writable()
    assert names(store) == []


@pytest.mark.slow
@pytest.mark.parametrize("options", ["ro", "size=256k"])
def test_a_trial_write_reports_a_read_only_or_full_disk(tmp_path: Path, options: str) -> None:
    """As root, who may do everything but this."""
    mounted = 'mount -t tmpfs -o "$1" none "$2" && exec "$3" -c "$4" "$2"'
    program = "import os, sys; from pathlib import Path; from runbook.snapshots.stores.files import LocalStore\n"
    program += "try: LocalStore(Path(sys.argv[1])).require_writable()\n"
    program += "except Exception as e: print(e, os.listdir(sys.argv[1]))"
    argv = ["unshare", "-m", "sh", "-c", mounted, "sh", options, str(tmp_path), sys.executable, program]
    done = subprocess.run(argv, capture_output=True, text=True, check=False)
    if done.returncode:
        pytest.skip(f"no file system can be mounted here: {done.stderr}")
    golden(done.stdout)
    assert done.stdout.endswith(" []\n")
