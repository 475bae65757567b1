"""Save and name what else a namespace has lost lately, because the responder may miss it only after the compaction."""

import contextlib
from collections.abc import Iterator, Sequence

from runbook.base.errors import FinalRefusal, NextStep, NotFound, Refused
from runbook.base.text import list_briefly, printable, utc
from runbook.plan import command_lines
from runbook.plan.repairs import Undelete
from runbook.revert.deletions import recent
from runbook.revert.deletions.deletion import Deletion
from runbook.revert.parcel.parcel import ParcelNote
from runbook.revert.preparation.deletion_sources import DeletionSources
from runbook.revert.saved.choice import DeletionCandidate
from runbook.revert.saved.kept_copy import RECENT_SUFFIX, KeptCopy
from runbook.snapshots.etcd_files.format.object_names import parts_of
from runbook.snapshots.etcd_files.objects.index import label

NOTE_ID = "also-deleted"


class NamespaceExists(FinalRefusal):
    """A namespace was not deleted, but objects in it were. ``copy`` has those objects, if they could be saved."""

    copy: KeptCopy | None = None


class RecentDeletions:
    """Finds and saves what the namespaces of a command have lost."""

    def __init__(self, sources: DeletionSources) -> None:
        self._sources = sources
        self._secret = sources.secret

    def save_and_describe(self, chosen: Sequence[DeletionCandidate]) -> Iterator[ParcelNote]:
        """Yield a warning for each namespace of the chosen objects that has lost others too."""
        deletions = [candidate.deletion for candidate in chosen]
        for namespace in sorted({_namespace_of_key(candidate.keys[0]) for candidate in chosen} - {""}):
            try:
                recent_deletion = self._sources.find_recent_deletions(namespace, deletions)
            except Refused as error:
                problem = f"other deletions in the namespace {namespace} are unknown, and not saved: {error.message}"
                yield ParcelNote(NOTE_ID, problem, "if more objects were deleted by mistake, name them now")
                continue
            if recent_deletion:
                other_keys = [
                    root
                    for root in recent_deletion.roots
                    if not any(root in deletion.objects for deletion in deletions)
                ]
                yield self._build_note(namespace, recent_deletion, other_keys, self._ensure_saved(recent_deletion))

    def find_in_namespace(self, entry: Undelete) -> tuple[KeptCopy | None, Deletion] | None:
        """Return the recent deletions with their copy, if the entry is a namespace that exists and has any."""
        namespace = recent.namespace_in(entry.target)
        if not (namespace and self._sources.reader.current(f"/api/v1/namespaces/{namespace}")):
            return None
        try:
            recent_deletion = self._sources.find_recent_deletions(namespace, ())
        except Refused:
            return None
        if recent_deletion:
            return self._ensure_saved(recent_deletion), recent_deletion
        return next(self._saved_copies(recent.target(namespace)), None)

    def explain(self, error: Refused, entry: Undelete) -> Refused:
        """Return the error; or a better one if the entry is a namespace that exists, and has lost objects."""
        found = self.find_in_namespace(entry) if isinstance(error, NotFound) and not entry.source else None
        if not found:
            return error
        copy, recent_deletion = found
        namespace = recent.namespace_in(entry.target)
        note = self._build_note(namespace, recent_deletion, recent_deletion.roots, copy)
        names = printable(list_briefly(note.names, 50))
        refusal = NamespaceExists(
            f"the namespace {namespace} exists, but these were deleted in it: {names}",
            reference=error.reference,
            meaning=f"somebody may have deleted them on purpose; {_describe_retention(copy)}",
            next=(NextStep(note.command, "brings them all back"),),
        )
        refusal.copy = copy
        return refusal

    def _build_note(
        self, namespace: str, recent_deletion: Deletion, other_keys: Sequence[bytes], copy: KeptCopy | None
    ) -> ParcelNote:
        names = sorted(map(label, other_keys))
        problem = (
            f"these objects in the namespace {namespace} were deleted too, and this run does not bring them back: "
            f"{list_briefly(names, 20)}"
        )
        remedy = f"{_describe_retention(copy)}; if they were deleted by the same mistake, bring them all back"
        if copy:
            command = command_lines.undelete_command(
                self._sources.plan, [recent_deletion.metadata.target], str(copy.path)
            )
            return ParcelNote(NOTE_ID, problem, remedy, names, [str(copy.path)], command)
        command = command_lines.undelete_command(self._sources.plan, sorted(map(label, recent_deletion.roots)))
        return ParcelNote(NOTE_ID, problem, remedy, names, command=command)

    def _ensure_saved(self, recent_deletion: Deletion) -> KeptCopy | None:
        """Return the copy that has these objects, which may be an earlier command's; None if there can be none."""
        for copy, saved in self._saved_copies(recent_deletion.metadata.target):
            if _object_versions(recent_deletion) <= _object_versions(saved):
                return copy
        if not (self._sources.saves_copies and self._secret):
            return None
        plan = self._sources.plan
        copy = KeptCopy.with_name(f"{plan.name}-{recent_deletion.id}{RECENT_SUFFIX}")
        try:
            with copy.recording() as record:
                copy.write(recent_deletion.to_stored(), self._secret)
                record.plan = str(plan.file.absolute())
                record.owed = None
        except OSError as error:
            print(f"warning: cannot write {copy.path}: {error.strerror}", file=self._sources.stream)
            return None
        return copy

    def _saved_copies(self, target: str) -> Iterator[tuple[KeptCopy, Deletion]]:
        """Yield this cluster's copies of a namespace's recent deletions, the newest first."""
        copies = [copy for copy in KeptCopy.list_all() if copy.path.stem.endswith(RECENT_SUFFIX)]
        for copy in sorted(copies, key=lambda copy: copy.saved_at, reverse=True):
            with contextlib.suppress(Refused):  # a later release's copy has its own warning
                saved = copy.open_deletion(self._secret)
                if saved and saved.metadata.target == target:
                    yield copy, saved


def _namespace_of_key(key: bytes) -> str:
    kind, namespace, name = parts_of(key)
    return name if kind == "namespaces" else namespace


def _object_versions(deletion: Deletion) -> set[tuple[bytes, str, int]]:
    return {(key, deletion.objects[key].uid, deletion.objects[key].revision) for key in deletion.roots}


def _describe_retention(copy: KeptCopy | None) -> str:
    if copy:
        return f"they are saved, encrypted, until {utc(copy.expires_at)}"
    return "they are not saved, and etcd forgets them at its next compaction"
