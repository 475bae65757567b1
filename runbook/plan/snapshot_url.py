"""Parse a ``spec.snapshot.from`` that names a store: which store, and which of its snapshots. No I/O here.

A URL names one snapshot (``s3://bucket/prod-eu1/NAME.db.zst.age``), or a store and a choice: ``?latest=verified`` or
``?at=2026-04-09T14:00:00Z``. Files on this machine or on a node are read through a store only if they must be unpacked,
decrypted or chosen first; a plain ``.db`` file is read directly. ``STORE?name=NAME`` reads any file through its store.
"""

import re
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from urllib.parse import unquote

from runbook.base.pasting import format_command
from runbook.base.text import duration, utc
from runbook.plan.plan import ChoiceWarning, StoreLocation
from runbook.plan.times import parse_time

_SCHEMES_DIRECTORY = Path(__file__).parents[1] / "snapshots/stores/schemes"
SCHEMES = tuple(sorted(path.stem for path in _SCHEMES_DIRECTORY.glob("[a-z]*.py")))
"""Schemes of store URLs. Each is a module in that folder."""
OBJECT_STORE_SCHEMES = tuple(scheme for scheme in SCHEMES if scheme not in ("file", "host"))
"""Stores that are not a directory on this machine or on a node of the plan."""
SEALED_SUFFIXES = (".db.zst", ".db.age", ".db.zst.age")
"""File name endings of compressed or encrypted snapshots."""
PACKED_SUFFIXES = (".gz", ".tgz", ".zst", ".zstd", ".tzst", ".xz", ".txz", ".bz2", ".tbz", ".tbz2", ".tar", ".zip")
"""Endings of other tools' packed files. They only route a URL through its store: the content tells the format."""
LATEST = "latest=verified"
_UNSIGNED = "unsigned=accept"
"""In a typed ``--snapshot``: this source needs no signature, although the plan requires one."""
CHOICES_HINT = "?latest=verified or ?at=TIME; in a restore, ?latest includes the shipped log"
_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._=+@:-]*")
UNREADABLE_SUFFIX = re.compile(r"\.(lz4|7z|age|gpg)\Z")
_LOOKS_LIKE_FILE = re.compile(r"\.|\d{4}|snapshot(?!s)", re.IGNORECASE)
"""Typical of a file name but rare in a folder name: an extension, a date, or the word "snapshot"."""


@dataclass(frozen=True)
class SnapshotReference:
    """A snapshot in a store, by ``name``, ``latest`` ("verified") or ``at`` (a time); the other two are "".

    ``store_url`` is the store's URL, as in ``runbook.plan.plan.StoreLocation``.
    """

    store_url: str
    name: str = ""
    latest: str = ""
    at: str = ""

    @property
    def moment(self) -> datetime | None:
        """The time of ``at``, with its time zone; None if not given."""
        return parse_time(self.at) if self.at else None

    def warn_if_future(self, now: datetime) -> ChoiceWarning | None:
        """Return a warning if ``at`` is in the future, as local time is when it is typed with a Z east of London."""
        if not (moment := self.moment) or moment <= now:
            return None
        time_ahead = duration((moment - now).total_seconds())
        consequence = "so it selects the newest snapshot, which may contain the accident"
        advice = f"check the time and its zone: it is now {utc(now)}"
        return ChoiceWarning("future-time", f"at={self.at} is {time_ahead} in the future, {consequence}", advice)


def store_command(verb: str, store: StoreLocation, name: str = "", plan: str = "") -> str:
    """Return a command to type about a store or one of its snapshots, with the endpoint and region that it needs."""
    url = f"{store.url}/{name}" if name else store.url
    options = {"--plan": plan, "--endpoint": store.endpoint_option, "--region": store.region}
    return format_command(t"runbook snapshot {verb} {url} {options}")


def is_store_reference(text: str) -> bool:
    """Return True if a snapshot's URL is read through a store, and False for a plain file on this machine or a node."""
    scheme, separator, rest = text.partition("://")
    if not separator or scheme not in SCHEMES:
        return False
    return (
        scheme in OBJECT_STORE_SCHEMES
        or "?" in rest
        or rest.endswith(SEALED_SUFFIXES + PACKED_SUFFIXES)
        or (scheme == "host" and rest.endswith("/"))
    )


def accepting_unsigned(source: str) -> str:
    """Return the ``--snapshot`` that takes this source without a signature."""
    return f"{source}{'&' if '?' in source else '?'}{_UNSIGNED}"


