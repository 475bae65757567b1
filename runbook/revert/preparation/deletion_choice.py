"""Save every deletion that a plan's entries lead to, and then choose among these and the copies of earlier commands."""

import contextlib
import time
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from functools import cached_property
from typing import NamedTuple

from runbook.base.errors import FinalRefusal, NextStep, NotFound, Refused
from runbook.base.pasting import format_command
from runbook.base.text import list_briefly, listed, plural, utc, visible
from runbook.plan import note_ids
from runbook.plan.command_lines import undelete_command
from runbook.plan.object_name import parse_object
from runbook.plan.recovery_url import MEMBERS_URL, with_until
from runbook.plan.repairs import Undelete
from runbook.plan.step import Command
from runbook.revert.apply import cluster_objects, volumes
from runbook.revert.deletions import recent, selection
from runbook.revert.deletions.deletion import Deletion
from runbook.revert.deletions.packing import ParcelBuilder
from runbook.revert.parcel import parcel, roles
from runbook.revert.parcel.item import POD, ParcelItem, controller_of, digest, id_of
from runbook.revert.parcel.parcel import ParcelNote
from runbook.revert.preparation.backup_search import BackupSearch, suggest_other_backup
from runbook.revert.preparation.deletion_sources import OWN_HISTORY, DeletionSources
from runbook.revert.preparation.found_objects import FoundObjects
from runbook.revert.preparation.recent_deletions import RecentDeletions
from runbook.revert.saved import choice, migrations
from runbook.revert.saved.choice import DeletionCandidate
from runbook.revert.saved.kept_copy import KeptCopy
from runbook.snapshots.etcd_files.format.object_names import kind_of
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.index import WantedKeys, label
from runbook.snapshots.etcd_files.objects.lookup import resolve_names
from runbook.snapshots.members.recovery.early_copy import COMPACTION_REFUSALS
from runbook.snapshots.sources.selection import describe_age


class _Choice(NamedTuple):
    entry: Undelete
    selected: DeletionCandidate
    alternatives: list[DeletionCandidate]
    notes: list[ParcelNote]
    is_only_in_saved_copy: bool
    """Only the copy of an earlier command has the deletion."""


