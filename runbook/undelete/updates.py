"""Which updates of a revert are left to do or to undo, from a look at the objects. Pure."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from enum import Enum, auto

from runbook.base.untrusted import ParseError
from runbook.etcd_files.objects.decoding import Json
from runbook.undelete import managers
from runbook.undelete.content import build_request, content_digest
from runbook.undelete.item import ObjectId, id_of, list_briefly
from runbook.undelete.parcel import PUT_BACK, REVERT, compact_json


class UpdateState(Enum):
    """What a look shows of one object."""

    DONE = auto()
    PENDING = auto()
    CONFLICT = auto()
    """Somebody else has changed or deleted it."""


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

    @property
    def id(self) -> ObjectId:
        """The object's identity."""
        return id_of(self.request)

    def find_state(self) -> UpdateState:
        """Return the state of an update that has no record yet."""
        if self._has_content_of(self.request):
            # A crash of the host has cost the record, which the same request writes again.
            return UpdateState.PENDING if self._is_unrecorded else UpdateState.DONE
        return UpdateState.PENDING if self._is_same_as(self.replaced) else UpdateState.CONFLICT

    def find_undo_state(self) -> UpdateState:
        """Return the state of an undo that has no record yet."""
        if not (self.written or self._is_unrecorded) or self._has_content_of(self.replaced):
            return UpdateState.DONE
        is_as_written = self._is_same_as(self.written or self.request) or self._is_same_as(self.request)
        return UpdateState.PENDING if is_as_written else UpdateState.CONFLICT

    @property
    def _is_unrecorded(self) -> bool:
        return self._is_same_as(self.request) and managers.is_pending(self.live)

    def _has_content_of(self, version: Json) -> bool:
        return bool(self.live) and content_digest(build_request(version, self.live)) == content_digest(self.live)

    def _is_same_as(self, version: Json) -> bool:
        """Return True if the object is still this version, apart from what the cluster writes by itself."""
        metadata = self.live.get("metadata")
        if not metadata or metadata.get("deletionTimestamp") or metadata.get("uid") != version["metadata"].get("uid"):
            return False
        return content_digest(self.live) == content_digest(version)


def parse_updates(lines: Iterable[str]) -> list[Update]:
    """Parse the lines of a parcel, or the output of ``look_updates.sh``. Raises ParseError."""
    updates: dict[str, Update] = {}
    written = {}
    live: dict[ObjectId, Json] = {}
    try:
        for line in filter(None, lines):
            tag, *fields = line.split("\t")
            if tag == REVERT:
                updates[fields[0]] = Update(fields[0], fields[1], json.loads(fields[2]))
            elif tag == PUT_BACK:
                updates[fields[0]].replaced = json.loads(fields[2])
            elif tag == "written":
                written[fields[0]] = json.loads(fields[1])
            elif tag == "live":
                live |= parse_live_objects(fields[0])
            else:
                raise ValueError
    except ValueError, LookupError, TypeError, AttributeError:
        raise ParseError("the list of objects is cut off, or not what kubectl prints") from None
    for update in updates.values():
        update.written = written.get(update.word, {})
        update.live = live.get(update.id, {})
    return list(updates.values())


def parse_live_objects(text: str) -> Mapping[ObjectId, Json]:
    """Parse what `kubectl get` prints as JSON: nothing, one object, or a list. Raises ValueError and LookupError."""
    document: Json = json.loads(text) if text.strip() else {"kind": "List", "items": []}
    bodies = (document["items"] or ()) if document["kind"] == "List" else [document]
    return {id_of(body): body for body in bodies}


def format_work(look: str) -> str:
    """Return the list for ``update.sh``, with a new request for each object whose content nobody has changed."""
    pending = [update for update in parse_updates(look.split("\n")) if update.find_state() is UpdateState.PENDING]
    return "".join(_format_line(REVERT, update, update.request) for update in pending)


def format_undo_work(look: str) -> str:
    """Return the list that puts the replaced versions back."""
    pending = select_for_undo(parse_updates(look.split("\n")), UpdateState.PENDING)
    return "".join(_format_line(PUT_BACK, update, update.replaced) for update in pending)


def format_left_alone(look: str) -> str:
    """Return the objects that an undo leaves alone: a brief list in the first line, and then each in its own line."""
    names = [update.id for update in select_for_undo(parse_updates(look.split("\n")), UpdateState.CONFLICT)]
    return "".join(f"{line}\n" for line in (list_briefly(names), *names))


def select_for_undo(updates: Iterable[Update], state: UpdateState) -> Iterator[Update]:
    """Yield the updates whose undo has this state."""
    return (update for update in updates if update.find_undo_state() is state)


def _format_line(tag: str, update: Update, version: Json) -> str:
    return f"{tag}\t{update.word}\t{update.wave}\t{compact_json(build_request(version, update.live))}\n"
