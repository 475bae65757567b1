"""Which updates of a revert are left to do or to undo, from a look at the objects. Pure."""

import json
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import cached_property
from itertools import batched
from typing import NamedTuple

from runbook.base.text import list_briefly
from runbook.base.untrusted import ParseError
from runbook.revert.apply.cluster_objects import parse_live_objects
from runbook.revert.merge import marks
from runbook.revert.merge.content import Reverted, overlay_change, revert_fields
from runbook.revert.merge.json_patch import build_patch
from runbook.revert.merge.merging import format_path
from runbook.revert.parcel import helm, parcel
from runbook.revert.parcel.item import ObjectId, id_of, last_applied, with_last_applied
from runbook.revert.parcel.parcel import INSIDE, NEXT_PAGE, PUT_BACK, REVERT, ObjectForm, compact_json
from runbook.snapshots.etcd_files.objects.cleaning import LAST_APPLIED, field_at
from runbook.snapshots.etcd_files.objects.decoding import Json

LATER = "later"
"""In the place of a successor: this workload's new pods must find the reverted values. So its update is sent from a
list of work, where the patch for a busy ConfigMap or Secret comes before it."""
_RESTART = "restart"
"""In the same place, for an update that only restarts pods. The names of the objects that it waits for follow."""


class UpdateState(Enum):
    """What a look shows of one object."""

    DONE = auto()
    PENDING = auto()
    CONFLICT = auto()
    """Somebody else has deleted it, or has changed one of the fields."""


class _Line(NamedTuple):
    """The last columns of a version's line in the parcel. A stored parcel may lack ``path``."""

    applied: str = ""
    path: str = ""
    successor: str = ""


@dataclass
class Update:
    """One object of a revert. ``word`` is its name in the scripts."""

    word: str
    wave: str
    request: Json = field(repr=False)
    replaced: Json = field(default_factory=dict, repr=False)
    """The version that the responder was asked about."""
    written: Json = field(default_factory=dict, repr=False)
    """What the API server has made of the request; {} if there is no record of that."""
    live: Json = field(default_factory=dict, repr=False)
    lines: dict[str, _Line] = field(default_factory=dict, repr=False)
    awaited: str = ""
    """For a Helm record: the word of the revision that supersedes it, as long as the run has not created that."""
    restart_sources: list[str] = field(default_factory=list)
    """For an update that only restarts pods: the ConfigMaps and Secrets that must be reverted first."""
    was_tried: bool = False
    """The run has begun to send its single write, which leaves no mark on the object."""

    @property
    def id(self) -> ObjectId:
        """The object's identity."""
        return id_of(self.request)

    @cached_property
    def renewal(self) -> Reverted:
        """The update, merged with the live object, which must exist."""
        return revert_fields(self.request, self.replaced, self._with_annotation(self.live))

    @cached_property
    def undo(self) -> Reverted:
        """The undo, merged with the live object, which must exist.

        A webhook may have changed the request, and the request may have been merged with later work. So the undo takes
        back what was really written, but only in the fields of the revert.
        """
        written = self._with_annotation(self.written or self.request)
        before = overlay_change(self.request, self.replaced, written)
        return revert_fields(before, written, self._with_annotation(self.live))

    @property
    def conflicting_fields(self) -> list[str]:
        """The names of the fields that have a third value; none if the object is gone."""
        return [format_path(path) for path in self.renewal.conflicts] if self.live else []

    def find_state(self) -> UpdateState:
        """Return the state of an update that has no record yet."""
        if self.live and not self.renewal.changed:
            # A crash of the host has cost the record, which the same request writes again.
            return UpdateState.PENDING if self._is_unrecorded else UpdateState.DONE
        return UpdateState.PENDING if self._is_same_object and not self.renewal.conflicts else UpdateState.CONFLICT

    def find_undo_state(self) -> UpdateState:
        """Return the state of an undo that has no record yet."""
        if not (self.written or self._is_unrecorded):
            # Without a record, the run's single write looks like the same write by the earlier manager itself.
            may_be_own = self.was_tried and self._is_same_object and not self.renewal.changed
            return UpdateState.CONFLICT if may_be_own else UpdateState.DONE
        if self.live and not self.undo.changed:
            has_lost_annotation = self._lacks_annotation(self.live) and field_at(self.undo.request, LAST_APPLIED)
            return UpdateState.PENDING if has_lost_annotation and self._is_same_object else UpdateState.DONE
        return UpdateState.PENDING if self._is_same_object and not self.undo.conflicts else UpdateState.CONFLICT

    @property
    def _is_unrecorded(self) -> bool:
        return self._is_same_object and marks.is_pending(self.live) and not self.renewal.changed

    @property
    def _is_same_object(self) -> bool:
        metadata = self.live.get("metadata")
        if not metadata or metadata.get("deletionTimestamp"):
            return False
        return bool(metadata.get("uid") == self.replaced["metadata"].get("uid"))

    def _with_annotation(self, body: Json) -> Json:
        """Add kubectl's last applied configuration to an object that is still waiting for it."""
        is_waiting = self._lacks_annotation(body) or (body is self.written and not field_at(body, LAST_APPLIED))
        return with_last_applied(body, field_at(self.request, LAST_APPLIED)) if is_waiting else body

    @staticmethod
    def _lacks_annotation(body: Json) -> bool:
        return marks.is_pending(body) and not field_at(body, LAST_APPLIED)


