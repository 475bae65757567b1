"""What ``save`` and ``push`` know of a store's snapshots before they add one."""

from collections.abc import Callable
from dataclasses import dataclass

from runbook.backup.plain_snapshots import Destination
from runbook.backup.suspicion import Baseline
from runbook.base.errors import NextStep, Refused
from runbook.plan.snapshot_url import store_command
from runbook.snapshots.stores.base import UNLISTABLE, CutShort, StoreTrouble
from runbook.snapshots.stores.catalogue import Catalogue
from runbook.snapshots.stores.sidecar import Sidecar


@dataclass(frozen=True)
class EarlierSnapshots:
    """A store's ``contents``. They are empty if ``trouble`` says why the store cannot be listed."""

    destination: Destination
    contents: Catalogue
    trouble: StoreTrouble | None = None

    @classmethod
    def read(cls, destination: Destination, read_catalogue: Callable[[], Catalogue]) -> EarlierSnapshots:
        """Read the store, and check that it may get the next snapshot. Raises StoreTrouble and UsageError.

        A bucket that cannot be listed does not stop the backups, but it gets a plain snapshot only if the part of
        its listing that has arrived ends with a plain one.
        """
        try:
            contents = read_catalogue()
        except StoreTrouble as error:
            if error.reason != UNLISTABLE:
                raise
            names = error.names if isinstance(error, CutShort) else ()
            if destination.is_plain_unasked and not destination.continues_plain_snapshots(names):
                raise
            return cls(destination, Catalogue(()), error)
        destination.require_no_new_leak(item.name for item in contents.items)
        return cls(destination, contents)

    def build_baseline(self, *, new_cluster: bool) -> Baseline:
        """Return what the next snapshot is compared with."""
        if new_cluster:
            return Baseline(new_cluster=True)
        if self.trouble:
            return Baseline(unreadable=True)
        return Baseline.from_catalogue(self.contents, self.destination.cluster)

    def find_shortfall(self, stored: Sidecar) -> Refused | None:
        """Return the error for a snapshot that was stored in a bucket that cannot be listed."""
        if not self.trouble:
            return None
        location = self.destination.location
        return Refused(
            str(self.trouble),
            reference="store-failed",
            facts=f"the snapshot was stored as {location.url.rstrip('/')}/{stored.name}",
            meaning="until the store can be listed, ?latest and log shipping do not work, and nothing is pruned",
            next=(NextStep(store_command("list", location), "once the problem is fixed"),),
        )
