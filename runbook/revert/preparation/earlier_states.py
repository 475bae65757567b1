"""Read the states that a revert compares, from its sources or from a saved copy, and build its parcel."""

import contextlib
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime

from runbook.base import typed_command
from runbook.base.errors import FinalRefusal, NextStep, NoSuchState, Refused, RepeatCommand, UsageError
from runbook.base.text import list_briefly, listed, utc
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.hosts.programs.identity import KUBE_SYSTEM
from runbook.plan import note_ids
from runbook.plan.object_name import ObjectName, parse_object
from runbook.plan.recovery_url import MEMBERS_URL, parse_recovery, with_until
from runbook.plan.repairs import Revert
from runbook.plan.revision_list import RevisionList
from runbook.plan.times import parse_time
from runbook.revert.apply import cluster_objects
from runbook.revert.deletions import selection
from runbook.revert.deletions.history import DeletionHistory
from runbook.revert.merge import marks
from runbook.revert.mistakes import revert_packing
from runbook.revert.mistakes.change_states import read_change
from runbook.revert.mistakes.created_objects import choose_removals, describe_new_objects
from runbook.revert.mistakes.lost_work import find_lineage
from runbook.revert.mistakes.reversal import Reversal, ReversalFinder, States
from runbook.revert.parcel import parcel, roles
from runbook.revert.parcel.item import id_of
from runbook.revert.parcel.parcel import ParcelNote
from runbook.revert.parcel.references import list_references
from runbook.revert.preparation.deletion_sources import OWN_HISTORY, DeletionSources
from runbook.revert.preparation.found_objects import FoundObjects
from runbook.revert.preparation.saved_reverts import RecordingReader, SavedReverts, build_copy
from runbook.revert.saved import migrations
from runbook.revert.saved.kept_copy import KeptCopy
from runbook.revert.saved.revert_copy import EXPECTED, UNWANTED, WANTED, RevertCopy
from runbook.snapshots.comparison.hazards import grants_access
from runbook.snapshots.etcd_files.format.object_names import kind_of, parts_of
from runbook.snapshots.etcd_files.objects.decoding import decode
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys, label
from runbook.snapshots.etcd_files.objects.lookup import resolve_names
from runbook.snapshots.members.recovery.rebuild import refusing_damage


@dataclass(frozen=True)
class _State:
    history: DeletionHistory
    index: Index
    source: str


