"""A database has the page size of the kernel that created it."""

import subprocess

import pytest

from runbook.plan.step import Result
from runbook.snapshots.members.remote_database import ask_position
from runbook.snapshots.members.salvage import database
from tests.support.snapshot_file import keyspace

pytestmark = pytest.mark.parametrize("size", [4096, 16384, 65536])
HISTORY = [(2, b"/registry/a", b"a" * 10_000), (3, b"/registry/b", b"b"), (4, b"/registry/c", b"c")]


@pytest.fixture
def db(tmp_path, size):
    path = tmp_path / "db"
    path.write_bytes(keyspace(HISTORY, 2, size, {b"consistent_index": (9).to_bytes(8, "big")}))
    return path


def entries_without(db, start, length):
    with db.open("r+b", buffering=0) as file:
        file.seek(start)
        file.write(bytes(length))
        return database.read(file).entries


def test_a_salvage_finds_the_tree_without_a_meta_page(db, size):
    assert [entry.revision for entry in entries_without(db, 0, 2 * size) if entry.in_tree] == [2, 3, 4]


def test_a_salvage_notices_a_lost_block_within_a_page(db):
    inside = (db.read_bytes().index(b"aaaa") // 4096 + 1) * 4096
    assert [entry.revision for entry in entries_without(db, inside, 4096) if entry.torn] == [2]


@pytest.mark.slow
def test_a_host_shows_its_position_with_one_question(db):
    position = ask_position(lambda asked: Result(0, subprocess.check_output(asked.unmasked_argv(), text=True)), str(db))
    assert position.revision == 4
