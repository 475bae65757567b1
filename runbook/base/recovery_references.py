"""The part of :mod:`runbook.base.references` for members' data and write-ahead logs."""

from __future__ import annotations

from collections.abc import Mapping

from runbook.base.follow_references import FOLLOW

RECOVERY: Mapping[str, tuple[str, str]] = {
    **FOLLOW,
    "deletion-not-found": (
        "The source has no deletion of this object.",
        "Take the name from `runbook history --deleted`. For an earlier deletion, use an older snapshot with `until=`.",
    ),
    "member-data-unreadable": (
        "No member has a database that could be read and verified.",
        "Check the hosts and `spec.paths`. If a log is left, apply it to a snapshot: `SNAPSHOT?until=REVISION`.",
    ),
    "members-disagree": (
        "The members' disks have different histories or data, for example after a restore by hand on one of them.",
        "Compare their figures, and name the right one: `member://NODE`.",
    ),
    "moment-outside-window": (
        "The window begins at the snapshot, or at the member's last compaction. It ends with the log.",
        "For an earlier point, use an older snapshot with `until=`. For the newest data, use `member://freshest`.",
    ),
    "newer-writes": (
        "The cluster took writes after the snapshot for `member://freshest` was built. The restore would lose them.",
        "Roll back, which keeps them. If the cluster is down, run again. To give them up, add `?force=true`.",
    ),
    "restore-needless": (
        "A cluster with quorum has all of its data. A restore would only add an outage, and lose the newest writes.",
        "Ask `runbook triage`. To go back in time, add `?until=`. To restore anyway, add `?force=true`.",
    ),
    "rollback-source": (
        "`--from` names the node whose data a rollback restores. It applies once a restored API server was started.",
        "Name a node of the run that answers, or leave the option out.",
    ),
    "wal-gap": (
        "etcd has already removed the part of its log that follows the snapshot.",
        "Use a newer snapshot, or `member://freshest?until=`, or this snapshot without `until=`.",
    ),
    "wal-ambiguous": (
        "The log does not show whether etcd applied a request during an alarm.",
        "Use `member://freshest`, a snapshot from after the alarm, or any snapshot without `until=`.",
    ),
    "wal-needs-auth": (
        "With etcd's own users and roles, the log does not show which requests were refused.",
        "Restore a snapshot without `until=`.",
    ),
    "wal-of-other-cluster": (
        "The log and the data do not have the same history. Every restore starts a new log.",
        "Use a snapshot from after the last restore, or one member's own data: `member://NODE`.",
    ),
}
