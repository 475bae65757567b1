"""The records of etcd's write-ahead log: their frames, their contents, and how to write one.

A WAL file is a list of frames: eight bytes of length (little-endian; the low 56 bits count bytes, the high byte is
``0x80 | padding``), one record, zeros up to a multiple of eight bytes. A length of zero ends the records of a file: the
rest was only preallocated. A record is a protobuf message of type, checksum and data; the checksum is the crc32c of the
data of all records so far, over all files. Source: go.etcd.io/etcd server/storage/wal (encoder.go, decoder.go, wal.go),
server/storage/wal/walpb/record.proto, raftpb/raft.proto. The same in etcd 3.4 to 3.7.

Pure: bytes in, numbers out. Functions that read raise IndexError or ValueError for bytes that are not a valid message.
"""

import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass

import google_crc32c

from runbook.snapshots.etcd_files.format.protobuf import fields, varint

METADATA, ENTRY, STATE, CRC, SNAPSHOT = 1, 2, 3, 4, 5
HEADER = 8
"""The size of a frame's length in bytes."""
MAX_RECORD_BYTES = 32 * 1024 * 1024
"""The maximum size of a record in bytes. etcd accepts requests of 1.5 MiB by default, and recommends at most 10 MiB."""
SECTOR = 512
"""Bytes that a disk writes at once. A record with a whole sector of zeros was not written completely."""
NORMAL, CONF_CHANGE, CONF_CHANGE_V2 = 0, 1, 2
"""Types of an entry."""
ADD_NODE, REMOVE_NODE, UPDATE_NODE, ADD_LEARNER = 0, 1, 2, 3
_CONF_STATE = {1: 0, 2: 1, 3: 2, 4: 2}
"""Fields of a ConfState: voters, learners; the other two belong to an unfinished change (joint consensus)."""


@dataclass(frozen=True, slots=True)
class RaftEntry:
    """One entry of Raft's log. ``data`` is the proposal; it is empty for the entry that begins a leader's term."""

    index: int
    term: int
    kind: int
    data: bytes


@dataclass(frozen=True, slots=True)
class MemberChange:
    """A proposed change of the members. etcd validates it only when it applies the entry, so it may have been rejected.

    ``forced``: no client asked for this removal; ``--force-new-cluster`` wrote it into this member's log alone.
    """

    index: int
    kind: int
    node: int
    peer_urls: frozenset[str] = frozenset()
    forced: bool = False


@dataclass(frozen=True, slots=True)
class RaftMembers:
    """The node IDs of the voters and the learners in a Raft group."""

    voters: frozenset[int] = frozenset()
    learners: frozenset[int] = frozenset()

    def after_change(self, change: int, node: int) -> RaftMembers:
        """Return the members after one change of the configuration."""
        if change == ADD_NODE:
            return RaftMembers(self.voters | {node}, self.learners - {node})
        if change == REMOVE_NODE:
            return RaftMembers(self.voters - {node}, self.learners - {node})
        if change == ADD_LEARNER:
            return RaftMembers(self.voters - {node}, self.learners | {node})
        return self


def extend(crc: int, data: bytes) -> int:
    """Return the crc32c (Castagnoli) of earlier data followed by ``data``; ``crc`` is that of the earlier data."""
    return crc32c()(crc, data)


def crc32c() -> Callable[[int, bytes], int]:
    """Return the function behind :func:`extend`."""
    update: Callable[[int, bytes], int] = google_crc32c.extend
    return update


def frame_size(header: bytes, position: int) -> tuple[int, int]:
    """Return the size of the record with its frame at ``position``, and of the padding after it; 0, 0 without a frame.

    Raises ValueError if the two do not agree.
    """
    length = int.from_bytes(header[position : position + HEADER], "little")
    size, high = length & 0x00FFFFFFFFFFFFFF, length >> 56
    padding = -size % 8
    if high != (0x80 | padding if padding else 0):
        raise ValueError("no frame")
    return size, padding


def is_zero(data: bytes) -> bool:
    """Return True if all bytes are zero."""
    return not data.strip(b"\0")


def parse_record(data: bytes) -> tuple[int, int, bytes]:
    """Return a record's type, checksum and data. Only etcd's exact form is valid: the checksum covers only the data."""
    kind, position = _parse_tagged(data, 0, 0x08)
    crc, position = _parse_tagged(data, position, 0x10)
    if position == len(data):
        return kind, crc, b""
    size, position = _parse_tagged(data, position, 0x1A)
    if position + size != len(data):
        raise ValueError("no record")
    return kind, crc, data[position:]


def _parse_tagged(data: bytes, position: int, tag: int) -> tuple[int, int]:
    if data[position] != tag:
        raise ValueError("no record")
    return varint(data, position + 1)


def parse_state(data: bytes) -> tuple[int, int, int]:
    """Return term, vote and commit of a HardState. Only etcd's exact form is valid."""
    term, position = _parse_tagged(data, 0, 0x08)
    vote, position = _parse_tagged(data, position, 0x10)
    commit, position = _parse_tagged(data, position, 0x18)
    if position != len(data):
        raise ValueError("no state")
    return term, vote, commit


def parse_entry(data: bytes) -> RaftEntry:
    """Parse an entry of Raft's log."""
    kind = term = index = 0
    proposal = b""
    for number, value in fields(data):
        if isinstance(value, int):
            if number == 1:
                kind = value
            elif number == 2:
                term = value
            elif number == 3:
                index = value
        elif number == 4:
            proposal = value
    return RaftEntry(index, term, kind, proposal)


def parse_numbers(data: bytes, *wanted: int) -> tuple[int, ...]:
    """Return these number fields of a message, 0 for a missing one; for metadata, HardState and the like."""
    values = {number: value for number, value in fields(data) if isinstance(value, int)}
    return tuple(values.get(number, 0) for number in wanted)


