"""The replay gives exactly what etcd had: the same revision and the same hash."""

import pytest

from benchmarks import acks, wal_fuzz
from runbook.base.errors import Refused, Unavailable
from runbook.drill import programs
from runbook.snapshots.etcd_files.wal import records
from tests.support.members import Member, b64, cluster, disks_of, notes_by_id, recover
from tests.support.series import EVERY
from tests.support.workload import Workload

pytestmark = [pytest.mark.slow, pytest.mark.gate("samples", most=3, only={"series": "3.7"})]


@pytest.fixture(params=EVERY)
def series(request: pytest.FixtureRequest) -> str:
    try:
        programs.find_etcd(None, request.param)
    except Unavailable as error:
        pytest.skip(error.message)
    return str(request.param)


@pytest.mark.timeout(3600)
@pytest.mark.parametrize(
    "count", [pytest.param(3, id="sample"), pytest.param(300, marks=pytest.mark.sweep, id="sweep")]
)
def test_the_replay_to_random_revisions_gives_the_same_hashes_as_etcd(series: str, count: int) -> None:
    with cluster(1, series, "--snapshot-count=100") as (member,):
        work = Workload(member, count)
        work.run(100)
        base, first = member.snapshot(), work.revision
        work.run(400 + 3 * count)
        compacted = work.revision
        work.run(80, compact=False)
        member.kill()
        moments = [(at, base) for at in work.chance.sample(range(first + 1, work.revision), count)]
        for revision, snapshot in (*moments, (compacted + 1, None), (work.revision, None)):
            assert recover([member], revision, snapshot).revision == revision
            with member.restored() as restored:
                assert restored.state() == (revision, work.hashes[revision])


def test_the_result_is_a_database_like_any_other(series: str) -> None:
    """It has three levels of pages. etcd bumps it, writes to it, compacts it, and it is a source again."""
    with cluster(1, series) as (member,):
        member.call("lease/grant", ID=7, TTL=900)
        member.call("kv/put", key=b64("/leased"), lease=7)
        last = [member.put(f"/k/{number % 50:02}", "v" * 20_000) for number in range(101)][-1]
        member.call("lease/revoke", ID=7)
        member.kill()
        recover([member], last)
        with member.restored("--bump-revision=1000", "--mark-compacted") as second:
            lease = second.call("lease/timetolive", ID=7, keys=True)
            assert lease["grantedTTL"] == "900"
            assert lease["keys"] == [b64("/leased")]
            Workload(second, 1).run(150)
            second.delete("/leased")
            state = second.state()
            second.kill()
            recover([second])
        with member.restored() as third:
            assert third.state() == state


def test_a_transaction_with_unknown_comparison_codes_is_replayed_as_etcd_does(series: str) -> None:
    """Etcd does not validate them."""
    with cluster(1, series) as (member,):
        base = member.snapshot()
        for target, result in ((0, 9), (9, 0), (9, 1), (3, 9), (-1, -1)):
            compare = {"key": b64("/none"), "target": target, "result": result}
            put = {"request_put": {"key": b64(f"/{target}/{result}")}}
            assert "header" in member.call("kv/txn", compare=[compare], success=[put])
        state = member.state()
        member.kill()
        recover([member], state[0], base)
        with member.restored() as restored:
            assert restored.state() == state


def test_a_nested_put_without_space_is_not_guessed(series: str) -> None:
    """The first assertion shows that etcd's versions disagree."""
    with cluster(1, series) as (member,):
        base = member.snapshot()
        revision = member.put("/a")
        member.call("maintenance/alarm", action="ACTIVATE", memberID=1, alarm="NOSPACE")
        answer = member.call("kv/txn", success=[{"request_txn": {"success": [{"request_put": {"key": b64("/b")}}]}}])
        seen = {"3.5.16": True, "3.6.16": False, "3.7.5": False}
        assert seen.get(programs.version_of(member.program)) in ("header" in answer, None)
        member.kill()
        with pytest.raises(Refused) as caught:
            recover([member], revision, base)
        assert caught.value.reference == "wal-ambiguous"


def test_a_write_after_one_of_two_alarms_is_disarmed(series: str) -> None:
    with cluster(1, series) as (member,):
        base = member.snapshot()
        revision = member.put("/a")
        for action, alarm in (("ACTIVATE", "NOSPACE"), ("ACTIVATE", "CORRUPT"), ("DEACTIVATE", "CORRUPT")):
            member.call("maintenance/alarm", action=action, memberID=1, alarm=alarm)
        assert ("header" in member.call("kv/put", key=b64("/b"))) == (series == "3.5")
        member.kill()
        if series == "3.5":
            with pytest.raises(Refused) as caught:
                recover([member], revision, base)
            assert caught.value.reference == "wal-ambiguous"
        else:
            assert recover([member], revision, base).lost["created"] == 0


@pytest.mark.parametrize(
    "rounds", [pytest.param(10, id="sample"), pytest.param(100, marks=pytest.mark.sweep, id="sweep")]
)
def test_no_acknowledged_write_is_lost(rounds: int) -> None:
    assert acks.play(rounds)["acknowledged writes"] >= rounds


def tear_next_record(member: Member) -> None:
    """Leave the log as a kill in the middle of a write does."""
    with disks_of([member]) as (disk,):
        disk.read_log()
        end = disk.log.end
    record, _ = records.encode_record(records.ENTRY, b"x" * 4 * records.SECTOR, end.crc)
    written = 2 * records.SECTOR - end.offset % records.SECTOR
    with (member.data / "member/wal" / end.file).open("r+b") as file:
        file.seek(end.offset)
        file.write(record[:written])


def test_a_log_that_etcd_has_repaired_is_named_as_the_reason_for_doubt() -> None:
    """A start cuts a torn record off, and the preallocated zeros with it. A copy that was cut looks the same."""
    with cluster(3) as members:
        untouched, repaired, _ = members
        acknowledged = {"/before": repaired.put("/before")}
        for member in members:
            member.kill()
        tear_next_record(repaired)
        for member in members:
            member.start(members)
        for member in members:
            member.wait()
        acknowledged["/after"] = untouched.put("/after")
        for member in members:
            member.kill()
        assert list(repaired.data.glob("member/wal/*.wal.broken"))

        for disks in ([repaired], [untouched, repaired], members):
            acks.judge(disks, acknowledged, set())
        assert notes_by_id(recover([untouched, repaired]))["shortened"] == {"name": repaired.name}
        assert "shortened" not in notes_by_id(recover(members))


def test_a_damaged_log_never_gives_a_wrong_entry() -> None:
    assert wal_fuzz.fuzz(2000) < 5