class DeletionChooser:
    """Chooses the deletion for each entry of the plan. ``backups`` are searched for what etcd has forgotten."""

    def __init__(self, sources: DeletionSources, backups: BackupSearch | None) -> None:
        self._sources = sources
        self._backups = backups
        self._secret = sources.secret
        self._save_copies = sources.saves_copies
        self._plan = sources.plan
        self._read_object = sources.reader.object
        self._recent = RecentDeletions(sources)
        self._newer_format_errors: list[Refused] = []
        self._attempted_copies: set[KeptCopy] = set()
        self._digests_cache: dict[tuple[Deletion, tuple[bytes, ...]], dict[str, str]] = {}

    def find(self, approved_copies: Mapping[str, KeptCopy] | None) -> FoundObjects:
        """Return the objects. One wrong name does not keep the other entries from being saved. Raises Refused."""
        is_legacy_run = approved_copies == {}  # its journal names no copy
        if is_legacy_run and (legacy_deletion := self._legacy_copy.open_deletion(self._secret)):
            return FoundObjects(cluster_objects.undelete_entries(self._plan), legacy_deletion.parcel)
        choices = self._choose_for_all_entries(approved_copies or {})
        return FoundObjects([decision.entry for decision in choices], self._build_parcel(choices))

    def _build_parcel(self, choices: Sequence[_Choice]) -> bytes:
        packing = ParcelBuilder(self._read_object, self._sources.keys, partial=cluster_objects.is_partial(self._plan))
        items_by_copy: dict[KeptCopy, list[ParcelItem]] = defaultdict(list)
        packing.foresee((decision.selected.deletion, decision.selected.keys) for decision in choices)
        # An earlier state has lost less.
        for decision in sorted(choices, key=lambda decision: decision.selected.deletion.metadata.revision):
            selected = decision.selected
            is_named = parse_object(decision.entry.target).is_single
            items_by_copy[selected.copy] += packing.add(selected.deletion, selected.keys, named=is_named)
        if self._save_copies:
            selected_by_copy = {decision.selected.copy: decision.selected for decision in choices}
            for copy, selected in selected_by_copy.items():
                self._record_objects_to_keep(selected, items_by_copy[copy], packing.packer.items.values())
        notes = list({note.saw: note for decision in choices for note in decision.notes}.values())
        if from_saved_copies := [decision for decision in choices if decision.is_only_in_saved_copy]:
            notes.append(_saved_copies_note(from_saved_copies))
        first_deletion = choices[0].selected.deletion
        # A bare parcel lacks some links between its objects, so its own command takes all of them.
        if first_deletion.parcel and all(decision.selected.copy == self._legacy_copy for decision in choices):
            return parcel.with_notes(
                first_deletion.parcel, (note for note in notes if vars(note) not in first_deletion.metadata.notes)
            )
        return parcel.with_notes(packing.build(), notes)

    def _choose_for_all_entries(self, approved_copies: Mapping[str, KeptCopy]) -> list[_Choice]:
        """Return the choices in the order of the entries. All that etcd has is saved before a backup is opened."""
        entries = cluster_objects.undelete_entries(self._plan)
        choices = []
        refusals: dict[Undelete, Refused] = {}
        for entry in entries:
            try:
                choices.append(self._choose_for_entry(entry, approved_copies.get(entry.target)))
            except Refused as error:
                refusals[entry] = self._recent.explain(error, entry)
        chosen_deletions = {decision.selected.deletion for decision in choices}
        for decision in choices:
            decision.notes.extend(
                self._save_and_describe_alternative(decision.entry, decision.selected, alternative, chosen_deletions)
                for alternative in decision.alternatives
            )
        from_history = [decision.selected for decision in choices if not decision.entry.source]
        if from_history:
            choices[0].notes.extend(self._recent.save_and_describe(from_history))
        if refusals:
            choices += self._choose_from_backups(refusals)
        targets = [entry.target for entry in entries]
        return sorted(choices, key=lambda decision: targets.index(decision.entry.target))

    def _choose_from_backups(self, refusals: Mapping[Undelete, Refused]) -> Iterator[_Choice]:
        """Yield the choices for the entries that etcd's history has refused. Raises Refused."""
        if not (self._backups and all(self._is_forgotten(entry, error) for entry, error in refusals.items())):
            raise next(iter(refusals.values()))
        targets = listed(entry.target for entry in refusals)
        self._print(visible(f"etcd's history does not have {targets}; searching the backups"))
        for entry, error in refusals.items():
            if not (found := self._backups.find_deleted(entry)):
                raise FinalRefusal(
                    f"{error.message}; {entry.target} was not found in the backups that were searched either",
                    reference=error.reference,
                    next=(suggest_other_backup(),),
                ) from error
            self._print(visible(f"{entry.target} is taken from {found.source}"))
            yield self._choose_for_entry(found, None)

    def _is_forgotten(self, entry: Undelete, error: Refused) -> bool:
        """Return True if only a backup can have the entry's object.

        After a likely typo there is no search: the user must hear of the typo at once, because etcd may compact its
        history during a search.
        """
        is_typo = isinstance(error, NotFound) and bool(error.nearest)
        return (
            error.reference in COMPACTION_REFUSALS and not (entry.source or is_typo) and self._sources.is_absent(entry)
        )

    def _choose_for_entry(self, entry: Undelete, approved_copy: KeptCopy | None) -> _Choice:
        named_copy = (
            approved_copy if approved_copy and approved_copy.path.exists() else KeptCopy.from_source(entry.source)
        )
        candidates, from_source = self._list_candidates(entry, named_copy)
        selected = choice.choose_intended(candidates)
        if approved_copy and not named_copy and approved_copy != selected.copy:
            raise Refused(
                f"{approved_copy.path} is gone, and {entry.target} now means other objects", reference="undelete-copy"
            )
        self._save_copy(selected)
        latest = candidates[0]
        if not (from_source or entry.source) and (later := self._find_later_deletion(entry, latest)):
            later_entry, latest = later
            if not (selected.is_awaited or latest.deletion.metadata.is_recent):
                return self._choose_for_entry(later_entry, None)
        if selected is not latest:
            self._require_same_content(entry, selected, latest)
        if self._save_copies:
            with selected.copy.recording() as record:
                record.plan = str(self._plan.file.absolute())
                record.chosen = time.time()
                record.undone = 0
        notes = self._list_notes(entry, selected, is_in_source=bool(from_source))
        alternatives = [candidate for candidate in candidates if candidate is not selected]
        return _Choice(entry, selected, alternatives, notes, is_only_in_saved_copy=selected.copy not in from_source)

    def _list_candidates(
        self, entry: Undelete, named_copy: KeptCopy | None
    ) -> tuple[list[DeletionCandidate], set[KeptCopy]]:
        """Return the entry's deletions, the latest first, and the copies of those that its source has."""
        if named_copy:
            from_source = {KeptCopy.with_name(named_copy.path.name): named_copy.require_deletion(self._secret)}
            from_copies = {}
        else:
            from_copies = {
                copy: deletion
                for copy, deletion in self._saved_deletions.items()
                if deletion and _copy_matches_entry(entry, copy, deletion, self._legacy_copy)
            }
            from_source = self._search_source(entry, from_copies)
        deletions = from_copies | from_source
        candidates = [self._build_candidate(entry, copy, deletion) for copy, deletion in deletions.items()]
        if entry.source:  # its file may have been replaced since a copy was kept
            candidates = [candidate for candidate in candidates if candidate.copy in from_source] or candidates
        return choice.one_per_life(candidates), set(from_source)

    def _list_notes(self, entry: Undelete, selected: DeletionCandidate, *, is_in_source: bool) -> list[ParcelNote]:
        notes = [self._source_note(entry, selected), *(ParcelNote(**note) for note in selected.deletion.metadata.notes)]
        if selected.deletion.metadata.late:
            notes.append(_late_writes_note(selected))
        if selected.name in selected.record.settled and not is_in_source:
            notes.append(_earlier_deletion_note(entry))
        if selected.deletion.parcel:
            notes.append(migrations.describe_bare_parcel())
        return notes

    def _find_later_deletion(
        self, entry: Undelete, saved: DeletionCandidate
    ) -> tuple[Undelete, DeletionCandidate] | None:
        """Return a later version than the saved one, with the entry that takes it.

        A namespace that exists may have lost objects since, and etcd may have forgotten a second deletion.
        """
        if in_namespace := self._recent.find_in_namespace(entry):
            copy, deletion = in_namespace
            if not copy or deletion.metadata.revision <= saved.deletion.metadata.revision:
                return None
            return replace(entry, source=str(copy.path)), self._build_candidate(entry, copy, deletion)
        if not (self._backups and self._sources.is_absent(entry)):
            return None
        try:
            found = self._backups.find_deleted(entry)
        except FinalRefusal as error:
            self._sources.warn(error.message)
            return None
        if not found:
            return None
        (deletion,) = self._sources.find_deletions(found)
        if deletion.metadata.revision <= saved.deletion.metadata.revision:
            return None
        return found, self._build_candidate(found, self._name_copy(deletion), deletion)

    def _name_copy(self, deletion: Deletion) -> KeptCopy:
        return KeptCopy.with_name(f"{self._plan.name}-{deletion.id}")

    def _require_same_content(self, entry: Undelete, awaited: DeletionCandidate, latest: DeletionCandidate) -> None:
        """Raise FinalRefusal if the copy that an earlier command has saved differs from the latest deletion.

        For a claim, the saved one is meant, because it has the volume with the data. And a rollback is never meant.
        """
        is_claim = kind_of(awaited.keys[0]) == "persistentvolumeclaims"
        is_rollback = 0 < latest.created <= awaited.record.undone
        awaited_content, latest_content = (self._object_digests(one.deletion, one.keys) for one in (awaited, latest))
        if is_claim or is_rollback or awaited_content == latest_content:
            return
        self._save_copy(latest)
        raise FinalRefusal(
            f"{entry.target} has lost different contents twice, and an earlier command has saved the first version",
            reference="deleted-twice",
            meaning="runbook cannot know which version you want",
            next=[
                NextStep(
                    undelete_command(self._plan, [entry.target], _source_of(candidate)),
                    f"the {which} version: undoes {_describe_deletion(candidate)}",
                )
                for which, candidate in (("latest", latest), ("earlier", awaited))
            ],
        )

    def _search_source(self, entry: Undelete, from_copies: Mapping[KeptCopy, Deletion]) -> dict[KeptCopy, Deletion]:
        """Ask the source. A copy of the same deletion wins, unless there is more now."""
        try:
            deletions = self._sources.find_deletions(entry)
        except Refused as error:
            if not from_copies and self._newer_format_errors and error.reference in COMPACTION_REFUSALS:
                raise self._newer_format_errors[0] from error
            if not from_copies or (entry.source and error.reference not in COMPACTION_REFUSALS):
                raise
            if error.reference not in COMPACTION_REFUSALS:
                self._print(f"warning: {OWN_HISTORY} cannot be searched for a later deletion: {error.message}")
            return {}
        deletions_by_copy = {}
        for deletion in deletions:
            matching_copies = (copy for copy, saved in from_copies.items() if saved.id == deletion.id)
            copy = next(matching_copies, self._name_copy(deletion))
            is_saved_in_full = copy in from_copies and not deletion.has_more_than(from_copies[copy])
            deletions_by_copy[copy] = from_copies[copy] if is_saved_in_full else deletion
        return deletions_by_copy

    def _build_candidate(self, entry: Undelete, copy: KeptCopy, deletion: Deletion) -> DeletionCandidate:
        index = deletion.index(self._sources.keys, str(copy.path))
        keys = deletion.roots
        if deletion.metadata.target not in (entry.target, recent.target(recent.namespace_in(entry.target))):
            (resolved_index,) = resolve_names([index.with_wanted(WantedKeys((parse_object(entry.target),)))])
            keys = list(resolved_index.find_keys(*resolved_index.wanted.names))
        body = selection.read_or_empty(self._read_object, index, keys[0])
        name = label(keys[0])
        created_at = 0.0
        with contextlib.suppress(LookupError, TypeError, ValueError, AttributeError):
            name = str(id_of(body))
            created_at = (
                datetime.fromisoformat(body["metadata"]["creationTimestamp"]).timestamp() - self._host_clock_lead
            )
        volume = field_at(body, ("spec", "volumeName")) if body.get("kind") == "PersistentVolumeClaim" else ""
        return DeletionCandidate(deletion, copy, copy.read_record(), keys, name, created_at, volume or "")

    def _source_note(self, entry: Undelete, selected: DeletionCandidate) -> ParcelNote:
        metadata = selected.deletion.metadata
        description = f"{entry.target} as of revision {metadata.revision}, from {metadata.source or OWN_HISTORY}"
        if metadata.is_recent:
            description = f"{entry.target} from the saved recent deletions, each object as it was before it was deleted"
        elif not metadata.revision:
            description = f"{entry.target} from {selected.copy.path}"
        elif metadata.source and metadata.written:
            written_at = datetime.fromtimestamp(metadata.written, UTC)
            description += f", last written at {utc(written_at)} ({describe_age(written_at, datetime.now(UTC))})"
        elif metadata.source:
            description += ", whose age is unknown"
        return ParcelNote(note_ids.SOURCE, description, names=[entry.target], copies=[str(selected.copy.path)])

    def _save_and_describe_alternative(
        self, entry: Undelete, selected: DeletionCandidate, alternative: DeletionCandidate, chosen: Iterable[Deletion]
    ) -> ParcelNote:
        """Show another deletion of the object, and save it if it has anything that the chosen ones lack."""
        description = (
            f"{entry.target} was deleted more than once; this run undoes "
            f"{_describe_deletion(selected)}, and not {_describe_deletion(alternative)}"
        )
        chosen_digests = {pair for deletion in chosen for pair in self._object_digests(deletion).items()}
        if self._object_digests(alternative.deletion).items() <= chosen_digests:
            return ParcelNote(
                note_ids.DELETED_TWICE,
                f"{description}, which deleted nothing else",
                copies=[str(alternative.copy.path)],
            )
        self._save_copy(alternative)
        option = format_command(t"--snapshot {_source_of(alternative)}")
        remedy = f"to undo the other deletion, add {option} (in a plan, that is `from:`)"
        remedy += "; if this deletion is already undone, roll back that run first"
        return ParcelNote(note_ids.DELETED_TWICE, description, remedy, copies=[str(alternative.copy.path)])

    def _object_digests(self, deletion: Deletion, keys: Sequence[bytes] = ()) -> dict[str, str]:
        """Return a digest of each object that comes back with these keys; by default, with the whole deletion."""
        roots = tuple(keys or deletion.roots)
        if (deletion, roots) not in self._digests_cache:
            items = ParcelBuilder(self._read_object, self._sources.keys, partial=True).add(deletion, roots, named=True)
            self._digests_cache[deletion, roots] = dict(_irreplaceable_objects(deletion, items))
        return self._digests_cache[deletion, roots]

    def _record_objects_to_keep(
        self, selected: DeletionCandidate, items: Sequence[ParcelItem], all_items: Iterable[ParcelItem]
    ) -> None:
        """Record what the copy must keep. ``items`` are its own among ``all_items``."""
        uids = {saved.uid for saved in selected.deletion.objects.values()}
        requested = dict(_irreplaceable_objects(selected.deletion, items))
        with selected.copy.recording() as record:
            takes_whole_copy = selected.keys == selected.deletion.roots and len(self._plan.repair) == 1
            if record.owed is None and not takes_whole_copy:
                record.owed = list(self._object_digests(selected.deletion))
            record.owed = sorted({*(record.owed or ()), *requested})
            if not selected.deletion.parcel:  # that may bring more than was asked for
                record.holds = sorted({*(record.holds or ()), *record.owed})
            from_other_copies = {str(item.id) for item in all_items if item.uid not in uids}
            record.shadowed = sorted(from_other_copies.intersection(record.owed) - requested.keys())
            record.settled = [name for name in record.settled if name not in requested]

    def _save_copy(self, candidate: DeletionCandidate) -> None:
        if not self._save_copies or candidate.copy in self._attempted_copies:
            return
        self._attempted_copies.add(candidate.copy)
        unsaved_warning = "warning: only this process has the deleted objects"
        saved_deletion = self._saved_deletions.get(candidate.copy) or candidate.copy.open_deletion(self._secret)
        if saved_deletion and not candidate.deletion.has_more_than(saved_deletion):
            self._sources.saved_paths.append(candidate.copy.path)
        elif not self._secret:
            self._print(f"{unsaved_warning}, because the host has no key to encrypt a copy with")
        else:
            try:
                with candidate.copy.recording() as record:
                    candidate.copy.write(candidate.deletion.to_stored(), self._secret)
                    record.plan = str(self._plan.file.absolute())
                    record.owed = None
                if candidate.deletion.aside:
                    with candidate.copy.aside.recording() as record:
                        candidate.copy.aside.write(candidate.deletion.aside.to_stored(), self._secret)
                        record.plan = str(self._plan.file.absolute())
                        record.owed = None
            except OSError as error:
                self._print(f"{unsaved_warning}: {candidate.copy.path}: {error.strerror}")
                return
            self._sources.saved_paths.append(candidate.copy.path)

    def _print(self, text: str) -> None:
        print(text, file=self._sources.stream)

    @cached_property
    def _legacy_copy(self) -> KeptCopy:
        return KeptCopy.for_plan(self._plan)

    @cached_property
    def _saved_deletions(self) -> dict[KeptCopy, Deletion | None]:
        """The copies that fit an entry; None for those that the secret does not open."""
        deletions = {}
        for copy in KeptCopy.list_all():
            try:
                deletion = copy.open_deletion(self._secret)
            except Refused as error:  # it must not keep another deletion from being saved
                self._newer_format_errors.append(error)
                self._print(f"warning: {error.message}, so it is not searched")
                continue
            if not deletion:
                self._print(f"The host's key does not open {copy.path}, so it is not searched.")
            if not deletion or any(
                _copy_matches_entry(entry, copy, deletion, self._legacy_copy)
                for entry in cluster_objects.undelete_entries(self._plan)
            ):
                deletions[copy] = deletion
        return deletions

    @cached_property
    def _host_clock_lead(self) -> float:
        """By how many seconds the host's clock is ahead, at most: date rounds down. Raises ValueError."""
        asked_at = time.time()
        return int(self._sources.ask(Command(("date", "+%s"), changes=False)).out) + 1 - asked_at


