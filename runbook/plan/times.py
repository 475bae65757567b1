"""Parse a time as people type it or paste it. Every option, URL and plan key with a time is read here."""

import re
from datetime import UTC, date, datetime, time, timedelta, timezone, tzinfo

from runbook.plan.durations import parse_age

TIME_EXAMPLES = "2026-04-09T14:00:00Z, 2026-04-09 16:00 +0200 or 10m ago"
_RFC3339 = re.compile(r"\d{4}-\d\d-\d\d[Tt]\d\d:\d\d:\d\d(\.\d+)?([Zz]|[+-]\d\d:\d\d)")
_MONTHS = ("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec")
_MONTH = f"(?P<month>{'|'.join(_MONTHS)})"
_CLOCK = r"(?P<hour>\d\d?):(?P<minute>\d\d)(?::(?P<second>\d\d)(?:[.,](?P<fraction>\d+))?)?"
_TWELVE_HOURS = re.compile(r"(?<![\d:])(0?[1-9]|1[0-2])(:\d\d(?::\d\d)?)[ +]?([ap])m\b", re.ASCII)
"""As date(1) prints it in an American locale."""
_ZONE = r"(?P<zone>[-+ a-z].*?)?"
_FORMS = tuple(
    re.compile(rf"(?:(?:mon|tue|wed|thu|fri|sat|sun),?[ +])?{form}", re.ASCII)
    for form in (
        # A + before the time of day is a space that was encoded for a URL.
        rf"(?P<year>\d{{4}})[-/](?P<month>\d\d?)[-/](?P<day>\d\d?)(?:[t_ +]{_CLOCK})?{_ZONE}",
        # In the names of snapshots and runs.
        rf"(?P<year>\d{{4}})(?P<month>\d\d)(?P<day>\d\d)t(?P<hour>\d\d)(?P<minute>\d\d)(?P<second>\d\d)?{_ZONE}",
        rf"(?P<day>\d\d?)[ +]{_MONTH}[ +](?P<year>\d{{4}})[ +]{_CLOCK}{_ZONE}",  # kubectl describe
        rf"{_MONTH}[ +](?P<day>\d\d?)[ +]{_CLOCK}{_ZONE}[ +](?P<year>\d{{4}})",  # date(1)
        rf"(?:(?P<near>today|yesterday)[ +])?{_CLOCK}{_ZONE}",
    )
)
# Decoding a URL turns the + of an offset into a space. Go prints the zone's name after the offset.
_OFFSET = re.compile(
    r"[ +]*(?:utc|gmt)?(?P<sign>[-+]| (?=\d\d:?\d\d))(?P<hours>\d\d?)(?::?(?P<minutes>[0-5]\d))?(?:[ +][a-z]{3,5})?",
    re.ASCII,
)


class NotATime(ValueError):
    """The text does not resemble a time, so it may have been meant as something else."""


def parse_time(text: str, now: datetime | None = None, *, in_utc: bool = False) -> datetime:
    """Return the time, with its zone.

    A time without a zone never means anything but UTC, and is refused where this machine's clock reads differently.

    Args:
        text: RFC 3339 or one of its usual variants, a time of day, ``10m ago``, ``now``, or ``@SECONDS`` since 1970.
        now: where a relative time counts from. Without it, such a time is refused: the text will be read again later.
        in_utc: read a time without a zone as UTC on any machine, because another machine has already accepted it.

    Raises:
        ValueError: the message continues a sentence after the text.
    """
    if re.search(r"\d ?M\b", text):
        raise ValueError("has the unit M, which may mean months; write m for minutes, or d for days")
    try:
        moment, is_relative = _parse_any_form(" ".join(text.lower().split()), now or datetime.now(UTC), in_utc)
        absolute_text = _format_rfc3339(moment.astimezone(UTC))
    except OverflowError, OSError:
        raise ValueError("is not a valid date and time") from None
    if is_relative and now is None:
        raise ValueError(f"would be another time whenever the plan is read; write {absolute_text}, which it means now")
    return moment


def absolute_time(text: str, now: datetime | None = None, *, in_utc: bool = False) -> str:
    """Return the time in RFC 3339, which means the same everywhere and always. Arguments as for `parse_time`."""
    moment = parse_time(text, now, in_utc=in_utc)
    return text if _RFC3339.fullmatch(text) else _format_rfc3339(moment.astimezone(UTC))


