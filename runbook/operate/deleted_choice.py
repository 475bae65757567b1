"""Save every deletion that a plan's entries lead to, and then choose among these and the copies of earlier commands."""

from __future__ import annotations

import contextlib
import shlex
import time
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from functools import cached_property
from typing import NamedTuple

from runbook.base.errors import NotFound, Refused
from runbook.base.state_directory import DELETIONS_DAYS
from runbook.base.text import plural, utc
from runbook.etcd_files.objects.cleaning import at
from runbook.etcd_files.objects.index import Wanted, label
from runbook.etcd_files.objects.lookup import resolved
from runbook.members.recovery.early_copy import COMPACTED
from runbook.model.object_name import parse_object
from runbook.model.repairs import Undelete
from runbook.model.step import Command
from runbook.operate.deleted_recently import RecentDeletions
from runbook.operate.deleted_source import OWN_HISTORY, Sources
from runbook.sources.selection import aged
from runbook.undelete import choice, parcel, recent, roles, selection, sight, volumes
from runbook.undelete.choice import Candidate
from runbook.undelete.deletion import Deletion
from runbook.undelete.item import POD, Item, controller_of, digest, id_of, some
from runbook.undelete.kept_copy import KeptCopy
from runbook.undelete.packing import UNREADABLE, Packing
from runbook.undelete.parcel import Note


class _Choice(NamedTuple):
    entry: Undelete
    meant: Candidate
    others: list[Candidate]
    notes: list[Note]
    is_kept: bool
    """Only the copy of an earlier command has the deletion."""


