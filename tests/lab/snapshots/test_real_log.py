"""The reader of the log, and the snapshot made of old data, on a real etcd's files; no host, only processes."""

import json
import os
import subprocess
import time
from pathlib import Path

import pytest

from runbook.restore import scripts
from runbook.snapshots.etcd_files.format import content
from runbook.snapshots.etcd_files.format.integrity import inspect_file
from runbook.snapshots.etcd_files.wal.reader import WalReader
from runbook.snapshots.etcd_files.wal.source import ReplaySource
from runbook.snapshots.etcd_files.wal.summary import LogTail, highest_revision
from tests.support import real_member
from tests.support.local_databases import read_database
from tests.support.local_hosts import LocalHosts
from tests.support.real_member import SocketMember

programs = real_member.programs
member = real_member.member

pytestmark = pytest.mark.lab


def tree(place: Path) -> dict[str, tuple[int, int, bytes]]:
    """Every file of a directory, with what a change of it would change."""
    files = (p for p in sorted(place.rglob("*")) if p.is_file())
    return {str(p): (p.stat().st_mtime_ns, p.stat().st_size, p.read_bytes()) for p in files}


def test_the_position_and_ids_in_the_log_agree_with_etcd(member: SocketMember) -> None:
    member.start("--snapshot-count=30")
    member.write(100)
    said = member.status()
    living = member.read()
    member.kill()
    log = member.read()
    for seen in (living, log):
        assert (seen.last_index, seen.last_term) == (said["index"], said["term"])
        assert (seen.cluster_id, seen.node_id) == (said["cluster_id"], said["member_id"])
        assert seen.voters == frozenset([said["member_id"]])
        assert (seen.tail, seen.first_index) == (LogTail.WHOLE, 1)
    assert log.snapshot_index >= 90
    assert log.commit >= log.last_index - 1


def test_a_log_with_many_files_and_purged_ones_is_replayed(member: SocketMember) -> None:
    """Large values fill the 64 MB of a file soon; the oldest files are removed after snapshots."""
    member.start(
        "--snapshot-count=10", "--max-wals=2", "--quota-backend-bytes=4000000000", "--max-request-bytes=9000000"
    )
    big = member.home / "big"
    big.write_text("x" * 1_400_000)
    ctl = f"exec {member.programs['etcdctl']} --endpoints unix://client:1 --command-timeout=60s"
    for n in range(150):
        subprocess.run(["sh", "-c", f"{ctl} put big{n % 9} < big"], cwd=member.home, check=True, capture_output=True)
    said = member.status()
    deadline = time.monotonic() + 60
    while len(list(member.logs.glob("*.wal"))) > 3 and time.monotonic() < deadline:
        time.sleep(0.5)  # etcd purges every 30 s
    member.kill()
    log = member.read()
    assert len(log.files) > 1
    assert (log.last_index, log.tail, log.why) == (said["index"], LogTail.WHOLE, "")
    assert log.first_index > 1
    assert log.voters == frozenset([said["member_id"]])
    source = member.source(log, gently=False)
    member.take(source)
    assert member.figures(source).revision == said["revision"]


@pytest.mark.gate("labs", most=1)
def test_every_acknowledged_write_is_in_the_snapshot_and_the_revision_is_exact(member: SocketMember) -> None:
    member.start()
    member.write(60)
    said = member.status()
    member.kill()
    before = tree(member.data)
    log = member.read()
    source = member.source(log)
    member.take(source)
    found = member.figures(source)
    assert found.revision == said["revision"]
    assert highest_revision(log, 1) == 1 + log.last_index >= found.revision
    assert tree(member.data) == before, "the original is never written to"
    assert not Path(source.work).exists()
    assert Path(source.out).stat().st_mode & 0o777 == 0o600
    inspect_file(Path(source.out))
    assert member.kept(source) == set(member.written)
    first = Path(source.out).stat().st_ino
    member.take(source)
    assert Path(source.out).stat().st_ino == first, "repeated, it is taken as done"


def test_the_database_alone_loses_writes(member: SocketMember) -> None:
    """Why the log counts: the database is written every 100 ms, or every 10,000 writes."""
    member.start("--backend-batch-interval=10m")
    member.write(40)
    said = member.status()
    member.kill()
    alone = content.read(member.data / "member/snap/db", frozenset())
    assert alone.revision < said["revision"] - 20
    source = member.source(member.read())
    member.take(source)
    assert member.figures(source).revision == said["revision"]


def test_a_torn_tail_at_every_byte(member: SocketMember) -> None:
    member.start()
    member.write(20)
    said = member.status()
    member.kill()
    whole = member.read()
    file = member.logs / whole.end.file
    data = file.read_bytes()[: whole.end.offset]
    for size in range(len(data) - 200, len(data)):
        reader = WalReader()
        reader.begin(file.name)
        reader.feed(data[:size])
        reader.finish()
        log = reader.log()
        assert log.end.offset <= size
        assert log.tail is (LogTail.TORN if log.end.offset < size else LogTail.WHOLE)
        assert said["index"] - 5 <= log.last_index <= said["index"]
    os.truncate(file, len(data) - 3)
    log = member.read()
    source = member.source(log)
    member.take(source)
    assert said["revision"] - 1 <= member.figures(source).revision <= said["revision"]


