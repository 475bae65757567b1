"""Find out when a snapshot file was taken."""

from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.stores.catalogue import CLOCK_TOLERANCE


def find_snapshot_time(content: Content, latest: float) -> tuple[float, bool]:
    """Return when the snapshot was taken, in seconds since 1970, and whether that is only the file's date.

    Its Leases decide, unless they are after ``latest``: then a node's clock is ahead.
    """
    if 0 < content.renewed <= latest + CLOCK_TOLERANCE.total_seconds():
        return min(content.renewed, latest), False
    return file_date(content), True


def file_date(content: Content) -> float:
    """Return when the file was last written, in seconds since 1970."""
    return content.touched[3] / 1e9
