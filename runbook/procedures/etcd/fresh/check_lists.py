"""The checks of a restore on new machines, in the order of their table."""

from __future__ import annotations

from runbook.checks.fresh_hosts.bundle import BundleFits
from runbook.checks.fresh_hosts.endpoint import EndpointServed, OldClusterGone
from runbook.checks.fresh_hosts.machines import MachinePrograms, NewMachines
from runbook.checks.preflight.admission_webhooks import AdmissionWebhooks
from runbook.checks.preflight.cluster_api import ClusterApiRestore
from runbook.checks.preflight.cluster_token import Token
from runbook.checks.preflight.connectivity import Clocks, Reachable
from runbook.checks.preflight.data_disk import DataDisk, DisksWork
from runbook.checks.preflight.data_loss import WhatIsLost
from runbook.checks.preflight.disk_space import DiskSpace, Quota
from runbook.checks.preflight.etcd_tools import EtcdTools, NewerVersions
from runbook.checks.preflight.host_locks import Locks, OtherJobs
from runbook.checks.preflight.newest_data import FollowedLogEnd, SnapshotChoice
from runbook.checks.preflight.peer_network import PeerPorts
from runbook.checks.preflight.revision_bump import Bump
from runbook.checks.preflight.snapshot_content import KnownObjects, SnapshotContent
from runbook.checks.preflight.snapshot_integrity import SnapshotWhole
from runbook.checks.preflight.sudo_records import SudoRecords
from runbook.checks.preflight.tool_architecture import ToolArchitecture
from runbook.checks.preflight.unlisted_members import Peers
from runbook.checks.preflight.webhooks import Webhooks
from runbook.checks.preflight.workspace import WorkspaceOwner
from runbook.checks.preflight.workspace_programs import WorkspacePrograms
from runbook.checks.static_pods.kubelets import OwnerExists
from runbook.model.check import CheckList

PREFLIGHT = CheckList(
    "fresh-hosts",
    (
        *(Reachable(), Locks(), Clocks(), NewMachines(), MachinePrograms(), EtcdTools(), PeerPorts(), OldClusterGone()),
        *(FollowedLogEnd(), SnapshotChoice(), SnapshotWhole(), SnapshotContent(), KnownObjects(), BundleFits()),
        *(Token(), Bump(), WhatIsLost(), DataDisk(), DiskSpace(), WorkspaceOwner(), Webhooks(), NewerVersions()),
        *(Peers(), EndpointServed(), AdmissionWebhooks(), WorkspacePrograms(), ToolArchitecture()),
        *(DisksWork(), Quota(), OtherJobs(), OwnerExists(), SudoRecords(), ClusterApiRestore()),
    ),
)
"""Before anything is changed."""
