"""Which disk wins, and what is refused: members that lag, are damaged, or have another history."""

import copy
import itertools
import re
import shutil
import subprocess
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from runbook.base.errors import Refused
from runbook.snapshots.etcd_files.format import content
from runbook.snapshots.etcd_files.wal import records
from runbook.snapshots.members.recovery.disks import CopiedDisk
from runbook.snapshots.members.recovery.rebuild import open_database
from tests.support.built_snapshots import ALL, read_built_keys
from tests.support.forced_survivor import force_the_third
from tests.support.members import Member, cluster, disks_of, notes_by_id, recover
from tests.support.series import EVERY
from tests.support.wal import proto, put

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def dead() -> Iterator[list[Member]]:
    """m1 missed the last write."""
    with cluster(3) as members:
        members[0].put("/early")
        members[0].snapshot()
        members[0].process.terminate()
        members[0].process.wait()
        members[1].wait()
        members[1].put("/late")
        for member in members:
            member.kill()
        yield members


@pytest.fixture
def members(dead: list[Member], tmp_path: Path) -> list[Member]:
    copies = [copy.copy(member) for member in dead]
    for member in copies:
        subprocess.run(["cp", "-a", "--sparse=always", member.data, tmp_path], check=True)
        member.data = tmp_path / member.name
    return copies


def refusal(*args: Any, **how: Any) -> str:
    with pytest.raises(Refused) as refused:
        recover(*args, **how)
    return refused.value.reference


def append(member: Member, keep: int | None = None) -> None:
    """Add an entry that was never committed; with ``keep``, only its first bytes."""
    with disks_of([member]) as (disk,):
        disk.read_log()
    assert disk.log
    entry = proto((2, disk.log.last_term), (3, disk.log.last_index + 1), (4, put("/doubt", "v" * 3000)))
    with (member.data / "member/wal" / disk.log.end.file).open("r+b") as file:
        file.seek(disk.log.end.offset)
        file.write(records.encode_record(records.ENTRY, entry, disk.log.end.crc)[0][:keep])


def test_a_member_that_lags_is_chosen_only_by_name(members: list[Member]) -> None:
    account = recover(members)
    assert (account.member, account.complete, read_built_keys(members)) == ("m2", True, ALL)
    assert [note["data"]["name"] for note in account.notes if note["id"] == "disk"] == ["m1", "m2", "m3"]
    assert "behind" in notes_by_id(recover(members, member="m1"))
    assert read_built_keys(members) == {"/early"}


def test_uncertain_writes_are_named_unless_a_majority_decides(members: list[Member]) -> None:
    append(members[0])
    assert notes_by_id(recover(members[:1]))["uncertain"] == {"keys": ["/doubt"], "kept": True}
    assert read_built_keys(members) == {"/early", "/doubt"}
    recover(members[:1], drop_uncertain=True)
    assert read_built_keys(members) == {"/early"}
    append(members[2])
    assert "uncertain" not in notes_by_id(recover(members))


def test_a_torn_tail_is_cut(members: list[Member]) -> None:
    append(members[1], 700)
    assert recover(members[:2]).complete
    assert read_built_keys(members) == ALL


def test_a_corrupt_log_is_cut_and_does_not_count(members: list[Member]) -> None:
    (log,) = members[1].data.glob("member/wal/*.wal")
    with log.open("r+b") as file:
        file.seek(file.read(1 << 20).index(b"/late"))
        file.write(b"X")
    assert not recover(members[1:]).complete
    assert read_built_keys(members) == ALL


def test_another_members_database_replaces_a_damaged_one(members: list[Member]) -> None:
    (members[1].data / "member/snap/db").write_bytes(b"damaged" * 9999)
    assert refusal(members[1:2]) == "member-data-unreadable"
    assert notes_by_id(recover(members[:2]))["database"] == {"name": "m1"}
    assert read_built_keys(members) == ALL


def test_a_database_with_an_interrupted_commit_is_recovered(members: list[Member]) -> None:
    with (members[1].data / "member/snap/db").open("r+b") as file:
        pages = file.read(8192)
        file.seek(max((64, 4096 + 64), key=lambda at: pages[at : at + 8][::-1]))
        file.write(bytes(16))
    recover(members[1:2])
    assert read_built_keys(members) == ALL


def test_a_member_that_started_empty_never_wins(members: list[Member]) -> None:
    first, (base,) = members[0], members[0].box.directory.glob("????????.db")
    shutil.rmtree(first.data)
    first.start([first])
    first.wait()
    first.snapshot().unlink()
    try:
        assert not recover(members[:2]).complete
        assert read_built_keys(members) == ALL
        for number in range(30):
            first.put(f"/other/{number}")
        first.snapshot().unlink()
    finally:
        first.kill()
    assert notes_by_id(recover(members))["other-history"] == {"name": "m1"}
    assert read_built_keys(members) == ALL
    assert not recover(members, member="m1").complete
    assert refusal([first], 3, base) == "wal-of-other-cluster"


