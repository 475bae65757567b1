"""The revisions that this machine's runs have seen in a cluster. After a total loss, only their journals know."""

from collections.abc import Sequence
from dataclasses import dataclass

from runbook.base.errors import RunbookError
from runbook.base.state_directory import state_path
from runbook.engine.runs.directory import Run, all_runs
from runbook.engine.runs.entries import CheckResult, StateChange
from runbook.engine.runs.grown_bump import GROWN, journalled_numbers
from runbook.engine.runs.replay import replay_with_effects
from runbook.plan.events import Event
from runbook.plan.file.load import load
from runbook.plan.generation import MAX_REVISION
from runbook.plan.plan import Node, RestorePlan
from runbook.plan.run_status import RunStatus

SNAPSHOT_REVISION = "snapshot_revision"
"""In a finding's data: the last revision of the snapshot."""
CLUSTER_UID = "cluster_uid"
"""In a finding's data: the UID of kube-system in the snapshot, or ""."""
SEEN_REVISION = "seen_revision"
"""In a finding's data: the highest revision of the cluster before the restore."""


@dataclass(frozen=True)
class EarlierRestore:
    """A run that shows how far the cluster has got."""

    run: str
    cluster_uid: str
    revision: int
    """The highest revision that it has found, or has shown to clients; 0 if the journal does not say."""
    outage: float = 0.0
    """When its outage began, in seconds since 1970. This and ``bump`` are 0 if no client can have seen its data."""
    bump: int = 0


def list_earlier_restores(name: str, members: Sequence[Node]) -> list[EarlierRestore]:
    """Return the restores whose plans have this name or one of these members, oldest first."""
    try:
        runs = all_runs() if (state_path() / "runs").is_dir() else []  # a preview creates nothing
    except RunbookError, OSError:
        return []
    peer_urls = {url for node in members for url in node.peer_urls}
    restores = []
    for run in reversed(runs):
        try:
            plan = load(run.plan_path, base=run.path)  # no file that it names is needed
            shares_a_member = any(peer_urls.intersection(node.peer_urls) for node in plan.members)
            is_same_cluster = plan.name == name or shares_a_member
            if isinstance(plan, RestorePlan) and is_same_cluster and (restore := _read_restore(run, plan)):
                restores.append(restore)
        except RunbookError, OSError:  # a damaged run
            continue
    return restores


def _read_restore(run: Run, plan: RestorePlan) -> EarlierRestore | None:
    """Return what a run shows about the cluster's revision, or None if it shows nothing."""
    history = replay_with_effects({}, run.read_lines())
    uids = [str(result.data[CLUSTER_UID]) for result in history.entries(CheckResult) if CLUSTER_UID in result.data]
    uid = uids[0] if uids else ""
    seen_revision = max(journalled_numbers(history, SEEN_REVISION), default=0)
    outages = [change for change in history.entries(StateChange) if change.to == RunStatus.OUTAGE]
    late_rollbacks = [line for line in history.lines if line["event"] == Event.GENERATION]
    # Once clients have seen the data, a rollback restores. New machines are emptied instead, which needs consent.
    was_emptied_after_serving = history.is_on_fresh_hosts and history.consented
    is_undone_unseen = history.status == RunStatus.ROLLED_BACK and not (late_rollbacks or was_emptied_after_serving)
    if not outages or is_undone_unseen:
        return EarlierRestore(run.id, uid, seen_revision) if seen_revision else None

    bump = max([plan.cluster.bump_revision, *journalled_numbers(history, GROWN)])
    snapshots = journalled_numbers(history, SNAPSHOT_REVISION)
    if history.recovery and history.recovery.revision:
        snapshots.append(history.recovery.revision)
    revisions = [snapshots[0] + bump, seen_revision] if snapshots else []
    revisions += [line["revision"] + line["bump"] for line in late_rollbacks]
    highest = max((revision for revision in revisions if revision <= MAX_REVISION), default=0)
    return EarlierRestore(run.id, uid, highest, outages[0].time.timestamp(), bump)
