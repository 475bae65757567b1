"""Parse a ``spec.snapshot.from`` that needs a write-ahead log: a member's own data, or a point in time. No I/O."""

from __future__ import annotations

import contextlib
import re
from datetime import datetime
from urllib.parse import unquote

from runbook.model.object_name import ObjectName, parse_object
from runbook.model.plan import Recovery
from runbook.model.snapshot_url import LATEST, PACKED, SCHEMES, SEALED, is_store
from runbook.model.times import EXAMPLES, NotATime, fixed_time

FRESHEST = "freshest"
BEFORE_DELETE = "before-delete:"
_ALLOWED = {
    "uncertain": ("keep", "drop"),
    "force": ("true", "false"),
    "salvage": ("true", "false"),
    "unprotected": ("refuse", "accept"),
}


def parse_recovery(text: str) -> Recovery | None:
    """Return None for an ordinary snapshot. Raises ValueError; its message continues a sentence after the URL."""
    place, _, query = text.partition("?")
    own, others = _options(query)
    member = place.removeprefix("member://") if place.startswith("member://") else None
    copied = place.startswith("file:///") and place.endswith("/") and not others
    how = (own.get("until", ""), own.get("uncertain") == "drop", own.get("force") == "true")
    salvage = own.get("salvage") == "true"
    if "salvage" in own and member is None and not copied:
        raise ValueError("has salvage=, which is only for member://NODE or file:///DATA-DIRECTORY/")
    if "unprotected" in own and not salvage:
        raise ValueError("has unprotected=, which is only for salvage=true")
    accepts = own.get("unprotected") == "accept"
    if salvage and (other := next((name for name in ("until", "uncertain") if name in own), "")):
        raise ValueError(f"has salvage=true and {other}=, but a salvage has only the last state that can be read")
    if member is not None:
        directory = _member_dir(others)
        if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]*", member):
            raise ValueError(f"does not name a member; write member://{FRESHEST} or member://NODE")
        # The cluster that runs does not serve data that was set aside, so its quorum does not matter.
        return Recovery(
            member,
            "",
            "",
            *how[:2],
            force=how[2] or bool(directory),
            member_dir=directory,
            salvage=salvage,
            accepts_unprotected=accepts,
        )
    if copied:
        return Recovery(
            "", unquote(place.removeprefix("file://")), "", *how, salvage=salvage, accepts_unprotected=accepts
        )
    if own and "until" not in own:
        raise ValueError(f"has {next(iter(own))}=, which is only for member:// or together with until=")
    choice = others[1] if own and len(others) == 2 and others[1].startswith("name=") else ""
    latest = others in (["latest"], ["latest", choice]) and place.startswith(tuple(f"{one}://" for one in SCHEMES))
    if latest or (own and not others and is_store(place)):
        return Recovery("", "", f"{place}?{choice or LATEST}", *how, from_store=True)
    return Recovery("", "", f"{place}?{'&'.join(others)}" if others else place, *how) if own else None


def _member_dir(options: list[str]) -> str:
    """Return the value of ``dir=``, or "". Raises ValueError for any other option."""
    if unknown := [option for option in options if not option.startswith("dir=")]:
        raise ValueError(f"has the unknown option {unknown[0]}; allowed: until, uncertain, force, dir, salvage")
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
    place, _, query = text.partition("?")
    copied = place.startswith("file:///") and place.endswith("/") and not query
    return (
        place.startswith("member://")
        or copied
        or query == "latest"
        or any(pair.startswith(("until=", "salvage=")) for pair in query.split("&"))
    )


def is_salvage(text: str) -> bool:
    """Return True if a source, valid or not, asks for a salvage."""
    return "salvage=true" in text.partition("?")[2].split("&")


def as_a_store(text: str) -> str:
    """Return the URL to write if this one, which is read as a snapshot or a data directory, is a store; or ""."""
    place, _, query = text.partition("?")
    own, others = _options(query)
    if (
        others
        or "until" not in own
        or place.partition("://")[0] not in SCHEMES
        or place.endswith((".db", *SEALED, *PACKED))
    ):
        return ""
    return f"{place.rstrip('/')}?latest&{query}"


def snapshot_part(text: str) -> str:
    """Return the ordinary snapshot in a valid URL; "" for a member's data."""
    recovery = parse_recovery(text)
    return recovery.base if recovery else text


def _options(query: str) -> tuple[dict[str, str], list[str]]:
    """Return the options of a recovery, and all others as they are written."""
    own: dict[str, str] = {}
    others = []
    for pair in filter(None, query.split("&")):
        key, _, value = map(unquote, pair.partition("="))
        if key != "until" and key not in _ALLOWED:
            others.append(pair)
            continue
        if key in own:
            raise ValueError(f"has {key}= twice")
        if key == "until":
            value = fixed_until(value)
        elif value not in _ALLOWED[key]:
            raise ValueError(f"has {pair}; allowed: {' or '.join(_ALLOWED[key])}")
        own[key] = value
    return own, others


def fixed_until(text: str, now: datetime | None = None) -> str:
    """Return a valid ``until=``, with a time in RFC 3339. A relative time needs ``now``. Raises ValueError."""
    try:
        return text if re.fullmatch(r"[1-9][0-9]{0,18}", text) or deleted_object(text) else fixed_time(text, now)
    except NotATime:
        allowed = f"a revision; a time such as {EXAMPLES}; or {BEFORE_DELETE}KIND/[NAMESPACE/]NAME"
        raise ValueError(f"has until={text!r}; allowed: {allowed}") from None
    except ValueError as error:
        raise ValueError(f"has until={text!r}, which {error}") from None


def deleted_object(until: str) -> ObjectName | None:
    """Return the object of ``before-delete:OBJECT``; None for another point in time. Raises ValueError."""
    if not until.startswith(BEFORE_DELETE):
        return None
    name = parse_object(until.removeprefix(BEFORE_DELETE))
    if not (name.name or name.key):
        raise ValueError(f"names a whole kind; name the object that was deleted first: {name.kind}/[NAMESPACE/]NAME")
    return name


def with_fixed_times(url: str, now: datetime | None = None, *, in_utc: bool = False) -> str:
    """Return the URL with the times of ``at=`` and ``until=`` in RFC 3339, so that they no longer move.

    A command calls this once for a typed URL. Whatever is not a valid time stays, for the URL's parser to judge.
    The other arguments are those of :func:`runbook.model.times.parse_time`.
    """
    place, mark, query = url.partition("?")
    pairs = query.split("&")
    for number, pair in enumerate(pairs):
        key, _, value = pair.partition("=")
        if key == "until" or (key == "at" and "://" in place):
            with contextlib.suppress(ValueError):
                if (fixed := fixed_time(unquote(value), now, in_utc=in_utc)) != unquote(value):
                    pairs[number] = f"{key}={fixed}"
    return place + mark + "&".join(pairs)
