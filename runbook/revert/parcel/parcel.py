"""The one file in which the deleted objects go to a host. All steps work from it, so no later command needs the source.

It is compressed text. Each line has a tag and further fields, separated by tabs:

    format  VERSION
    item    PURPOSES  JSON                a ``ParcelItem``, and the looks that need it
    scope   PURPOSE   DEPTH  KINDS  NS    what that look lists
    fields  PURPOSES  NAME   JSON         field managers, which items share
    named   PURPOSES  KIND   JSON         an object that those looks read by its name
    needs   TAG       WORD                this object has a line with that tag, or the `creator:` in the tag
    end                                   of the index; a look unpacks no further
    note    JSON                          what the responder must know
    body    WORD      FORM   JSON         the object to create
    status  WORD      JSON                the request for its status, from the end of its UID on
    applied WORD      JSON                what kubectl has last applied

A revert adds the following. Each object that it updates has a line for the update, and then one for its undo:

    once      WORD  VERB  MANAGER  JSON  VERSION if any, a request that needs no second write, and its resourceVersion
    revert    WORD  WAVE  JSON  APPLIED  PATH    the request
    put-back  WORD  WAVE  JSON  APPLIED  PATH    the version that it replaces
    summary   JSON                               the counts and the hazards; see ``comparison.summary``

APPLIED is kubectl's last applied configuration, which `kubectl replace` would overwrite, so it is set afterwards. If
kubectl cannot set it either, APPLIED is `inside`, and the whole object is sent to its PATH in the API.
The lines of a Helm record end with a further WORD. That is the new revision, before which the record is not superseded.
Those of a workload may end with what its update waits for; see ``apply.updates``.
An object that a revert deletes has the same lines as one that it creates, because a rollback creates it again.
"""

import gzip
import io
import json
import zlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from enum import StrEnum
from itertools import takewhile

from runbook.base import formats
from runbook.revert.parcel import scopes
from runbook.revert.parcel.item import REMOVE, ObjectId, ParcelItem, digest, last_applied, with_last_applied
from runbook.snapshots.etcd_files.objects.cleaning import LAST_APPLIED, field_at
from runbook.snapshots.etcd_files.objects.decoding import Json

FILE = "objects.gz"
REVERT, PUT_BACK = "revert", "put-back"
INSIDE = "inside"
SELECTED_AT = "selected_at"
"""In the summary of a revert: etcd's revision when the objects were selected."""
NEXT_PAGE = "next"
"""The tag of the last line that ``look_updates.sh`` prints."""
_AS_GZIP = 16 + zlib.MAX_WBITS


class ObjectForm(StrEnum):
    """``create.sh`` tries the forms of a Service in this order."""

    EXACT = "exact"
    NEW_IP = "new-ip"
    NEW_PORTS = "new-ports"
    NEW_BOTH = "new-both"
    NEW_VOLUME = "new-volume"


@dataclass(frozen=True)
class ParcelNote:
    """It is a warning if there is something to ``do``. ``names`` are all objects that it concerns."""

    id: str
    saw: str
    do: str = ""
    names: list[str] = field(default_factory=list)
    copies: list[str] = field(default_factory=list)
    """The files in which this machine keeps them."""
    command: str = ""
    """It carries out ``do``, and the result of the run repeats it."""


