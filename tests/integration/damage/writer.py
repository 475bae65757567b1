"""A client that writes as Kubernetes does. What etcd acknowledged to it is the truth."""

import base64
import contextlib
import random
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from tests.integration.damage.formats import Entry
from tests.support.members import Json, Member

KINDS = ("pods", "secrets", "configmaps", "leases")
DONE_ALREADY = ("lease already exists", "lease not found", "has been compacted")


def b64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def alive(entries: Iterable[Entry]) -> dict[bytes, Entry]:
    return {key: entry for key, entry in {entry.key: entry for entry in entries}.items() if entry.version}


@dataclass
class Truth:
    """Every acknowledged change, and the seconds of every lease that was granted."""

    entries: list[Entry] = field(default_factory=list)
    ttls: dict[int, int] = field(default_factory=dict)
    revision: int = 1


class Writer:
    """Sends one request at a time to ``member``. No two values are equal."""

    def __init__(self, member: Member, seed: int) -> None:
        self.member, self.chance = member, random.Random(seed)  # noqa: S311 - test data
        self.truth, self.leases, self.compacted = Truth(), [], 0

    def write(self, count: int) -> None:
        for _ in range(count):
            kind, live = self.chance.randrange(100), alive(self.truth.entries)
            # Most writes go to a few keys, so that the others stay below the compaction.
            old = self.chance.choice(list(live)[-12:] if kind % 4 else list(live)) if live else b""
            if kind < 24 or len(live) < 15:
                self.swap(self._name(self.chance.choice(KINDS)), 0)
            elif kind < 58:
                self.swap(old, live[old].revision)
            elif kind < 63:
                self.swap(old, live[old].revision - 1)  # a conflict
            elif kind < 71:
                self.put(old)
            elif kind < 80:
                self._txn(old, live[old].revision, {"request_delete_range": {"key": b64(old)}}, [Entry(0, 0, old)])
            elif kind < 83:
                self._send("kv/deleterange", {"key": b64(old)}, [Entry(0, 0, old)])
            elif kind < 87 or not self.leases:
                self._grant()
            elif kind < 98:
                self.swap(self._name("events"), 0, self.chance.choice(self.leases))
            else:
                lease = self.leases.pop(0)
                gone = [Entry(0, 0, key) for key in sorted(live) if live[key].lease == lease]
                self._send("lease/revoke", {"ID": lease}, gone)

    def put(self, key: bytes) -> None:
        request, entry = self._put(key, 0)
        self._send("kv/put", request, [entry])

    def swap(self, key: bytes, expected: int, lease: int = 0) -> None:
        request, entry = self._put(key, lease)
        self._txn(key, expected, {"request_put": request}, [entry])

    def compact(self, keep: int) -> None:
        if self.truth.revision - keep > self.compacted:
            self.compacted = self.truth.revision - keep
            self._send("kv/compaction", {"revision": self.compacted, "physical": True}, [])

    def fill_log(self, size: int) -> None:
        """Add so many bytes to the log, and nothing to the database."""
        self._txn(b"/absent", 1, {"request_put": {"key": b64(b"/absent"), "value": b64(b"x" * size)}}, [])

    def confirm(self) -> None:
        """Compare the truth with what etcd serves."""
        assert served(self.member) == (self.truth.revision, without_sub(alive(self.truth.entries)))

    def _name(self, kind: str) -> bytes:
        return f"/registry/{kind}/default/{self.chance.randbytes(4).hex()}".encode()

    def _grant(self) -> None:
        lease, ttl = self.chance.getrandbits(62) | 1 << 62, self.chance.randrange(36_000, 72_000)
        self._send("lease/grant", {"ID": lease, "TTL": ttl}, [])
        self.leases.append(lease)
        self.truth.ttls[lease] = ttl

    def _put(self, key: bytes, lease: int) -> tuple[Json, Entry]:
        size = self.chance.randrange(*((5000, 14_000) if self.chance.random() < 0.04 else (20, 700)))
        value = b"k8s\0" + self.chance.randbytes(size)
        old = alive(self.truth.entries).get(key, Entry(0, 0, key))
        entry = Entry(0, 0, key, value, old.created or self.truth.revision + 1, old.version + 1, lease)
        return {"key": b64(key), "value": b64(value), "lease": lease}, entry

    def _txn(self, key: bytes, expected: int, operation: Json, changes: Sequence[Entry]) -> None:
        compare = {"key": b64(key), "target": "MOD", "mod_revision": expected}
        body = {"compare": [compare], "success": [operation], "failure": [{"request_range": {"key": b64(key)}}]}
        holds = alive(self.truth.entries).get(key, Entry(0, 0, key)).revision == expected
        self._send("kv/txn", body, changes if holds else [])

    def _send(self, path: str, body: Json, changes: Sequence[Entry]) -> None:
        """A request may get no answer during an election. The next entry of the log then shows what became of it."""
        revision = self.truth.revision + bool(changes)
        for _ in range(20):
            answer = self._call(path, body)
            if "header" in answer:
                assert int(answer["header"]["revision"]) == revision, (path, answer)
                break
            if any(text in answer.get("message", "") for text in DONE_ALREADY):
                break
            if self._revision() == revision and changes:
                break
        else:
            raise AssertionError((path, answer))
        self.truth.revision = revision
        self.truth.entries += [entry._replace(revision=revision, sub=sub) for sub, entry in enumerate(changes)]

    def _call(self, path: str, body: Json) -> Json:
        with contextlib.suppress(OSError):
            return self.member.call(path, **body)
        return {}

    def _revision(self) -> int:
        for _ in range(20):
            self.member.wait()
            if "header" in (answer := self._call("kv/deleterange", {"key": b64(b"/absent")})):
                return int(answer["header"]["revision"])
        raise AssertionError(answer)


def without_sub(entries: dict[bytes, Entry]) -> dict[bytes, Entry]:
    return {key: entry._replace(sub=0) for key, entry in entries.items()}


def served(member: Member) -> tuple[int, dict[bytes, Entry]]:
    """The revision and all keys, as a client gets them."""
    member.wait()
    answer = member.call("kv/range", key=b64(b"\0"), range_end=b64(b"\0"), serializable=True)
    found = {}
    for pair in answer.get("kvs", ()):
        key, value = base64.b64decode(pair["key"]), base64.b64decode(pair.get("value", ""))
        numbers = (int(pair.get(name, 0)) for name in ("create_revision", "version", "lease"))
        found[key] = Entry(int(pair["mod_revision"]), 0, key, value, *numbers)
    return int(answer["header"]["revision"]), found
