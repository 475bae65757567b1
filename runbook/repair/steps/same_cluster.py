"""Tell whether a member still has the cluster with which the repair began.

Hours may pass before a `resume` or a `finish`, and a member that has lost its data meanwhile leads an empty cluster at
once. So each member notes its cluster at the start; ``runbook.hosts.programs.identity`` says why by the namespace
kube-system.
"""

import base64
from dataclasses import dataclass

from runbook.base import untrusted
from runbook.control_plane.supervisors.mixed import in_turn
from runbook.hosts.programs import clients, etcd, tools
from runbook.hosts.programs.commands import path_in_run_dir, script
from runbook.plan.step import Command, Probe, Result, Target, probe
from runbook.repair import scripts
from runbook.repair.steps.etcd import REQUEST_TIMEOUT
from runbook.snapshots.etcd_files.format.protobuf import parse_uid_and_creation

SNAPSHOT_FILE, IDENTITY_FILE = "before-repair.db", "cluster.json"
EXIT_NOT_IN_SNAPSHOT = 4
OTHER_CLUSTER_TEXT = "etcd has an empty or another cluster, not the one with which the repair began"


@dataclass(frozen=True)
class _ClusterIdentity:
    """A member's answer for the namespace kube-system. ``version`` counts that key's writes; 0 if it is missing."""

    revision: int
    value: bytes
    create_revision: int
    version: int

    @classmethod
    def parse(cls, line: str) -> _ClusterIdentity:
        """Parse etcd's answer for the namespace kube-system. Raises ParseError if the answer cannot be read."""
        try:
            answer = untrusted.load(line)
            key_value = answer.get("kvs", [{}])[0]
            return cls(
                revision=int(answer["header"]["revision"]),
                value=base64.b64decode(key_value.get("value", "")),
                create_revision=int(key_value.get("create_revision", 0)),
                version=int(key_value.get("version", 0)),
            )
        except ValueError, LookupError, TypeError, AttributeError:
            raise untrusted.ParseError("etcd's answer for the namespace kube-system cannot be read") from None

    def is_same_cluster_as(self, earlier: _ClusterIdentity) -> bool:
        """True if this identity and the earlier one belong to the same cluster.

        An encrypted namespace shows no UID. It counts as the same if its value is unchanged, or if the same key was
        written again.
        """
        (uid, _) = parse_uid_and_creation(self.value)
        (earlier_uid, _) = parse_uid_and_creation(earlier.value)
        if uid and earlier_uid:
            return uid == earlier_uid
        is_rewritten = self.create_revision == earlier.create_revision and self.version > earlier.version
        return not earlier.version or self.value == earlier.value or is_rewritten


def _etcdctl(target: Target, *args: str) -> Command:
    return clients.etcdctl(target, *args, timeout=REQUEST_TIMEOUT, early=True)


def record_identity(target: Target) -> Command:
    """Return the command that notes the cluster of the host's own member."""
    return script(
        scripts.NOTE_CLUSTER,
        path_in_run_dir(target, IDENTITY_FILE),
        *_etcdctl(target).unmasked_argv(),
        timeout=4 * REQUEST_TIMEOUT,
    )


def probe_same_cluster(target: Target, fallback_file: str = SNAPSHOT_FILE) -> Probe:
    """Return a probe that passes if the host's own member has the recorded cluster, and has not gone back in time.

    If no identity was recorded, the member is compared with ``fallback_file``.
    """

    def judge(result: Result) -> str:
        if result.code == EXIT_NOT_IN_SNAPSHOT:
            return OTHER_CLUSTER_TEXT
        if not result.ok:
            return f"etcd does not answer: {result.tail(1)}"
        current_line, _, recorded_line = result.out.strip().partition("\n")
        current = _ClusterIdentity.parse(current_line)
        recorded = _ClusterIdentity.parse(recorded_line or current_line)
        if not current.is_same_cluster_as(recorded):
            return OTHER_CLUSTER_TEXT
        if current.revision < recorded.revision:
            return f"etcd is at revision {current.revision}, but was at {recorded.revision} when the repair began"
        return ""

    args = (
        path_in_run_dir(target, IDENTITY_FILE),
        path_in_run_dir(target, fallback_file),
        *_etcdctl(target).unmasked_argv(),
    )
    query = script(scripts.COMPARE_CLUSTER, *args, timeout=4 * REQUEST_TIMEOUT)
    return probe("etcd has the cluster with which the repair began", query, judge, slow=True)


def probe_not_behind_snapshot(target: Target) -> Probe:
    """Return a probe that passes if the member is at least at the revision of the repair's snapshot.

    It also passes if etcd answers and this host does not keep the snapshot.
    """

    def judge(result: Result) -> str:
        if not result.ok:
            return f"cannot compare etcd with {SNAPSHOT_FILE}: {result.tail(1)}"
        status_output, _, snapshot_status = result.out.strip().partition("\n")
        current_revision = max(
            (member_status.revision for member_status in etcd.parse_endpoint_status(status_output)), default=0
        )
        snapshot_revision = etcd.parse_snapshot_status(snapshot_status).revision if snapshot_status else 0
        if current_revision >= snapshot_revision:
            return ""
        snapshot_path = path_in_run_dir(target, SNAPSHOT_FILE)
        return f"etcd is at revision {current_revision}, but {snapshot_path} has revision {snapshot_revision}"

    snapshot_status = script(
        scripts.KEPT_STATUS,
        path_in_run_dir(target, SNAPSHOT_FILE),
        *tools.early_argv(target, "etcdutl"),
        timeout=target.plan.timeouts.restore,
    )
    query = in_turn(_etcdctl(target, "endpoint", "status", "-w", "json"), snapshot_status)
    return probe("etcd is not behind the repair's snapshot", query, judge, slow=True)
