"""Decode the few objects that are kept while a snapshot's content is read."""

from __future__ import annotations

import base64
from collections.abc import Iterator

from runbook.base.errors import Refused
from runbook.base.untrusted import Untrusted
from runbook.etcd_files.format.content import Content
from runbook.etcd_files.objects.decoding import decode


def kept_objects(content: Content, *kinds: str) -> Iterator[Untrusted]:
    """Yield the objects of these kinds, without those that are encrypted or damaged."""
    for value in content.kept.values():
        try:
            body = decode(base64.b64decode(value)).body
        except Refused:
            continue
        if body.get("kind") in kinds:
            yield Untrusted(body, body["kind"])
