"""The settings for making an ordinary snapshot from old data, and which part of its log counts. Pure data, no I/O."""

from dataclasses import dataclass

from runbook.snapshots.etcd_files.wal.summary import Log, commit_record

QUOTA = 2 * 1024**3
"""etcd's default for ``--quota-backend-bytes``."""


@dataclass(frozen=True)
class ReplaySource:
    """One member's old data, and the snapshot to make from it.

    ``data`` is the directory with ``member``, ``wal`` the separate one with the files ``*.wal``, or "". ``work`` is a
    directory to create, on the file system of ``data``. ``out`` is the absolute path of the snapshot to make,
    ``server`` that of an etcd server of the data's series. The copy of the log ends in ``file`` at ``offset``, followed
    by ``record`` (octal escapes for printf's ``%b``), which commits all entries up to ``index``; ``beyond`` are the
    later files. ``quota`` is in bytes, at least the manifest's. ``gently``: leave processor and disk to the cluster,
    which is in use meanwhile.
    """

    data: str
    wal: str
    work: str
    out: str
    server: str
    index: int
    file: str
    offset: int
    record: str
    beyond: tuple[str, ...]
    quota: int = QUOTA
    gently: bool = True


def source_of(
    log: Log,
    *,
    applied: int = 0,
    data: str,
    wal: str,
    work: str,
    out: str,
    server: str,
    quota: int = QUOTA,
    gently: bool = True,
) -> ReplaySource:
    """Return the source with the entries of this log up to its ``cut``. Raises ValueError for a log without entries.

    ``applied`` is the last entry in the database. If the log has lost that entry, ``record`` is "": the log adds
    nothing, and newer versions of etcd refuse to start on it.
    """
    if not log.cut.file or not log.cut.index:
        raise ValueError("the log has no entry")
    record = "" if applied > log.cut.index else "".join(f"\\0{byte:03o}" for byte in commit_record(log))
    cut = log.cut
    beyond = log.files_beyond(cut)
    return ReplaySource(
        data, wal, work, out, server, cut.index, cut.file, cut.offset, record, beyond, max(quota, QUOTA), gently
    )
