"""``--snapshot SOURCE``: today's source for a plan that has waited in a repository."""

import os
from datetime import UTC, datetime
from pathlib import Path

from runbook.plan.chosen_source import keeping_checks, split_off_checks
from runbook.plan.file import writer
from runbook.plan.file.locations import check_snapshot_url
from runbook.plan.file.placeholders import describe_misread_source
from runbook.plan.file.sources import absolute_local_path, route_through_store
from runbook.plan.file.yaml_tree import Mapping, Scalar, parse, to_editable
from runbook.plan.recovery_url import snapshot_part, with_absolute_times
from runbook.plan.snapshot_url import OBJECT_STORE_SCHEMES, accepting_unsigned, is_store_reference, split_off_unsigned


def make_absolute(typed_source: str) -> str:
    """Return the source in a form that means the same later, and in another directory.

    Raises ValueError; its message continues a sentence after the source.
    """
    source, accepts_unsigned = split_off_unsigned(typed_source)
    source, checks = split_off_checks(source)
    source = with_absolute_times(source, datetime.now(UTC))
    path, separator, options = source.partition("?")
    is_path = bool(path) and "://" not in path and not path.startswith("file:")
    if is_path:
        absolute_path = absolute_local_path(path, Path.cwd())
        if not os.path.lexists(absolute_path) and (misreading := describe_misread_source(source)):
            raise ValueError(misreading)
        source = f"{absolute_path}{separator}{options}"
    if fault := check_snapshot_url(source):
        raise ValueError(fault)
    source = keeping_checks(source, checks)
    return accepting_unsigned(source) if accepts_unsigned else source


def set_source(tree: Mapping, typed_source: str) -> None:
    """Make it the plan's ``spec.snapshot.from``. The schema reports a plan that has no place for it."""
    spec = tree.items.get("spec")
    if not isinstance(spec, Mapping):
        return
    snapshot = spec.items.setdefault("snapshot", Mapping(spec.position))
    if not isinstance(snapshot, Mapping):
        return
    source, accepts_unsigned = split_off_unsigned(typed_source)
    source, checks = split_off_checks(source)
    required = snapshot.items.get("require")
    if isinstance(required, Scalar) and required.text:
        source = route_through_store(source, Path.cwd())  # a directory may be a copy of the store
        if accepts_unsigned or not is_store_reference(snapshot_part(source)):  # only a store has signatures
            del snapshot.items["require"]
            snapshot.items.pop("signedBy", None)
    position = snapshot.items.get("from", snapshot).position
    snapshot.items["from"] = Scalar(position, keeping_checks(source, checks), plain=False)
    if source.partition("://")[0] not in OBJECT_STORE_SCHEMES:  # the plan's store may be the very thing that is down
        snapshot.items.pop("store", None)
    if source.startswith("member://"):  # a member's data has no fixed checksum, so this is the former source's
        snapshot.items.pop("sha256", None)


def take_checks(tree: Mapping) -> tuple[str, ...]:
    """Remove ``check=`` from the plan's source, so that the rules see the source alone, and return those checks."""
    spec = tree.items.get("spec")
    snapshot = spec.items.get("snapshot") if isinstance(spec, Mapping) else None
    if not isinstance(snapshot, Mapping) or not isinstance(written := snapshot.items.get("from"), Scalar):
        return ()
    source, checks = split_off_checks(written.text)
    if checks:
        snapshot.items["from"] = Scalar(written.position, source, plain=False)
    return checks


def text_with_source(text: bytes, source: str) -> bytes:
    """Return a valid plan's text with this source. Its comments go, because they may describe the former source."""
    tree, _ = parse(text)
    set_source(tree, source)
    return writer.format_document(to_editable(tree)).encode()
