"""The checks of a restore, in the order of their table."""

from runbook.plan.check import CheckList
from runbook.restore.checks.fresh_hosts.bundle import BundleFits
from runbook.restore.checks.fresh_hosts.endpoint import EndpointServed, OldClusterGone
from runbook.restore.checks.fresh_hosts.machines import MachinePrograms, NewMachines
from runbook.restore.checks.local_scripts import LocalScripts
from runbook.restore.checks.moving.addresses import NewAddresses, Signing
from runbook.restore.checks.moving.outcome import Moved
from runbook.restore.checks.preflight.admission_webhooks import AdmissionWebhooks
from runbook.restore.checks.preflight.api_servers import ApiServerManifest, ApiServersListed
from runbook.restore.checks.preflight.certificates import (
    CertificatesValid,
    Chain,
    NamedCertificates,
    SameCertificates,
    SnapshotsCluster,
)
from runbook.restore.checks.preflight.client_access import ClientCertificate, StepCommands
from runbook.restore.checks.preflight.cluster_api import ClusterApiRestore
from runbook.restore.checks.preflight.cluster_in_use import ClusterInUse
from runbook.restore.checks.preflight.cluster_token import Token
from runbook.restore.checks.preflight.connectivity import Clocks, PeerNames, Reachable, StillReachable
from runbook.restore.checks.preflight.data_directory import DataDirectory, Ownership
from runbook.restore.checks.preflight.data_disk import DataDisk, DisksWork, OpenDatabase
from runbook.restore.checks.preflight.data_loss import WhatIsLost
from runbook.restore.checks.preflight.disk_space import DiskSpace
from runbook.restore.checks.preflight.distribution import Distribution
from runbook.restore.checks.preflight.encryption import Encryption
from runbook.restore.checks.preflight.etcd_tools import EtcdTools, EtcdVersion, NewerVersions, ToolsInstalled
from runbook.restore.checks.preflight.host_locks import Locks, OtherJobs
from runbook.restore.checks.preflight.login_address import LoginAddress
from runbook.restore.checks.preflight.members import ControlPlaneNodes, Members
from runbook.restore.checks.preflight.newer_disk import NewerDisk
from runbook.restore.checks.preflight.newest_data import BackupsCluster, FollowedLogEnd, SnapshotChoice, SourceOld
from runbook.restore.checks.preflight.notify_secrets import Webhooks
from runbook.restore.checks.preflight.peer_network import ApiAddress, PeerPorts
from runbook.restore.checks.preflight.protection import Protection
from runbook.restore.checks.preflight.quota import Quota
from runbook.restore.checks.preflight.restore_needed import RestoreNeeded
from runbook.restore.checks.preflight.restored_controllers import RestoredControllers
from runbook.restore.checks.preflight.revision_bump import Bump
from runbook.restore.checks.preflight.rollback_requirements import KeptServer, WayBack
from runbook.restore.checks.preflight.services_start import ServicesStart
from runbook.restore.checks.preflight.snapshot_ca import SnapshotCa
from runbook.restore.checks.preflight.snapshot_content import KnownObjects, SnapshotContent
from runbook.restore.checks.preflight.snapshot_integrity import SnapshotWhole
from runbook.restore.checks.preflight.snapshot_users import SnapshotUsers
from runbook.restore.checks.preflight.sudo_records import SudoRecords
from runbook.restore.checks.preflight.tool_architecture import ToolArchitecture
from runbook.restore.checks.preflight.unlisted_members import Peers
from runbook.restore.checks.preflight.workers import Workers, WorkersInPlan
from runbook.restore.checks.preflight.workspace import WorkspaceOwner
from runbook.restore.checks.preflight.workspace_programs import WorkspacePrograms
from runbook.restore.checks.static_pods.kubelets import KubeletActive, KubeletObeys, OwnerExists, Runtime
from runbook.restore.checks.static_pods.listeners import Listeners, ListenersAfterUpload, RuntimeAfterUpload
from runbook.restore.checks.static_pods.manifests import (
    EtcdFlags,
    EtcdManifest,
    ManifestLinks,
    Manifests,
    OtherManifests,
    PodNames,
)
from runbook.restore.checks.static_pods.new_directory import HostPath, OldDirectory
from runbook.restore.checks.step_syntax import StepSyntax
from runbook.restore.checks.systemd.units import EtcdUnit, UnitsUsable
from runbook.restore.checks.verify.edits import EditsWritten
from runbook.restore.checks.verify.endpoint import EndpointAnswers
from runbook.restore.checks.verify.etcd import EtcdHealthy
from runbook.restore.checks.verify.restored_data import ServesRestoredData
from runbook.restore.checks.verify.second_cluster import NoSecondCluster
from runbook.restore.checks.verify.work_by_hand import WorkByHand
from runbook.restore.checks.verify.workloads import HeldBack, NodesReady, OwnChecks, Pods, Rbac, Secrets

