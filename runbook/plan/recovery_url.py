"""Parse a ``spec.snapshot.from`` that needs a write-ahead log: a member's own data, or a point in time. No I/O."""

import contextlib
import re
from dataclasses import replace
from datetime import datetime
from urllib.parse import quote, unquote

from runbook.plan.object_name import ObjectName, parse_object
from runbook.plan.plan import Recovery
from runbook.plan.snapshot_url import (
    LATEST,
    PACKED_SUFFIXES,
    SCHEMES,
    SEALED_SUFFIXES,
    is_store_reference,
    looks_like_store,
    parse_reference,
)
from runbook.plan.times import TIME_EXAMPLES, NotATime, absolute_time, parse_time

FRESHEST = "freshest"
MEMBERS_URL = f"member://{FRESHEST}"
BEFORE_DELETE = "before-delete:"
_REVISION = re.compile(r"[1-9][0-9]{0,18}")
_ALLOWED_VALUES = {
    "uncertain": ("keep", "drop"),
    "force": ("true", "false"),
    "salvage": ("true", "false"),
    "unprotected": ("refuse", "accept"),
}


def parse_recovery(text: str) -> Recovery | None:
    """Parse a source that must be recovered from a member's data or a log; return None for an ordinary snapshot.

    Raises ValueError, whose message continues a sentence after the URL.
    """
    location, _, query = text.partition("?")
    options, other_options = _split_options(query)
    member = location.removeprefix("member://") if location.startswith("member://") else None
    is_data_directory = location.startswith("file:///") and location.endswith("/") and not other_options
    recovery = Recovery(
        until=options.get("until", ""),
        drop_uncertain=options.get("uncertain") == "drop",
        force=options.get("force") == "true",
        salvage=options.get("salvage") == "true",
        accepts_unprotected=options.get("unprotected") == "accept",
    )
    if "salvage" in options and member is None and not is_data_directory:
        raise ValueError("has salvage=, which is only for member://NODE or file:///DATA-DIRECTORY/")
    if "unprotected" in options and not recovery.salvage:
        raise ValueError("has unprotected=, which is only for salvage=true")
    for name in ("until", "uncertain"):
        if recovery.salvage and name in options:
            raise ValueError(f"has salvage=true and {name}=, but a salvage has only the last state that can be read")
    if member is not None:
        directory = _parse_member_dir(other_options)
        if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]*", member):
            raise ValueError(f"does not name a member; write member://{FRESHEST} or member://NODE")
        # The cluster that runs does not serve data that was set aside, so its quorum does not matter.
        return replace(recovery, member=member, member_dir=directory, force=recovery.force or bool(directory))
    if is_data_directory:
        return replace(recovery, directory=unquote(location.removeprefix("file://")))
    if options and "until" not in options:
        raise ValueError(f"has {next(iter(options))}=, which is only for member:// or together with until=")

    name_option = ""
    if options and len(other_options) == 2 and other_options[1].startswith("name="):
        name_option = other_options[1]
    has_store_scheme = location.startswith(tuple(f"{scheme}://" for scheme in SCHEMES))
    wants_latest = has_store_scheme and other_options in (["latest"], ["latest", name_option])
    if wants_latest or (options and not other_options and looks_like_store(location)):
        return replace(recovery, base=f"{location}?{name_option or LATEST}", from_store=True)
    if not options:
        return None
    base_url = f"{location}?{'&'.join(other_options)}" if other_options else location
    return replace(recovery, base=base_url)


def _parse_member_dir(options: list[str]) -> str:
    """Return the value of ``dir=``, or "". Raises ValueError for any other option."""
    if unknown_options := [option for option in options if not option.startswith("dir=")]:
        raise ValueError(f"has the unknown option {unknown_options[0]}; allowed: until, uncertain, force, dir, salvage")
    if len(options) > 1:
        raise ValueError("has dir= twice")
    if not options:
        return ""
    path = unquote(options[0].removeprefix("dir=")).rstrip("/")
    if not path.startswith("/") or ".." in path.split("/") or not path.isprintable():
        raise ValueError(f"has dir={path!r}; allowed: an absolute path without .., such as /var/lib/etcd/member.bak")
    return path


def needs_log(text: str) -> bool:
    """Return True if a source, valid or not, names a member's data, a point in time, or a followed log."""
    location, _, query = text.partition("?")
    is_data_directory = location.startswith("file:///") and location.endswith("/") and not query
    return (
        location.startswith("member://")
        or is_data_directory
        or query == "latest"
        or any(pair.startswith(("until=", "salvage=")) for pair in query.split("&"))
    )


def is_choice_left_open(text: str) -> bool:
    """Return True if a valid source leaves it to runbook to choose the newest backup: ``?latest``, or a directory."""
    recovery = parse_recovery(text)
    if recovery and (recovery.until or not recovery.from_store):
        return False
    backup = recovery.base if recovery else text
    return is_store_reference(backup) and bool(parse_reference(backup).latest)


