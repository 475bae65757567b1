"""Times and durations as people type them, and as runbook prints them."""

import re
from datetime import UTC, datetime, timedelta
from urllib.parse import quote, quote_plus

import pytest
from hypothesis import given
from hypothesis import strategies as st

from runbook.base import text
from runbook.plan.durations import format_duration, parse_age, parse_duration
from runbook.plan.file.schema import KINDS, schema
from runbook.plan.recovery_url import parse_recovery, with_absolute_times
from runbook.plan.snapshot_url import parse_reference
from runbook.plan.times import absolute_time, parse_time
from runbook.snapshots.members.recovery.moment import rfc3339
from runbook.snapshots.stores.sidecar import new_name
from tests.support.golden import golden
from tests.support.zones import BERLIN, LONDON, NEW_YORK, time_zone

THEN = datetime(2026, 12, 25, 14, 5, tzinfo=UTC)
NOW = THEN + timedelta(minutes=10, microseconds=7)
ABSOLUTE = [
    *("2026-12-25T14:05:00Z", "2026-12-25t14:05:00z", "2026-12-25T14:05Z", "2026-12-25T14:05:00.000000000Z"),
    *("2026-12-25 14:05:00 UTC", "2026-12-25 14:05 utc", " 2026-12-25\xa014:05 GMT ", "2026/12/25 14:05:00,000 Z"),
    *("2026-12-25T16:05:00+02:00", "2026-12-25 16:05 +0200", "2026-12-25 16:05+02", "2026-12-25 16:05 UTC+2"),
    *("2026-12-25 9:05 -0500", "2026-12-25T19:35:00+05:30", "2026-12-26T13:05:00+23:00", "2026-12-25T16:05:00 02:00"),
    *("20261225t140500z", "20261225T160500+0200", "@1798207500", "2026-12-25 15:05:00 +0100 CET"),
    *("Fri 2026-12-25 14:05:00 UTC", "Fri, 25 Dec 2026 15:05:00 +0100", "Fri Dec 25 14:05:00 UTC 2026"),
    *("Fri Dec 25 02:05:00 PM UTC 2026", "Fri 25 Dec 2026 02:05:00 PM UTC", "2026-12-25 9:05am \u22120500"),
    *("2026-12-25 12:05 PM -0200", "2026-12-26 12:05 AM +1000"),
]
RELATIVE = [
    *("10m ago", "10 min ago", "10 minutes ago", "9 min 60 s ago", "600s AGO", "-10m"),
    *("14:05Z", "14:05:00 UTC", "today 16:05 +0200", "23:05 +0900"),
]


@pytest.mark.parametrize("typed", ABSOLUTE + RELATIVE)
def test_a_time_means_the_same_in_every_zone_and_in_a_url(typed: str) -> None:
    for name in ("UTC0", BERLIN):
        with time_zone(name):
            assert parse_time(typed, NOW) == THEN
    for written in (typed, quote(typed), quote_plus(typed), typed.replace(" ", "+")):
        if written.startswith("+"):
            continue
        assert parse_reference(with_absolute_times(f"s3://b?at={written}", NOW)).moment == THEN
        how = parse_recovery(with_absolute_times(f"member://m1?until={written}&force=true", NOW))
        assert how
        assert (parse_time(how.until), how.force) == (THEN, True)


@given(st.datetimes(datetime(2000, 1, 1), datetime(2099, 1, 1), timezones=st.just(UTC)))
def test_every_time_that_runbook_prints_is_read(exact: datetime) -> None:
    at = exact.replace(microsecond=0)
    stamp = new_name("prod", at, compressed=False, encrypted=False).split("-")[1]
    for printed in (text.utc(at), rfc3339(int(at.timestamp())), at.isoformat(), stamp):
        assert parse_time(printed) == at
    assert parse_time(exact.isoformat()) == exact
    assert parse_time(f"{at:%Y-%m-%d %H:%M} UTC") == parse_time(f"{at:%Y-%m-%dT%H:%MZ}") == at.replace(second=0)
    assert parse_time(f"{at:%H:%M:%S} UTC", at + timedelta(hours=23)) == at


@pytest.mark.parametrize(
    ("machine", "typed", "local"),
    [
        (BERLIN, "2026-12-25 14:05", "2026-12-25T14:05:00+01:00"),
        (BERLIN, "2026-07-01T14:05:00", "2026-07-01T14:05:00+02:00"),
        (LONDON, "2026-07-01 14:05", "2026-07-01T14:05:00+01:00"),
        (NEW_YORK, "2026-12-25", "2026-12-25T00:00:00-05:00"),
        (NEW_YORK, "14:05", "2026-12-24T14:05:00-05:00"),
    ],
)
def test_a_time_without_a_zone_is_refused_with_both_readings(machine: str, typed: str, local: str) -> None:
    with time_zone("UTC0"):
        utc = absolute_time(typed, NOW)
    assert utc.startswith(local[:4])
    assert utc.endswith(f"{local[10:19]}Z")
    with time_zone(machine):
        with pytest.raises(ValueError, match=f"{utc}.*{re.escape(local)}"):
            parse_time(typed, NOW)
        assert absolute_time(typed, NOW, in_utc=True) == utc