def _copy_matches_entry(entry: Undelete, copy: KeptCopy, deletion: Deletion, legacy_copy: KeptCopy) -> bool:
    """Return True if this kept copy may supply the entry's objects.

    An entry with a source takes only a copy that came from that source. A copy of another cluster's objects is used
    only by an entry that names the copy's source.
    """
    metadata = deletion.metadata
    name = parse_object(entry.target)
    if metadata.is_aside:
        return False
    if metadata.is_recent:  # it must not pass for the deletion of its namespace
        return not entry.source and name.is_single and deletion.has(name)
    if (metadata.source, metadata.target) == (entry.source, entry.target):
        return True
    if copy == legacy_copy:
        return deletion.has(name)
    is_foreign = any(note["id"] == note_ids.OTHER_CLUSTER for note in metadata.notes)
    is_same_source = metadata.source == entry.source or not (entry.source or is_foreign)
    return is_same_source and name.is_single and deletion.has(name)


def _saved_copies_note(choices: Sequence[_Choice]) -> ParcelNote:
    names = [decision.entry.target for decision in choices]
    oldest = utc(min(decision.selected.copy.saved_at for decision in choices))
    description = f"{names[0]} is from the copy that an earlier command has saved, at {oldest}"
    if len(names) > 1:
        description = f"these are from copies that were saved earlier, the oldest at {oldest}: {list_briefly(names)}"
    return ParcelNote(
        "kept", description, "if you mean a later deletion, name a backup that has it: --snapshot URL", names
    )


