"""What the name of another tool's file says: whether it may be a backup of etcd, and when it was taken. Pure."""

import contextlib
import posixpath
import re
from collections.abc import Callable, Iterable
from datetime import UTC, datetime, timedelta

from runbook.snapshots.stores.base import StoreEntry

_PAGE, _CHECKSUM = 4096, 32
_LARGEST_SIGNATURE_BYTES = 1024
_DATE = re.compile(
    r"(?<!\d)(20\d\d)(?=([-_.]?)\d\d\2\d|/|[-_.]?\d\d/)[-_./]?(\d\d)[-_./]?(\d\d)"
    r"(?:[-_.Tt /]{0,2}(\d\d)(?:[-_.:h]?(\d\d)(?:(?!-\d\d:\d\d)[-_.:m]?(\d\d)(?:\d{3})*)?)?)?(?!\d)"
)
"""The month has the same sign on both sides, unless one ends a folder. `2026_02-10` is a year and a time of day."""
_OFFSET = re.compile(
    r"(?:[.,]\d+)?[ _]?(?P<sign>[-+])(?P<hours>0\d|1[0-4])(?:[-_.:]?(?P<minutes>00|30|45))?(?![\dA-Za-z]|[-_.:]\d)"
)
"""The offset from UTC after a time. No time zone has other minutes, so `-1234` is a counter or a process ID."""
_YEAR_LAST = re.compile(
    r"(?<![\dA-Za-z])(?<![-_.]\d[-_.])(?<![-_.]\d\d[-_.])(?<!\d{3}[-_.])"
    r"(?P<first>[0-3]\d)([-_.])(?P<second>[0-3]\d)\2(?P<year>20\d\d)(?!\d)"
)
"""Day and month may stand either way round. The time after such a date must not be taken for month and day. After
another number, they may be the end of an address."""
_MONTHS = ("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec")
_MONTH = rf"[-_. ]?(?<![a-z])(?P<month>{'|'.join(_MONTHS)})(?:r?uary|ch|il|e|y|ust|t?ember|ober)?[-_. ]?"
_IN_WORDS = (
    rf"(?<!\d)(?P<year>20\d\d){_MONTH}(?P<day>\d\d?)(?!\d)",
    rf"(?<!\d)(?P<day>\d\d?){_MONTH}(?P<year>20\d\d)(?!\d)",
    rf"{_MONTH}(?P<day>\d\d?)[-_. ]?(?P<year>20\d\d)(?!\d)",
)
_VARYING = re.compile(
    rf"(?<![a-z\d])[a-f\d]{{4,}}(?![a-z\d])|\d+|(?<![a-z])({'|'.join(_MONTHS)}|mon|tue|wed|thu|fri|sat|sun|[ap]m)(?![a-z])",
    re.IGNORECASE,
)
_UNIX_TIME = re.compile(r"(?<![0-9a-f])(1[5-9]\d{8}|2[01]\d{8})(?:\d{3})?(?![0-9a-f])")
_NO_BACKUP = re.compile(
    r"(^|/)(\.|member/|static_kuberesources|dpkg\.|apt\.|alternatives\.tar|(passwd|group|g?shadow)\.bak|readme)"
    r"|\.drill\.|\.(json|ya?ml|log|txt|md|sh|py|conf|crt|key|pem|pub|sig|lock|bundle|prom)$|(sha\d+|md5)(sums?)?$"
    r"|\.\w{8}\.partial$",  # rclone's name for a file that it still writes
    re.IGNORECASE,
)
_HIDING = re.compile(r"\..*(etcd|snap|backup|sync|old|trash|version)", re.IGNORECASE)
_SNAPSHOT_NAME = re.compile(r"snap|\.db\b|^(?!.*\.t(ar|gz)).*etcd", re.IGNORECASE)
_CLUSTER_PATH = re.compile(
    r"etcd|snap|\.db\b|kube|k8s|master|control|cluster|/(backup)?[-_\d:T]*\.[^/]*$", re.IGNORECASE
)
_DELTA = re.compile(r"Incr-\d{8,19}-(\d{8,19})-\d+(\.\w+)*")


def delta_end(name: str) -> int:
    """Return the last revision in a delta file of etcd-backup-restore; 0 for any other name."""
    delta = _DELTA.fullmatch(posixpath.basename(name))
    return int(delta[1]) if delta else 0


def may_be_backup(name: str, size: int = 0) -> bool:
    """Return False for the files that usually lie beside backups. ``name`` is relative to the store.

    GnuPG gives a signature and an encrypted file the same suffix, so only the ``size`` tells them apart.
    """
    is_signature = name.lower().endswith(".asc") and size <= _LARGEST_SIGNATURE_BYTES
    return name.isprintable() and not (_NO_BACKUP.search(name) or is_signature)


