"""What is left of a database: its entries, and the revisions of which it may lack some."""

import contextlib
import itertools
import mmap
import os
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import IO

from runbook.snapshots.etcd_files.format.bolt import Database, Meta, NotBolt
from runbook.snapshots.members.salvage.bolt_pages import Leaf, Pages, StoredEntry
from runbook.snapshots.members.salvage.spans import ENDLESS, Span, Spans

_MAX_DELETIONS_IN_A_ROW = 1_000_000
"""More than a cluster makes in a row."""


@dataclass
class DatabaseRemains:
    """``entries`` are in order. ``holes`` are the revisions that the tree does not vouch for, also all after its end.

    A compaction to ``compacted`` has begun. Up to ``finished``, it has left one entry for each key that existed.
    """

    entries: list[StoredEntry] = field(default_factory=list)
    holes: Spans = field(default_factory=lambda: Spans([Span(0, ENDLESS)]))
    applied: int = 0
    revision: int = 0
    compacted: int = 0
    finished: int = 0
    damaged_pages: list[int] = field(default_factory=list)
    is_whole: bool = False
    has_its_end: bool = False
    """Whether its last leaf is sound, so that ``revision`` is that of the log's entry ``applied``."""
    unlocated: bool = False
    """Whether its entries contradict each other, and no hole explains that."""
    removed: Spans = field(default_factory=Spans)
    """Revisions that a compaction has removed: some page has the entries before and after them side by side."""
    commits: Sequence[Database] = ()
    """The file as the last commits left it, the newest first."""
    used: set[int] = field(default_factory=set)
    """The pages of its sound leaves."""
    scraps: list[StoredEntry] = field(default_factory=list)
    """What the tables of its damaged leaves lead to."""


def read(file: IO[bytes]) -> DatabaseRemains:
    """Read a copy of the database, which must stay open, and may be changed. Raises OSError."""
    size = os.fstat(file.fileno()).st_size
    if not size:
        return DatabaseRemains()
    try:
        metas = Database(file.fileno(), size).metas()
    except NotBolt:
        metas = []
    with mmap.mmap(file.fileno(), size, access=mmap.ACCESS_WRITE) as data:
        pages = Pages(data, file.fileno(), metas[0].page_size) if metas else Pages.guess_page_size(data, file.fileno())
        commits = _find_commits(pages, [meta.root for meta in metas])
        trees = [_read_tree(pages, commit) for commit in commits[:1]] or [DatabaseRemains()]
        if not trees[0].is_whole:  # bbolt never overwrites a page of the commit before
            trees += [_read_tree(pages, commit) for commit in commits[1:]]
        best = max(trees, key=lambda tree: (tree.is_whole, len(tree.entries)))
        best.is_whole = trees[0].is_whole and len(metas) == 2 and commits[0].meta.root == metas[0].root
        mended = [page for page, byte in pages.mended.items() if byte is not None]
        best.is_whole &= not mended
        best.commits, best.damaged_pages = commits, sorted({*trees[0].damaged_pages, *mended})
        _add_loose(best, [*pages.find_loose_entries(best.used), *best.scraps])
    return best


def _find_commits(pages: Pages, roots: Sequence[int]) -> list[Database]:
    """Return the two newest commits whose root is readable. Roots that no meta page names are the last resort."""

    def open_readable(numbers: Sequence[int]) -> Iterator[Database]:
        for root in dict.fromkeys(numbers):
            database = Database(pages.file, len(pages.data), Meta(pages.size, root, pages.count, 0))
            with contextlib.suppress(NotBolt):
                if {b"key", b"meta"} <= set(database.buckets()) and list(database.newest_first(b"meta")):
                    yield database

    commits = list(open_readable(roots)) or list(open_readable(list(pages.roots())))
    return sorted(commits, key=lambda database: -database.applied())[:2]


