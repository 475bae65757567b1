"""Find one changed bit in the structure of a page.

bbolt has no checksums for pages, but it stores each number, length and place twice. A bit counts as found only if no
other one would make the page consistent, too.
"""

import mmap
from collections.abc import Callable, Iterable


class PageFlaw(ValueError):
    """A page contradicts itself. One of the ``suspects`` may be the cause: they count bits from the file's start."""

    def __init__(self, *suspects: Iterable[int]) -> None:
        super().__init__("the page contradicts itself")
        self.suspects = suspects


def bit_range(offset: int, size: int) -> range:
    """Return the bits of these bytes."""
    return range(offset * 8, (offset + size) * 8)


def find_flipped_bit(data: bytes, other: bytes) -> int | None:
    """Return the bit in which two texts differ, if it is exactly one."""
    difference = int.from_bytes(data, "little") ^ int.from_bytes(other, "little")
    return difference.bit_length() - 1 if len(data) == len(other) and difference.bit_count() == 1 else None


def mend(data: mmap.mmap, flaw: PageFlaw, is_sound: Callable[[], bool]) -> int | None:
    """Correct the bit in ``data``, and return its byte's offset. Return None if none is found."""

    def flip(bit: int) -> None:
        data[bit // 8] ^= 1 << bit % 8

    cures = []
    for bit in {bit for suspects in flaw.suspects for bit in suspects if bit // 8 < len(data)}:
        flip(bit)
        if is_sound():
            cures.append(bit)
        flip(bit)
    if len(cures) != 1:
        return None
    flip(cures[0])
    return cures[0] // 8