def _format_rfc3339(moment: datetime) -> str:
    return moment.isoformat().replace("+00:00", "Z")


def _to_24_hours(match: re.Match[str]) -> str:
    hour_text, minutes_and_seconds, half_of_day = match.groups()
    hour = int(hour_text) % 12
    if half_of_day == "p":
        hour += 12
    return f"{hour}{minutes_and_seconds}"


def _parse_any_form(text: str, now: datetime, in_utc: bool) -> tuple[datetime, bool]:
    """Return the time, and whether it depends on ``now``."""
    now = now.replace(microsecond=0)
    text = _TWELVE_HOURS.sub(_to_24_hours, text).replace("\u2212", "-")
    if text == "now":
        return now, True
    if age := re.fullmatch(r"(.+?)[ +]?ago|-(\d.*)", text):
        try:
            return now - timedelta(seconds=parse_age((age[1] or age[2]).replace("+", " "))), True
        except ValueError as error:
            raise ValueError(f"has an age that {error}") from None
    if re.fullmatch(r"@[0-9]{1,11}(\.[0-9]+)?", text):
        return datetime.fromtimestamp(float(text[1:]), UTC), False
    parts = next((match.groupdict("") for form in _FORMS if (match := form.fullmatch(text))), None)
    if parts is None:
        raise _not_a_time_error(text)
    if not parts["hour"] and re.search(r"\d", parts["zone"]):  # 2026-04-09 1400 is not midnight at +14:00
        raise ValueError("has a number after its date; write a space and the time of day there, as in 2026-04-09 14:05")
    # In RFC 3339, an offset follows the seconds or a T. Anything else that looks like a second time of day may be one.
    if re.fullmatch(r"[- ]\d\d?:\d\d", parts["zone"]) and not parts["second"] and not re.search(r"\dt\d", text):
        raise ValueError("may be two times of day; write one, and an offset without a colon, as in 14:05 -0500")
    is_relative = "year" not in parts
    if parts["zone"] or in_utc:
        return _build_in_zone(parts, _parse_zone(parts["zone"] or "z"), now), is_relative
    utc = _build_in_zone(parts, UTC, now)
    local = _build_in_zone(parts, None, now).astimezone()
    if utc != local:
        local_reading = f"{_format_rfc3339(local)} for this machine's time ({local.tzname()})"
        raise ValueError(f"has no time zone; write {_format_rfc3339(utc)} for UTC, or {local_reading}")
    return utc, is_relative


def _not_a_time_error(text: str) -> ValueError:
    try:
        parse_age(text)
    except ValueError:
        return NotATime(f"is not a time such as {TIME_EXAMPLES}")
    return ValueError(f"is a duration, not a time; write {text} ago")


def _parse_zone(text: str) -> tzinfo:
    if text.strip(" +") in ("z", "utc", "gmt"):
        return UTC
    offset = _OFFSET.fullmatch(text)
    if not offset or int(offset["hours"]) > (23 if ":" in text else 14):
        raise ValueError(f"has {text.strip().upper()!r} in place of a zone; write Z, UTC, or an offset such as +0200")
    utc_offset = timedelta(hours=int(offset["hours"]), minutes=int(offset["minutes"] or 0))
    return timezone(-utc_offset if offset["sign"] == "-" else utc_offset)


def _build_in_zone(parts: dict[str, str], zone: tzinfo | None, now: datetime) -> datetime:
    """Read the parts in a zone; None is this machine's. A time of day alone is the last one that has passed."""
    hour, minute, second = (int(parts[name] or 0) for name in ("hour", "minute", "second"))
    try:
        clock = time(hour, minute, second, int(parts.get("fraction", "")[:6].ljust(6, "0")))
    except ValueError:
        raise ValueError("has an invalid time of day") from None
    if "year" in parts:
        month = _MONTHS.index(parts["month"]) + 1 if parts["month"] in _MONTHS else int(parts["month"])
        try:
            return datetime.combine(date(int(parts["year"]), month, int(parts["day"])), clock, zone)
        except ValueError:
            raise ValueError("has a date that does not exist; the order is year, month, day") from None
    now_in_zone = now.astimezone(zone)
    is_yesterday = parts["near"] == "yesterday" if parts["near"] else clock > now_in_zone.time()
    return datetime.combine(now_in_zone.date() - timedelta(days=is_yesterday), clock, zone)
