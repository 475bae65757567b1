"""Kill three members during writes, build a snapshot from their disks, and look for every acknowledged write.

``python -m benchmarks.acks [ROUNDS] [SERIES]``. Each round uses all disks, or two, or one. A real etcd serves the
result. A write may be missing only if the disk did not have it, and a warning has said so.
"""

import contextlib
import itertools
import random
import sys
import threading
import time
from collections import Counter

from tests.support.members import Member, b64, cluster, notes_by_id, recover

ROUNDS_OF_A_CLUSTER = 20


def write(member: Member, prefix: str, acknowledged: dict[str, int], unanswered: set[str]) -> None:
    with contextlib.suppress(OSError):
        for key in (f"/{prefix}/{number}" for number in itertools.count()):
            unanswered.add(key)
            if header := member.call("kv/put", key=b64(key), value=b64("v" * 300)).get("header"):
                acknowledged[key] = int(header["revision"])
                unanswered.remove(key)


def crash(members: list[Member], number: int, acknowledged: dict[str, int], unanswered: set[str]) -> None:
    chance, before = random.Random(number), len(acknowledged)  # noqa: S311 - moments
    orders = [(member, f"{number}-{n}", acknowledged, unanswered) for n, member in enumerate(members * 2)]
    writers = [threading.Thread(target=write, args=order, daemon=True) for order in orders]
    for writer in writers:
        writer.start()
    while len(acknowledged) == before and writers[0].is_alive():
        time.sleep(0.01)
    time.sleep(chance.uniform(0, 0.2))
    for member in chance.sample(members, 3):
        member.process.kill()
        time.sleep(chance.choice((0, 0, 0.02)))
    for member, writer in zip(members * 2, writers, strict=True):
        member.kill()
        writer.join()


def was_repaired(member: Member) -> bool:
    """Whether an earlier kill tore a record of the last file, about once in 1,000 rounds. etcd then truncates it."""
    last_file = max(member.data.glob("member/wal/*.wal"))
    return last_file.with_suffix(".wal.broken").exists()


def judge(disks: list[Member], acknowledged: dict[str, int], unanswered: set[str]) -> Counter[str]:
    account = recover(disks)
    with disks[0].restored() as restored:
        found = restored.keys()
    missing = acknowledged.keys() - found
    assert found <= acknowledged.keys() | unanswered
    repaired = [disk for disk in disks if was_repaired(disk)]
    assert account.complete == (len(disks) - len(repaired) > 1), account.notes
    assert ("minority" in notes_by_id(account)) != account.complete, account.notes
    assert ("shortened" in notes_by_id(account)) == (bool(repaired) and not account.complete), account.notes
    assert not (missing and len(disks) > 1), missing
    if missing:
        log = b"".join(path.read_bytes().rstrip(b"\0") for path in disks[0].data.glob("member/wal/*.wal"))
        assert not [key for key in missing if f"{key}\x12".encode() + b"\xac\x02" in log[:-400]]
        assert min(acknowledged[key] for key in missing) > account.revision
    name = f"{len(disks)} of 3 disks"
    return Counter({f"{name}: rounds": 1, f"{name}: writes that the disks lacked": len(missing)})


def play(rounds: int, series: str = "3.5") -> Counter[str]:
    total: Counter[str] = Counter()
    for first in range(0, rounds, ROUNDS_OF_A_CLUSTER):
        acknowledged, unanswered = dict[str, int](), set[str]()
        with cluster(3, series, "--snapshot-count=100") as members:
            for number in range(first, min(rounds, first + ROUNDS_OF_A_CLUSTER)):
                crash(members, number, acknowledged, unanswered)
                total.update(judge((members * 2)[number // 3 % 3 :][: number % 3 + 1], acknowledged, unanswered))
                for member in members:
                    member.start(members, "--snapshot-count=100")
                for member in members:
                    member.wait()
        total["acknowledged writes"] += len(acknowledged)
    return total


if __name__ == "__main__":
    for what, count in sorted(play(int(sys.argv[1]) if sys.argv[1:] else 1000, *sys.argv[2:]).items()):
        print(f"{what}: {count}")