def format_restart_wait(sources: Iterable[ObjectId]) -> str:
    """Return what takes the place of a successor for an update that only restarts the readers of these objects."""
    return " ".join((_RESTART, *sorted(map(str, sources))))


def read_updates(packed: bytes) -> Iterator[Update]:
    """Yield the updates of a parcel, one at a time."""
    for both_versions in batched(parcel.read_update_lines(packed), 2, strict=True):
        yield from parse_updates(both_versions)


def parse_updates(lines: Iterable[str]) -> list[Update]:
    """Parse the lines of a parcel, or the output of ``look_updates.sh``. Raises ParseError."""
    updates: dict[str, Update] = {}
    written = {}
    tried = set()
    created = set()
    live: dict[ObjectId, Json] = {}
    try:
        for line in filter(None, lines):
            tag, *fields = line.rstrip("\n").split("\t")
            if tag in (REVERT, PUT_BACK):
                _parse_version(updates, tag, *fields)
            elif tag == "written":
                written[fields[0]] = json.loads(fields[1])
            elif tag == "tried":
                tried.update(fields[:1])
            elif tag == "created":
                created.add(fields[0])
            elif tag == "live":
                live |= parse_live_objects(fields[0])
            elif tag != NEXT_PAGE:
                raise ValueError
    except ValueError, LookupError, TypeError, AttributeError:
        raise ParseError("the list of objects is cut off, or not what kubectl prints") from None
    for update in updates.values():
        update.live = live.get(update.id, {})
        update.written = _find_written(update, written.get(update.word, {}))
        update.was_tried = update.word in tried
        successor = update.lines[REVERT].successor
        if successor.startswith(f"{_RESTART} "):
            update.restart_sources = successor.split()[1:]
        elif successor != LATER and successor not in created:
            update.awaited = successor
    return list(updates.values())


def _find_written(update: Update, record: Json | int) -> Json:
    """Return what the run has written. The record of a single write has only the new resourceVersion."""
    if not isinstance(record, int):
        return record
    is_untouched = field_at(update.live, ("metadata", "resourceVersion")) == str(record)
    return update.live if is_untouched else update.request


def _parse_version(updates: dict[str, Update], tag: str, word: str, wave: str, text: str, *columns: str) -> None:
    line = _Line(*columns)
    body = json.loads(text)
    if line.applied not in ("", INSIDE):
        body = with_last_applied(body, f"{line.applied}\n")
    if tag == REVERT:
        updates[word] = Update(word, wave, body)
    else:
        updates[word].replaced = body
    updates[word].lines[tag] = line


