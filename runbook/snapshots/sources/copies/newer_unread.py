"""Refuse to choose an older backup while a newer one cannot be fetched, or needs another tool to open it."""

from datetime import datetime

from runbook.snapshots.etcd_files.format.file_kind import DECRYPTED_NAME
from runbook.snapshots.sources.copies.in_store import StoreChoice
from runbook.snapshots.sources.copies.reading import ReadBackup
from runbook.snapshots.stores.base import StoreTrouble


class NewerBackupUnread(StoreTrouble):
    """A file that runbook cannot read may be the newest backup. ``older`` is the best readable source, or ""."""

    def __init__(self, file: ReadBackup, older: str = "") -> None:
        self.file = file
        self.repair = file.unopened.do if file.unopened else "make it readable, and try again."
        self.offers = {}
        if file.unopened:
            self.offers[DECRYPTED_NAME] = "takes the newer file, after you have decrypted or unpacked it"
        advice = [self.repair]
        if older:
            self.offers[older] = "takes the older backup, and loses the newer data"
            advice.append(f"If you accept the loss of the newer data, name the older backup instead: {older}")
        do = " ".join(filter(None, advice))
        why = file.copy.unusable if file.unopened else f"it could not be read: {file.copy.unusable}"
        what = f"{file.backup.place} may be the newest backup, but {why}"
        super().__init__(what, do[:1].lower() + do[1:])


def require_none(choice: StoreChoice, own_source: str = "", until: datetime | None = None) -> None:
    """Raise NewerBackupUnread if a file that runbook cannot read may fit better than the chosen copy.

    ``own_source`` names the snapshot of runbook that is chosen if no other tool's file is.
    """
    older = choice.chosen
    for file in choice.reading.find_newer_unread(choice.ranking):
        # For a moment in the past, it says nothing that the file was written after the chosen one.
        if not (until and older and file.backup.taken <= older.backup.taken):
            raise NewerBackupUnread(file, older.usable_snapshot.url if older else own_source)