class Choosing:
    """``secret`` opens this cluster's copies. Unless ``keep`` is set, nothing is written."""

    def __init__(self, sources: Sources, ask: sight.Ask, secret: bytes, *, keep: bool) -> None:
        self._sources, self._ask, self._secret, self._keep = sources, ask, secret, keep
        self._plan, self._read = sources.plan, sources.reader.object
        self._recent = RecentDeletions(sources, secret, keep=keep)
        self._later: list[Refused] = []
        self._tried: set[KeptCopy] = set()
        self._saved: list[Candidate] = []
        self._saved_earlier: list[Candidate] = []
        self._contents: dict[Deletion, dict[str, str]] = {}

    def packed(self, agreed: Mapping[str, KeptCopy]) -> bytes:
        """Return the parcel. One wrong name does not keep the other entries from being saved. Raises Refused."""
        try:
            choices = self._choices(agreed)
        finally:
            self._show_copies()
        packing = Packing(self._read, self._sources.keys, partial=sight.is_partial(self._plan))
        asked: dict[KeptCopy, list[Item]] = defaultdict(list)
        packing.foresee((one.meant.deletion, one.meant.keys) for one in choices)
        # An earlier state has lost less.
        for entry, meant, *_ in sorted(choices, key=lambda one: one.meant.deletion.about.revision):
            asked[meant.copy] += packing.add(meant.deletion, meant.keys, named=parse_object(entry.target).single)
        for copy, meant in {one.meant.copy: one.meant for one in choices if self._keep}.items():
            self._owe(meant, asked[copy], packing.packer.items.values())
        notes = list({note.saw: note for one in choices for note in one.notes}.values())
        if kept := [one for one in choices if one.is_kept]:
            notes.append(_from_copies(kept))
        first = choices[0].meant.deletion
        # A copy of 0.4.0 lacks some links between its objects, so its own command takes all of them.
        if first.parcel and all(one.meant.copy == self._old for one in choices):
            return parcel.with_notes(first.parcel, (note for note in notes if vars(note) not in first.about.notes))
        return parcel.with_notes(packing.packed(), notes)

    def _choices(self, agreed: Mapping[str, KeptCopy]) -> list[_Choice]:
        choices, refusals = [], []
        for entry in sight.entries(self._plan):
            try:
                choices.append(self._choose(entry, agreed.get(entry.target)))
            except Refused as error:
                refusals.append(error)
                if isinstance(error, NotFound) and not entry.source:
                    self._recent.suggest(error, entry)
        chosen = {one.meant.deletion for one in choices}
        for one in choices:
            one.notes.extend(self._other(one.entry, one.meant, other, chosen) for other in one.others)
        of_history = [one.meant for one in choices if not one.entry.source]
        if of_history:
            choices[0].notes.extend(self._recent.notes(of_history))
        if refusals:
            raise refusals[0]
        return choices

    def _choose(self, entry: Undelete, agreed: KeptCopy | None) -> _Choice:
        named = agreed if agreed and agreed.path.exists() else KeptCopy.named_by(entry.source)
        if named:
            found, kept = {KeptCopy.called(named.path.name): named.required(self._secret)}, {}
        else:
            kept = {copy: one for copy, one in self._kept.items() if one and _fits(entry, copy, one, self._old)}
            found = self._found(entry, kept)
        candidates = [self._candidate(entry, copy, one) for copy, one in (kept | found).items()]
        if entry.source:  # its file may have been replaced since a copy was kept
            candidates = [one for one in candidates if one.copy in found] or candidates
        candidates = choice.distinct(candidates)
        meant = choice.meant(candidates)
        if agreed and not named and agreed != meant.copy:
            raise Refused(
                f"{agreed.path} is gone, and {entry.target} now means other objects", reference="undelete-copy"
            )
        self._save(meant)
        if self._keep:
            with meant.copy.recording() as record:
                record.plan, record.chosen, record.undone = str(self._plan.file.absolute()), time.time(), 0
        notes = [self._source(entry, meant), *(Note(**note) for note in meant.deletion.about.notes)]
        if meant.deletion.about.late:
            notes.append(_meanwhile(meant))
        if meant.deletion.parcel:
            saw = "a copy of 0.4.0 lacks field managers and former templates, so all pods get the newest version"
            notes.append(Note("old-copy", saw, "if a rollout was held back, decline, and name a backup"))
        others = [one for one in candidates if one is not meant]
        return _Choice(entry, meant, others, notes, is_kept=meant.copy not in found)

    def _found(self, entry: Undelete, kept: Mapping[KeptCopy, Deletion]) -> dict[KeptCopy, Deletion]:
        """Ask the source. A copy of the same deletion wins, unless there is more now."""
        try:
            deletions = self._sources.find(entry)
        except Refused as error:
            if not kept and self._later and error.reference in COMPACTED:
                raise self._later[0] from error
            if not kept or (entry.source and error.reference not in COMPACTED):
                raise
            if error.reference not in COMPACTED:
                self._say(f"warning: {OWN_HISTORY} cannot be searched for a later deletion: {error.message}")
            return {}
        found = {}
        for one in deletions:
            same = (copy for copy, old in kept.items() if old.id == one.id)
            copy = next(same, KeptCopy.called(f"{self._plan.name}-{one.id}"))
            found[copy] = kept[copy] if copy in kept and not one.has_more_than(kept[copy]) else one
        return found

    def _candidate(self, entry: Undelete, copy: KeptCopy, deletion: Deletion) -> Candidate:
        index, keys = deletion.index(self._sources.keys, str(copy.path)), deletion.roots
        if deletion.about.target not in (entry.target, recent.target(recent.namespace_in(entry.target))):
            (named,) = resolved([index.of(Wanted((parse_object(entry.target),)))])
            keys = named.named(*named.wanted.names)
        body, name, created = selection.readable(self._read, index, keys[0]), label(keys[0]), 0.0
        with contextlib.suppress(LookupError, TypeError, ValueError, AttributeError):
            name = str(id_of(body))
            created = datetime.fromisoformat(body["metadata"]["creationTimestamp"]).timestamp() - self._clock_ahead
        volume = at(body, ("spec", "volumeName")) if body.get("kind") == "PersistentVolumeClaim" else ""
        return Candidate(deletion, copy, copy.record(), keys, name, created, volume or "")

    def _source(self, entry: Undelete, meant: Candidate) -> Note:
        about = meant.deletion.about
        saw = f"{entry.target} as of revision {about.revision}, from {about.source or OWN_HISTORY}"
        if about.is_recent:
            saw = f"{entry.target} from the saved recent deletions, each object as it was before it was deleted"
        elif not about.revision:
            saw = f"{entry.target} from {meant.copy.path}"
        elif about.source and about.written:
            written = datetime.fromtimestamp(about.written, UTC)
            saw += f", last written at {utc(written)} ({aged(written, datetime.now(UTC))})"
        elif about.source:
            saw += ", whose age is unknown"
        return Note(parcel.SOURCE, saw, names=[entry.target], copies=[str(meant.copy.path)])

    def _other(self, entry: Undelete, meant: Candidate, other: Candidate, chosen: Iterable[Deletion]) -> Note:
        """Show another deletion of the object, and save it if it has anything that the chosen ones lack."""
        saw = f"{entry.target} was deleted more than once; this run undoes {_shown(meant)}, and not {_shown(other)}"
        if self._content(other.deletion).items() <= {pair for one in chosen for pair in self._content(one).items()}:
            return Note(parcel.TWICE, f"{saw}, which took nothing else", copies=[str(other.copy.path)])
        self._save(other)
        source = (
            str(other.copy.path)
            if other.copy.path.exists()
            else f"member://freshest?until={other.deletion.about.revision}"
        )
        do = f"for the other one, add --snapshot {shlex.quote(source)}, which is `from:` in a plan"
        do += "; if this one is back already, roll its run back first"
        return Note(parcel.TWICE, saw, do, copies=[str(other.copy.path)])

    def _content(self, deletion: Deletion) -> dict[str, str]:
        if deletion not in self._contents:
            items = Packing(self._read, self._sources.keys, partial=True).add(deletion, deletion.roots, named=True)
            self._contents[deletion] = dict(_worth_keeping(deletion, items))
        return self._contents[deletion]

    def _owe(self, meant: Candidate, items: Sequence[Item], packed: Iterable[Item]) -> None:
        """Record what the copy must keep. ``items`` are its own among the ``packed`` ones."""
        uids = {saved.uid for saved in meant.deletion.objects.values()}
        asked = dict(_worth_keeping(meant.deletion, items))
        with meant.copy.recording() as record:
            is_all = meant.keys == meant.deletion.roots and len(self._plan.repair) == 1
            if record.owed is None and not is_all:
                record.owed = list(self._content(meant.deletion))
            record.owed = sorted({*(record.owed or ()), *asked})
            if not meant.deletion.parcel:  # that may bring more than was asked for
                record.holds = sorted({*(record.holds or ()), *record.owed})
            foreign = {str(item.id) for item in packed if item.uid not in uids}
            record.shadowed = sorted(foreign.intersection(record.owed) - asked.keys())
            record.settled = [name for name in record.settled if name not in asked]

    def _save(self, one: Candidate) -> None:
        if not self._keep or one.copy in self._tried:
            return
        self._tried.add(one.copy)
        only = "warning: only this process has the deleted objects"
        kept = self._kept.get(one.copy) or one.copy.opened(self._secret)
        if kept and not one.deletion.has_more_than(kept):
            self._saved_earlier.append(one)
        elif not self._secret:
            self._say(f"{only}, because the host has no key to encrypt a copy with")
        else:
            try:
                with one.copy.recording() as record:
                    one.copy.write(one.deletion.dumped(), self._secret)
                    record.plan, record.owed = str(self._plan.file.absolute()), None
                if one.deletion.aside:
                    with one.copy.aside.recording() as record:
                        one.copy.aside.write(one.deletion.aside.dumped(), self._secret)
                        record.plan, record.owed = str(self._plan.file.absolute()), None
            except OSError as error:
                self._say(f"{only}: {one.copy.path}: {error.strerror}")
                return
            self._saved.append(one)

    def _show_copies(self) -> None:
        if self._saved_earlier:
            self._say(f"An earlier command has saved the deleted objects, encrypted, in{_paths(self._saved_earlier)}")
        if self._saved:
            what = some((label(root) for one in self._saved for root in one.deletion.roots), 2)
            self._say(f"The deletion of {what} is saved for {DELETIONS_DAYS} days, encrypted, in{_paths(self._saved)}")

    def _say(self, text: str) -> None:
        print(text, file=self._sources.stream)

    @cached_property
    def _old(self) -> KeptCopy:
        return KeptCopy.of(self._plan)

    @cached_property
    def _kept(self) -> dict[KeptCopy, Deletion | None]:
        """The copies that fit an entry; None for those that the secret does not open."""
        found = {}
        for copy in KeptCopy.every():
            try:
                one = copy.opened(self._secret)
            except Refused as error:  # it must not keep another deletion from being saved
                self._later.append(error)
                self._say(f"warning: {error.message}, so it is not searched")
                continue
            if not one:
                self._say(f"The host's key does not open {copy.path}, so it is not searched.")
            if not one or any(_fits(entry, copy, one, self._old) for entry in sight.entries(self._plan)):
                found[copy] = one
        return found

    @cached_property
    def _clock_ahead(self) -> float:
        """By how many seconds the host's clock is ahead, at most: date rounds down. Raises ValueError."""
        asked = time.time()
        return int(self._ask(Command(("date", "+%s"), changes=False)).out) + 1 - asked


