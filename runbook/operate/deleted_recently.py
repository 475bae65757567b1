"""Save and name what else a namespace has lost lately, because the responder may miss it only after the compaction."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence

from runbook.base.errors import NextStep, NotFound, Refused
from runbook.base.text import printable, utc
from runbook.etcd_files.format.object_names import parts_of
from runbook.etcd_files.objects.index import label
from runbook.model import command_lines
from runbook.model.repairs import Undelete
from runbook.operate.deleted_source import Sources
from runbook.undelete import recent
from runbook.undelete.choice import Candidate
from runbook.undelete.deletion import Deletion
from runbook.undelete.item import some
from runbook.undelete.kept_copy import RECENT, KeptCopy
from runbook.undelete.parcel import Note

NOTE = "also-deleted"


class RecentDeletions:
    """``secret`` opens this cluster's copies. Unless ``keep`` is set, nothing is written."""

    def __init__(self, sources: Sources, secret: bytes, *, keep: bool) -> None:
        self._sources = sources
        self._secret = secret
        self._keep = keep

    def notes(self, chosen: Sequence[Candidate]) -> Iterator[Note]:
        """Yield a warning for each namespace of the chosen objects that has lost others too."""
        deletions = [candidate.deletion for candidate in chosen]
        for namespace in sorted({_namespace(candidate.keys[0]) for candidate in chosen} - {""}):
            try:
                lost = self._sources.recent(namespace, deletions)
            except Refused as error:
                saw = f"other deletions in the namespace {namespace} are unknown, and not saved: {error.message}"
                yield Note(NOTE, saw, "if the accident took more, name those objects at once")
                continue
            if lost:
                others = [root for root in lost.roots if not any(root in taken.objects for taken in deletions)]
                yield self._note(namespace, lost, others, self._saved(lost))

    def suggest(self, error: NotFound, entry: Undelete) -> None:
        """Complete the error for a namespace that was not deleted, if objects in it were."""
        namespace = recent.namespace_in(entry.target)
        if not (namespace and self._sources.reader.current(f"/api/v1/namespaces/{namespace}")):
            return
        with contextlib.suppress(Refused):
            if lost := self._sources.recent(namespace, ()):
                copy = self._saved(lost)
            else:
                copy, lost = next(self._kept(recent.target(namespace)), (None, None))
            if lost:
                note = self._note(namespace, lost, lost.roots, copy)
                names = printable(some(note.names, 20))
                error.message = f"the namespace {namespace} exists, but these were deleted in it: {names}"
                error.message += f"; {_safety(copy)}"
                error.instead = NextStep(note.command, "brings them all back")

    def _note(self, namespace: str, lost: Deletion, others: Sequence[bytes], copy: KeptCopy | None) -> Note:
        names = sorted(map(label, others))
        saw = f"the namespace {namespace} has lost these too, and this run does not bring them back: {some(names, 20)}"
        do = f"{_safety(copy)}; if they went in the same accident, bring all back"
        if copy:
            command = command_lines.undelete(self._sources.plan, [lost.about.target], str(copy.path))
            return Note(NOTE, saw, do, names, [str(copy.path)], command)
        command = command_lines.undelete(self._sources.plan, sorted(map(label, lost.roots)))
        return Note(NOTE, saw, do, names, command=command)

    def _saved(self, lost: Deletion) -> KeptCopy | None:
        """Return the copy that has these objects, which may be an earlier command's; None if there can be none."""
        for copy, kept in self._kept(lost.about.target):
            if _states(lost) <= _states(kept):
                return copy
        if not (self._keep and self._secret):
            return None
        plan = self._sources.plan
        copy = KeptCopy.called(f"{plan.name}-{lost.id}{RECENT}")
        try:
            with copy.recording() as record:
                copy.write(lost.dumped(), self._secret)
                record.plan = str(plan.file.absolute())
                record.owed = None
        except OSError as error:
            print(f"warning: cannot write {copy.path}: {error.strerror}", file=self._sources.stream)
            return None
        return copy

    def _kept(self, target: str) -> Iterator[tuple[KeptCopy, Deletion]]:
        """Yield this cluster's copies of a namespace's recent deletions, the newest first."""
        copies = [copy for copy in KeptCopy.every() if copy.path.stem.endswith(RECENT)]
        for copy in sorted(copies, key=lambda copy: copy.saved, reverse=True):
            with contextlib.suppress(Refused):  # a later release's copy has its own warning
                kept = copy.opened(self._secret)
                if kept and kept.about.target == target:
                    yield copy, kept


def _namespace(key: bytes) -> str:
    kind, namespace, name = parts_of(key)
    return name if kind == "namespaces" else namespace


def _states(deletion: Deletion) -> set[tuple[bytes, str, int]]:
    return {(key, deletion.objects[key].uid, deletion.objects[key].revision) for key in deletion.roots}


def _safety(copy: KeptCopy | None) -> str:
    if copy:
        return f"they are saved, encrypted, until {utc(copy.expires)}"
    return "they are not saved, and etcd forgets them at its next compaction"
