"""Logs of etcd's, written by hand: files of records with the product's own encoder."""

from collections.abc import Iterable, Mapping

from runbook.snapshots.etcd_files.wal import records
from runbook.snapshots.etcd_files.wal.reader import WalReader
from runbook.snapshots.etcd_files.wal.summary import Log

CLUSTER, NODE = 0xCAFE, 0xA1


def proto(*fields: tuple[int, int | bytes]) -> bytes:
    """A protobuf message."""
    out = b""
    for number, value in fields:
        if isinstance(value, int):
            out += records.encode_varint(number << 3) + records.encode_varint(value)
        else:
            out += records.encode_varint(number << 3 | 2) + records.encode_varint(len(value)) + value
    return out


def put(key: str, value: str = "v") -> bytes:
    return proto((4, proto((1, key.encode()), (2, value.encode()))))


class LogFiles:
    """A log that is being written: a file begins with ``cut``."""

    def __init__(self, cluster: int = CLUSTER, node: int = NODE) -> None:
        self.files: dict[str, bytes] = {}
        self.crc, self.cluster, self.node, self.name = 0, cluster, node, ""

    def add(self, kind: int, data: bytes) -> LogFiles:
        frame, self.crc = records.encode_record(kind, data, self.crc)
        self.files[self.name] += frame
        return self

    def cut(self, index: int = 0) -> LogFiles:
        self.name = f"{len(self.files):016x}-{index:016x}.wal"
        self.files[self.name] = b""
        return self.add(records.CRC, b"").add(records.METADATA, proto((1, self.node), (2, self.cluster)))

    def snap(
        self, index: int, term: int, voters: Iterable[int] | None = None, learners: Iterable[int] = ()
    ) -> LogFiles:
        state = proto(*((1, v) for v in voters or ()), *((2, v) for v in learners))
        return self.add(records.SNAPSHOT, proto((1, index), (2, term), *([(3, state)] if voters is not None else [])))

    def entry(self, index: int, term: int, data: bytes = b"", kind: int = records.NORMAL) -> LogFiles:
        return self.add(records.ENTRY, proto((1, kind), (2, term), (3, index), *([(4, data)] if data else [])))

    def change(self, index: int, term: int, change: int, node: int) -> LogFiles:
        return self.entry(index, term, proto((1, 7), (2, change), (3, node)), records.CONF_CHANGE)

    def state(self, term: int, vote: int, commit: int) -> LogFiles:
        return self.add(records.STATE, records.encode_hard_state(term, vote, commit))


def new_cluster_log(voters: Iterable[int] = (NODE,)) -> LogFiles:
    """A new cluster's log: a change for each member."""
    files = LogFiles().cut().snap(0, 0)
    for index, voter in enumerate(voters, 1):
        files.change(index, 1, records.ADD_NODE, voter)
    return files


def read(files: Mapping[str, bytes], piece: int = 4096, others: Iterable[str] = (), **how: int) -> Log:
    """Read these files, in pieces of so many bytes."""
    reader = WalReader(sink=None, **how)
    for name, data in sorted(files.items()):
        reader.begin(name)
        for at in range(0, len(data), piece):
            if not reader.feed(data[at : at + piece]):
                break
        reader.finish()
        if reader.is_broken:
            break
    return reader.log({*others, *files})
