"""Snapshot files with generated objects. etcd can restore them."""

import itertools
import random
import struct
from collections.abc import Iterable, Iterator
from pathlib import Path

from benchmarks.commands.objects import Stored, encode, make_objects
from benchmarks.commands.rows import Bench
from tests.support.snapshot_file import Entry, Writer, branch, key_value, leaf, revision, snapshot

PAGE_HEADER = ELEMENT_HEADER = 16
CHILDREN = 100
"""Of a branch page."""
FIRST_REVISION = 2


def write_snapshot(path: Path, objects: Iterable[Stored], updated: Iterable[Stored] = ()) -> Path:
    """Write the snapshot of a cluster that created the objects one by one, and then updated some of them."""
    system = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "kube-system", "uid": "0" * 36}}
    writes = itertools.chain(
        [(b"/registry/namespaces/kube-system", encode(system))],
        ((one.key, one.value()) for one in objects),
        ((one.key, one.value(edition=2)) for one in updated),
    )
    writer = Writer()
    roots = {b"key": _write_tree(writer, _list_revisions(writes))}
    roots[b"cluster"] = writer.add(*leaf([(0, b"clusterVersion", b"3.5.0")]))
    for name in (b"alarm", b"auth", b"lease", b"members", b"members_removed", b"meta"):
        roots[name] = writer.add(*leaf([]))
    buckets = [(1, name, struct.pack("<QQ", root, 0)) for name, root in sorted(roots.items())]
    path.touch(0o600)
    path.write_bytes(snapshot(writer.file(writer.add(*leaf(buckets)))))
    return path


def _list_revisions(writes: Iterable[tuple[bytes, bytes]]) -> Iterator[Entry]:
    created: dict[bytes, int] = {}
    for number, (key, value) in enumerate(writes, FIRST_REVISION):
        version = 2 if key in created else 1
        yield 0, revision(number), key_value(key, value, created.setdefault(key, number), number, version)


def _write_tree(writer: Writer, entries: Iterable[Entry]) -> int:
    """Fill each leaf page before the next, as etcd does. Return the root page."""
    level: list[tuple[bytes, int]] = []
    page: list[Entry] = []
    used = PAGE_HEADER
    for entry in entries:
        size = ELEMENT_HEADER + len(entry[1]) + len(entry[2])
        if len(page) >= 2 and used + size > writer.page_size:
            level.append((page[0][1], writer.add(*leaf(page))))
            page, used = [], PAGE_HEADER
        page.append(entry)
        used += size
    level.append((page[0][1], writer.add(*leaf(page))))
    while len(level) > 1:
        count = -(-len(level) // CHILDREN)
        groups = [level[len(level) * n // count : len(level) * (n + 1) // count] for n in range(count)]
        level = [(group[0][0], writer.add(*branch(group))) for group in groups]
    return level[0][1]


def write_cluster(bench: Bench, count: int, changed: int = 0) -> Path:
    """Write a snapshot with so many objects of all kinds, of which ``changed`` were updated."""
    objects = list(make_objects(bench.seed, count))
    updated = random.Random(bench.seed).sample(objects, changed)  # noqa: S311
    return write_snapshot(bench.make_directory() / "etcd.db", objects, updated)