class Packer:
    """Compresses each object as it comes, so that a large namespace needs little memory."""

    def __init__(self) -> None:
        self.items: dict[ObjectId, ParcelItem] = {}
        self._packed = io.BytesIO()
        self._compressor = zlib.compressobj(3, wbits=_AS_GZIP)  # unlike a GzipFile, it may be dropped after a refusal
        self._needs: list[str] = []
        self._managers: dict[str, str] = {}

    def add_managers(self, entries: list[Json]) -> str:
        """Add field managers, and return their name."""
        name = digest(entries)
        self._managers[name] = compact_json(entries)
        return name

    def add(self, item: ParcelItem, forms: dict[ObjectForm, Json], status: object, applied: Json) -> None:
        """Add an object. ``status`` is set if that needs a request of its own."""
        self.items[item.id] = item
        for form, body in forms.items():
            self._write_line("body", item.script_name, form, compact_json(body))
        if item.creator:
            self._needs.append(f"needs\tcreator:{item.creator}\t{item.script_name}")
        if applied:
            self._write_line("applied", item.script_name, compact_json(applied))
            self._needs.append(f"needs\tapplied\t{item.script_name}")
        if status:
            meta = {"uid": "", "namespace": item.id.namespace, "name": item.id.name}
            request = {
                "metadata": meta,
                "apiVersion": item.api_version,
                "kind": forms[ObjectForm.EXACT]["kind"],
                "status": status,
            }
            self._write_line("status", item.script_name, compact_json(request).removeprefix('{"metadata":{"uid":"'))
            self._needs.append(f"needs\tstatus\t{item.script_name}")

    def add_update(
        self,
        item: ParcelItem,
        request: tuple[Json, str],
        replaced: tuple[Json, str],
        successor: str = "",
        single_write: tuple[str, str, Json] | None = None,
    ) -> None:
        """Add an object that exists. Each version has its path in the API.

        ``successor`` is the word of an object that the run must have created before this update.
        ``single_write`` has a verb, a field manager and a body, which the first attempt sends in place of the request.
        """
        self.items[item.id] = item
        word = "/".join((item.id.kind.partition(".")[0], item.id.namespace, item.id.name, item.uid))
        if single_write:
            verb, manager, body = single_write
            self._write_line("once", word, verb, manager, compact_json(body), body["metadata"]["resourceVersion"])
        for tag, (body, path) in ((REVERT, request), (PUT_BACK, replaced)):
            if applied := last_applied(body):
                columns = (compact_json(with_last_applied(body, None)), compact_json(applied))
            else:
                columns = (compact_json(body), INSIDE if field_at(body, LAST_APPLIED) else "")
            self._write_line(tag, word, str(int(item.wave)), *columns, path, *filter(None, [successor]))

    def add_summary(self, summary: Json) -> None:
        """Add the summary of a revert."""
        self._write_line("summary", compact_json(summary))

    def add_note(self, note: ParcelNote) -> None:
        """Add a note."""
        self._write_line("note", compact_json(vars(note)))

    def finish(self) -> bytes:
        """Return the file. Nothing can be added afterwards."""
        self._packed.write(self._compressor.flush())
        index = "".join(f"{line}\n" for line in self._index())
        return gzip.compress(index.encode(), 3, mtime=0) + self._packed.getvalue()

    def _index(self) -> Iterator[str]:
        yield f"format\t{formats.DELETED_OBJECTS}"
        needed: dict[scopes.Purpose, set[scopes.Scope]] = {purpose: set() for purpose in scopes.Purpose}
        for item in self.items.values():
            own = {purpose: found for purpose in needed if (found := scopes.scopes_for(purpose, item))}
            for purpose, found in own.items():
                needed[purpose].update(found)
            purposes = ",".join(own)
            set_fields = {name: value for name, value in vars(item).items() if value}
            yield f"item\t{purposes}\t{compact_json(set_fields)}"
            if item.change == REMOVE:
                yield f"named\t{purposes}\t{item.id.kind}\t{compact_json(item.reference)}"
        for purpose in scopes.Purpose:
            yield from (f"scope\t{purpose}\t{scope}" for scope in scopes.format_calls(purpose, needed[purpose]))
        purposes = ",".join((scopes.Purpose.MANAGERS, scopes.Purpose.LIMITS, scopes.Purpose.GATES, scopes.Purpose.NEW))
        yield from (f"fields\t{purposes}\t{name}\t{text}" for name, text in self._managers.items())
        yield from (*self._needs, "end")

    def _write_line(self, *fields: str) -> None:
        self._packed.write(self._compressor.compress("\t".join(fields).encode() + b"\n"))