def split_off_unsigned(typed_source: str) -> tuple[str, bool]:
    """Return a typed source without the option of :func:`accepting_unsigned`, and whether it had that option."""
    location, _, query = typed_source.partition("?")
    options = query.split("&")
    if _UNSIGNED not in options:
        return typed_source, False
    others = "&".join(option for option in options if option != _UNSIGNED)
    return f"{location}?{others}" if others else location, True


def is_path_below_store(name: str) -> bool:
    """Return True for a relative path that cannot leave its store."""
    return name.isprintable() and not {"", ".", ".."} & set(name.split("/"))


def looks_like_store(text: str) -> bool:
    """Return True if a URL without options looks like a store, and not like one snapshot."""
    scheme, _, rest = text.partition("://")
    if scheme not in OBJECT_STORE_SCHEMES and rest.endswith("/snap/db"):  # the database of a data directory
        return False
    looks_like_file = "/" in rest and _LOOKS_LIKE_FILE.search(rest.rpartition("/")[2])
    return scheme in SCHEMES and bool(rest) and not looks_like_file


def parse_reference(text: str) -> SnapshotReference:
    """Parse the store and the snapshot from a URL. The store's own URL is not validated here.

    Raises:
        ValueError: the message continues a sentence after the URL.
    """
    scheme, separator, _ = text.partition("://")
    if not separator or scheme not in SCHEMES:
        raise ValueError(f"is not the URL of a store: {', '.join(f'{known_scheme}://' for known_scheme in SCHEMES)}")
    if "#" in text:
        raise ValueError("contains #")
    location, question_mark, query = text.partition("?")
    if question_mark or location.endswith("/"):
        return _parse_choice(location, query if question_mark else LATEST)
    location, _, last_segment = location.rpartition("/")
    name = unquote(last_segment) if scheme == "file" else last_segment
    if name.endswith(".json") or not _LOOKS_LIKE_FILE.search(name):
        message = f"does not name a snapshot: add a snapshot's name (….db, ….db.zst.age), {CHOICES_HINT}"
        if re.search("snap|backup|etcd|db", name, re.IGNORECASE):
            message += f"; if {name} is itself a snapshot file, download it and use the local path"
        raise ValueError(message)
    if not _NAME.fullmatch(name):
        raise ValueError("has a snapshot name with characters other than letters, digits, . _ = + @ : -")
    if location.endswith(("/", ":")):
        raise ValueError("has no bucket or directory before the snapshot's name")
    if not name.endswith(SEALED_SUFFIXES) and (packed := UNREADABLE_SUFFIX.search(name)):
        advice = "download it with the store's own tool, decrypt or unpack it, and name the resulting file"
        raise ValueError(f"names an encrypted or packed file ({packed[0]}); {advice}")
    return SnapshotReference(location, name)


def _parse_choice(location: str, query: str) -> SnapshotReference:
    """Parse the choice of a snapshot in a store."""
    options: dict[str, str] = {}
    for pair in query.split("&"):
        key, _, value = pair.partition("=")
        if key not in ("latest", "at", "name"):
            encoding_hint = "; write a ? in a file name as %3F" if location.startswith("file:") else ""
            raise ValueError(f"has the unknown option {key}; allowed: latest, at or name{encoding_hint}")
        if key in options:
            raise ValueError(f"has {key}= twice")
        options[key] = unquote(value)
    if len(options) > 1:
        raise ValueError(f"has both {' and '.join(f'{key}=' for key in options)}; use only one")
    if "name" in options and not is_path_below_store(options["name"]):
        raise ValueError("has a name= that is not the path of a file below the store")
    if query == "latest":
        raise ValueError("has ?latest, which includes the shipped log; for one snapshot, write ?latest=verified")
    if "latest" in options and options["latest"] != "verified":
        raise ValueError(f"has latest={options['latest']}; allowed: latest=verified")
    if "at" in options:
        try:
            parse_time(options["at"])
        except ValueError as error:
            raise ValueError(f"has at={options['at']}, which {error}") from None
    store_url = location.rstrip("/")
    if store_url.endswith((".db", *SEALED_SUFFIXES)):
        raise ValueError("names a snapshot and also has ?latest= or ?at=; use only one of them")
    return SnapshotReference(store_url if not store_url.endswith(":") else location, **options)
