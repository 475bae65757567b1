"""The kinds of damage. A case damages one disk of a corpus, and gives it to the recovery alone or with the others."""

import os
import random
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from tests.integration.damage import formats
from tests.integration.damage.corpus import DATABASE, Corpus, Disk, write_sparse
from tests.integration.damage.formats import PAGE

KINDS = (
    "undamaged",
    "page zeroed",
    "page stale",
    "page, one bit",
    "database cut",
    "copied while running",
    "log cut",
    "log, page zeroed",
    "log, one bit",
    "log missing",
    "wiped",
    "before a restore",
)
Files = dict[str, tuple[bytes, int] | None]
"""Content and size of the files that differ; None for a file that is gone."""


@dataclass(frozen=True)
class Case:
    """``victim`` is the disk before the damage, and ``others`` are undamaged."""

    corpus: Corpus
    kind: str
    detail: str
    victim: Disk
    files: Callable[[], Files] = dict
    others: tuple[Disk, ...] = ()

    def __str__(self) -> str:
        company = "with " + " and ".join(disk.name for disk in self.others) if self.others else "alone"
        return f"{self.corpus.series}, {self.corpus.name}: {self.victim.name} {company}, {self.kind} ({self.detail})"

    def lay_out(self, place: Path) -> dict[str, Path]:
        """Make the damaged directory. Files that do not differ are links."""
        files = self.files()
        place.mkdir()
        for path in self.victim.path.glob("member/*/*"):
            if (name := str(path.relative_to(self.victim.path))) not in files:
                (place / name).parent.mkdir(parents=True, exist_ok=True)
                os.link(path, place / name)
        for name, content in files.items():
            if content:
                write_sparse(place / name, *content)
        return dict(sorted({self.victim.name: place, **{disk.name: disk.path for disk in self.others}}.items()))


def cases(corpus: Corpus, chosen: str, seed: int) -> Iterator[Case]:
    """All damage for the member that the recovery prefers, and a part of it for the other two."""
    chance = random.Random(f"{seed} {corpus.series} {corpus.name}")  # noqa: S311 - test data
    for disk in corpus.disks:
        others = tuple(other for other in corpus.disks if other is not disk)
        whole = Case(corpus, "undamaged", "as it is", disk)
        yield from (whole, replace(whole, others=others[:1] if disk.name != "m3" else others[1:]))
        if disk.name == chosen:
            yield replace(whole, others=others)
        for case in _snapshot_not_renamed(whole):
            yield from (case, replace(case, others=others))
        damage = [*_logs(whole, chance)]
        if len(disk.logs) == 1:  # a full file of the log makes each case slow
            damage += [*_pages(whole, chance), *_copies(whole, chance)]
        for case in damage:
            if disk.name == chosen or chance.random() < (0.5 if case.kind == "log missing" else 0.1):
                yield from (case, replace(case, others=others))
        gone = [str(path.relative_to(disk.path)) for path in disk.path.glob("member/*/*")]
        for detail, names in (("no files", gone), ("no database", [DATABASE])):
            wiped = Case(corpus, "wiped", detail, disk, partial(dict.fromkeys, names))
            yield from (wiped, replace(wiped, others=others))
        for kind, stranger in corpus.strangers:
            if stranger.name == disk.name:
                yield Case(corpus, kind, stranger.path.name, stranger, others=others)
                if kind == "before a restore":
                    old = (one for _, one in corpus.strangers if one.revision == stranger.revision)
                    if len(rest := tuple(one for one in old if one.name != disk.name)) == 2:
                        yield Case(corpus, kind, "only this one was restored", disk, others=rest)


def _changed(disk: Disk, file: str, at: int, new: bytes) -> Files:
    data = disk.read(file)
    return {file: (data[:at] + new + data[at + len(new) :], (disk.path / file).stat().st_size)}


def _cut(disk: Disk, file: str, at: int, size: int) -> Files:
    return {file: (disk.read(file)[:at], size)}


def _flip(whole: Case, file: str, data: bytes, at: int, bit: int, what: str) -> Case:
    kind = "page, one bit" if file == DATABASE else "log, one bit"
    files = partial(_changed, whole.victim, file, at, bytes([data[at] ^ 1 << bit]))
    return replace(whole, kind=kind, detail=f"{what}: bit {bit} of byte {at}", files=files)


