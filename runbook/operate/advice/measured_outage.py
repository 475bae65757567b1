"""What delays a restore, from the snapshot's size and the measured line. No time comes from another cluster."""

from runbook.base.text import duration, size

SMALL_SNAPSHOT_BYTES = 32 << 20
"""Bytes up to which a snapshot's size hardly matters."""
SHORT_COPY_SECONDS = 31
"""Seconds below which the copy of a small snapshot is not worth a mention."""
GZIP_RATIO = 0.43
"""The share that gzip leaves of the benchmark's data. Encrypted Secrets shrink less, and pods more."""
FASTER_NEARBY_HINT = "the copy is faster if you run runbook on a control plane or the bastion"


def estimate_copy_seconds(snapshot_bytes: int, member_count: int, bytes_per_second: float) -> float | None:
    """Return the seconds to send a snapshot that is not here yet to all members; None if the line is unknown."""
    return GZIP_RATIO * snapshot_bytes * member_count / bytes_per_second if bytes_per_second else None


def is_small(snapshot_bytes: int, copy_seconds: float | None) -> bool:
    """Return True if neither the snapshot's size nor its copy adds much to a restore."""
    return snapshot_bytes <= SMALL_SNAPSHOT_BYTES and (copy_seconds or 0) < SHORT_COPY_SECONDS


def describe_preparation(snapshot_bytes: int, copy_seconds: float | None = None) -> str:
    """Say what precedes the outage. ``copy_seconds``: the seconds that the copy takes on this line, if known."""
    work = f"before the run stops anything, each host must receive and restore {size(snapshot_bytes)}"
    if copy_seconds is None:
        return work
    return f"{work}; from here, the copy takes roughly {duration(max(1, round(copy_seconds)))}"
