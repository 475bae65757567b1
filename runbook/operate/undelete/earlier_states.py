"""Read the states that a revert compares, and save its parcel, because etcd's next compaction drops those states."""

from __future__ import annotations

import contextlib
import hashlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime

from runbook.base.errors import NextStep, NoSuchState, Refused, UsageError
from runbook.base.state_directory import DELETIONS_DAYS
from runbook.base.text import listed, utc
from runbook.cluster.host_config import ETCD_PREFIX
from runbook.cluster.identity import KUBE_SYSTEM
from runbook.etcd_files.objects.index import Index, WantedKeys
from runbook.etcd_files.objects.lookup import resolve_names
from runbook.members.recovery.rebuild import refusing_damage
from runbook.model.object_name import ObjectName, parse_object
from runbook.model.recovery_url import MEMBERS_URL, parse_recovery, with_until
from runbook.model.repairs import Revert
from runbook.model.times import parse_time
from runbook.operate.undelete.deletion_sources import OWN_HISTORY, DeletionSources
from runbook.undelete import cluster_objects, note_ids, parcel, revert_packing, selection
from runbook.undelete.deletion_advice import describe_new_objects
from runbook.undelete.history import DeletionHistory
from runbook.undelete.kept_copy import REVERT_SUFFIX, KeptCopy
from runbook.undelete.parcel import ParcelNote
from runbook.undelete.reversal import Reversal, ReversalFinder, States


@dataclass(frozen=True)
class _State:
    history: DeletionHistory
    index: Index
    source: str


def find_saved_copies(plan_name: str, entries: Sequence[Revert]) -> list[KeptCopy]:
    """Return what earlier commands have saved for the same objects and moments."""
    return KeptCopy.list_reverts(_name_copy(plan_name, entries))


def _name_copy(plan_name: str, entries: Sequence[Revert]) -> str:
    selected = sorted((entry.target, entry.source, entry.through, entry.restored) for entry in entries)
    return f"{plan_name}-{hashlib.sha256(repr(selected).encode()).hexdigest()[:8]}"


