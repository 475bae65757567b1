"""A small disk with a known history."""

import json

from runbook.snapshots.etcd_files.format.bolt_writer import write_snapshot
from runbook.snapshots.etcd_files.wal.records import encode_message
from tests.integration.damage.formats import PAGE, Content
from tests.integration.damage.salvaging import salvaged
from tests.integration.damage.writer import alive
from tests.support.members import notes_by_id
from tests.support.snapshot_file import revision
from tests.support.wal import LogFiles, proto


class History:
    """Each write is a transaction as Kubernetes sends it, and has its own leaf in the database."""

    def __init__(self, place):
        self.place, self.requests, self.entries, self.live = place, [], {}, {}
        self.revision, self.compacted, self.first = 1, 0, 1
        self.database = place / "member/snap/db"

    def put(self, name, value, *, expects=None, stored=True):
        """Without a value, it deletes."""
        value = json.dumps(value).encode() if isinstance(value, dict) else value
        self._write(f"/registry/{name}".encode(), value, expects, stored)
        if stored:
            self._write(b"filler-%d" % self.revision, b"x" * 32_700, None, stored)
        return self

    def _write(self, key, value, expects, stored):
        created, changed, version = self.live.get(key, (self.revision + 1, 0, 0))
        compare = encode_message(0, 2, key, 0, 0, changed if expects is None else expects)
        operation = (
            encode_message(0, encode_message(key, value)) if value else encode_message(0, 0, encode_message(key))
        )
        self.requests.append(proto((6, encode_message(compare, operation))))
        if expects not in (None, changed):
            return
        self.revision += 1
        self.live[key] = (created, self.revision, version + 1)
        entry = {revision(self.revision): encode_message(key, *self.live[key], value or b"")}
        if not value:
            del self.live[key]
            entry = {revision(self.revision) + b"t": encode_message(key)}
        if stored:
            self.entries |= entry
            self.applied = len(self.requests)

    def compact(self):
        self.compacted = self.revision
        self.entries = {revision(at): self.entries[revision(at)] for _, at, _ in self.live.values()}
        return self

    def purge_log(self):
        self.first = len(self.requests)
        return self

    def save(self):
        log = LogFiles().cut(self.first)
        for index, data in list(enumerate(self.requests, 1))[self.first - 1 :]:
            log.entry(index, 2, data)
        self.log = self.place / "member/wal" / log.name
        for file in (self.log, self.database):
            file.parent.mkdir(parents=True, exist_ok=True)
        self.log.write_bytes(log.files[log.name] + bytes(PAGE))
        meta = dict.fromkeys((b"scheduledCompactRev", b"finishedCompactRev"), revision(self.compacted))
        meta[b"consistent_index"] = self.applied.to_bytes(8, "big")
        buckets = {b"key": self.entries, b"meta": meta, b"members": {b"1": b'{"id":1,"peerURLs":[]}'}}
        with self.database.open("w+b") as file:
            write_snapshot(file, {name: sorted(pairs.items(), reverse=True) for name, pairs in buckets.items()})
            file.truncate(file.tell() - 32)
        return self

    def page_of(self, text):
        data = self.database.read_bytes()
        return data[data.index(text) // PAGE * PAGE :][:PAGE]

    def lose(self, *texts):
        for text in texts:
            self.change(self.database, self.page_of(text), bytes(PAGE))
        return self

    def change(self, file, old, new):
        assert old in file.read_bytes()
        file.write_bytes(file.read_bytes().replace(old, new, 1))
        return self

    def salvage(self, keys=(), **how):
        """Return the objects by name, and the notes by ID."""
        account = salvaged(self.place, self.place / "built.db", keys, **how)
        assert not account.complete
        built = Content((self.place / "built.db").read_bytes())
        built.check_history()
        live = alive(built.entries)
        return {key[10:].decode(): one.value for key, one in live.items() if key[:1] == b"/"}, notes_by_id(account)
