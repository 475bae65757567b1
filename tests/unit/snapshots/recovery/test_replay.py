"""The replay gives exactly what etcd had: the same revision and the same hash."""

from __future__ import annotations

import pytest

from runbook.base.errors import Unavailable
from runbook.drill import programs
from tests.bench import acks, wal_fuzz
from tests.support.members import b64, cluster, recover
from tests.support.workload import Workload

pytestmark = pytest.mark.slow


@pytest.fixture(params=["3.5", "3.6", "3.7"])
def series(request: pytest.FixtureRequest) -> str:
    try:
        programs.etcd(None, request.param)
    except Unavailable as error:
        pytest.skip(error.message)
    return str(request.param)


@pytest.mark.timeout(3600)
@pytest.mark.parametrize("count", [3, pytest.param(300, marks=pytest.mark.sweep)])
def test_random_revisions(series: str, count: int) -> None:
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
            assert (lease["grantedTTL"], lease["keys"]) == ("900", [b64("/leased")])
            Workload(second, 1).run(150)
            second.delete("/leased")
            state = second.state()
            second.kill()
            recover([second])
        with member.restored() as third:
            assert third.state() == state


@pytest.mark.parametrize("rounds", [10, pytest.param(100, marks=pytest.mark.sweep)])
def test_no_acknowledged_write_is_lost(rounds: int) -> None:
    assert acks.play(rounds)["acknowledged writes"] >= rounds


def test_a_damaged_log_never_gives_a_wrong_entry() -> None:
    assert wal_fuzz.fuzz(2000) < 5