def pin_shipped_log(store_url: str, name: str, revision: int) -> str:
    """Return the source that restores the named snapshot, and its shipped log up to this revision."""
    return f"{store_url}?latest&name={name}&until={revision}"


def with_option(url: str, option: str) -> str:
    """Add ``NAME=VALUE`` to a source's URL."""
    return f"{url}{'&' if '?' in url else '?'}{option}"


def with_until(source: str, until: str) -> str:
    """Return the source for another point in time. In a store, that point then decides which snapshot is used."""
    location, _, query = source.partition("?")
    if "://" not in location:
        location = f"file://{quote(source)}"
        query = ""
    options = [option for option in query.split("&") if option and not option.startswith("until=")]
    options = ["latest" if option.startswith(("latest=", "at=")) else option for option in options]
    return f"{location}?{'&'.join([*options, 'until=' + quote(until, safe=':/')])}"


def normalize_moment(text: str, now: datetime | None = None) -> str:
    """Return a revision, or a time in RFC 3339. A relative time needs ``now``. Raises ValueError."""
    try:
        return text if _REVISION.fullmatch(text) else absolute_time(text, now)
    except NotATime:
        raise ValueError(f"is neither a revision nor a time such as {TIME_EXAMPLES}") from None


def is_before(moment: str, other: str) -> bool:
    """Return True if both are revisions or both are times, and the first one is the earlier."""
    if moment.isdecimal() and other.isdecimal():
        return int(moment) < int(other)
    are_times = not any(text.isdecimal() or text.startswith(BEFORE_DELETE) for text in (moment, other))
    return are_times and parse_time(moment) < parse_time(other)


def is_salvage(text: str) -> bool:
    """Return True if a source, valid or not, asks for a salvage."""
    return "salvage=true" in text.partition("?")[2].split("&")


def suggest_store_url(text: str) -> str:
    """Return the URL to write if this one, which is read as a snapshot or a data directory, is a store; or ""."""
    location, _, query = text.partition("?")
    options, other_options = _split_options(query)
    if (
        other_options
        or "until" not in options
        or location.partition("://")[0] not in SCHEMES
        or location.endswith((".db", *SEALED_SUFFIXES, *PACKED_SUFFIXES))
    ):
        return ""
    return f"{location.rstrip('/')}?latest&{query}"


def snapshot_part(text: str) -> str:
    """Return the ordinary snapshot in a valid URL; "" for a member's data."""
    recovery = parse_recovery(text)
    return recovery.base if recovery else text


def _split_options(query: str) -> tuple[dict[str, str], list[str]]:
    """Return the options of a recovery, and all others as they are written."""
    recovery_options: dict[str, str] = {}
    other_options = []
    for pair in filter(None, query.split("&")):
        key, _, value = map(unquote, pair.partition("="))
        if key != "until" and key not in _ALLOWED_VALUES:
            other_options.append(pair)
            continue
        if key in recovery_options:
            raise ValueError(f"has {key}= twice")
        if key == "until":
            value = normalize_until(value)
        elif value not in _ALLOWED_VALUES[key]:
            raise ValueError(f"has {pair}; allowed: {' or '.join(_ALLOWED_VALUES[key])}")
        recovery_options[key] = value
    return recovery_options, other_options


def normalize_until(text: str, now: datetime | None = None) -> str:
    """Return a valid ``until=``, with a time in RFC 3339. A relative time needs ``now``. Raises ValueError."""
    try:
        if _REVISION.fullmatch(text) or parse_deleted_object(text):
            return text
        return absolute_time(text, now)
    except NotATime:
        allowed = f"a revision; a time such as {TIME_EXAMPLES}; or {BEFORE_DELETE}KIND/[NAMESPACE/]NAME"
        raise ValueError(f"has until={text!r}; allowed: {allowed}") from None
    except ValueError as error:
        raise ValueError(f"has until={text!r}, which {error}") from None


def parse_deleted_object(until: str) -> ObjectName | None:
    """Return the object of ``before-delete:OBJECT``; None for another point in time. Raises ValueError."""
    if not until.startswith(BEFORE_DELETE):
        return None
    name = parse_object(until.removeprefix(BEFORE_DELETE))
    if not (name.name or name.key):
        raise ValueError(f"names a whole kind; name the object that was deleted first: {name.kind}/[NAMESPACE/]NAME")
    return name


def with_absolute_times(url: str, now: datetime | None = None, *, in_utc: bool = False) -> str:
    """Return the URL with the times of ``at=`` and ``until=`` in RFC 3339, so that they no longer move.

    A command calls this once for a typed URL. Whatever is not a valid time stays, for the URL's parser to judge.
    The other arguments are those of :func:`runbook.plan.times.parse_time`.
    """
    location, separator, query = url.partition("?")
    pairs = query.split("&")
    for index, pair in enumerate(pairs):
        key, _, value = pair.partition("=")
        if key == "until" or (key == "at" and "://" in location):
            with contextlib.suppress(ValueError):
                if (absolute := absolute_time(unquote(value), now, in_utc=in_utc)) != unquote(value):
                    pairs[index] = f"{key}={absolute}"
    return location + separator + "&".join(pairs)