def _read_tree(pages: Pages, commit: Database) -> DatabaseRemains:
    try:
        leaves = list(pages.leaves(commit.offset_of(b"key")))
    except NotBolt:
        leaves = [Leaf(commit.meta.root, Span(0, ENDLESS))]
    ceiling = _revision_ceiling((entry for leaf in leaves for entry in leaf.entries or ()), commit.compacted())
    for leaf in leaves:
        if leaf.entries and leaf.entries[-1].revision > ceiling:
            leaf.entries = None
    last = max((leaf.entries[-1].revision for leaf in leaves if leaf.entries), default=1)
    scheduled = int.from_bytes(commit.value(b"meta", b"scheduledCompactRev", 8) or b"", "big")
    finished, compacted = sorted((scheduled, commit.finished_compaction()))
    if compacted > last:
        compacted = finished
    _reject_outdated(leaves, finished)
    entries = [entry for leaf in leaves for entry in leaf.entries or ()]
    damaged = [leaf for leaf in leaves if leaf.entries is None]
    holes = _find_holes(leaves, entries, last, compacted)
    unlocated = _lacks_versions(entries, compacted, Spans(holes))
    return DatabaseRemains(
        entries=[entry for entry in entries if entry.key],
        holes=Spans([*holes, Span(last + 1, ENDLESS)]),
        applied=commit.applied(),
        revision=max(last, compacted),
        compacted=compacted,
        finished=finished,
        damaged_pages=sorted({leaf.page for leaf in damaged}),
        is_whole=not (holes or unlocated) and last >= compacted,
        has_its_end=leaves[-1].entries is not None,
        unlocated=unlocated,
        scraps=[entry for leaf in damaged for entry in pages.find_unnamed_entries(leaf) if entry.revision <= ceiling],
        used={page for leaf in leaves if leaf.entries for page in leaf.pages},
    )


def _find_holes(leaves: Sequence[Leaf], entries: Sequence[StoredEntry], last: int, compacted: int) -> list[Span]:
    """Return the revisions up to the ``last`` one that a tree does not vouch for."""
    holes = [*(leaf.span for leaf in leaves if leaf.entries is None), *_find_skipped_revisions(entries, compacted)]
    holes += [Span(entry.revision, entry.revision) for entry in entries if entry.torn]
    if leaves[0].entries is None:  # its first revision may be what is damaged
        holes.append(Span(0, leaves[0].span.high))
    if entries and last < compacted:  # the top page may be that of a part of the tree
        holes.append(Span(0, entries[0].revision - 1))
    return holes


def _revision_ceiling(entries: Iterable[StoredEntry], compacted: int) -> int:
    """Return the highest credible revision. Only a put repeats its own, so any other entry's may be damaged."""
    return max([compacted, *(entry.revision for entry in entries if entry.value)]) + _MAX_DELETIONS_IN_A_ROW


def _reject_outdated(leaves: Sequence[Leaf], finished: int) -> None:
    """Discard the entries of each leaf that still has an entry which a compaction has removed.

    Such a leaf has its earlier content, perhaps with keys that were deleted since.
    """
    later: set[bytes] = set()
    for leaf in reversed(leaves):
        for entry in reversed(leaf.entries or ()):
            if entry.key and entry.revision <= finished:
                if entry.key in later:
                    leaf.entries = None
                later.add(entry.key)


def _find_skipped_revisions(entries: Sequence[StoredEntry], compacted: int) -> Iterator[Span]:
    """Yield what is missing above the compaction. A page that ends too early may also lack entries below it."""
    for (previous, previous_sub), (revision, sub) in itertools.pairwise([(1, 0), *(entry.name for entry in entries)]):
        if revision > compacted and (revision, sub) not in (
            (previous, previous_sub + 1),
            (max(previous, compacted) + 1, 0),
        ):
            yield Span(previous, revision)


def _lacks_versions(entries: Sequence[StoredEntry], compacted: int, holes: Spans) -> bool:
    last: dict[bytes, StoredEntry] = {}
    for entry in entries:
        if entry.key and entry.revision > compacted and entry.created != entry.revision:
            before = last.get(entry.key)
            if not (before and before.value) and not holes.overlaps(entry.created, entry.revision):
                return True
        last[entry.key] = entry
    return False


def _add_loose(remains: DatabaseRemains, loose: Sequence[StoredEntry]) -> None:
    neighbours = (
        (entry, following)
        for entry, following in itertools.pairwise(loose)
        if entry.end == following.start and entry.value and following.value
    )
    remains.removed = Spans(
        Span(entry.revision + 1, min(following.revision - 1, remains.compacted)) for entry, following in neighbours
    )
    by_name = {(entry.revision, entry.key): entry for entry in remains.entries}
    ceiling = _revision_ceiling([*remains.entries, *loose], remains.compacted)
    for entry in (entry for entry in loose if entry.revision <= ceiling):
        known = by_name.get((entry.revision, entry.key))
        is_possible = entry.revision <= remains.compacted or remains.holes.overlaps(entry.revision, entry.revision)
        if is_possible and (not known or (known.torn and not entry.torn)):
            by_name[entry.revision, entry.key] = entry
    remains.entries = [by_name[name] for name in sorted(by_name)]
