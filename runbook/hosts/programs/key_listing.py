"""All keys of a running etcd with their revisions, as listed by one host.

Used to find out what a restore would lose (``checks.preflight.data_loss``), and to count the objects in a snapshot that
is being taken (``backup.save``).
"""

import base64
import re
import zlib
from collections.abc import Iterator

from runbook.base.shell import Script, load
from runbook.base.untrusted import parse_digits
from runbook.hosts.programs import clients
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.plan import kinds
from runbook.plan.step import Result

MAX_UNPACKED_BYTES = 128 << 20
"""Bytes: enough for a million objects, more than etcd holds."""
MAX_LINES = 2_000_000
_ESCAPE = re.compile(rb'\\(x[0-9a-f]{2}|u[0-9a-f]{4}|U000[0-9a-f]{5}|[abfnrtv"\\])')

LIST_SCRIPT = Script("lost.LIST", clients.FIND_PREFIX_SCRIPT + load(__file__, "key_listing"))
CONSTANTLY_WRITTEN_KINDS = " ".join(kinds.CONSTANTLY_WRITTEN)
"""The argument that leaves out what a cluster writes all the time."""


def parse_lines(result: Result) -> tuple[list[str], str]:
    """Return the lines of :data:`LIST_SCRIPT`, or why there are none: "" if this host's etcd does not answer."""
    header, _, body = result.out.partition("\n")
    if header == "packed":
        try:
            decompressor = zlib.decompressobj(wbits=31)
            unpacked = decompressor.decompress(base64.b64decode(body), MAX_UNPACKED_BYTES)
        except ValueError, zlib.error:
            return [], "the host's list of objects was cut off"
        if decompressor.unconsumed_tail or unpacked.count(b"\n") > MAX_LINES:
            return [], "the host's list of objects is too long"
        body = unpacked.decode(errors="replace")
    elif header.startswith("elsewhere "):
        return [], f"etcd at {header.partition(' ')[2]} should have listed the objects, but did not answer"
    elif header != "plain":
        reason = header.removeprefix("none ") if header.startswith("none ") else ""
        return [], reason
    return body.splitlines(), ""


def is_complete(listing: list[str]) -> bool:
    """Return True if the listing has reached its last page."""
    last_words = listing[-1].split() if listing else []
    return last_words[:1] == ["page"] and last_words[3:4] == ["end"]


def listed_prefix(listing: list[str]) -> str:
    """Return the prefix that was listed. The other functions put ``/registry`` in its place."""
    match listing[0].split() if listing else []:
        case ["prefix", etcd_prefix]:
            return etcd_prefix
    return ETCD_PREFIX


def listed_objects(listing: list[str]) -> Iterator[tuple[str, int, int]]:
    """Yield each object's place below ``/registry``, and the revisions of its creation and its last change."""
    return ((place, create_revision, mod_revision) for place, create_revision, mod_revision, _ in _rows(listing))


def listed_keys(listing: list[str]) -> Iterator[tuple[bytes, int, int]]:
    """Yield each object's key, and the revisions of its creation and its last change."""
    for place, create_revision, mod_revision, rest in _rows(listing):
        key = f"/registry/{place}/{rest}".encode()
        if b"\\" in key:
            key = _ESCAPE.sub(_unescape, key)
        yield key, create_revision, mod_revision


def listed_outside_keys(listing: list[str]) -> list[bytes] | None:
    """Return the first keys outside the prefix; None if etcd did not answer that."""
    keys = []
    for line in listing:
        match line.partition(' "'):
            case ["outside unknown", "", ""]:
                return None
            case ["outside", _, quoted]:
                keys.append(_ESCAPE.sub(_unescape, quoted[:-1].encode()))
    return keys


def _rows(listing: list[str]) -> Iterator[tuple[str, int, int, str]]:
    for line in listing:
        match line.split(" ", 3):
            case [place, create_revision, mod_revision, rest] if (
                place != "page" and parse_digits(create_revision) and parse_digits(mod_revision)
            ):
                yield place, int(create_revision), int(mod_revision), rest


def _unescape(match: re.Match[bytes]) -> bytes:
    """Undo one escape of Go's ``%q``, with which etcdctl prints a key."""
    text = match[0].decode("unicode_escape")
    return text.encode("latin-1") if match[0].startswith(b"\\x") else text.encode(errors="replace")