def may_hide_backups(path: str) -> bool:
    """Return True for a folder or link that is worth a warning if it was not searched, as no hidden folder is."""
    name = posixpath.basename(path.removesuffix("/"))
    return may_be_backup(path) or (path.isprintable() and path.endswith("/") and bool(_HIDING.match(name)))


def promises_snapshot(name: str) -> bool:
    """Return True if the backup has failed, should a file of this name have no snapshot."""
    return bool(_SNAPSHOT_NAME.search(posixpath.basename(name)))


def suggests_cluster(path: str, size: int = 0) -> bool:
    """Return True if a file that nobody has pointed to is worth reading."""
    return may_be_backup(path, size) and bool(_CLUSTER_PATH.search(path))


def is_likely(entry: StoreEntry) -> bool:
    """Return True if a file's path suggests a backup of etcd, or if it has a snapshot's size: pages and a checksum."""
    has_the_size = entry.size > 4 * _PAGE and entry.size % _PAGE == _CHECKSUM
    return suggests_cluster(f"/{entry.name}", entry.size) or (has_the_size and may_be_backup(entry.name))


def parse_date(name: str, day_first: bool | None = None) -> tuple[datetime, bool] | None:
    """Return the last date in a name, and whether it has a time. A time without an offset is taken as UTC.

    A date counts only if its year comes first, its month is a word, or its numbers or ``day_first`` tell the day.
    """
    for form in _IN_WORDS:
        name = re.sub(form, _rewrite_in_figures, name, flags=re.IGNORECASE | re.ASCII)
    name = _YEAR_LAST.sub(lambda date: _rewrite_year_first(date, day_first), name)
    for match in reversed(list(_DATE.finditer(name))):
        year, month, day, hour, minute, second = (int(part or 0) for part in match.group(1, 3, 4, 5, 6, 7))
        with contextlib.suppress(ValueError):
            named = datetime(year, month, day, hour, minute, second, tzinfo=UTC)
            return named - _offset_after(match), match[5] is not None
        with contextlib.suppress(ValueError):
            return datetime(year, month, day, tzinfo=UTC), False
    seconds = _UNIX_TIME.search(name)
    return (datetime.fromtimestamp(int(seconds[1]), UTC), True) if seconds else None


def _offset_after(date: re.Match[str]) -> timedelta:
    """Return the offset from UTC that follows a time of day; zero if there is none."""
    offset = _OFFSET.match(date.string, date.end())
    if not (offset and date[5]):
        return timedelta()
    is_counter = offset["sign"] == "-" and not offset["minutes"] and not re.search(r"T\d\d:", date[0])
    if is_counter:
        return timedelta()
    length = timedelta(hours=int(offset["hours"]), minutes=int(offset["minutes"] or 0))
    return length if offset["sign"] == "+" else -length


def _rewrite_in_figures(date: re.Match[str]) -> str:
    return f" {date['year']}-{_MONTHS.index(date['month'].lower()) + 1:02}-{int(date['day']):02}"


def _is_day_first(date: re.Match[str]) -> bool | None:
    """Return None unless exactly one of the two numbers is too large for a month."""
    first, second = (int(number) > len(_MONTHS) for number in date.group("first", "second"))
    return None if first == second else first


def _rewrite_year_first(date: re.Match[str], day_first: bool | None) -> str:
    if day_first is None:
        day_first = _is_day_first(date)
    if day_first is None:
        return ""
    return date.expand(r" \g<year>-\g<second>-\g<first>" if day_first else r" \g<year>-\g<first>-\g<second>")


def name_pattern(name: str) -> str:
    """Return what the names from one script have in common: all but their dates, numbers and random parts."""
    return _VARYING.sub("0", name)


def are_alike(name: str, other: str) -> bool:
    """Return True if two names may be from one script."""
    return name_pattern(name) == name_pattern(other)


def has_date(name: str) -> bool:
    """Return True also for a date that cannot be read with certainty."""
    return bool(parse_date(name) or _YEAR_LAST.search(name))


def time_taken(entry: StoreEntry, day_first: bool | None = None) -> datetime:
    """Return when a backup was taken: by its name, because a copy gets a new time; else when it was written."""
    date = parse_date(entry.name, day_first)
    if not date:
        return entry.modified_at
    named, has_time = date
    return entry.modified_at if not has_time and entry.modified_at.astimezone(UTC).date() == named.date() else named


def make_sort_key(entries: Iterable[StoreEntry]) -> Callable[[StoreEntry], tuple[datetime, datetime, str]]:
    """Return the key that sorts older backups first. 25-04-2026 tells how to read 03-04-2026 in a name like it."""
    seen: dict[str, set[bool | None]] = {}
    for entry in entries:
        seen.setdefault(name_pattern(entry.name), set()).update(map(_is_day_first, _YEAR_LAST.finditer(entry.name)))
    day_first = {pattern: True in orders for pattern, orders in seen.items() if len(orders - {None}) == 1}
    return lambda entry: (time_taken(entry, day_first.get(name_pattern(entry.name))), entry.modified_at, entry.name)
