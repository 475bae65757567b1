"""Estimate the size of a database after a compaction and a defragmentation."""

from __future__ import annotations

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

    def add(self, size: int) -> None:
        """Count a live entry, whose value has that many bytes."""
        size += _PER_ENTRY
        if self._entries >= _MIN_ENTRIES and self._leaf + size > self._page_size * _FILL:
            self._full_leaves = self.total()
            self._leaf = _PAGE_HEADER
            self._entries = 0
        self._leaf += size
        self._entries += 1

    def total(self) -> int:
        """Return the bytes of all pages so far."""
        pages = (self._leaf + self._page_size - 1) // self._page_size
        return self._full_leaves + pages * self._page_size + _PER_ENTRY