def test_a_time_of_day_is_the_last_one_that_has_passed() -> None:
    assert parse_time("23:55Z", NOW) == parse_time("yesterday 23:55 UTC", NOW) == parse_time("2026-12-24T23:55Z")
    assert parse_time("now", NOW) == NOW.replace(microsecond=0)


@pytest.mark.parametrize("typed", RELATIVE)
def test_a_relative_time_is_never_read_twice(typed: str) -> None:
    for parse, url in ((parse_reference, "s3://b?at="), (parse_recovery, "member://m1?until=")):
        with pytest.raises(ValueError, match=r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ"):
            parse(url + typed)


@pytest.mark.parametrize(
    "url", ["s3://b?at=2026-04-09T16:00:00%2B02:00", "a.db?until=2026-04-09t16:00:00.5+02:00", "a.db?until=20261225"]
)
def test_a_url_in_rfc_3339_or_with_a_revision_keeps_its_text(url: str) -> None:
    """Stored runs pin it."""
    assert with_absolute_times(url, NOW) == url


@pytest.mark.parametrize(
    "typed",
    [
        *("", "soon", "10m", "10 ago", "3 months ago", "25.12.2026 14:05Z", "12/25/2026", "2026-13-01T00:00Z"),
        *("2026-12-25 25:00Z", "2026-12-25 14:05 CET", "2026-12-25 14:05 pm", "2026-12-25 14:05 07"),
        *("2026-12-25 14:05 +2026", "0001-01-01T00:00:00+02:00"),
    ],
)
def test_an_invalid_time_is_refused_with_the_reason(typed: str) -> None:
    with pytest.raises(ValueError, match=r"\w") as caught:
        parse_time(typed, NOW)
    golden(caught.value)


@given(st.text("0123456789-+:. TZtzago@dm", max_size=26), st.sampled_from(["", "2026-12-25", "9999-12-31T23:59"]))
def test_any_text_is_refused_or_becomes_an_equivalent_absolute_time(tail: str, head: str) -> None:
    try:
        found = absolute_time(head + tail, NOW)
    except ValueError:
        return
    assert parse_time(found) == parse_time(head + tail, NOW)


@pytest.mark.parametrize(
    ("typed", "seconds"),
    [("7d", 604800), ("1d12h", 129600), ("1.5d", 129600), ("2w", 1209600), ("3 days", 259200), ("1h 30m", 5400)],
)
def test_a_duration_is_parsed_and_matches_the_schema(typed: str, seconds: int) -> None:
    assert parse_age(typed) == seconds
    for kind in KINDS:
        assert re.search(schema(kind)["$defs"]["duration"]["pattern"], typed)


@given(st.integers(1, 3599) | st.integers(60, 10**6).map(lambda minutes: 60 * minutes))
def test_every_duration_that_runbook_prints_is_read(seconds: int) -> None:
    assert parse_age(text.duration(seconds)) == parse_age(format_duration(seconds)) == seconds


@pytest.mark.parametrize("typed", ["2d", "1M", "1 month", "1y", "d", "1h ", " 1h", "1  h", "1h30"])
def test_what_is_no_time_limit(typed: str) -> None:
    with pytest.raises(ValueError, match=r"\w") as caught:
        parse_duration(typed)
    golden(caught.value)


@pytest.mark.parametrize("tail", [" 1405", " 0930", "-14:05", "-1400", "+0930", "-09"])
def test_a_time_of_day_is_never_read_as_an_offset(tail: str) -> None:
    with pytest.raises(ValueError, match="time of day"):
        parse_time("2026-12-25" + tail, NOW)


def test_months_are_never_read_as_minutes() -> None:
    with pytest.raises(ValueError, match="months"):
        parse_time("1M ago", NOW)


@pytest.mark.parametrize("typed", ["2026-12-25 14:05-14:10", "2026-12-25 09:00 10:00", "9:00-10:00"])
def test_a_range_is_never_read_as_a_time_with_an_offset(typed: str) -> None:
    with pytest.raises(ValueError, match="two times"):
        parse_time(typed, NOW)


def test_no_duration_is_advised_that_would_be_refused() -> None:
    with pytest.raises(ValueError, match="is zero"):
        parse_duration("0")
