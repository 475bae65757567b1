"""What may follow the end of an archive or a compressed file, without hiding a second, newer snapshot."""

from __future__ import annotations

from runbook.base.text import size

STRAY = 512
"""Bytes other than zeros that may follow the data, such as a script's last line."""
_USUAL_BLOCK, _LARGEST_BLOCK = 64 << 10, 4 << 20
"""tar, and dd with conv=sync, fill their last block with zeros. GNU tar's has 10 KiB unless it is told otherwise."""


class Damaged(Exception):
    """The message continues a sentence about the file."""


def require_harmless(*, zeros: int, stray: int, padded_to: int) -> None:
    """Raise Damaged unless these bytes are a short message, or fill a block. A power cut can leave zeros for data."""
    if stray > STRAY:
        raise Damaged("has other data behind its end: it is damaged, or two in a row")
    largest_power_of_two = padded_to & -padded_to
    if zeros > max(_USUAL_BLOCK, min(largest_power_of_two, _LARGEST_BLOCK)):
        raise Damaged(f"ends in {size(zeros)} of zeros: data was lost there, or it was written in unusual blocks")
