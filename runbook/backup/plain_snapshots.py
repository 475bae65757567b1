"""Decide whether a store may get a snapshot that is not encrypted. ``save`` and ``push`` share this rule."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from runbook.base.errors import NextStep, Refused, UsageError
from runbook.base.pasting import Prose
from runbook.plan.backup_plan import Backup
from runbook.plan.plan import StoreLocation
from runbook.plan.snapshot_url import OBJECT_STORE_SCHEMES
from runbook.snapshots.stores.sidecar import Sidecar, cluster_of, time_in_name

_ENCRYPTED = ".age"
_DANGER = "anyone who can read the store can read every Secret of the cluster"
_CREATE_KEY = NextStep("age-keygen -o backup.key", "only if you have no key yet; it prints the PUBLIC_KEY")


@dataclass(frozen=True)
class Destination:
    """Where a cluster's next snapshot goes, and the public keys to encrypt it with."""

    location: StoreLocation
    cluster: str
    recipients: Sequence[str]
    allow_unencrypted: bool = False
    backup: Backup | None = None

    @classmethod
    def from_plan(cls, backup: Backup) -> Destination:
        """Return the destination that a backup plan describes."""
        return cls(backup.store, backup.name, backup.recipients, backup.allow_unencrypted, backup)

    @property
    def is_plain_unasked(self) -> bool:
        """True if the snapshot is not encrypted, and nobody has said that this is intended."""
        return not (self.recipients or self.allow_unencrypted)

    def require_no_new_leak(self, names: Iterable[str]) -> None:
        """Raise UsageError for a plain snapshot that would follow an encrypted one, or be the first in a bucket.

        The ``names`` of the store's files decide, because a job may not be allowed to read what it has stored.
        """
        if not self.is_plain_unasked:
            return
        newest = _find_newest(names, self.cluster)
        if newest.endswith(_ENCRYPTED):
            problem = f"the newest snapshot in {self.location.url} is encrypted, but this snapshot would not be"
        elif self._is_open_bucket and not newest:
            problem = f"this snapshot would not be encrypted, and {self.location.url} is a bucket"
        else:
            return
        raise UsageError(
            problem,
            reference="encryption-needed",
            facts="no snapshot was stored",
            meaning=_DANGER,
            next=self._list_choices(),
        )

    def continues_plain_snapshots(self, names: Iterable[str]) -> bool:
        """Return True if the newest snapshot among these files is plain."""
        newest = _find_newest(names, self.cluster)
        return bool(newest) and not newest.endswith(_ENCRYPTED)

    def find_shortfall(self, stored: Sidecar) -> Refused | None:
        """Return the error for a plain snapshot that a bucket took only so that its backups do not stop."""
        if not (self.is_plain_unasked and self._is_open_bucket):
            return None
        return Refused(
            f"the snapshots in {self.location.url} are not encrypted",
            reference="snapshot-unencrypted",
            facts=f"the snapshot was stored as {stored.name}, and can be restored",
            meaning=f"{_DANGER}; this command fails until you encrypt the snapshots, or allow plain ones",
            next=self._list_choices(),
        )

    @property
    def _is_open_bucket(self) -> bool:
        return self.location.url.partition("://")[0] in OBJECT_STORE_SCHEMES and not self.location.server_side

    def _list_choices(self) -> tuple[str, ...]:
        """Return how to turn encryption on, and how to do without it.

        No public key is taken from the store, because anyone who can write there could have put their own key there.
        """
        if self.backup:
            encrypt = f"To encrypt, set this below spec in {self.backup.file}: encrypt: {{recipients: [PUBLIC_KEY]}}"
            allow = "If plain snapshots are intended, set this below spec.store: allowUnencrypted: true"
        else:
            encrypt = "To encrypt, add this to the command: --recipient PUBLIC_KEY"
            allow = "If plain snapshots are intended, add this to the command: --allow-unencrypted"
        return _CREATE_KEY, Prose(encrypt), Prose(allow)


def _find_newest(names: Iterable[str], cluster: str) -> str:
    """Return the name of the cluster's newest snapshot, or else of the store's newest; "" if there is none.

    Clusters may share a store. The encrypted snapshots of one must not stop the backups of another.
    """
    times = {name: time for name in names if (time := time_in_name(name))}
    own = [name for name in times if cluster_of(name) == cluster]
    return max(own or times, key=lambda name: (times[name], name.endswith(_ENCRYPTED)), default="")
