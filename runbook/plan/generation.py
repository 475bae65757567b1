"""A generation: one set of data that a run puts in place.

Generation 0 is the restore that the plan asks for. Once a restored API server has started, clients have seen its
revisions. If the cluster went back to lower ones, it would accept their watches but stay silent forever. So a rollback
is also a restore: generation 1 restores the old data above every revision that clients have seen, generation 2
(``rollback --to-restored``) restores the restored data above that, and so on. Each generation has its own token, its
own directory below the run's directory, and its own hidden children of the data directory.

The data to restore is chosen only while a generation prepares. It is written to the journal, and read from there.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from runbook.plan.plan import Cluster, Plan, Snapshot, Verify
from runbook.plan.run_status import RunStatus

OLD_DATA, RESTORED_DATA = "old", "restored"
"""The two sets of data that a run knows: from before the run, and restored from the plan's snapshot."""
REVISION_MARGIN = 1_000_000_000
"""Revisions to add above the highest known one. etcd's documentation estimates a week at 1,500 writes a second."""

BUMP_UNIT = 1_000_000
"""runbook bumps by whole millions, so that the restored data shows the revision of its source."""

MAX_REVISION = 2**62
"""The highest revision that is accepted from a host. No cluster reaches it by writes, and data restored above it would
soon run out of revisions, because etcd counts in 64 bits."""


@dataclass(frozen=True)
class Generation:
    """The data to restore, and how far its preparation is."""

    number: int = 0
    data_to_restore: str = RESTORED_DATA
    base_number: int = 0
    """The generation that this one replaces. The data which that one has set aside is restored."""
    previous_status: RunStatus | None = None
    """The run returns to this status if the generation is undone."""
    token: str = ""
    source_host: str = ""
    """The host that makes the snapshot."""
    wal_cut: Mapping[str, Any] = field(default_factory=dict)
    """The fields of :class:`runbook.snapshots.etcd_files.wal.source.ReplaySource` that the journal keeps."""
    sha256: str = ""
    """Of the snapshot, in hex. Like ``revision`` and ``bump``, it is empty until the snapshot is made."""
    revision: int = 0
    bump: int = 0
    requested_source: str = ""
    """The node that the responder named with ``--from``, so that a resumed rollback takes it too."""
    protects: bool = True
    """False for a late rollback that was begun without the steps that edit objects."""

    @property
    def is_rollback(self) -> bool:
        """True for the generation of a rollback that restores, False for the restore that the plan asks for."""
        return self.number > 0

    @property
    def incoming_data(self) -> str:
        """The name, for messages, of the data that the steps put in place."""
        return RESTORED_DATA if self.data_to_restore == RESTORED_DATA else OLD_DATA

    @property
    def outgoing_data(self) -> str:
        """The name of the data that they set aside."""
        return OLD_DATA if self.data_to_restore == RESTORED_DATA else RESTORED_DATA

    def host_dir(self, run_dir: str) -> str:
        """Return this generation's directory on a host, with its snapshot, figures and markers."""
        return generation_directory(run_dir, self.number)

    def snapshot_path(self, run_dir: str) -> Path:
        """Return the path of this generation's snapshot on a host that has received it."""
        return Path(f"{self.host_dir(run_dir)}/snapshot.db")

    def adapt_plan(self, plan: Plan, run_id: str) -> Plan:
        """Return the plan for this generation's steps, with its own snapshot, token and revision bump.

        The plan's Secrets, roles and checks describe the restored data, so they are not verified on the old data.
        """
        if not self.is_rollback:
            return plan
        workspace = plan.node(self.source_host).paths.workspace if self.source_host else ""
        path = self.snapshot_path(f"{workspace}/{run_id}")
        snapshot = Snapshot(f"host://{self.source_host}{path}", path, self.source_host or None, self.sha256 or None)
        verify = (
            plan.verify if self.data_to_restore == RESTORED_DATA else Verify(plan.verify.nodes_ready, plan.verify.pods)
        )
        cluster = Cluster(self.token, self.bump or plan.as_restore.cluster.bump_revision)
        return replace(plan.as_restore, snapshot=snapshot, cluster=cluster, verify=verify)


FIRST_GENERATION = Generation()
"""The restore that the plan asks for."""


def round_up_bump(bump: int) -> int:
    """Round a bump up to whole millions."""
    millions = (bump + BUMP_UNIT - 1) // BUMP_UNIT
    return millions * BUMP_UNIT


def generation_tag(run_id: str, number: int) -> str:
    """Return the tag of a generation's hidden children of the data directory: ``.TAG.restored``, ``.TAG.old``."""
    return f"{run_id}.back-{number}" if number else run_id


def generation_directory(run_dir: str, number: int) -> str:
    """Return a generation's directory below the run's."""
    return f"{run_dir}/back-{number}" if number else run_dir


@dataclass(frozen=True)
class GenerationOptions:
    """The responder's decisions about a rollback that restores."""

    keep_uncertain: bool | None = None
    """Whether to keep entries that may or may not have been acknowledged; None if undecided."""
    above_revision: int = 0
    """At least as high as any revision that clients have seen, in case no host knows it; 0 if not given."""
    accept_older: bool = False
    """Accept old data that is older than the restored snapshot."""
    source_host: str = ""
    """The node whose data returns; "" leaves that to the election."""
