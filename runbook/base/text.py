"""Plain text for people: aligned columns, durations, and host output that is safe for a terminal."""

import json
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime


def printable(text: object) -> str:
    """Return one line without control characters, so that host output cannot control a terminal or break a table."""
    spaced = " ".join(str(text).split())
    return "".join(char if char.isprintable() else "\ufffd" for char in spaced)


def clipped(line: str, max_length: int) -> str:
    """Cut a line after a word, so that it has at most so many characters."""
    if len(line) <= max_length:
        return line
    whole_words = line[: max(max_length - 1, 1)].rsplit(" ", 1)[0].rstrip(",;:")
    return f"{whole_words[: max_length - 2]} …"


def visible(text: str) -> str:
    """Keep the line breaks, and escape every other invisible character."""
    if text.replace("\n", "").isprintable():
        return text
    return "".join(char if char.isprintable() or char == "\n" else ascii(char)[1:-1] for char in text)


def as_json(document: object, indent: int | None = None) -> str:
    """Return JSON with all invisible characters escaped, including those that JSON allows."""
    text = json.dumps(document, indent=indent, ensure_ascii=False, default=str)
    if text.replace("\n", "").isprintable():
        return text
    return "".join(char if char.isprintable() or char == "\n" else json.dumps(char)[1:-1] for char in text)


def duration(seconds: float) -> str:
    """Format seconds for people, the same way everywhere: ``3.9 s``, ``1 min 30 s``, ``2 h 5 min``, ``9 d 4 h``."""
    if round(seconds, 1) < 60:
        return f"{round(seconds, 1):g} s"
    minutes, rest = divmod(round(seconds), 60)
    if minutes < 60:
        return f"{minutes} min {rest} s" if rest else f"{minutes} min"
    days, hours = divmod(minutes // 60, 24)
    if days >= 3:
        parts = ((days, "d"), (hours, "h"), (minutes % 60, "min"))
        return " ".join(f"{count} {unit}" for count, unit in parts if count)
    return f"{minutes // 60} h {minutes % 60} min" if minutes % 60 else f"{minutes // 60} h"


def rough_age(moment: datetime, now: datetime) -> str:
    """Format an age in one unit, for a narrow column: ``45 s``, ``90 min``, ``36 h``, ``40 d``."""
    seconds = int((now - moment).total_seconds())
    if seconds < 0:
        return "future"
    for unit, length, limit in (("s", 1, 100), ("min", 60, 100), ("h", 3600, 72)):
        if seconds // length < limit:
            return f"{seconds // length} {unit}"
    return f"{seconds // 86400} d"


def utc(moment: datetime | None) -> str:
    """Format a time in UTC, to the second; "" for None."""
    return f"{moment.astimezone(UTC):%Y-%m-%d %H:%M:%S} UTC" if moment else ""


def rfc3339(moment: datetime, timespec: str = "seconds") -> str:
    """Format a time for programs, in UTC. ``timespec`` is the smallest unit, as in ``datetime.isoformat``."""
    return moment.astimezone(UTC).isoformat(timespec=timespec).replace("+00:00", "Z")


def format_timestamp(text: str) -> str:
    """Format an RFC 3339 time from a journal or lock for people; return any other text unchanged."""
    try:
        return utc(datetime.fromisoformat(text))
    except ValueError:
        return text


def columns(rows: Sequence[Sequence[str]], indent: str = "") -> list[str]:
    """Format rows as lines with aligned columns. The first row may be a heading."""
    if not rows:
        return []
    widths = [max(len(row[i]) for row in rows) for i in range(len(rows[0]))]
    return [
        indent + "  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip() for row in rows
    ]


def listed(things: Iterable[object]) -> str:
    """Join things with commas, for a message."""
    return ", ".join(str(thing) for thing in things)


def plural(count: int, noun: str, nouns: str = "") -> str:
    """Format a count with its noun: ``1 object``, ``2 objects``. ``nouns`` is the plural, if it is not noun + "s"."""
    if count == 1:
        return f"{count} {noun}"
    return f"{count} {nouns}" if nouns else f"{count} {noun}s"


def revisions(first: int, last: int) -> str:
    """Format a range of revisions: ``revisions 7 to 9``, or ``revision 7``."""
    return f"revision {first}" if first == last else f"revisions {first} to {last}"


def size(byte_count: int) -> str:
    """Format a number of bytes for people."""
    value = float(byte_count)
    for unit in ("B", "KiB", "MiB"):
        if abs(round(value)) < 1024:
            return f"{value:.0f} {unit}"
        value /= 1024
    return f"{value:.1f} GiB"


def format_progress(received: int, total: int) -> str:
    """Format progress in bytes, as ``3 of 12 MiB``, with the unit chosen by the total."""
    units = (("MiB", 2**20), ("KiB", 2**10))
    unit, unit_bytes = next(((name, factor) for name, factor in units if total >= factor), ("B", 1))
    end = f"{total / unit_bytes:.0f} {unit}"
    return f"all {end}" if received >= total else f"{received / unit_bytes:.0f} of {end}"


def list_first_few(words: Sequence[str], limit: int = 5, *, total: int = 0) -> str:
    """Name the first few, and count the rest. ``total`` is their number if ``words`` has only some of them."""
    rest = (total or len(words)) - len(words[:limit])
    return listed([*words[:limit], f"and {rest} more"] if rest > 0 else words[:limit])


def group_hosts_by_message(by_host: Iterable[tuple[str, str]]) -> list[str]:
    """Merge equal texts into one line, with all hosts that they apply to: ``m1, m2: …``."""
    hosts: dict[str, list[str]] = {}
    for host, message in by_host:
        hosts.setdefault(message, []).append(host)
    lines = []
    for message, names in hosts.items():
        label = ", ".join(name for name in names if name)
        lines.append(f"{label}: {message}" if label else message)
    return lines


def list_briefly(things: Iterable[object], limit: int = 12) -> str:
    """Return the first of these for a message, and count the others."""
    return list_first_few(list(dict.fromkeys(map(str, things))), limit)
