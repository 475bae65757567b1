"""Read only the end of a write-ahead log. The result is that of a log whose earlier files were purged.

Records begin at multiples of eight bytes, and each checksum continues the one before. So a record can be recognised in
the middle of a file, by the one that follows it.
"""

import contextlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace

from runbook.snapshots.etcd_files.wal import records
from runbook.snapshots.etcd_files.wal.reader import Sink, WalReader
from runbook.snapshots.etcd_files.wal.summary import Log, LogTail, RecordBoundary

FIRST_READ_BYTES = 192 * 1024
"""Bytes of the first attempt."""
MAX_READ_BYTES = 32 << 20
_HEAD = 512


def read_longer_ends(lengths: Mapping[str, int], read: Callable[[str, int, int], bytes], sink: Sink) -> Iterator[Log]:
    """Yield the log from ever earlier entries on. ``sink`` has the entries of the last one.

    ``lengths`` has the bytes of each file, without most of the zeros at its end. ``read`` takes a file's name, the
    first offset, and the end.
    """
    later: list[tuple[str, bytes]] = []
    total = 0
    for name in sorted(lengths, reverse=True):
        start, data, head = lengths[name], b"", read(name, 0, _HEAD)
        while start and total < MAX_READ_BYTES:
            first = max(0, start - max(FIRST_READ_BYTES, total // 4)) // 8 * 8
            start, data, total = first, read(name, first, start) + data, total + start - first
            sink.truncate(0)
            if reader := begin_reader(name, head, start, data, sink):
                for following, content in later:
                    reader.finish()
                    reader.begin(following)
                    reader.feed(content)
                reader.finish()
                log = reader.log(lengths)
                if log.end.file == name:
                    yield judge_holes(log, [data], start)
                else:
                    yield judge_holes(log, [content for file, content in later if file == log.end.file])
        if start:
            return
        later.insert(0, (name, data))


def begin_reader(name: str, head: bytes, start: int, data: bytes, sink: Sink) -> WalReader | None:
    """Return a reader that has read ``data``, which is at ``start`` in its file; None if no entry begins in it."""
    reader = WalReader(sink=sink)
    reader.begin(name)
    if not start:
        reader.feed(data)
        return reader
    for offset in range(0, len(data), 8):
        if data[offset + 8 : offset + 10] != b"\x08\x02":  # the type of an entry
            continue
        with contextlib.suppress(IndexError, ValueError):
            crc, entry, end = _parse_record(data, offset)
            next_crc, following, _ = _parse_record(data, end)
            if records.extend(crc, following) == next_crc:
                head_crc, _, head_end = _parse_record(head, _parse_record(head, 0)[2])  # the second record has the IDs
                reader.feed(head[:head_end] + records.encode_record(records.ENTRY, entry, head_crc)[0])
                reader.skip_to(RecordBoundary(0, name, start + end, crc))
                reader.feed(data[end:])
                return reader
    return None


def _parse_record(data: bytes, offset: int) -> tuple[int, bytes, int]:
    """Return a record's checksum, its data, and where the next one begins. Raises IndexError and ValueError."""
    size, padding = records.frame_size(data, offset)
    _, crc, content = records.parse_record(data[offset + records.HEADER : offset + records.HEADER + size])
    return crc, content, offset + records.HEADER + size + padding


# Tell a hole in a log from its end. etcd cannot: at its start, it cuts off everything behind either.
def judge_holes(log: Log, blocks: Iterable[bytes], start: int = 0) -> Log:
    """Return the log as corrupt if data follows its end: what is missing there may have been synced, and lost later.

    ``blocks`` are the file in which the log ends, from the offset ``start`` on.
    """
    if log.tail is LogTail.CORRUPT:
        return log
    header, position, used = b"", start, 0
    for block in blocks:
        header += block[max(0, log.end.offset - position) :][: records.HEADER - len(header)]
        if block != bytes(len(block)):
            used = position + len(block.rstrip(b"\0"))
        position += len(block)
    has_grown = log.tail is LogTail.WHOLE and any(header)
    if has_grown or used <= end_of_next_record(log, header):
        return log
    return replace(log, tail=LogTail.CORRUPT, why=f"{log.end.file} has a hole at byte {log.end.offset}")


def end_of_next_record(log: Log, header: bytes) -> int:
    """Return where the record after the last valid one would end, by its header."""
    size = int.from_bytes(header[:7], "little")
    return log.end.offset + records.HEADER + size + -size % 8