def test_a_survivor_that_was_forced_into_a_new_cluster_must_be_named(members: list[Member]) -> None:
    survivor = members[2]
    survivor.start([survivor], "--force-new-cluster")
    survivor.wait()
    survivor.put("/doubt")
    survivor.snapshot().unlink()
    survivor.kill()
    assert refusal(members) == "members-disagree"
    recover(members, member="m3")
    assert "/doubt" in read_built_keys(members)  # --force-new-cluster itself may have dropped /late
    shutil.rmtree(survivor.data / "member/wal")
    assert refusal(members) == "members-disagree", "a newer database without its log"


@pytest.mark.parametrize("skipped", [1, 2])
def test_a_forced_survivor_without_its_log_never_drops_the_others_writes_silently(skipped: int) -> None:
    with cluster(3) as members:
        force_the_third(members, skipped)
        shutil.rmtree(members[2].data / "member/wal")

        assert refusal(members) == "members-disagree"
        if skipped == 1:
            assert refusal(members[1:]) == "members-disagree"
        else:  # the database shows no sign, and one log is no majority
            assert notes_by_id(recover(members[1:]))["passed-over"] == {"names": ["m2"]}
        recover(members, member="m2")
        assert read_built_keys(members) == {"/late"}


def test_a_hole_is_not_a_torn_tail(members: list[Member]) -> None:
    for _ in range(2):
        append(members[1])
    with next(members[1].data.glob("member/wal/*.wal")).open("r+b") as file:
        file.seek(file.read(1 << 20).index(b"/doubt") + 100)
        file.write(bytes(1100))
    account = recover(members[:2])
    assert (account.complete, "damaged" in notes_by_id(account)) == (False, True)
    (base,) = members[0].box.directory.glob("????????.db")
    assert recover(members[1:], 3, base).member == "m3"


def test_a_resumed_run_gets_the_same_bytes() -> None:
    with cluster() as (member,):
        while not content.read(member.snapshot()).cluster_version:  # a new cluster is still writing its own settings
            pass
        revision, files = member.put("/early"), []
        for _ in range(2):
            member.kill()
            recover([member], revision)
            files.append((member.box.directory / "built.db").read_bytes())
            member.start([member])
            member.wait()
            member.call("lease/grant", TTL=60)
            member.put("/late")
            member.snapshot()
        assert files[0] == files[1]


def test_a_purged_log_needs_a_base_that_is_recent_enough() -> None:
    with cluster() as (member,):
        old = member.snapshot()
        for _ in range(66):
            member.put("/early", "v" * 1_000_000)
        new, revision = member.snapshot(), member.put("/late")
        member.kill()
        assert recover([member], revision, old).revision == revision
        with (oldest := min(member.data.glob("member/wal/*.wal"))).open("r+b") as file:
            file.seek(5000)
            file.write(b"damage")
        assert recover([member]).revision == revision
        assert verdict(member) == ("damaged", "old-log-damaged"), "etcd reads all files when it starts"
        oldest.unlink()
        assert refusal([member], revision, old) == "wal-gap"
        recover([member], revision, new)
        assert read_built_keys([member]) == ALL


def change_value(member: Member, key: bytes = b"/early") -> None:
    """One changed bit in each copy of a value, so that the database is whole in itself."""
    db = member.data / "member/snap/db"
    data = bytearray(db.read_bytes())
    places = [found.end() for found in re.finditer(re.escape(key) + rb"\x10.\x18.\x20.\x2a\x01", data, re.DOTALL)]
    assert places
    for at in places:
        data[at] ^= 1
    db.write_bytes(data)


def verdict(member: Member) -> tuple[str, str]:
    with disks_of([member]) as (disk,):
        disk.read_log()
        found = disk.verify()
    return found.state, found.fault_id


@pytest.mark.parametrize("damaged", range(3))
def test_a_changed_value_is_outvoted(members: list[Member], damaged: int) -> None:
    recover(members)
    whole = dict(values(members))
    change_value(members[damaged])
    assert notes_by_id(recover(members))["verified"]["name"] != members[damaged].name
    assert dict(values(members)) == whole


def values(members: list[Member]) -> Iterator[tuple[bytes, bytes]]:
    with (members[0].box.directory / "built.db").open("rb") as file:
        yield from ((name, stored) for name, stored, *_ in open_database(file).newest_first(b"key"))


def test_a_verdict_is_verified_damaged_or_unknown(members: list[Member]) -> None:
    assert verdict(members[0]) == ("verified", "")
    shutil.rmtree(members[0].data / "member/wal")
    assert verdict(members[0]) == ("damaged", "no-log")
    (members[1].data / "member/snap/db").write_bytes(b"damaged" * 9999)
    assert verdict(members[1]) == ("damaged", "database-damaged")
    shutil.rmtree(members[2].data)
    assert verdict(members[2]) == ("unknown", "not-read")


def test_a_database_without_a_log_is_used_with_a_warning(members: list[Member]) -> None:
    shutil.rmtree(members[0].data / "member/wal")
    account = recover(members[:1])
    assert (account.complete, "no-log" in notes_by_id(account), read_built_keys(members)) == (False, True, {"/early"})