def _earlier_deletion_note(entry: Undelete) -> ParcelNote:
    saw = f"{entry.target} comes back as it was at an earlier deletion, so the changes since then are missing"
    return ParcelNote(note_ids.BARE_BACKUP, saw, "make those changes again, or name a later backup with --snapshot")


def _late_writes_note(selected: DeletionCandidate) -> ParcelNote:
    names = sorted(set(selected.deletion.metadata.late))
    other_states_path = selected.copy.aside.path
    description = (
        f"these were written while the deletion was under way: {list_briefly(names)}; Secrets, ConfigMaps and claims "
        "come back as they were when they were first deleted, and workloads and all other objects as they were "
        "before the deletion"
    )
    if not other_states_path.exists():
        return ParcelNote(note_ids.MEANWHILE, description, "check them afterwards", names)
    remedy = (
        "if you want another version of one of these objects, read it with `runbook snapshot extract` from "
        + format_command(t"{other_states_path}")
    )
    return ParcelNote(note_ids.MEANWHILE, description, remedy, names, [str(other_states_path)])


def _irreplaceable_objects(deletion: Deletion, items: Sequence[ParcelItem]) -> Iterator[tuple[str, str]]:
    """Yield the name and a digest of each object that Kubernetes cannot make again."""
    mid_rollout_uids = {item.uid for item in items if item.outdated}
    for item in items:
        if item.left_out == roles.UNREADABLE:
            yield str(item.id), deletion.id
        elif item.left_out in ("", roles.OPERATED) and not item.part:
            yield str(item.id), digest([item.digests, item.annotations])
        elif item.part and item.id.kind != POD and controller_of(item.owners)["uid"] in mid_rollout_uids:
            yield str(item.id), ""  # its name has the hash of its template
        if item.volume in deletion.metadata.policies:
            yield str(volumes.volume_of(item)), ""


def _describe_deletion(candidate: DeletionCandidate) -> str:
    metadata = candidate.deletion.metadata
    details = [f"about {utc(datetime.fromtimestamp(metadata.written, UTC))}"] if metadata.written else []
    count = sum(saved.is_taken for saved in candidate.deletion.objects.values())
    details.append(f"with pv/{candidate.volume}" if candidate.volume else plural(count, "object"))
    origin = f"after revision {metadata.revision}" if metadata.revision else f"in {candidate.copy.path.name}"
    return f"the deletion {origin} ({', '.join(details)})"


def _source_of(candidate: DeletionCandidate) -> str:
    """Return the source that has this deletion: its copy, unless nothing was saved."""
    if candidate.copy.path.exists():
        return str(candidate.copy.path)
    return with_until(MEMBERS_URL, str(candidate.deletion.metadata.revision))
