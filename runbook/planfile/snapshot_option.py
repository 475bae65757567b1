"""``--snapshot SOURCE``: today's source for a plan that has waited in a repository."""

from __future__ import annotations

import os
from datetime import UTC, datetime
from pathlib import Path

from runbook.model.recovery_url import with_fixed_times
from runbook.model.snapshot_url import OBJECTS
from runbook.planfile import writer
from runbook.planfile.locations import snapshot_url
from runbook.planfile.placeholders import misread
from runbook.planfile.sources import local
from runbook.planfile.yaml_tree import Mapping, Scalar, as_text, parse


def fixed(typed: str) -> str:
    """Return the source in a form that means the same later, and in another directory.

    Raises ValueError; its message continues a sentence after the source.
    """
    source = with_fixed_times(typed, datetime.now(UTC))
    path, mark, options = source.partition("?")
    is_path = bool(path) and "://" not in path and not path.startswith("file:")
    if is_path:
        if not os.path.lexists(local(path, Path.cwd())) and (looks := misread(source)):
            raise ValueError(looks)
        source = f"{local(path, Path.cwd())}{mark}{options}"
    if fault := snapshot_url(source):
        raise ValueError(fault)
    return source


def put(tree: Mapping, source: str) -> None:
    """Make it the plan's ``spec.snapshot.from``. The schema reports a plan that has no place for it."""
    spec = tree.items.get("spec")
    if not isinstance(spec, Mapping):
        return
    snapshot = spec.items.setdefault("snapshot", Mapping(spec.at))
    if not isinstance(snapshot, Mapping):
        return
    snapshot.items["from"] = Scalar(snapshot.items.get("from", snapshot).at, source, plain=False)
    if source.partition("://")[0] not in OBJECTS:  # the plan's store may be the very thing that is down
        snapshot.items.pop("store", None)


def text_with(text: bytes, source: str) -> bytes:
    """Return a valid plan's text with this source. Its comments go, because they may describe the former source."""
    tree, _ = parse(text)
    put(tree, source)
    return writer.document(as_text(tree)).encode()
