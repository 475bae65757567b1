"""The revisions on a dead cluster's disks are read with the real scripts, in the sessions that are open."""

import subprocess

import pytest

from runbook.plan.step import Result
from runbook.snapshots.members.recovery.stopped_databases import read_positions
from runbook.snapshots.members.remote_database import PAGES_SCRIPT
from tests.support.shell_host import target
from tests.support.snapshot_file import keyspace

pytestmark = pytest.mark.slow


class LocalHosts:
    """m2 does not answer if it is ``silent``. Without ``has_awk``, the single question fails."""

    def __init__(self, has_awk=True, silent=False):
        self.has_awk, self.silent, self.round_trips = has_awk, silent, 0

    def ask(self, asks):
        self.round_trips += 1
        return {host: tuple(self.answer(host, command) for command in commands) for host, commands in asks.items()}

    def answer(self, host, command):
        if self.silent and host == "m2":
            return Result(None, err="no route to host")
        if PAGES_SCRIPT in command.argv and not self.has_awk:
            return Result(127, err="awk: not found")
        done = subprocess.run(command.unmasked_argv(), capture_output=True, text=True, check=False)
        return Result(done.returncode, done.stdout, done.stderr)


def member(tmp_path, name, database):
    (tmp_path / name / "member/snap").mkdir(parents=True)
    if database is not None:
        (tmp_path / name / "member/snap/db").write_bytes(database)
    return target(tmp_path / name, name)


def at_revision(revision):
    return keyspace([(revision, b"/registry/a", b"a")], 2, 4096, {b"consistent_index": (9).to_bytes(8, "big")})


def after_commit(database):
    """Raise the transaction ID of both meta pages."""
    pages = bytearray(database)
    for start in (16, 4096 + 16):
        pages[start + 48] += 2
        checksum = 0xCBF29CE484222325
        for byte in pages[start : start + 56]:
            checksum = (checksum ^ byte) * 0x100000001B3 % 2**64
        pages[start + 56 : start + 64] = checksum.to_bytes(8, "little")
    return bytes(pages)


def revisions(hosts, nodes):
    return {name: position.revision for name, position in read_positions(hosts, nodes).items()}


@pytest.mark.parametrize("has_awk", [True, False])
def test_the_revision_is_the_same_with_and_without_awk_on_the_host(tmp_path, has_awk):
    hosts = LocalHosts(has_awk)
    nodes = [member(tmp_path, "m1", at_revision(7)), member(tmp_path, "m2", at_revision(3_000_000_005))]
    assert revisions(hosts, nodes) == {"m1": 7, "m2": 3_000_000_005}
    assert (hosts.round_trips == 1) == has_awk


@pytest.mark.parametrize(
    ("database", "silent"),
    [(None, False), (b"x" * 65536, False), (at_revision(9), True)],
    ids=["missing", "ruined", "silent"],
)
def test_one_unreadable_database_hides_no_other(tmp_path, database, silent):
    nodes = [member(tmp_path, "m2", database), member(tmp_path, "m3", at_revision(7))]
    assert revisions(LocalHosts(silent=silent), nodes) == {"m3": 7}


def test_without_awk_the_database_is_read_again_if_etcd_has_written_meanwhile(tmp_path):
    """An etcd that refuses our certificate looks dead, and goes on writing."""
    node = member(tmp_path, "m1", at_revision(7))

    class WritingHosts(LocalHosts):
        def ask(self, asks):
            if self.round_trips == 2:
                (tmp_path / "m1/member/snap/db").write_bytes(after_commit(at_revision(8)))
            return super().ask(asks)

    assert revisions(WritingHosts(has_awk=False), [node]) == {"m1": 8}
