"""The IDs of a parcel's notes, and the file, that later commands look for."""

SOURCE = "source"
DELETED_TWICE = "deleted-twice"
OTHER_CLUSTER = "other-cluster"
UNKNOWN_CLUSTER = "unknown-cluster"
BARE_BACKUP = "bare-backup"
PARTIAL_COPY = "partial-copy"
MEANWHILE = "meanwhile"
CHANGES = "changes"
TO_CREATE = "create"
EXISTING = "existing"
DIFFERING = "differing"
NEW = "new"
NEW_WITH_DATA = "new-with-data"
TO_REMOVE = "to-remove"
REMOVED = "removed"
NOT_SCALED_DOWN = "not-scaled-down"
POLICY_KEPT = "policy-kept"
SIZE_KEPT = "size-kept"
VERSIONS_KEPT = "versions-kept"
REPLICAS_KEPT = "replicas-kept"
RECORDS_KEPT = "records-kept"
BRAKES_KEPT = "brakes-kept"
UNATTRIBUTED = "unattributed"
OLDER = "older"
UNDECIDED = "unattributed-changes"
HELM_TASK = "helm-task"
DELETED_PODS = "deleted-pods"
STALE_PODS = "stale-pods"
CUSTOM_ROLLOUTS = "custom-rollouts"
RESTARTED = "restarted"
GITOPS = "gitops"
MISTAKE_RETURNS = "mistake-returns"

TASKS = (
    UNDECIDED,
    BARE_BACKUP,
    HELM_TASK,
    NEW,
    NEW_WITH_DATA,
    STALE_PODS,
    CUSTOM_ROLLOUTS,
)
"""The result of the run repeats these notes as work by hand, although they have no command."""

LEFT_ALONE_FILE = "left-alone"
"""In the run's directory on the host. A rollback journals its first line, which the result shows."""