class RevertReader:
    """Reads what these entries revert, from their one source or from a saved copy of it."""

    def __init__(self, sources: DeletionSources, entries: Sequence[Revert]) -> None:
        self._sources = sources
        self._entries = entries
        self._entry = entries[0]
        """All entries have the same sources and moments."""
        self._saved = SavedReverts(sources.plan, entries, sources.secret)

    def read(self) -> FoundObjects:
        """Return the objects, and save them. Raises NoSuchState, another Refused, and UsageError."""
        with refusing_damage():
            # The source of a change has a moment, which a copy does not need, because it knows its revisions.
            source = self._entry.source.partition("?")[0] if self._entry.revisions else self._entry.source
            if named_copy := KeptCopy.from_source(source):
                return self._select_from_copy(named_copy, self._read_copy(named_copy))
            try:
                states, notes = self._open_change() if self._entry.revisions else self._open_states()
            except NoSuchState:
                if found := next(self._saved.find(), None):
                    return self._select_from_copy(*found)
                raise
            return self._select(states, notes, self._entry.mistake)

    def read_approved(self, copies: Mapping[str, KeptCopy]) -> FoundObjects:
        """Return the objects of a run that is resumed. Raises Refused.

        The states are not compared again, because that could select a change which was made after the question.
        """
        return FoundObjects(self._entries, self._read_copy(copies.get(self._entry.target)).parcel)

    def _select(self, states: States, notes: list[ParcelNote], through: str, *, is_whole: bool = True) -> FoundObjects:
        """Return the objects, and save them. Unless ``is_whole`` is set, the states may lack objects of the entries."""
        is_partial = cluster_objects.is_partial(self._sources.plan)
        read = self._sources.reader.object
        states = self._with_revocations(states)
        reversal = ReversalFinder(states, read, partial=is_partial).find(self._resolve_names(states))
        if self._entry.delete_new:
            choose_removals(reversal, states, read)
        self._require_selection(reversal, states)
        recorded = RecordingReader(read)
        packed = revert_packing.build_parcel(reversal, states, recorded, self._sources.keys, partial=is_partial)

        saved = build_copy(packed, reversal, states, read, recorded.keys)
        is_whole = is_whole and not reversal.left_out.get(roles.UNREADABLE)
        saved.targets = [entry.target for entry in self._entries if is_whole]
        saved.through = through
        saved.notes = [asdict(note) for note in notes]
        copy = self._saved.choose_file(saved)
        notes[0].copies.append(str(copy.path))
        saved.parcel = parcel.with_notes(
            packed, [*notes, *self._describe_left_out(reversal), *self._describe_unseen(reversal, states)]
        )
        if self._sources.saves_copies and self._saved.secret:
            self._saved.write(copy, saved, self._sources)
        missing = dict(_list_missing(reversal, states.now)) if self._entry.revisions else {}
        return FoundObjects(self._entries, saved.parcel, missing)

    def _with_revocations(self, states: States) -> States:
        """Add what this machine knows after etcd's compaction: the access that an earlier run has brought back."""
        if states.expected is states.now or not (returned := self._saved.list_returned_objects()):
            return states

        def has_returned(key: bytes) -> bool:
            namespace_key, _ = selection.container_keys(key)
            is_namespace_gone = parts_of(key)[1] and namespace_key not in states.now.live
            if not grants_access(key) or is_namespace_gone:
                return False
            body = selection.read_or_empty(self._sources.reader.object, states.wanted, key)
            return "kind" in body and str(id_of(body)) in returned

        return replace(states, was_created_again=lambda key: states.was_created_again(key) or has_returned(key))

    def _select_from_copy(self, copy: KeptCopy, saved: RevertCopy) -> FoundObjects:
        """Merge the saved states with the present. Only an object's own name overwrites a conflict."""
        entry = self._entry
        names = [parse_object(each.target) for each in self._entries]
        saw = f"the earlier state is from the copy that a command has saved at {utc(copy.saved_at)}"
        if not saved.notes and migrations.selects_whole_parcel(names, saved):
            return FoundObjects(self._entries, parcel.with_notes(saved.parcel, [ParcelNote("kept", saw)]))
        if saved.notes and entry.mistake not in ("", saved.through):
            message = f"{copy.path} does not have the state at {entry.through}, so leave --through out"
            raise Refused(message, reference="undelete-copy")

        indexes = {name: state.index(self._sources.keys) for name, state in saved.states.items()}
        own_history = self._sources.open_history(MEMBERS_URL, entry)
        now = own_history.index(0)
        overwrites = not (entry.through or saved.lineage) and all(map(saved.has_object, names))
        expected = now if overwrites else indexes.get(EXPECTED, now)
        states = States(
            indexes[WANTED],
            expected,
            now,
            indexes.get(UNWANTED),
            has_job_ended=lambda key: key in saved.ended_jobs or own_history.has_job_ended(key),
            was_created_again=lambda key: (
                (key in saved.created_again and not overwrites) or _was_created_again(key, own_history, expected)
            ),
            lineage=saved.lineage,
            within=saved.keys,
            is_change=bool(entry.revisions),
            replacements=saved.replacements,
            edited_between=saved.edited_between,
        )
        notes = [ParcelNote(**note) for note in saved.notes if note["id"] not in ("kept", note_ids.PARTIAL_COPY)]
        source = notes.pop(0).saw if notes else f"the objects in {copy.path}"
        is_whole = all(map(saved.covers, names))
        of_copy = ParcelNote("kept", saw)
        if not is_whole:
            do = "check the list, because the copy has only the objects which that command selected"
            of_copy = ParcelNote(note_ids.PARTIAL_COPY, saw, do)
        notes = [ParcelNote(note_ids.SOURCE, source, names=[entry.target]), *notes, of_copy]
        return self._select(states, notes, "" if overwrites else saved.through, is_whole=is_whole)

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
        notes = [ParcelNote(note_ids.SOURCE, f"the objects as of {description}", names=[entry.target])]
        notes += self._check_sources((wanted, expected, unwanted), now)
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
            was_created_again=lambda key: _was_created_again(key, own_history, expected.index),
            lineage=find_lineage(wanted.index, expected.index) if entry.restored else None,
        )
        return states, notes

    def _open_change(self) -> tuple[States, list[ParcelNote]]:
        """Return the states for the entry's revisions. Only the objects that those have written can be selected."""
        entry = self._entry
        own_history = self._sources.open_history(MEMBERS_URL, entry)
        now = _State(own_history, own_history.index(0), OWN_HISTORY)
        used: list[_State] = []

        def open_at(revision: int) -> tuple[DeletionHistory, Index]:
            used.append(self._open_state(with_until(entry.source, str(revision)), own_history))
            return used[-1].history, used[-1].index

        revisions = RevisionList.parse(entry.revisions)
        change = read_change(revisions, open_at)
        source = OWN_HISTORY if used[0].history is own_history else entry.source
        saw = f"the objects as of revision {revisions.first - 1}, from {source}; only the writes of the chosen change"
        notes = [ParcelNote(note_ids.SOURCE, saw, names=[entry.target]), *self._check_sources(used, now)]
        states = States(
            change.before,
            change.after,
            now.index,
            has_job_ended=lambda key: any(state.history.has_job_ended(key) for state in (now, *used)),
            was_created_again=lambda key: _was_created_again(
                key, own_history, change.after, change.last_writes.get(key, 0)
            ),
            within=change.last_writes,
            is_change=True,
            replacements=change.replacements,
            edited_between=change.edited_between,
        )
        return states, notes

    def _check_sources(self, states: Iterable[_State | None], now: _State) -> list[ParcelNote]:
        """Return the doubts about the sources of these states. Raises Refused if one is of another cluster."""
        used = [state for state in states if state and state.history is not now.history]
        for state in used:
            self._require_same_cluster(state, now)
        notes = (ParcelNote(**note) for state in used for note in self._sources.notes_for(state.history))
        return list({note.saw: note for note in notes}.values())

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
                return replace(later, index=later.history.index(0))  # no Lease has been renewed since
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
            other_source = RepeatCommand.changing({"--snapshot": "URL"}, "replace URL with a backup of this cluster")
            steps = [other_source] if typed_command.current().has("--snapshot") else []
            raise FinalRefusal(message, reference="revert-other-cluster", next=steps)

    def _resolve_names(self, states: States) -> Sequence[ObjectName]:
        """Return the entries' names, with the short names of custom resources spelt out. Raises NotFound."""
        wanted = WantedKeys(tuple(parse_object(entry.target) for entry in self._entries))
        is_saved = states.within is not None
        if all(name.key.endswith("/") or (is_saved and name.built_in_kind) for name in wanted.names):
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
        error = FinalRefusal(message, reference="revert-empty")
        read = self._sources.reader.object
        for note in describe_new_objects(reversal, states, read):
            error.message += f"; {note.saw}"
            if note.command:
                error.next = (NextStep(note.command, note.do),)
        for note in self._describe_left_out(reversal):
            error.message += f"; {note.saw}"
        raise error

    def _describe_unseen(self, reversal: Reversal, states: States) -> Iterator[ParcelNote]:
        """Yield a warning if access comes back although etcd has forgotten what became of it after the mistake."""
        access = [label(key) for key in reversal.deleted if grants_access(key)]
        if not access or states.is_after_restore or not states.has_end:
            return
        if self._sources.open_history(MEMBERS_URL, self._entry).database.compacted() > states.expected.revision:
            saw = (
                "etcd has forgotten some writes from after the mistake, so runbook cannot tell whether somebody has "
                f"created these again and then revoked them: {list_briefly(access)}"
            )
            yield ParcelNote("unseen-writes", saw, "check that this access is still wanted", access)

    def _describe_left_out(self, reversal: Reversal) -> Iterator[ParcelNote]:
        """Yield the notes about what may belong to the mistake, although nothing shows that."""
        yield from self._describe_unattributed(reversal)
        for change in self._entry.unattributed:
            yield ParcelNote(note_ids.UNDECIDED, f"change {change} is not reverted", "check whether it was a mistake")

    def _describe_unattributed(self, reversal: Reversal) -> Iterator[ParcelNote]:
        """Yield the note that counts the custom resources which are left out, if there are any."""
        keys = reversal.unattributed
        if not keys:
            return
        counts = Counter(map(kind_of, keys))
        saw = (
            "left out, because no known deployment tool has written them, so they may be a controller's records: "
            f"{list_briefly(f'{count} {kind}' for kind, count in counts.most_common())} "
            f"({list_briefly(map(label, keys))})"
        )
        names = sorted(counts)
        if not any(entry.selects_everything for entry in self._entries):
            places = {parts_of(key)[:2] for key in keys}
            names = sorted(f"{kind} -n {namespace}" if namespace else kind for kind, namespace in places)
        if typed_command.current().takes("--through"):
            saw += f"; to revert them as well, type `{RepeatCommand.changing({'NAMES': names}).command}`"
        else:
            saw += f"; to revert them as well, add a `revert` entry for each of these: {listed(names)}"
        yield ParcelNote(note_ids.UNATTRIBUTED, saw, names=[label(key) for key in keys])

    def _read_copy(self, copy: KeptCopy | None) -> RevertCopy:
        if not (copy and (saved := copy.open_revert(self._saved.secret))):
            name = copy.path if copy else "the saved selection"
            raise Refused(f"{name} is gone, or is not the copy of a revert in this cluster", reference="undelete-copy")
        return saved


def _list_missing(reversal: Reversal, now: Index) -> Iterator[tuple[bytes, bytes]]:
    """Yield each key that an object will refer to, and that neither exists nor comes back, with that object's key."""
    bodies = {key: versions.wanted for key, versions in reversal.updates.items()} | reversal.deleted
    for key, body in bodies.items():
        for reference in list_references(body):
            if reference.etcd_key not in now.live and reference.etcd_key not in reversal.deleted:
                yield reference.etcd_key, key


def _was_created_again(key: bytes, history: DeletionHistory, expected: Index, revision: int = 0) -> bool:
    """Return True if somebody has created an object since the mistake.

    What a run has created does not count, so that a revert can be repeated after its rollback. But an object that
    grants access counts if it was deleted on its own, because etcd does not show whether a rollback has deleted it, or
    somebody has revoked it.
    ``revision`` is the mistake's last write of this object, if that is known.
    """
    end_of_mistake = revision or expected.revision
    may_be_revoked = grants_access(key) and history.is_removed_on_its_own(key, end_of_mistake)
    for value in history.list_creations_after(key, end_of_mistake, exists=key in expected.live):
        with contextlib.suppress(Refused):
            if not may_be_revoked and marks.is_pending(decode(value).body):
                continue
        return True
    return False
