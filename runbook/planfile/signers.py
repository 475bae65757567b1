"""The rules for ``spec.snapshot.require`` and ``signedBy``, in restore and drill plans."""

from __future__ import annotations

from collections.abc import Iterator

from runbook.model.recovery_url import snapshot_part
from runbook.model.snapshot_url import is_reference
from runbook.planfile.rules import SPEC, Complaint, View


def errors(view: View) -> Iterator[Complaint]:
    """Yield a requirement of a signature that is incomplete, or that this snapshot cannot meet."""
    require, keys = (*SPEC, "snapshot", "require"), (*SPEC, "snapshot", "signedBy")
    source = view.get((*SPEC, "snapshot", "from"))
    if view.get(require, "") and view.get(keys, []) == []:
        yield require, "found signed, but signedBy has no key; add the public key of the backup plan's spec.sign"
    if view.get(keys, []) and view.get(require, "") == "":
        yield keys, "these keys have no effect; add require: signed"
    if view.get(require, "") and isinstance(source, str) and not is_reference(snapshot_part(source)):
        yield require, "a plain file is read without its metadata; name its store in from, with ?latest= or ?at="