def test_uncertain_entries_are_named_and_can_be_left_out(member: SocketMember) -> None:
    """Those that the database has are certain: it applies only what is committed. Here it lags."""
    member.start("--backend-batch-interval=10m")
    member.write(30)
    member.kill()
    log = member.read()
    known = log.last_index - 4
    found = member.read(certain_upto=known).uncertain
    assert (found.entries, found.writing) == (4, 4)
    assert [(w.verb, w.key) for w in found.writes] == [("put", key) for key in member.written[-4:]]
    source = member.source(member.read(upto=known))
    member.take(source)
    assert member.kept(source) == set(member.written[:-4])


def test_the_database_says_what_it_has_applied_and_its_series(
    member: SocketMember, programs: dict[str, Path], tmp_path: Path
) -> None:
    """What it has applied was committed: the log itself says so only with its next entry."""
    member.start()
    member.write(30)
    said = member.status()
    time.sleep(1)  # it is written every 100 ms
    member.kill()
    facts = read_database(LocalHosts(), str(member.data))
    series = subprocess.run([programs["etcd"], "--version"], capture_output=True, text=True, check=True).stdout.split()
    assert (facts.applied, facts.position.series) == (said["index"], series[2].rpartition(".")[0])
    assert member.read().known_commit <= said["index"]


def test_a_wal_directory_of_its_own(member: SocketMember, tmp_path: Path) -> None:
    member.wal = str(tmp_path / "wal")
    member.start()
    member.write(25)
    said = member.status()
    member.kill()
    before = tree(Path(member.wal))
    source = member.source(member.read())
    member.take(source)
    assert member.figures(source).revision == said["revision"]
    assert tree(Path(member.wal)) == before


def test_data_with_authentication_enabled_is_replayed(member: SocketMember) -> None:
    member.start()
    member.write(25)
    member.ctl("user", "add", "root:secret")
    member.ctl("user", "grant-role", "root", "root")
    member.ctl("auth", "enable")
    member.ctl("put", "/after", "x", user="root:secret")
    revision = json.loads(member.ctl("get", "/after", "-w", "json", user="root:secret").stdout)["header"]["revision"]
    member.kill()
    source = member.source(member.read())
    member.take(source)
    assert member.figures(source).revision == revision
    facts = inspect_file(Path(source.out))
    assert facts.has_trailer
    assert facts.asks_for_a_login
    assert sorted(p.name for p in member.home.iterdir() if "old" in p.name or "work" in p.name) == ["old.db"]


@pytest.mark.parametrize("after", [0, 0.1, 0.4, 0.8, 1.2])
def test_a_killed_replay_is_cleaned_up_when_it_is_repeated_or_undone(member: SocketMember, after: float) -> None:
    """The shell is killed: what it left, an etcd too, goes when it is repeated or taken back."""
    member.start()
    member.write(25)
    said = member.status()
    member.kill()
    source = member.source(member.read(), gently=False)

    def cut_off() -> None:
        taking = subprocess.Popen(member.words(source), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        while taking.poll() is None and not Path(source.work).exists():
            time.sleep(0.01)
        time.sleep(after)
        taking.kill()
        taking.wait(10)

    cut_off()
    member.take(source)
    assert member.figures(source).revision == said["revision"]
    os.unlink(source.out)
    cut_off()
    look = ["sh", "-c", scripts.UNTAKEN, "runbook", source.work, source.out]
    assert subprocess.run(look, capture_output=True, check=False).returncode == 1
    untake = ["sh", "-c", scripts.UNTAKE, "runbook", source.work, source.out]
    subprocess.run(untake, check=True, capture_output=True)
    subprocess.run(untake, check=True, capture_output=True)
    subprocess.run(look, check=True, capture_output=True)
    assert [p.name for p in member.home.iterdir() if "old" in p.name or "work" in p.name] == []


def test_a_replay_that_reaches_its_time_limit_cleans_up(member: SocketMember) -> None:
    member.start()
    member.write(5)
    member.kill()
    source = member.source(member.read())
    source = ReplaySource(**{**source.__dict__, "index": 10**6})
    words = member.words(source, seconds=3)
    done = subprocess.run(words, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 1
    assert "of 1000000" in done.stderr
    assert not Path(source.work).exists()
    words = ["timeout", "-k", "5", "1.5", *member.words(source, seconds=60)]
    assert subprocess.run(words, capture_output=True, timeout=60, check=False).returncode in (124, 143)
    assert not Path(source.work).exists()
    look = ["sh", "-c", scripts.UNTAKEN, "runbook", source.work, source.out]
    subprocess.run(look, check=True, capture_output=True)


def test_a_log_that_was_damaged_after_it_was_read(member: SocketMember) -> None:
    """The record's checksum follows from the log that was read: etcd refuses another one."""
    member.start()
    member.write(10)
    member.kill()
    log = member.read()
    source = member.source(log)
    file = member.logs / log.end.file
    data = bytearray(file.read_bytes())
    data[log.end.offset - 100] ^= 1
    file.write_bytes(bytes(data))
    said = member.take(source, code=1)
    assert "ended" in said
    assert not Path(source.out).exists()
    assert not Path(source.work).exists()
    os.truncate(file, log.end.offset - 50)
    assert "shorter" in member.take(source, code=3)