def test_a_database_that_changes_while_it_is_read_is_unknown(members: list[Member], monkeypatch) -> None:
    """Each look finds a later transaction, whose pages have replaced those that the reader follows."""
    numbers, real = itertools.count(100), CopiedDisk._open_database

    def moving(disk):
        database = real(disk)
        database.meta = replace(database.meta, txid=next(numbers), root=1)
        return database

    monkeypatch.setattr(CopiedDisk, "_open_database", moving)
    assert verdict(members[0]) == ("unknown", "changed-while-read")


def test_the_leaders_snapshot_counts_before_it_is_renamed(members: list[Member]) -> None:
    """m1 has logged the snapshot of a leader with m2's data, and still has its own old database."""
    m1, m2 = members[:2]
    m2.start(members)
    members[2].start(members)
    m2.wait()
    m2.snapshot().unlink()  # commits the database
    for member in members[1:]:
        member.kill()
    with disks_of([m1, m2]) as (own, leaders):
        own.read_log()
    index, term = leaders.applied, leaders.position.term
    with (m1.data / "member/wal" / own.log.end.file).open("r+b") as file:
        file.seek(own.log.end.offset)
        voters = proto(*((1, voter) for voter in own.log.voters))
        file.write(
            records.encode_record(records.SNAPSHOT, proto((1, index), (2, term), (3, voters)), own.log.end.crc)[0]
        )
    assert verdict(m1) == ("damaged", "database-behind-snap-file")
    shutil.copy(m2.data / "member/snap/db", m1.data / f"member/snap/{index:016x}.snap.db")
    assert verdict(m1) == ("verified", "")
    recover([m1])
    assert read_built_keys(members) == ALL


def test_a_damaged_term_does_not_hide_the_log(members: list[Member]) -> None:
    db = members[0].data / "member/snap/db"
    db.write_bytes(db.read_bytes().replace(b"term\0\0\0\0", b"term\0\4\0\0"))
    assert refusal(members[:1]) == "member-data-unreadable"
    recover(members)
    assert read_built_keys(members) == ALL


@pytest.mark.parametrize("same_value", [True, False])
def test_a_member_that_goes_on_after_its_log_was_read_is_not_damaged(same_value: bool) -> None:
    with cluster(1, "3.5", "--backend-batch-limit=1") as (member,):
        for number in range(6):
            member.put(f"/k/{number % 3}", "v" if same_value else f"{number}")
        member.put("/other")
        with disks_of([member]) as (disk,):
            disk.read_log()
            for number in range(3):
                member.put(f"/k/{number}", "v" if same_value else f"{number + 3}")
            member.snapshot()  # commits the database
            assert disk.verify().state == "verified"


@pytest.mark.parametrize("series", EVERY)
def test_a_restored_member_that_has_no_write_yet_is_not_refused(series: str) -> None:
    with cluster(1, series) as (member,):
        member.put("/early")
        member.kill()
        recover([member])
        with member.restored("--bump-revision=1000", "--mark-compacted") as restored:
            restored.snapshot()
            restored.kill()
            assert recover([restored]).revision == 1002


def test_a_member_that_was_started_without_its_log_is_no_reason_to_refuse(monkeypatch) -> None:
    monkeypatch.setattr(CopiedDisk, "has_quorum", lambda _: True)
    with cluster(1) as (member,):
        for key in (*(f"/k/{number}" for number in range(20)), "/early"):
            member.put(key)
        member.snapshot()
        member.kill()
        assert refusal([member]) == "restore-needless"
        shutil.rmtree(member.data / "member/wal")
        member.start([member])
        member.wait()
        member.kill()
        assert (recover([member]).revision, read_built_keys([member])) == (22, {"/early"})


def test_a_log_that_was_being_written_is_read_again(members: list[Member]) -> None:
    with disks_of(members[1:2]) as (disk,):
        disk.read_log()
        whole, real, reads = disk.log, disk._read_wal_file, itertools.count()

        def half_written(name):
            data = b"".join(itertools.islice(real(name), 1))
            at = whole.end.offset - 100
            yield data if next(reads) else data[:at] + b"?" + data[at + 1 :]

        disk._read_wal_file = half_written
        disk.read_log()
        # Two attempts, and the search for a hole behind the end.
        assert (next(reads), disk.log.last_index, disk.verify().state) == (3, whole.last_index, "verified")


def test_members_that_round_a_short_lease_up_agree() -> None:
    """One database has the lease with etcd's least time to live, and the other one gets it from the log."""
    with cluster(3, "3.5", "--election-timeout=1500", "--backend-batch-interval=1h") as members:
        for member in members:
            member.snapshot()
        members[0].call("lease/grant", TTL=1)
        members[0].put("/early")
        for member in members:
            member.wait()
        members[0].snapshot()
        for member in members:
            member.kill()
        assert notes_by_id(recover(members[:2]))["verified"]["confirmed_by"]
