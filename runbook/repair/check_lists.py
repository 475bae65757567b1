"""The checks of a repair, in the order of their table."""

from runbook.plan.check import CheckList
from runbook.repair.checks.certificates import MemberCertificates, Reissuable
from runbook.repair.checks.fences import FencedAddress, FenceSafe, StaysFenced
from runbook.repair.checks.former_manifests import FormerManifests
from runbook.repair.checks.hosts import Renewal, RepairFiles, RepairRoom, RepairSettings
from runbook.repair.checks.newcomers import BlankHosts, NewcomerFits
from runbook.repair.checks.newer_data import NewerData
from runbook.repair.checks.outcome import AlarmsBefore, NoNewAlarm, Repaired
from runbook.repair.checks.own_data import OwnData, WholeLog
from runbook.repair.checks.quorum import Quorum, SameData
from runbook.repair.checks.quota_room import QuotaRoom
from runbook.repair.checks.units import RepairUnit
from runbook.restore.checks.local_scripts import LocalScripts
from runbook.restore.checks.moving.addresses import NewAddresses, Signing
from runbook.restore.checks.moving.outcome import Moved, WorkersFollow
from runbook.restore.checks.preflight.cluster_api import ClusterApi
from runbook.restore.checks.preflight.connectivity import Clocks, PeerNames, Reachable, StillReachable
from runbook.restore.checks.preflight.data_directory import DataDirectory
from runbook.restore.checks.preflight.data_disk import DataDisk, DisksWork, OpenDatabase
from runbook.restore.checks.preflight.data_in_place import DataInPlace
from runbook.restore.checks.preflight.etcd_tools import NewerVersions
from runbook.restore.checks.preflight.host_locks import Locks, OtherJobs
from runbook.restore.checks.preflight.login_address import LoginAddress
from runbook.restore.checks.preflight.notify_secrets import Webhooks
from runbook.restore.checks.preflight.peer_network import PeerPorts
from runbook.restore.checks.preflight.services_start import ServicesStart
from runbook.restore.checks.preflight.sudo_records import SudoRecords
from runbook.restore.checks.preflight.tool_architecture import ToolArchitecture
from runbook.restore.checks.preflight.unlisted_members import MovesAlone
from runbook.restore.checks.preflight.workspace import WorkspaceOwner
from runbook.restore.checks.preflight.workspace_programs import WorkspacePrograms
from runbook.restore.checks.static_pods.listeners import Listeners
from runbook.restore.checks.static_pods.manifests import OtherManifests, PodNames
from runbook.restore.checks.verify.workloads import HeldBack, OwnChecks, Rbac, Secrets

REPAIR = CheckList(
    "repair",
    (
        Reachable(),
        Locks(),
        Clocks(),
        OtherJobs(),
        PeerNames(),
        PeerPorts(),
        LoginAddress(),
        Listeners(),
        OtherManifests(),
        PodNames(),
        DisksWork(),
        DataDirectory(),
        MemberCertificates(),
        NewcomerFits(),
        RepairFiles(),
        BlankHosts(),
        OwnData(),
        WholeLog(),
        DataInPlace(),
        RepairSettings(),
        RepairUnit(),
        ServicesStart(),
        FenceSafe(),
        StaysFenced(),
        Quorum(),
        AlarmsBefore(),
        SameData(),
        NewerData(),
        Renewal(),
        Signing(),
        Reissuable(),
        NewAddresses(),
        MovesAlone(),
        DataDisk(),
        OpenDatabase(),
        RepairRoom(),
        WorkspaceOwner(),
        WorkspacePrograms(),
        ToolArchitecture(),
        Webhooks(),
        LocalScripts(),
        NewerVersions(),
        SudoRecords(),
        ClusterApi(),
    ),
)
"""Before anything is changed."""

REPAIRED = CheckList(
    "repaired",
    (
        StillReachable(),
        Repaired(),
        NoNewAlarm(),
        QuotaRoom(),
        Moved(),
        WorkersFollow(),
        FencedAddress(),
        Secrets(),
        Rbac(),
        OwnChecks(),
        HeldBack(),
    ),
)
"""On the repaired cluster."""

REVERT = CheckList(
    "revert",
    (
        *(Reachable(), Locks(), Clocks(), OtherJobs(), OtherManifests(), DisksWork(), StaysFenced(), FormerManifests()),
        *(
            OwnData(),
            Quorum(),
            DataDisk(),
            OpenDatabase(),
            WorkspaceOwner(),
            WorkspacePrograms(),
            Webhooks(),
            LocalScripts(),
            NewerVersions(),
        ),
        ToolArchitecture(),
        LoginAddress(),
        WholeLog(),
        DataInPlace(),
        AlarmsBefore(),
        SudoRecords(),
        ClusterApi(),
    ),
)
"""Before manifests are reverted. The other checks of a repair would judge the faulty manifests that it replaces."""
