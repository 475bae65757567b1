"""Estimate the size of a database after a compaction and a defragmentation."""

from collections.abc import Iterable

_PAGE_HEADER = 16
_PER_ENTRY = 16 + 17
"""Bytes of an element's header and of its key, a revision. A branch has the same for each leaf."""
_FILL = 0.9
"""The share of a page that etcd's defragmentation fills."""
_MIN_ENTRIES = 2


class DefragmentedSize:
    """Fills leaves as bbolt does. The plain sum would be far too low: two objects of 2.1 kB take 8 kB."""

    def __init__(self, page_size: int) -> None:
        self._page_size = page_size
        self._full_leaves = 0
        self._leaf = _PAGE_HEADER
        self._entries = 0

    def add(self, sizes: Iterable[int]) -> None:
        """Count live entries, whose values have that many bytes."""
        page_size, limit = self._page_size, int(self._page_size * _FILL)
        leaf, entries = self._leaf, self._entries
        for value_size in sizes:
            size = value_size + _PER_ENTRY
            if entries >= _MIN_ENTRIES and leaf + size > limit:
                self._full_leaves += _bytes_of_leaf(leaf, page_size)
                leaf, entries = _PAGE_HEADER, 0
            leaf += size
            entries += 1
        self._leaf, self._entries = leaf, entries

    def total(self) -> int:
        """Return the bytes of all pages so far."""
        return self._full_leaves + _bytes_of_leaf(self._leaf, self._page_size)


def _bytes_of_leaf(used: int, page_size: int) -> int:
    """Return the bytes of a leaf's whole pages, and of its entry in a branch."""
    pages = (used + page_size - 1) // page_size
    return pages * page_size + _PER_ENTRY