class RevertReader:
    """``secret`` opens this cluster's copies. Unless ``save_copies`` is set, nothing is written."""

    def __init__(self, sources: DeletionSources, secret: bytes, *, save_copies: bool) -> None:
        self._sources = sources
        self._secret = secret
        self._save_copies = save_copies
        self._entries = cluster_objects.revert_entries(sources.plan)
        self._entry = self._entries[0]
        """All entries have the same sources and moments."""

    def build_parcel(self, approved_copies: Mapping[str, KeptCopy] | None) -> bytes:
        """Return the parcel. Raises Refused and UsageError.

        A run that is resumed has ``approved_copies``. It never compares again, because that could select a change
        which was made after the question.
        """
        if approved_copies is not None:
            return self._read_copy(approved_copies.get(self._entry.target))
        if named_copy := KeptCopy.from_source(self._entry.source):
            packed = self._read_copy(named_copy)
            saw = f"the objects were selected by an earlier command, at {utc(named_copy.saved_at)}"
            do = "an object that has changed since then is left alone"
            return parcel.with_notes(packed, [ParcelNote("kept", saw, do)])
        is_partial = cluster_objects.is_partial(self._sources.plan)
        read = self._sources.reader.object
        with refusing_damage():
            states, notes = self._open_states()
            reversal = ReversalFinder(states, read, partial=is_partial).find(self._resolve_names(states))
            self._require_selection(reversal, states)
            packed = revert_packing.build_parcel(reversal, states, read, self._sources.keys, partial=is_partial)
        return self._save(packed, notes)

    def _open_states(self) -> tuple[States, list[ParcelNote]]:
        entry = self._entry
        own_history = self._sources.open_history(MEMBERS_URL, entry)
        now = _State(own_history, own_history.index(0), OWN_HISTORY)
        wanted = self._open_state(entry.source, own_history)
        description = f"revision {wanted.index.revision}, from {wanted.source}"
        expected = now
        unwanted = None
        if entry.restored:
            expected = self._open_state(entry.restored, own_history)
            if entry.through:
                unwanted = self._open_end_of_mistake(wanted)
                description += f"; only what changed after revision {unwanted.index.revision}"
        elif entry.through:
            expected = self._open_end_of_mistake(now)
            self._require_order(wanted.index.revision, expected.index.revision)
            description += f"; only what changed up to revision {expected.index.revision}"
        used = [state for state in (wanted, expected, unwanted) if state and state.history is not own_history]
        for state in used:
            self._require_same_cluster(state, now)
        notes = [ParcelNote(note_ids.SOURCE, f"the objects as of {description}", names=[entry.target])]
        notes += [ParcelNote(**note) for state in used for note in self._sources.notes_for(state.history)]
        if entry.restored and not entry.through:
            saw = "if the restore has undone a mistake, the replaced data still has it, so it comes back as well"
            do = "if the mistake concerned these objects, decline, and add --through with the end of the mistake"
            notes.append(ParcelNote(note_ids.MISTAKE_RETURNS, saw, do))
        if entry.through and not entry.restored and "until=" not in entry.source:
            saw = "the selection begins at the backup, so it also has all changes between the backup and the mistake"
            do = "to select only the mistake, decline, and add --to with a moment just before the mistake"
            notes.append(ParcelNote("begins-at-backup", saw, do))
        states = States(
            wanted.index,
            expected.index,
            now.index,
            unwanted.index if unwanted else None,
            has_job_ended=lambda key: any(state.history.has_job_ended(key) for state in (now, expected)),
            is_after_restore=bool(entry.restored),
        )
        return states, list({note.saw: note for note in notes}.values())

    def _open_state(self, source: str, own_history: DeletionHistory, *, rounds_up: bool = False) -> _State:
        """Return the data of a source. A moment of etcd's own history needs no second copy of the members' data."""
        try:
            recovery = parse_recovery(source)
            if recovery and recovery.until and source == with_until(MEMBERS_URL, recovery.until):
                revision = own_history.revision_at(recovery.until, rounds_up=rounds_up)
                return _State(own_history, own_history.index(revision), OWN_HISTORY)
            history = self._sources.open_history(source, self._entry, rounds_up=rounds_up)
            return _State(history, history.index(0), source)
        except Refused as error:
            name = OWN_HISTORY if source.startswith(f"{MEMBERS_URL}?until=") else source.partition("?")[0]
            raise NoSuchState(f"{name}: {error.message}", reference=error.reference) from error

    def _open_end_of_mistake(self, later: _State) -> _State:
        """Return the state at ``through``: from the history of later data, or else from the entry's source."""
        through = self._entry.through
        with contextlib.suppress(Refused):
            return replace(later, index=later.history.index(later.history.revision_at(through, rounds_up=True)))
        if later.source == OWN_HISTORY and not through.isdecimal():
            moment = parse_time(through)
            is_past = moment <= datetime.now(UTC)
            if is_past and 0 < later.history.last_renewal() <= moment.timestamp():
                return later  # no Lease has been renewed since
        return self._open_state(with_until(self._entry.source, through), later.history, rounds_up=True)

    def _require_order(self, first: int, last: int) -> None:
        if last < first:
            raise UsageError(
                f"the end of the mistake, {self._entry.through} (revision {last}), is before the state to go back to "
                f"(revision {first})",
                reference="revert-moments",
                facts="nothing was changed",
                meaning="--to (in a plan, `from:`) is a moment before the mistake, and --through is a moment after it",
            )

    def _require_same_cluster(self, state: _State, now: _State) -> None:
        key = f"{ETCD_PREFIX}{KUBE_SYSTEM}".encode()
        uid, own_uid = (
            selection.read_or_empty(self._sources.reader.object, side.index, key)["metadata"].get("uid")
            for side in (state, now)
        )
        if uid and own_uid and uid != own_uid:
            message = f"{state.source} belongs to another cluster: its kube-system has the UID {uid}, and not {own_uid}"
            raise Refused(message, reference="revert-other-cluster")

    def _resolve_names(self, states: States) -> Sequence[ObjectName]:
        """Return the entries' names, with the short names of custom resources spelt out. Raises NotFound."""
        wanted = WantedKeys(tuple(parse_object(entry.target) for entry in self._entries))
        if all(name.key.endswith("/") for name in wanted.names):
            return wanted.names
        return resolve_names([index.with_wanted(wanted) for index in (states.wanted, states.expected)])[0].wanted.names

    def _require_selection(self, reversal: Reversal, states: States) -> None:
        if not reversal.is_empty:
            return
        targets = listed(entry.target for entry in self._entries if not entry.selects_everything)
        message = (
            f"there is nothing to revert{f' in {targets}' if targets else ''}: no object that revert can put back was "
            f"changed or deleted between revision {states.wanted.revision} and revision {states.expected.revision}"
        )
        if states.is_after_restore:
            message = f"there is nothing to bring back in {targets}: the restore has lost no selected change there"
        error = Refused(message, reference="revert-empty")
        read = self._sources.reader.object
        for note in describe_new_objects(reversal.new, states.now, read, is_after_restore=states.is_after_restore):
            error.message += f"; {note.saw}"
            if note.command:
                error.next = (NextStep(note.command, note.do),)
        raise error

    def _read_copy(self, copy: KeptCopy | None) -> bytes:
        if not (copy and copy.is_of_revert and (packed := copy.read(self._secret))):
            name = copy.path if copy else "the saved selection"
            raise Refused(f"{name} is gone, or is not the copy of a revert in this cluster", reference="undelete-copy")
        return packed

    def _save(self, packed: bytes, notes: Sequence[ParcelNote]) -> bytes:
        """Return the parcel with its notes, and keep it in the place of earlier copies of the same selection."""
        plan = self._sources.plan
        version = hashlib.sha256(packed).hexdigest()[:8]
        copy = KeptCopy.with_name(f"{_name_copy(plan.name, self._entries)}-{version}{REVERT_SUFFIX}")
        notes[0].copies.append(str(copy.path))
        packed = parcel.with_notes(packed, notes)
        if not (self._save_copies and self._secret):
            return packed
        try:
            for earlier in find_saved_copies(plan.name, self._entries):
                earlier.remove()
            copy.write(packed, self._secret)
        except OSError as error:
            print(f"warning: the selection is not saved: {copy.path}: {error.strerror}", file=self._sources.stream)
            return packed
        with copy.recording() as record:
            record.plan = str(plan.file.absolute())
            record.owed = []
            record.holds = []
        saved = f"The selected objects are saved for {DELETIONS_DAYS} days, encrypted, in\n  {copy.path}"
        print(saved, file=self._sources.stream)
        return packed
