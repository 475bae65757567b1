"""List a bucket to its end, or refuse.

The library asks for the next page only if the server sends a continuation token, and some S3 servers send none. So a
listing that may have filled a page is continued from its last name.
"""

import itertools
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

import obstore
from obstore.store import ObjectStore, S3Store

from runbook.snapshots.stores.base import MAX_LISTED_FILES, CutShort

if TYPE_CHECKING:  # the library has these for type checkers only
    from obstore import ListResult, ObjectMeta

PAGE_ENTRIES = 1000
"""How many objects and folders S3 lists in one response."""
SMALLEST_PAGE = 100
"""Other servers have other page sizes. A shorter listing is taken to be whole, which saves a request."""


def list_top(url: str, store: ObjectStore) -> ListResult[Sequence[ObjectMeta]]:
    """Return the objects and folders directly in the store. Raises StoreTrouble, and the library's errors."""
    listing = obstore.list_with_delimiter(store)
    objects = list(listing["objects"])
    folders = set(listing["common_prefixes"])
    if not _may_be_cut_short(store, len(objects) + len(folders)):
        return listing
    late_names_in_folders = [f"{folder}/zzzz" for folder in folders]  # a known folder's files need not be listed
    last = max([*(meta["path"] for meta in objects), *late_names_in_folders])
    for meta in _list_after(url, store, last):
        folder, slash, _ = meta["path"].partition("/")
        if slash:
            folders.add(folder)
        else:
            objects.append(meta)
    return {"objects": objects, "common_prefixes": sorted(folders)}


def list_in_folders(url: str, store: ObjectStore) -> list[ObjectMeta]:
    """Return the objects in the store's folders, up to the limit of a search. Raises as :func:`list_top` does."""
    in_folders = (meta for meta in _list_after(url, store, None) if "/" in meta["path"])
    return list(itertools.islice(in_folders, MAX_LISTED_FILES))


def _list_after(url: str, store: ObjectStore, last: str | None) -> Iterator[ObjectMeta]:
    """Yield the objects at any depth whose names come after ``last``; with None, all objects."""
    while True:
        offset = last
        names = []
        for meta in itertools.chain.from_iterable(obstore.list(store, offset=offset, chunk_size=PAGE_ENTRIES)):
            names.append(meta["path"])
            if offset is None or meta["path"] > offset:
                last = max(last or "", meta["path"])
                yield meta
        if not _may_be_cut_short(store, len(names)):
            return
        if last == offset:  # the server ignores start-after, so only the count can show a cut
            if len(names) % PAGE_ENTRIES == 0:
                raise _cut_short_error(url, names)
            return


def _may_be_cut_short(store: ObjectStore, entries: int) -> bool:
    return isinstance(store, S3Store) and entries >= SMALLEST_PAGE


def _cut_short_error(url: str, names: Sequence[str]) -> CutShort:
    return CutShort(
        f"cannot list {url}: the listing may be cut short, because the server stops after a page of "
        f"{PAGE_ENTRIES:,} files, sends no continuation token, and ignores start-after",
        "use a server that supports ListObjectsV2; to restore now, give a snapshot's full URL, or copy the store into "
        "a directory with `rclone copy --s3-list-version 1`, and use that directory as the store",
        names,
    )
