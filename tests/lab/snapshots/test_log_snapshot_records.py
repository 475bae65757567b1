"""Snapshots of old data whose database and log end at different entries.

etcd 3.7 starts from the last snapshot record in the log, and panics if it finds no database that is as new.
"""

import os
import shutil
import signal
from pathlib import Path

import pytest

from tests.support.real_member import SocketMember, member, programs

__all__ = ["member", "programs"]
pytestmark = [pytest.mark.lab, pytest.mark.long]
LAZY = ("--snapshot-count=8", "--backend-batch-interval=10m")


def test_a_log_cut_at_the_last_entry_of_the_database(member: SocketMember) -> None:
    """This is the earliest cut of a rollback. etcd commits its database before it writes a snapshot record."""
    member.start(*LAZY)
    member.write(30)
    member.kill()
    log, applied = member.read(), member.applied()
    assert 0 < log.snapshot_index <= applied < log.last_index
    source = member.source(member.read(upto=applied))
    member.take(source)
    assert member.kept(source) == set(member.written[: applied - log.last_index])


def test_a_snapshot_record_beyond_the_database(member: SocketMember, tmp_path: Path) -> None:
    """The files are arranged as on a follower that was killed before it installed the leader's database."""
    database = member.data / "member/snap/db"
    member.start()
    member.kill(signal.SIGTERM)
    shutil.copy(database, tmp_path / "early")
    member.start(*LAZY)
    member.write(30)
    member.kill()
    log = member.read()
    database.rename(database.with_name(f"{log.snapshot_index:016x}.snap.db"))
    shutil.copy(tmp_path / "early", database)
    assert member.applied() < log.snapshot_index
    source = member.source(log)
    member.take(source)
    assert member.kept(source) == set(member.written)


def test_a_database_ahead_of_its_log(member: SocketMember) -> None:
    member.start()
    member.write(6)
    member.kill(signal.SIGTERM)
    cut = member.read(upto=member.applied() - 4).cut
    os.truncate(member.logs / cut.file, cut.offset)
    source = member.source(member.read())
    member.take(source)
    assert Path(source.out).stat().st_mode & 0o777 == 0o600
    assert member.kept(source) == set(member.written)