PREFLIGHT = CheckList(
    "preflight",
    (
        Reachable(),
        Distribution(),
        Locks(),
        OtherJobs(),
        ToolsInstalled(),
        EtcdTools(),
        EtcdVersion(),
        NewerVersions(),
        StepCommands(),
        Clocks(),
        PeerNames(),
        PeerPorts(),
        Manifests(),
        OtherManifests(),
        PodNames(),
        EtcdManifest(),
        UnitsUsable(),
        EtcdUnit(),
        ApiServerManifest(),
        ClientCertificate(),
        EtcdFlags(),
        FollowedLogEnd(),
        RestoreNeeded(),
        ClusterInUse(),
        NewerDisk(),
        SnapshotChoice(),
        SourceOld(),
        Members(),
        ControlPlaneNodes(),
        WorkersInPlan(),
        ApiServersListed(),
        Peers(),
        ApiAddress(),
        LoginAddress(),
        KubeletActive(),
        Listeners(),
        Runtime(),
        ServicesStart(),
        KubeletObeys(),
        SnapshotWhole(),
        SnapshotContent(),
        SnapshotUsers(),
        KnownObjects(),
        AdmissionWebhooks(),
        RestoredControllers(),
        Encryption(),
        Token(),
        Bump(),
        WhatIsLost(),
        Protection(),
        DisksWork(),
        DiskSpace(),
        Quota(),
        WayBack(),
        CertificatesValid(),
        NamedCertificates(),
        SameCertificates(),
        Chain(),
        Signing(),
        NewAddresses(),
        SnapshotsCluster(),
        SnapshotCa(),
        BackupsCluster(),
        DataDisk(),
        OpenDatabase(),
        DataDirectory(),
        HostPath(),
        OldDirectory(),
        Ownership(),
        OwnerExists(),
        WorkspaceOwner(),
        WorkspacePrograms(),
        ToolArchitecture(),
        Webhooks(),
        LocalScripts(),
        StepSyntax(),
        SudoRecords(),
        ClusterApiRestore(),
    ),
)
"""Before anything is changed."""

BEFORE_OUTAGE = CheckList("prepared", (ListenersAfterUpload(), RuntimeAfterUpload(), KeptServer(), Workers()))
"""After all preparations, before anything is stopped."""

VERIFY = CheckList(
    "verify",
    (
        StillReachable(),
        EtcdHealthy(),
        ServesRestoredData(),
        EditsWritten(),
        NoSecondCluster(),
        EndpointAnswers(),
        NodesReady(),
        Pods(),
        Moved(),
        Secrets(),
        Rbac(),
        OwnChecks(),
        HeldBack(),
        ManifestLinks(),
        WorkByHand(),
    ),
)
"""On the restored cluster."""

BEFORE_LATE_ROLLBACK = CheckList(
    "return",
    (
        Reachable(),
        LoginAddress(),
        Members(),
        Peers(),
        ApiServersListed(),
        SnapshotUsers(),
        Encryption(),
        DiskSpace(),
        Quota(),
        DisksWork(),
        OpenDatabase(),
        DataDirectory(),
        OtherJobs(),
        Clocks(),
        PeerNames(),
        PeerPorts(),
        OtherManifests(),
        KubeletActive(),
        Listeners(),
        Runtime(),
        ServicesStart(),
        ListenersAfterUpload(),
        RuntimeAfterUpload(),
        CertificatesValid(),
        NamedCertificates(),
        SameCertificates(),
        Chain(),
        WorkspaceOwner(),
        Workers(),
        WorkersInPlan(),
    ),
)
"""Before a rollback that restores."""
ON_FRESH_HOSTS = CheckList(
    "fresh-hosts",
    (
        *(Reachable(), Locks(), Clocks(), NewMachines(), MachinePrograms(), EtcdTools(), PeerPorts(), OldClusterGone()),
        *(FollowedLogEnd(), SnapshotChoice(), SnapshotWhole(), SnapshotContent(), KnownObjects(), BundleFits()),
        *(
            Token(),
            Bump(),
            WhatIsLost(),
            Protection(),
            SourceOld(),
            DataDisk(),
            DiskSpace(),
            WorkspaceOwner(),
            Webhooks(),
            LocalScripts(),
            StepSyntax(),
            NewerVersions(),
        ),
        *(Peers(), EndpointServed(), AdmissionWebhooks(), WorkspacePrograms(), ToolArchitecture()),
        *(DisksWork(), Quota(), OtherJobs(), OwnerExists(), SudoRecords(), ClusterApiRestore()),
        RestoredControllers(),
        SnapshotUsers(),
    ),
)
"""Before a restore on new machines changes anything."""
