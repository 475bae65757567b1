"""All keys of a running etcd with their revisions, as listed by one host.

Used to find out what a restore would lose (``checks.preflight.data_loss``), and to count the objects in a snapshot that
is being taken (``backup.save``).
"""

from __future__ import annotations

import base64
import re
import zlib
from collections.abc import Iterator

from runbook.base.shell import Script, load
from runbook.base.untrusted import whole
from runbook.cluster import clients
from runbook.cluster.host_config import ETCD_PREFIX
from runbook.model import kinds
from runbook.model.step import Result

UNPACKED = 128 << 20
"""Bytes: enough for a million objects, more than etcd holds."""
MOST_LINES = 2_000_000
_ESCAPE = re.compile(rb'\\(x[0-9a-f]{2}|u[0-9a-f]{4}|U000[0-9a-f]{5}|[abfnrtv"\\])')

LIST = Script("lost.LIST", clients.FIND_PREFIX + load(__file__, "key_listing"))
RESTLESS = " ".join(kinds.CONSTANTLY_WRITTEN)
"""The argument that leaves out what a cluster writes all the time."""


def lines(result: Result) -> tuple[list[str], str]:
    """Return the lines that :data:`LIST` printed, or why there are none: "" if this host's etcd does not answer."""
    how, _, body = result.out.partition("\n")
    if how == "packed":
        try:
            packed = zlib.decompressobj(wbits=31)
            unpacked = packed.decompress(base64.b64decode(body), UNPACKED)
        except (ValueError, zlib.error):
            return [], "the host's list of objects was cut off"
        if packed.unconsumed_tail or unpacked.count(b"\n") > MOST_LINES:
            return [], "the host's list of objects is too long"
        body = unpacked.decode(errors="replace")
    elif how.startswith("elsewhere "):
        return [], f"etcd at {how.partition(' ')[2]} should have listed the objects, but did not answer"
    elif how != "plain":
        reason = how.removeprefix("none ") if how.startswith("none ") else ""
        return [], reason
    return body.splitlines(), ""


def is_whole(listed: list[str]) -> bool:
    """Return True if the listing has reached its last page."""
    ended = listed[-1].split() if listed else []
    return ended[:1] == ["page"] and ended[3:4] == ["end"]


def prefix(listed: list[str]) -> str:
    """Return the prefix that was listed. The other functions put ``/registry`` in its place."""
    match listed[0].split() if listed else []:
        case ["prefix", own]:
            return own
    return ETCD_PREFIX


def objects(listed: list[str]) -> Iterator[tuple[str, int, int]]:
    """Yield each object's place below ``/registry``, and the revisions of its creation and its last change."""
    return ((place, create, mod) for place, create, mod, _ in _rows(listed))


def keys(listed: list[str]) -> Iterator[tuple[bytes, int, int]]:
    """Yield each object's key, and the revisions of its creation and its last change."""
    for place, create, mod, rest in _rows(listed):
        key = f"/registry/{place}/{rest}".encode()
        if b"\\" in key:
            key = _ESCAPE.sub(_unescaped, key)
        yield key, create, mod


def _rows(listed: list[str]) -> Iterator[tuple[str, int, int, str]]:
    for line in listed:
        match line.split(" ", 3):
            case [place, create, mod, rest] if place != "page" and whole(create) and whole(mod):
                yield place, int(create), int(mod), rest


def _unescaped(found: re.Match[bytes]) -> bytes:
    """Undo one escape of Go's ``%q``, with which etcdctl prints a key."""
    text = found[0].decode("unicode_escape")
    return text.encode("latin-1") if found[0].startswith(b"\\x") else text.encode(errors="replace")
