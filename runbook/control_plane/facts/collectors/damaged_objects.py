"""Find the stored values that keep an API server from listing a kind. The API server's error names no key."""

import base64
import json
import re
from dataclasses import replace

from runbook.base.errors import Refused
from runbook.base.text import printable
from runbook.base.untrusted import ParseError
from runbook.control_plane.facts.causes.client import KIND_UNREADABLE
from runbook.control_plane.facts.collecting import Collecting, Collector, Cost, Visit
from runbook.control_plane.facts.error_quotes import error_of
from runbook.control_plane.facts.requests import PATIENT_TIMEOUT, etcdctl
from runbook.plan.object_name import ObjectName
from runbook.snapshots.etcd_files.format.content import place_of_kind
from runbook.snapshots.etcd_files.objects.decoding import decode, has_unknown_kind

_RESOURCE = re.compile(r"cacher \(([a-z0-9]+)(?:\.([a-z0-9.-]+))?\)")
_ENCRYPTED = b"k8s:enc:"
_PAGE_KEYS = 200
_MAX_PAGES = 100
_MAX_DAMAGED = 10
"""The search ends after so many keys. With more, a restore is the remedy."""


def _list_prefixes(visit: Visit) -> list[str]:
    """Return the prefix in etcd of each kind that an API server cannot list, unless a webhook is to blame."""
    prefixes = set()
    for error in (error for host in visit.known.hosts for error in host.logged or ()):
        match = _RESOURCE.search(error.line)
        if match and re.search(KIND_UNREADABLE.pattern, error.line) and "conversion webhook" not in error.line:
            kind = ObjectName(match[1], match[2] or "").built_in_kind or f"{match[1]}.{match[2]}"
            prefixes.add(f"/registry/{place_of_kind(kind)}/")
    return sorted(prefixes)


def _is_needed(visit: Visit) -> bool:
    serving = (host.name for host in visit.known.hosts if host.member and host.member.has_leader)
    return next(serving, "") == visit.target.name and bool(_list_prefixes(visit))


def _collect(visit: Visit) -> Collecting[tuple[str, ...]]:
    damaged: list[str] = []
    for prefix in _list_prefixes(visit):
        damaged += yield from _search_prefix(visit, prefix)
    return tuple(damaged[:_MAX_DAMAGED])


def _search_prefix(visit: Visit, prefix: str) -> Collecting[list[str]]:
    """Return the damaged keys with this prefix. Raises ParseError."""
    damaged: list[str] = []
    start = prefix
    end = f"{prefix.removesuffix('/')}0"
    for _ in range(_MAX_PAGES):
        question = etcdctl(visit.target, "get", start, end, f"--limit={_PAGE_KEYS}", timeout=PATIENT_TIMEOUT)
        answer = (yield {"page": replace(question, large_output=True, secret_output=True)})["page"]
        if not answer.ok:
            raise ParseError(error_of(replace(answer, out="")))
        values, has_more = _parse_page(answer.out)
        damaged += [printable(key) for key, value in values.items() if _is_damaged(value)]
        if not (has_more and values) or len(damaged) >= _MAX_DAMAGED:
            return damaged
        start = f"{next(reversed(values))} "
    if not damaged:
        raise ParseError(f"only the first {_MAX_PAGES * _PAGE_KEYS} keys of {prefix} were read")
    return damaged


def _parse_page(text: str) -> tuple[dict[str, bytes], bool]:
    """Return the values by their keys, and whether more follow. Raises ParseError, which quotes no value."""
    try:
        page = json.loads(text)
        values = {
            base64.b64decode(pair["key"]).decode(errors="replace"): base64.b64decode(pair.get("value", ""))
            for pair in page.get("kvs") or ()
        }
        return values, bool(page.get("more"))
    except ValueError, LookupError, TypeError, AttributeError:
        raise ParseError("etcdctl's list of keys is cut off, or is not JSON") from None


def _is_damaged(value: bytes) -> bool:
    if value.startswith(_ENCRYPTED) or has_unknown_kind(value):
        return False
    try:
        decode(value)
    except Refused:
        return True
    return False


DAMAGED_KEYS = Collector("damaged_keys", "the objects that cannot be listed", Cost.EXPENSIVE, _collect, _is_needed)