def _fits(entry: Undelete, copy: KeptCopy, deletion: Deletion, old: KeptCopy) -> bool:
    """An entry with a source takes only what came from that. So does a copy of another cluster's objects."""
    about, name = deletion.about, parse_object(entry.target)
    if about.is_aside:
        return False
    if about.is_recent:  # it must not pass for the deletion of its namespace
        return not entry.source and name.single and deletion.has(name)
    if (about.source, about.target) == (entry.source, entry.target):
        return True
    if copy == old:
        return deletion.has(name)
    is_foreign = any(note["id"] == parcel.OTHER_CLUSTER for note in about.notes)
    is_source = about.source == entry.source or not (entry.source or is_foreign)
    return is_source and name.single and deletion.has(name)


def _paths(saved: Iterable[Candidate]) -> str:
    return "".join(f"\n  {one.copy.path}" for one in saved)


def _from_copies(choices: Sequence[_Choice]) -> Note:
    names, oldest = [one.entry.target for one in choices], utc(min(one.meant.copy.saved for one in choices))
    saw = f"{names[0]} is from the copy that an earlier command has saved, at {oldest}"
    if len(names) > 1:
        saw = f"these are from copies that were saved earlier, the oldest at {oldest}: {some(names)}"
    return Note("kept", saw, "if you mean a later deletion, name a backup that has it: --snapshot URL", names)


