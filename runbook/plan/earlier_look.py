"""What a run's first checks have found out, for the checks that are repeated or that verify the run."""

from collections.abc import Mapping
from dataclasses import dataclass, field

HAD_QUORUM = {"had_quorum": True}
"""The ``data`` of the finding of ``NewerDisk`` that the backup's cluster has a quorum."""


@dataclass(frozen=True)
class EarlierLook:
    """It spares a second reading of the databases, and outlasts them: after the swap, the old one is gone."""

    snapshot_revision: int | None = None
    named_members: Mapping[str, object] = field(default_factory=dict, hash=False)
    """As the journal has them in ``NamedMembers``. An adopted journal is from a host, so this is untrusted."""
    did_etcd_serve: bool = False
    """Before a repair, a member was seen to serve."""
    had_quorum: bool = False
    """Before a restore of a backup that runbook has chosen, that backup's cluster was seen to have a quorum."""
    is_data_unchanged: bool = False
    """Nothing suggests that a member's data has changed, so no check reads a database or the snapshot."""
    has_own_files: bool = False
    """The run has begun to put its files on the hosts."""
