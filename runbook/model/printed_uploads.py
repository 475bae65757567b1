"""Uploads whose content is made of a host's answer; see ``Upload.printed_by``."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from hashlib import sha256

from runbook.base.untrusted import ParseError
from runbook.model.sequels import ask_one
from runbook.model.step import Command, Result, Upload


def filled(upload: Upload, ask: Callable[[Command], Result]) -> Upload | Result:
    """Return the upload with its content, or else the failure. That never quotes the output, which may have keys."""
    if upload.printed_by is None:
        return upload
    said = ask_one(ask, replace(upload.printed_by, large=True))
    if said.unknown and not upload.source_node:
        return replace(said, out="")
    what = f"{upload.source} from {upload.source_node}" if upload.source_node else upload.source
    if not said.ok:
        why = replace(said, out="").tail() or f"exit code {said.code}"
        return Result(1, err=f"cannot get {what}: {why}")
    try:
        content = (upload.through(said.out) if upload.through else said.out).encode()
    except ParseError as error:
        return Result(1, err=f"cannot write {what}: {error}")
    digest = sha256(content).hexdigest()
    source = upload.source if content else ""  # without data to receive, a host takes the source for a path
    made = replace(upload, source=source, source_node=None, printed_by=None)
    return replace(made, sha256=digest, content=content, secret=bool(content))