def _pages(whole: Case, chance: random.Random) -> Iterator[Case]:
    disk = whole.victim
    data = disk.read(DATABASE)
    bolt = formats.Bolt(data)
    earlier = [one.read(DATABASE) for one in whole.corpus.earlier[disk.name]]
    aims: dict[int, dict[str, list[range]]] = defaultdict(lambda: defaultdict(list))
    for what, start, size in bolt.parts:
        for page in range(start // PAGE, (start + size - 1) // PAGE + 1):
            aims[page][what].append(range(max(start, page * PAGE), min(start + size, (page + 1) * PAGE)))
    root = formats.newest_meta(data)[1]
    for page in range(bolt.pages):
        at, write = page * PAGE, partial(_changed, disk, DATABASE, page * PAGE)
        yield replace(whole, kind="page zeroed", detail=f"page {page}", files=partial(write, bytes(PAGE)))
        states = dict.fromkeys(old[at : at + PAGE] for old in reversed(earlier))
        stale = [old for old in states if any(old) and old != data[at : at + PAGE]]
        # A lost write leaves the last content. Content that still begins with the same key is the hardest to notice.
        alike = [old for old in stale[1:] if page in bolt.used and _first_key(old) == _first_key(data[at : at + PAGE])]
        for old in stale[:1] + alike[:3]:
            detail = f"page {page}, {stale.index(old) + 1} back"
            yield replace(whole, kind="page stale", detail=detail, files=partial(write, old))
        # The root page holds all small buckets, with the database's place in the log.
        parts = aims[page] or {"free page": [range(at, at + PAGE)]}
        targets = list(parts) * 6 if page == root else chance.sample(list(parts), min(3, len(parts)))
        for what in targets:
            yield _flip(whole, DATABASE, data, chance.choice(chance.choice(parts[what])), chance.randrange(8), what)
    for name in (b"consistent_index", b"scheduledCompactRev", b"finishedCompactRev"):
        for what, start, size in bolt.parts:
            if what == "key" and data[start : start + size] == name:
                for bit in (0, chance.randrange(1, 8)):
                    yield _flip(whole, DATABASE, data, start + size + 7, bit, name.decode())
    for at in (0, PAGE, chance.randrange(2, bolt.pages) * PAGE, max(bolt.used) * PAGE):
        yield replace(whole, kind="database cut", detail=f"at byte {at}", files=partial(_cut, disk, DATABASE, at, at))


def _first_key(page: bytes) -> bytes:
    start = 16 + 16 * int.from_bytes(page[10:12], "little")
    return page[start : start + 17]


def _copies(whole: Case, chance: random.Random) -> Iterator[Case]:
    """A slow copy reads the database from its beginning, while etcd goes on. It reads the log before or afterwards."""
    disk = whole.victim
    moments = [*(one for one in whole.corpus.earlier[disk.name] if one.logs == disk.logs), disk][-8:]
    for _ in range(12 if len(moments) > 1 else 0):
        first = chance.randrange(len(moments) - 1)
        during = moments[first : first + chance.randint(2, 4)]
        pages = formats.newest_meta(during[0].read(DATABASE))[2]
        borders = sorted(chance.randrange(2, pages) for _ in during[1:])
        log = chance.choice((moments[max(0, first - 1)], during[0], during[-1], during[-1]))
        detail = f"{during[0].path.name}, later from pages {borders}, log of {log.path.name}"
        files = partial(_copied, during, borders, log)
        victim = replace(during[0], revision=max(during[0].revision, log.revision))
        yield Case(whole.corpus, "copied while running", detail, victim, files)


def _copied(moments: Sequence[Disk], borders: Sequence[int], log: Disk) -> Files:
    data = b""
    for disk, end in zip(moments, [*(border * PAGE for border in borders), None], strict=True):
        data += disk.read(DATABASE)[len(data) : end]
    logs = {name: (log.read(name), (log.path / name).stat().st_size) for name in log.logs}
    return {DATABASE: (data, len(data)), **logs}


def _logs(whole: Case, chance: random.Random) -> Iterator[Case]:
    disk = whole.victim
    for gone in dict.fromkeys([tuple(disk.logs), *((name,) for name in disk.logs)]):
        detail = ", ".join(name[-37:] for name in gone)
        yield replace(whole, kind="log missing", detail=detail, files=partial(dict.fromkeys, gone))
    for file in disk.logs:
        data, size = disk.read(file), (disk.path / file).stat().st_size
        found = list(formats.records(data))
        # The last records matter most: the database does not have them yet.
        aimed = [*chance.sample(found[-12:], 5), *found[-2:], chance.choice(found[:3]), *chance.sample(found, 3)]
        for record in aimed if len(disk.logs) == 1 else [chance.choice(aimed)]:
            inside = chance.randrange(record.start + 1, record.end)
            for at, left in ((record.start, size), (inside, chance.choice((inside, size)))):
                detail = f"{'zeros from' if left == size else 'ends at'} byte {at} of {file[-37:]}"
                yield replace(whole, kind="log cut", detail=detail, files=partial(_cut, disk, file, at, left))
            at = inside - inside % PAGE
            files = partial(_changed, disk, file, at, bytes(min(PAGE, size - at)))
            yield replace(whole, kind="log, page zeroed", detail=f"byte {at} of {file[-37:]}", files=files)
            for what, at in (("length", chance.choice((0, 1, 1, 7))), ("type", 9), ("record", inside - record.start)):
                bit = chance.randrange(3 if what == "type" else 8)
                yield _flip(whole, file, data, record.start + at, bit, f"{what} in {file[-37:]}")


def _snapshot_not_renamed(whole: Case) -> Iterator[Case]:
    """A member that dies before it renames the leader's database has both files. etcd renames it at its next start."""
    disk, earlier = whole.victim, whole.corpus.earlier[whole.victim.name]
    if whole.corpus.name == "caught up" and disk.name == "m1":
        before, after = earlier[-3:-1]
        known = {path.name for path in before.path.glob("member/snap/*.snap")}
        index = max(path.name for path in after.path.glob("member/snap/*.snap"))[17:33]
        if not any(index in name for name in known):
            old, new = before.read(DATABASE), after.read(DATABASE)
            files = {DATABASE: (old, len(old)), f"member/snap/{index}.snap.db": (new, len(new))}
            yield replace(whole, detail="the leader's database is not yet renamed", victim=after, files=files.copy)
