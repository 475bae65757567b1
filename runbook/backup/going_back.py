"""Notice that a cluster has gone back in time, as it does if its only control plane is reset to a disk image.

The store then has the only copy of the lost writes. So a hold stops the pruning, and every backup fails after it has
stored its snapshot, until a person or a restore has decided which data counts.
"""

import contextlib
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from runbook.backup.earlier_snapshots import EarlierSnapshots
from runbook.base.errors import NextStep, Refused, RepeatCommand
from runbook.base.pasting import format_command
from runbook.plan.command_lines import triage_command_with_backups
from runbook.plan.fork import Forks
from runbook.snapshots.sources.copies.copy import BUMP
from runbook.snapshots.sources.selection import read_forks
from runbook.snapshots.stores import hold
from runbook.snapshots.stores.base import Store, StoreTrouble
from runbook.snapshots.stores.hold import LostWrites
from runbook.snapshots.stores.sidecar import Sidecar

_SAVE_BEGINS_WITHIN = timedelta(seconds=10)
"""`save` dates a snapshot before it asks the members, so the data may be so much newer than the date."""


def has_gone_back(stored: Sidecar, previous: Sidecar) -> bool:
    """Return True if the stored snapshot is a later one of the same cluster, and has a lower revision.

    A pushed file has no cluster ID, so its UID decides.
    """
    if stored.suspect or stored.leaderless or stored.revision >= previous.revision:
        return False
    if stored.is_of_another_cluster(previous) or stored.taken_at < previous.taken_at:
        return False
    if stored.cluster_id and previous.cluster_id:
        return stored.cluster_id == previous.cluster_id
    margin = _SAVE_BEGINS_WITHIN if previous.cluster_id else timedelta()
    return bool(stored.identity and previous.identity) and stored.taken_at > previous.taken_at + margin


def accept_loss(store: Store, cluster: str) -> None:
    """End the hold for lost writes, if there is one. Raises StoreTrouble."""
    if hold.read_lost_writes(store, cluster):
        hold.release(store, cluster, despite_lost_writes=True)


@dataclass(frozen=True)
class TimeWatch:
    """Compares a new snapshot with the ``earlier`` ones in the store, and places or ends the hold."""

    store: Store
    earlier: EarlierSnapshots

    @property
    def _cluster(self) -> str:
        return self.earlier.destination.cluster

    def find_shortfall(self, stored: Sidecar) -> Refused | None:
        """Return the error for a stored snapshot of a cluster that lacks writes, and bring the hold up to date."""
        held = hold.read_lost_writes(self.store, self._cluster)
        if held and self._was_restored_since(held, stored):
            with contextlib.suppress(StoreTrouble):  # the pruning warns of a hold that stays
                accept_loss(self.store, self._cluster)
            held = None
        lost = held or self._find_lost_writes(stored)
        if not lost:
            return None
        try:
            hold.place_for_lost_writes(self.store, self._cluster, lost)
        except StoreTrouble as error:
            pruning = f"the hold could not be written ({error.what}), so stop other machines from pruning this store"
        else:
            pruning = "nothing is pruned"
        return Refused(
            f"{self._cluster} has gone back in time: it has lost writes that the backup {lost.snapshot} still has",
            reference="cluster-went-back",
            facts=f"the snapshot was stored as {stored.name}; {pruning}",
            meaning="this command fails until runbook has restored the cluster, or until you accept the loss",
            next=(
                NextStep(self._format_triage_command(), "shows the lost writes, and how to get them back"),
                RepeatCommand.changing(
                    {"--new-cluster": True}, "accepts the loss, and lets pruning remove that backup"
                ),
            ),
        )

    def _find_lost_writes(self, stored: Sidecar) -> LostWrites | None:
        previous = next(iter(self.earlier.build_baseline(new_cluster=False).snapshots), None)
        if not (previous and has_gone_back(stored, previous)) or self._has_fork_since(previous.taken_at):
            return None
        return LostWrites(previous.name, previous.revision, datetime.now(UTC))

    def _was_restored_since(self, lost: LostWrites, stored: Sidecar) -> bool:
        """Return True if a record or a bumped revision shows a restore. A store may not get every record."""
        if stored.suspect:
            return False
        return stored.revision >= lost.revision + BUMP or self._has_fork_since(lost.noticed_at)

    def _has_fork_since(self, moment: datetime) -> bool:
        backup = self.earlier.destination.backup
        known = Forks.for_members(node.peer_urls for node in (backup.hosts.members if backup else ()))
        try:
            forks = read_forks(self.store, self.earlier.contents, known)
        except StoreTrouble:
            return False
        return any(fork.time >= moment for fork in forks.recorded)

    def _format_triage_command(self) -> str:
        destination = self.earlier.destination
        url = destination.location.url
        if not destination.backup:
            return format_command(t"runbook triage --host HOST --snapshot {url}")
        backups = str(destination.backup.file) if destination.location.endpoint else url  # a URL has no endpoint
        return triage_command_with_backups(destination.backup.hosts, backups)
