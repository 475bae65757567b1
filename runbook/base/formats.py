"""The versions of the formats that runbook stores, and how to recognise what a later release has written.

A format gets the next number only if this program would misread it. A new key needs none, because readers keep the keys
that they do not know. A file that names no format has the first one.
"""

import re
from dataclasses import dataclass
from datetime import UTC, datetime

from runbook import __version__
from runbook.base.pasting import Prose
from runbook.base.text import rfc3339

KEY = "format"
"""The key that names the format in a JSON object."""
UPGRADE = Prose("upgrade runbook on this machine")
_VERSION = re.compile(r"([0-9]{1,9}(?:\.[0-9]{1,9}){1,3})[-+.a-z0-9]{0,40}")


@dataclass(frozen=True)
class Format:
    """A stored format, in the newest version that this program reads, which is also the one that it writes."""

    family: str
    number: int = 1

    def __str__(self) -> str:
        return f"{self.family}/v{self.number}"

    def describe_if_later(self, format_name: object) -> str:
        """Return words that continue "NAME is …" if ``format_name`` is a later version of this format; else ""."""
        pattern = rf"{self.family}/v([0-9]{{1,9}})(?:(?:alpha|beta)[0-9]{{1,9}})?"
        match = re.fullmatch(pattern, format_name) if isinstance(format_name, str) else None
        if not match or int(match[1]) <= self.number:
            return ""
        return f"from a later release of runbook (format {format_name}; runbook {__version__} reads {self})"


JOURNAL = Format("runbook/journal")
HOST_DIRECTORY = Format("runbook/host-directory")
HOST_LOCK = Format("runbook/lock")
SIDECAR = Format("runbook")
SIDECAR_CACHE = Format("runbook/sidecar-cache")
HOLD = Format("runbook/hold")
SEGMENT = Format("runbook/segment")
BUNDLE = Format("runbook/bundle")
DELETED_OBJECTS = Format("runbook/deleted-objects")
DELETION = Format("runbook/deletion")
REVERT = Format("runbook/revert")
FORKS = Format("runbook/forks")
EVIDENCE = Format("runbook/evidence")
FACTS = Format("runbook/facts")
EVENTS = Format("runbook/events")


def first_event() -> dict[str, str]:
    """Return the line that begins every stream of events. It has the keys of every event, which readers expect."""
    at = rfc3339(datetime.now(UTC), "microseconds")
    return {KEY: str(EVENTS), "at": at, "event": "format", "message": f"events in the format {EVENTS}"}


def parse_release(version: object) -> tuple[int, ...]:
    """Return the numbers of a version of runbook, for comparisons; () if it is not a version."""
    match = _VERSION.fullmatch(version) if isinstance(version, str) else None
    return tuple(map(int, match[1].split("."))) if match else ()


def describe_later_writer(version: object) -> str:
    """Return words that continue "NAME is …" if ``version`` is a later release than this one; else "".

    This is for a file that has a known format but unknown values. For an unknown format, see
    :meth:`Format.describe_if_later`.
    """
    is_newer = parse_release(version) > parse_release(__version__)
    return f"from a later release of runbook ({version}; this is {__version__})" if is_newer else ""
