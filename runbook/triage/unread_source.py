"""Decide whether enough could be read to recommend a copy: of the named source, and of the backups on the hosts."""

from collections.abc import Sequence

from runbook.base import age_keys
from runbook.base.text import list_first_few, listed
from runbook.control_plane.facts.copies.backups import Backups
from runbook.control_plane.facts.copies.disk_copies import CopyOffer
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate, UnreadSource, is_part_of
from runbook.snapshots.sources.copies.copy import CopyState
from runbook.snapshots.sources.copies.newer_unread import NewerBackupUnread
from runbook.snapshots.sources.copies.ranking import Ranking


def find_unread_source(backups: Backups, offers: Sequence[CopyOffer], ranking: Ranking) -> UnreadSource | None:
    """Return what could not be read, if that may be newer than the other copies."""
    if unread := _find_unread_in_named_source(backups, offers, ranking):
        return unread
    if file := backups.find_newer_encrypted(ranking):
        return UnreadSource(file.copy.source, str(NewerBackupUnread(file)).removesuffix("."), was_found=True)
    return None


def _find_unread_in_named_source(
    backups: Backups, offers: Sequence[CopyOffer], ranking: Ranking
) -> UnreadSource | None:
    given = backups.given
    store = given.store
    # If the named source is chosen by its metadata file, the way that restores it asks for the key.
    is_chosen = bool(ranking.chosen and is_part_of(ranking.chosen.source, store.url if store else given.url))
    if is_chosen and not store and describe_missing_key(given):
        return None
    if backups.unreadable or backups.is_named or not store:
        return backups.unreadable
    for file in backups.reading.find_newer_unread(ranking):
        if is_part_of(file.copy.source, store.url):
            return UnreadSource(file.copy.source, str(NewerBackupUnread(file)).removesuffix("."))
    in_store = [offer for offer in offers if backups.is_in_named_store(offer)]
    for offer in in_store:
        if offer.is_unfetched:
            return UnreadSource(store.url, f"{offer.copy.source}: {offer.copy.remark}")
        if offer.snapshot and not is_chosen and (why := describe_missing_key(offer.snapshot)):
            return UnreadSource(store.url, why)
    is_needless = any(offer.is_continued for offer in in_store)
    left_unread = is_needless or any(is_part_of(copy.source, store.url) for copy in backups.reading.unread())
    has_verified = any(offer.copy.state is CopyState.VERIFIED for offer in in_store)
    if backups.has_files_in_store and not (has_verified or left_unread):
        faults = list_first_few([f"{offer.copy.source} ({offer.copy.unusable})" for offer in in_store], 2)
        why = f"no file in {store.url} can be read as a snapshot{f': {faults}' if faults else ''}"
        return UnreadSource(store.url, f"{why}; if the backups are encrypted, decrypt the newest one, and name it")
    return None


def describe_missing_key(snapshot: SnapshotCandidate) -> str:
    """Say why this machine cannot decrypt a snapshot, and what to do; "" if it can."""
    why = age_keys.describe_missing_identity(snapshot.recipients) if snapshot.recipients else ""
    if not why:
        return ""
    advice = f"fetch the private key, and set {age_keys.IDENTITY_VARIABLE} to its file"
    return f"{snapshot.url} is encrypted for {listed(snapshot.recipients)}, but {why}: {advice}"
