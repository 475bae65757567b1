"""Parse a duration: Go's syntax with days and weeks, and what runbook prints. Every option and plan key uses this."""

import re

_SECOND = 1_000_000_000
_UNITS = {
    1: ("ns",),
    1_000: ("us", "µs", "μs"),
    1_000_000: ("ms",),
    _SECOND: ("s", "sec", "secs", "second", "seconds"),
    60 * _SECOND: ("m", "min", "mins", "minute", "minutes"),
    3600 * _SECOND: ("h", "hr", "hrs", "hour", "hours"),
    86400 * _SECOND: ("d", "day", "days"),
    7 * 86400 * _SECOND: ("w", "week", "weeks"),
}
_NANOSECONDS = {unit: nanoseconds for nanoseconds, units in _UNITS.items() for unit in units}
_PART = re.compile(r"(?P<whole>[0-9]+)?(?:\.(?P<fraction>[0-9]*))? ?(?P<unit>[^\W\d_]+)(?: (?=.))?")
MAX_WAIT_SECONDS = 24 * 3600.0
"""A day, in seconds: no wait in a restore is worth more."""


def parse_duration(text: str, max_seconds: float = MAX_WAIT_SECONDS) -> float:
    """Return the seconds in ``90s``, ``1h30m``, ``1.5h``, ``500ms``, ``7d`` or ``2 h 5 min``. A day has 24 hours.

    Raises:
        ValueError: not a duration, not above zero, or above ``max_seconds`` seconds; the message says which.
    """
    if len(text) > 64:
        raise ValueError("is too long for a duration")
    if re.fullmatch(r"[0-9]+(\.[0-9]*)?|\.[0-9]+", text):
        raise ValueError(f"has no unit; write {text}s for seconds" if float(text) else "is zero")
    total_nanoseconds = 0
    position = 0
    while position < len(text):
        part = _PART.match(text, position)
        if part is None or not (part["whole"] or part["fraction"]):
            raise ValueError("is not a duration")
        if part["unit"] not in _NANOSECONDS:
            raise ValueError("is not a duration: the units are ms, s, m, h, d and w")
        unit_nanoseconds = _NANOSECONDS[part["unit"]]
        total_nanoseconds += int(part["whole"] or "0") * unit_nanoseconds
        if fraction := part["fraction"]:
            total_nanoseconds += int(fraction) * unit_nanoseconds // 10 ** len(fraction)
        position = part.end()
    if not text:
        raise ValueError("is not a duration")
    seconds = total_nanoseconds / 1e9
    if total_nanoseconds == 0:
        raise ValueError("is zero")
    if seconds > max_seconds:
        raise ValueError(f"is more than {format_duration(max_seconds)}")
    return seconds


def parse_age(text: str) -> float:
    """Parse the age of a snapshot or a drill as :func:`parse_duration` does, but allow up to ten years."""
    return parse_duration(text, 3650 * MAX_WAIT_SECONDS)


def format_duration(seconds: float) -> str:
    """Format seconds as ``90s``, ``30m`` or ``1h30m``: the inverse of ``parse_duration``, exact to the nanosecond."""
    nanoseconds = round(seconds * 1e9)
    if nanoseconds and nanoseconds % 1_000_000_000:
        unit = next(suffix for suffix in ("ms", "us", "ns") if nanoseconds % _NANOSECONDS[suffix] == 0)
        return f"{nanoseconds // _NANOSECONDS[unit]}{unit}"
    whole_seconds = nanoseconds // 1_000_000_000
    if whole_seconds < 600:
        return f"{whole_seconds}s"
    hours, rest = divmod(whole_seconds, 3600)
    minutes, rest = divmod(rest, 60)
    return "".join(f"{amount}{suffix}" for amount, suffix in ((hours, "h"), (minutes, "m"), (rest, "s")) if amount)
