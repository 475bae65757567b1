"""Damage a real log in random ways. The reader must end, raise nothing, and pass on only a prefix of the real entries.

``python -m benchmarks.wal_fuzz [FILES]``.
"""

import random
import resource
import sys
import time

from runbook.snapshots.etcd_files.wal.reader import WalReader
from runbook.snapshots.etcd_files.wal.records import RaftEntry
from tests.support.members import cluster


class Seen:
    def __init__(self) -> None:
        self.calls: list[RaftEntry | int] = []

    def add(self, entry: RaftEntry) -> None:
        self.calls.append(entry)

    def truncate(self, last: int) -> None:
        self.calls.append(last)


def read(data: bytes) -> list[RaftEntry | int]:
    reader = WalReader(certain_upto=0, sink=(seen := Seen()))
    reader.begin("0.wal")
    all(reader.feed(data[at : at + 1000]) for at in range(0, len(data), 1000))
    reader.finish()
    reader.log()
    return seen.calls


def damaged(data: bytes, chance: random.Random) -> bytes:
    at, size, other = chance.randrange(len(data)), chance.choice((1, 2, 8, 64, 512)), chance.randrange(len(data))
    flipped = bytes([data[at] ^ 1 << chance.randrange(8)])
    new = chance.choice((flipped, flipped, bytes(size), b"\xff" * size, chance.randbytes(size), data[other:][:size]))
    return data[:at] + new + chance.choice((*[data[at + len(new) :]] * 4, data[at:], data[other:], b""))


def fuzz(count: int) -> float:
    """Return the seconds of CPU time for the slowest file."""
    with cluster() as (member,):
        for number in range(15):
            member.put(f"/k/{number}", "v" * number**2)
        member.kill()
        with next(member.data.glob("member/wal/*.wal")).open("rb") as file:
            real = file.read(1 << 16).rstrip(b"\0") + bytes(64)
    entries, slowest, chance = read(real), 0.0, random.Random(1)  # noqa: S311 - test data
    assert len(entries) > 15
    for number in range(count):
        data, began = real, time.process_time()
        for _ in range(chance.choice((1, 1, 3))):
            data = damaged(data, chance)
        found = read(data)
        assert found == entries[: len(found)], (number, found[-1])
        slowest = max(slowest, time.process_time() - began)
    return slowest


if __name__ == "__main__":
    files = int(sys.argv[1]) if sys.argv[1:] else 100_000
    seconds, peak = fuzz(files), resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1000
    print(f"{files} damaged files: no wrong entry; the slowest took {seconds:.3f} s; {peak:.0f} MB")
