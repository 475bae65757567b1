"""Journals as text, line by line: as an engine writes them, or as somebody else would with a key of their own."""

import json
from collections.abc import Mapping
from typing import Any

from runbook.engine.runs.journal import FIRST_PREV, line_sha256
from runbook.engine.runs.signing import PUBLIC_KEY_FIELD, SigningKey

AT = "2026-04-09T14:00:00Z"


def make_key(number: int = 1) -> SigningKey:
    """A key, always the same for one number."""
    return SigningKey(number.to_bytes(32, "big"))


def append_chained(key: SigningKey, *lines: Mapping[str, Any], after: bytes = b"") -> bytes:
    """These lines behind a journal's, with chain, sums and signatures; a value of ``...`` leaves its key out."""
    pieces = after.splitlines()
    prev, raw = (line_sha256(pieces[-1]) if pieces else FIRST_PREV), after
    for seq, line in enumerate(lines, start=len(pieces) + 1):
        first = {PUBLIC_KEY_FIELD: key.public_key} if seq == 1 or line.get("event") == "adopted" else {}
        whole = {"seq": seq, "at": AT, "epoch": 1, **first, **line, "prev": prev}
        piece = key.sign_line({name: value for name, value in whole.items() if value is not ...})
        prev, raw = line_sha256(piece), raw + piece + b"\n"
    return raw


def with_changed_line(raw: bytes, at: int, **fields: Any) -> bytes:
    """The journal with other fields in one line, counted from 0, and its sum and signature as they were."""
    pieces = raw.splitlines(keepends=True)
    line = json.loads(pieces[at]) | fields
    pieces[at] = json.dumps(line, separators=(",", ":")).encode() + b"\n"
    return b"".join(pieces)
