"""The IDs of the checks whose findings are looked up in a journal.

They are here, and not with their classes, so that `status` and `report` need not import any check.
"""

ADMISSION_WEBHOOKS = "AdmissionWebhooks"
ALARMS_BEFORE = "AlarmsBefore"
BUMP = "Bump"
BUNDLE_FITS = "BundleFits"
DISK_SPACE = "DiskSpace"
ETCD_TOOLS = "EtcdTools"
FORMER_MANIFESTS = "FormerManifests"
KEPT_SERVER = "KeptServer"
KUBELET_OBEYS = "KubeletObeys"
MEMBERS = "Members"
NEWER_DATA = "NewerData"
NEW_ADDRESSES = "NewAddresses"
NO_SECOND_CLUSTER = "NoSecondCluster"
PEERS = "Peers"
NEW_OBJECTS_GONE = "NewObjectsGone"
PROTECTION = "Protection"
QUORUM = "Quorum"
REACHABLE = "Reachable"
REISSUABLE = "Reissuable"
QUOTA_ROOM = "QuotaRoom"
REPAIRED = "Repaired"
RESTORE_NEEDED = "RestoreNeeded"
REVERTED = "Reverted"
REVERTIBLE = "Revertible"
RUNTIME = "Runtime"
SERVICES_START = "ServicesStart"
SNAPSHOT_CONTENT = "SnapshotContent"
SNAPSHOT_WHOLE = "SnapshotWhole"
UNDELETABLE = "Undeletable"
UNDELETED = "Undeleted"
WAY_BACK = "WayBack"
WHAT_IS_LOST = "WhatIsLost"
WORKERS = "Workers"
WORK_BY_HAND = "WorkByHand"

ALWAYS_SHOWN = frozenset(
    {
        BUNDLE_FITS,
        FORMER_MANIFESTS,
        NEW_ADDRESSES,
        NEW_OBJECTS_GONE,
        QUORUM,
        REISSUABLE,
        REVERTED,
        REVERTIBLE,
        SNAPSHOT_CONTENT,
        SNAPSHOT_WHOLE,
        UNDELETABLE,
        UNDELETED,
        WHAT_IS_LOST,
        WORKERS,
    }
)
"""The checks whose result is shown even if all is well, such as the restored snapshot and its age."""

LOCAL_FILES = "LocalFiles"
"""Groups the findings of ``find_missing_login_files``. They belong to no check, because checks query hosts."""
LOCAL_FILES_TITLE = "This machine can read the key and known-hosts files in the plan"