def _meanwhile(meant: Candidate) -> Note:
    names, aside = sorted(set(meant.deletion.about.late)), meant.copy.aside.path
    saw = (
        f"these were written while the deletion was under way: {some(names)}; Secrets, ConfigMaps and claims are "
        "taken as they were when they first went, and workloads and the rest as they were before the deletion"
    )
    if not aside.exists():
        return Note(parcel.MEANWHILE, saw, "check them afterwards", names)
    do = f"if one had another state that you want, delete it, and undelete it with --snapshot {shlex.quote(str(aside))}"
    return Note(parcel.MEANWHILE, saw, do, names, [str(aside)])


def _worth_keeping(deletion: Deletion, items: Sequence[Item]) -> Iterator[tuple[str, str]]:
    """Yield the name and a digest of each object that Kubernetes cannot make again."""
    rolling = {item.uid for item in items if item.outdated}
    for item in items:
        if item.left_out == UNREADABLE:
            yield str(item.id), deletion.id
        elif item.left_out in ("", roles.OPERATED) and not item.part:
            yield str(item.id), digest([item.digests, item.annotations])
        elif item.part and item.id.kind != POD and controller_of(item.owners)["uid"] in rolling:
            yield str(item.id), ""  # its name has the hash of its template
        if item.volume in deletion.about.policies:
            yield str(volumes.volume_of(item)), ""


def _shown(one: Candidate) -> str:
    about = one.deletion.about
    details = [f"about {utc(datetime.fromtimestamp(about.written, UTC))}"] if about.written else []
    count = sum(saved.is_taken for saved in one.deletion.objects.values())
    details.append(f"with pv/{one.volume}" if one.volume else plural(count, "object"))
    which = f"after revision {about.revision}" if about.revision else f"in {one.copy.path.name}"
    return f"the deletion {which} ({', '.join(details)})"
