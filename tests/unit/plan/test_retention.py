"""Which snapshots are kept: by hand for each tier, and by property for what must never happen."""

from datetime import UTC, datetime, timedelta, timezone

import pytest
from hypothesis import given
from hypothesis import strategies as st

from runbook.plan.retention import DatedSnapshot, RetentionCounts, find_keep_reasons
from tests.support.golden import golden

NOW = datetime(2026, 4, 9, 14, 0, tzinfo=UTC)


def hourly(count: int, verified: bool = True) -> list[DatedSnapshot]:
    """One an hour, the newest now."""
    return [DatedSnapshot(f"s{n}", NOW - timedelta(hours=n), verified) for n in range(count)]


def kept(taken: list[DatedSnapshot], keep: RetentionCounts) -> list[str]:
    return [name for name, why in find_keep_reasons(taken, keep, NOW).items() if why]


def test_keep_last_retains_the_newest_snapshots() -> None:
    assert kept(hourly(5), RetentionCounts(last=2)) == ["s0", "s1"]


def test_the_daily_tier_keeps_the_newest_snapshot_of_each_day() -> None:
    assert kept(hourly(72), RetentionCounts(daily=3)) == ["s0", "s15", "s39"]


def test_days_without_a_snapshot_do_not_count() -> None:
    taken = [DatedSnapshot("now", NOW, True), DatedSnapshot("may", NOW - timedelta(days=100), True)]
    assert kept(taken, RetentionCounts(daily=2)) == ["now", "may"]


def test_tiers_add_up_and_tell_why() -> None:
    why = find_keep_reasons(hourly(30), RetentionCounts(last=1, hourly=2, daily=2, weekly=1, monthly=1), NOW)
    assert why["s0"][1:] == ["last", "hourly", "daily", "weekly", "monthly"]
    golden(why["s0"][0])
    assert why["s1"] == ["hourly"]
    assert why["s15"] == ["daily"]
    assert sum(bool(w) for w in why.values()) == 3


def test_a_week_that_spans_the_new_year_counts_once() -> None:
    """1 January 2027 is in the last week of 2026."""
    now = datetime(2027, 1, 1, 12, tzinfo=UTC)
    taken = [DatedSnapshot("friday", now, True), DatedSnapshot("monday", datetime(2026, 12, 28, tzinfo=UTC), True)]
    assert [n for n, why in find_keep_reasons(taken, RetentionCounts(weekly=2), now).items() if why] == ["friday"]


def test_the_newest_verified_snapshot_is_never_pruned() -> None:
    taken = [*hourly(5, verified=False), DatedSnapshot("old", NOW - timedelta(days=900), True)]
    assert kept(taken, RetentionCounts(last=1)) == ["s0", "old"]


@pytest.mark.parametrize("at", [None, NOW + timedelta(seconds=1)])
def test_a_snapshot_of_unknown_age_is_kept(at: datetime | None) -> None:
    assert kept([*hourly(3), DatedSnapshot("odd", at)], RetentionCounts(last=1)) == ["s0", "odd"]


def test_the_time_zone_of_a_snapshot_does_not_change_its_day() -> None:
    east = NOW.astimezone(timezone(timedelta(hours=13)))
    assert kept(
        [DatedSnapshot("a", east, True), DatedSnapshot("b", NOW - timedelta(minutes=1), True)], RetentionCounts(daily=2)
    ) == ["a"]


@pytest.mark.parametrize("numbers", [{"last": -1}, {}, {"daily": 3, "weekly": -2}])
def test_numbers_that_make_no_sense(numbers: dict[str, int]) -> None:
    with pytest.raises(ValueError, match=r"\w") as caught:
        RetentionCounts(**numbers)
    golden(caught.value)


NUMBERS = st.integers(0, 5)
TAKEN = st.lists(st.tuples(st.one_of(st.none(), st.integers(-200_000_000, 100_000)), st.booleans()), max_size=30).map(
    lambda rows: [
        DatedSnapshot(f"s{n}", None if at is None else NOW + timedelta(seconds=at), verified)
        for n, (at, verified) in enumerate(rows)
    ]
)
KEEP = st.tuples(st.integers(1, 5), NUMBERS, NUMBERS, NUMBERS, NUMBERS).map(lambda numbers: RetentionCounts(*numbers))


@given(TAKEN, KEEP)
def test_the_newest_verified_the_most_recent_and_undated_snapshots_are_never_pruned(
    taken: list[DatedSnapshot], keep: RetentionCounts
) -> None:
    why = find_keep_reasons(taken, keep, NOW)
    gone = {t.name for t in taken if not why[t.name]}
    dated = sorted(
        (t for t in taken if t.taken_at and t.taken_at <= NOW), key=lambda t: (t.taken_at, t.name), reverse=True
    )
    proven = [t.name for t in dated if t.verified]
    assert not gone & {t.name for t in taken if t.taken_at is None or t.taken_at > NOW}
    assert not gone & set(proven[:1])
    assert not gone & {t.name for t in dated[: keep.last]}


@given(TAKEN, KEEP)
def test_a_second_pruning_removes_nothing(taken: list[DatedSnapshot], keep: RetentionCounts) -> None:
    why = find_keep_reasons(taken, keep, NOW)
    left = [t for t in taken if why[t.name]]
    assert all(find_keep_reasons(left, keep, NOW).values())


@given(TAKEN, KEEP, st.integers(0, 4))
def test_a_larger_retention_count_never_prunes_more(
    taken: list[DatedSnapshot], keep: RetentionCounts, tier: int
) -> None:
    numbers = [keep.last, keep.hourly, keep.daily, keep.weekly, keep.monthly]
    more = RetentionCounts(*[n + (i == tier) for i, n in enumerate(numbers)])
    assert set(kept(taken, keep)) <= set(kept(taken, more))