def compact_json(value: object) -> str:
    """Return JSON on one line, which has no tab."""
    return json.dumps(value, separators=(",", ":"))


def with_notes(packed: bytes, extra_notes: Iterable[ParcelNote]) -> bytes:
    """Return the file with further notes."""
    return packed + gzip.compress(
        "".join(f"note\t{compact_json(vars(note))}\n" for note in extra_notes).encode(), mtime=0
    )


def parse_item(text: str) -> ParcelItem:
    """Parse an item's JSON."""
    values = {name: value for name, value in json.loads(text).items() if name in ParcelItem.__dataclass_fields__}
    return ParcelItem(**{**values, "id": ObjectId(*values["id"])})


def read_items(packed: bytes) -> list[ParcelItem]:
    """Return the items of a file that a run creates."""
    return [item for item in _read_all_items(packed) if not (item.left_out or item.change)]


def read_changed_items(packed: bytes) -> list[ParcelItem]:
    """Return the items that a revert updates, and its conflicts."""
    return [item for item in _read_all_items(packed) if item.change not in ("", REMOVE)]


def read_removed_items(packed: bytes) -> list[ParcelItem]:
    """Return the items that a revert deletes."""
    return [item for item in _read_all_items(packed) if item.change == REMOVE]


def _read_all_items(packed: bytes) -> Iterator[ParcelItem]:
    return map(parse_item, _read_tagged(packed, b"item\t", b"end\n"))


def read_update_lines(packed: bytes) -> Iterator[str]:
    """Yield the lines for the updates of a revert, and for their undo."""
    with gzip.open(io.BytesIO(packed), "rt", encoding="utf-8") as file:
        yield from (line for line in file if line.startswith((f"{REVERT}\t", f"{PUT_BACK}\t")))


def read_managers(packed: bytes) -> dict[str, list[Json]]:
    """Return the field managers by their names."""
    rows = (rest.split("\t") for _, rest in read_requests(packed, "fields"))
    return {name: json.loads(text) for name, text in rows}


def read_summary(packed: bytes) -> Json:
    """Return the summary of a revert."""
    return dict(json.loads(next(_read_tagged(packed, b"summary\t"))))


def read_requests(packed: bytes, tag: str) -> Iterator[tuple[str, str]]:
    """Yield the word and the rest of each line with this tag."""
    with gzip.open(io.BytesIO(packed), "rt", encoding="utf-8") as file:
        for line in file:
            if line.startswith(f"{tag}\t"):
                _, script_name, rest = line.rstrip("\n").split("\t", 2)
                yield script_name, rest


def read_bodies(packed: bytes) -> Iterator[tuple[str, Json]]:
    """Yield the word and the exact form of each object."""
    for script_name, rest in read_requests(packed, "body"):
        form, _, text = rest.partition("\t")
        if form == ObjectForm.EXACT:
            yield script_name, json.loads(text)


def read_notes(packed: bytes) -> list[ParcelNote]:
    """Return the notes of a file."""
    return [ParcelNote(**json.loads(text)) for text in _read_tagged(packed, b"note\t")]


def read_purposes(packed: bytes) -> set[str]:
    """Return the purposes of the looks that concern any object."""
    with gzip.open(io.BytesIO(packed)) as file:
        index = takewhile(lambda line: line != b"end\n", file)
        return {line.split(b"\t")[1].decode() for line in index if line.startswith(b"scope\t")}


def read_format(packed: bytes) -> str:
    """Return the name of a file's format."""
    return next(_read_tagged(packed, b"format\t")).strip()


def _read_tagged(packed: bytes, tag: bytes, until: bytes = b"") -> Iterator[str]:
    with gzip.open(io.BytesIO(packed)) as file:
        lines = takewhile(lambda line: line != until, file)
        yield from (line.rpartition(b"\t")[2].decode() for line in lines if line.startswith(tag))