def format_work(look: str) -> str:
    """Return the list for ``update.sh``, with a new request for each object that is no conflict."""
    open_updates = parse_updates(look.split("\n"))
    pending = [*select_pending(open_updates), *_select_due_restarts(open_updates)]
    return "".join(_format_lines(REVERT, update, update.renewal.request) for update in pending)


def format_first_work(look: str) -> str:
    """Return the same list, which is empty only if the run has recorded every update."""
    return format_work(look) or ("\n" if parse_updates(look.split("\n")) else "")


def format_helm_work(look: str, *, partial: bool) -> str:
    """Return the list for ``create.sh``, with the new revision of each release whose objects are all reverted."""
    open_updates = parse_updates(look.split("\n"))
    unfinished = (update for update in open_updates if update.find_state() is not UpdateState.DONE)
    revisions = {}
    blocked_releases: set[helm.Release | None] = set()
    for update in unfinished:
        if update.restart_sources:
            continue
        if not update.awaited:
            blocked_releases.update(map(helm.release_of_object, (update.request, update.replaced)))
        elif update.find_state() is UpdateState.PENDING:
            revisions[update.awaited] = helm.release_of_record_id(update.id)
    wave = "helm?" if partial else "helm"
    due = (word for word, release in revisions.items() if release not in blocked_releases)
    return "".join(f"{wave}\t{word}\t{ObjectForm.EXACT}\n" for word in due)


def select_pending(updates: Iterable[Update]) -> Iterator[Update]:
    """Yield the updates that are to be sent now. A restart is not among them, because a task can take its place."""
    ordinary = (update for update in updates if not (update.awaited or update.restart_sources))
    return (update for update in ordinary if update.find_state() is UpdateState.PENDING)


def _select_due_restarts(updates: Sequence[Update]) -> Iterator[Update]:
    """Yield the restarts whose values are all reverted. Any earlier restart would give more pods the bad values."""
    unfinished = {str(update.id) for update in updates if update.find_state() is not UpdateState.DONE}
    due = (update for update in updates if update.restart_sources and unfinished.isdisjoint(update.restart_sources))
    return (update for update in due if update.find_state() is UpdateState.PENDING)


def format_undo_work(look: str) -> str:
    """Return the list that puts the replaced values back."""
    pending = select_for_undo(parse_updates(look.split("\n")))
    return "".join(_format_lines(PUT_BACK, update, update.undo.request) for update in pending)


def format_left_alone(look: str) -> str:
    """Return the objects that an undo leaves alone: a brief list in the first line, and then each in its own line."""
    names = [update.id for update in select_for_undo(parse_updates(look.split("\n")), UpdateState.CONFLICT)]
    return "".join(f"{line}\n" for line in (list_briefly(names), *names))


def select_for_undo(updates: Iterable[Update], state: UpdateState = UpdateState.PENDING) -> Iterator[Update]:
    """Yield the updates whose undo has this state."""
    return (update for update in updates if update.find_undo_state() is state)


def _format_lines(tag: str, update: Update, request: Json) -> str:
    """Return the request, and the patch that ``update.sh`` sends if the object is written again in the meantime."""
    _, namespace, name = update.id
    metadata = {"namespace": namespace, "name": name}
    reference = compact_json({"apiVersion": request["apiVersion"], "kind": request["kind"], "metadata": metadata})
    patch = compact_json(build_patch(update.live, request))
    return f"{_format_line(tag, update, request)}patch\t{update.word}\t{update.wave}\t{name}\t{reference}\t{patch}\n"


def _format_line(tag: str, update: Update, request: Json) -> str:
    """Return a line for ``update.sh``. That script takes the last applied configuration from the parcel, if it can."""
    applied, path, _ = update.lines.get(tag, _Line())
    if field_at(request, LAST_APPLIED):
        is_in_parcel = applied not in ("", INSIDE) and json.loads(applied) == last_applied(request)
    else:
        is_in_parcel = applied in ("", INSIDE)
    if is_in_parcel or not path:
        return f"{tag}\t{update.word}\t{update.wave}\t{compact_json(with_last_applied(request, None))}\n"
    return f"{tag}\t{update.word}\t{update.wave}\t{compact_json(request)}\t{INSIDE}\t{path}\n"