def parse_snapshot(data: bytes) -> tuple[int, int, RaftMembers | None]:
    """Return index, term and members of a snapshot record.

    The members are None if the record has none (etcd before 3.5), or in joint consensus.
    """
    index, term = parse_numbers(data, 1, 2)
    state = next((value for number, value in fields(data) if number == 3), None)
    if isinstance(state, int):  # an entry or a state with a damaged type, which the checksum does not cover
        raise ValueError("no snapshot")  # noqa: TRY004 - bad data, not a bad argument
    if state is None:
        return index, term, RaftMembers() if index == 0 else None
    ids: tuple[set[int], set[int], set[int]] = (set(), set(), set())
    for number, value in fields(state):
        if number in _CONF_STATE:
            ids[_CONF_STATE[number]].update([value] if isinstance(value, int) else _parse_packed(value))
    voters, learners, joint = ids
    return index, term, None if joint else RaftMembers(frozenset(voters), frozenset(learners))


def _parse_packed(data: bytes) -> Iterator[int]:
    position = 0
    while position < len(data):
        number, position = varint(data, position)
        yield number


def parse_member_changes(raft_entry: RaftEntry) -> tuple[MemberChange, ...]:
    """Return an entry's changes of the members; nothing for an ordinary entry."""
    if raft_entry.kind not in (NORMAL, CONF_CHANGE, CONF_CHANGE_V2) or (raft_entry.kind and not raft_entry.data):
        raise ValueError("no entry")
    if raft_entry.kind == CONF_CHANGE:
        request, kind, node = parse_numbers(raft_entry.data, 1, 2, 3)
        context = dict(fields(raft_entry.data)).get(4)
        return (
            MemberChange(raft_entry.index, kind, node, _parse_peer_urls(context), kind == REMOVE_NODE and not request),
        )
    if raft_entry.kind == CONF_CHANGE_V2:
        singles = [value for number, value in fields(raft_entry.data) if number == 2 and isinstance(value, bytes)]
        return tuple(
            MemberChange(raft_entry.index, kind, node)
            for kind, node in (parse_numbers(single, 1, 2) for single in singles)
        )
    return ()


def _parse_peer_urls(context: object) -> frozenset[str]:
    try:
        return frozenset(map(str, json.loads(context)["peerURLs"])) if isinstance(context, bytes) else frozenset()
    except ValueError, KeyError, TypeError, RecursionError:
        return frozenset()


def is_torn(record: bytes, offset: int) -> bool:
    """Return True if a record is unreadable only because it was not written completely: a whole sector is zero.

    ``offset`` is the record's position in its file. This is etcd's own rule, with one addition: the existing data must
    agree with the frame's length. Otherwise, a damaged length that reaches into zeros would look like an incomplete
    write.
    """
    known = _count_before_zeros(record, offset)
    return known < len(record) and _agrees_with_size(record[:known], len(record))


def is_partial_frame(frame: bytes, offset: int) -> bool:
    """Return True if these are the first bytes of an incomplete frame; ``offset`` is the frame's position."""
    size, _ = frame_size(frame, 0)
    known = frame[HEADER:]
    return _agrees_with_size(known[: _count_before_zeros(known, offset + HEADER)], size)


def _count_before_zeros(record: bytes, offset: int) -> int:
    """Return the number of bytes before the first sector of zeros, or of all bytes."""
    position = 0
    while position < len(record):
        size = SECTOR - (offset + position) % SECTOR
        if is_zero(record[position : position + size]):
            return position
        position += size
    return len(record)


def _agrees_with_size(known: bytes, size: int) -> bool:
    """Return True if the lengths at the beginning of a record agree with ``size``. Missing parts do not count."""
    try:
        _, position = _parse_tagged(known, 0, 0x08)
        _, position = _parse_tagged(known, position, 0x10)
        if position == size:
            return True
        length, position = _parse_tagged(known, position, 0x1A)
    except IndexError:
        return True
    except ValueError:
        return False
    return position + length == size


# Writing.


def encode_record(kind: int, data: bytes, crc: int) -> tuple[bytes, int]:
    """Return a framed record as etcd writes it after records with the checksum ``crc``, and the new checksum."""
    after = crc if kind == CRC else extend(crc, data)
    body = _encode_number(1, kind) + _encode_number(2, after) + (_encode_bytes(3, data) if data else b"")
    padding = -len(body) % 8
    size = len(body) | ((0x80 | padding) << 56 if padding else 0)
    return size.to_bytes(HEADER, "little") + body + bytes(padding), after


def encode_hard_state(term: int, vote: int, commit: int) -> bytes:
    """Return Raft's HardState as a message."""
    return _encode_number(1, term) + _encode_number(2, vote) + _encode_number(3, commit)


def encode_message(*values: int | bytes) -> bytes:
    """Return a message with the fields 1, 2, 3 and so on. Zeros and empty values are left out, as in proto3."""
    given = ((field, value) for field, value in enumerate(values, 1) if value)
    return b"".join(
        _encode_number(field, value) if isinstance(value, int) else _encode_bytes(field, value)
        for field, value in given
    )


def _encode_number(field: int, value: int) -> bytes:
    return encode_varint(field << 3) + encode_varint(value)


def _encode_bytes(field: int, value: bytes) -> bytes:
    return encode_varint(field << 3 | 2) + encode_varint(len(value)) + value


def encode_varint(value: int) -> bytes:
    """Return a number as protobuf writes it."""
    if value < 0x80:
        return value.to_bytes()
    octets = bytearray()
    while value > 0x7F:
        octets.append(value & 0x7F | 0x80)
        value >>= 7
    octets.append(value)
    return bytes(octets)
