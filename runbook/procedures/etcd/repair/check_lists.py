"""The checks of a repair, in the order of their table."""

from __future__ import annotations

from runbook.checks.local_scripts import LocalScripts
from runbook.checks.moving.addresses import NewAddresses, Signing
from runbook.checks.moving.outcome import Moved, WorkersFollow
from runbook.checks.preflight.cluster_api import ClusterApi
from runbook.checks.preflight.connectivity import Clocks, PeerNames, Reachable, StillReachable
from runbook.checks.preflight.data_directory import DataDirectory
from runbook.checks.preflight.data_disk import DataDisk, DisksWork, OpenDatabase
from runbook.checks.preflight.data_in_place import DataInPlace
from runbook.checks.preflight.etcd_tools import NewerVersions
from runbook.checks.preflight.host_locks import Locks, OtherJobs
from runbook.checks.preflight.login_address import LoginAddress
from runbook.checks.preflight.notify_secrets import Webhooks
from runbook.checks.preflight.peer_network import PeerPorts
from runbook.checks.preflight.services_start import ServicesStart
from runbook.checks.preflight.sudo_records import SudoRecords
from runbook.checks.preflight.tool_architecture import ToolArchitecture
from runbook.checks.preflight.unlisted_members import MovesAlone
from runbook.checks.preflight.workspace import WorkspaceOwner
from runbook.checks.preflight.workspace_programs import WorkspacePrograms
from runbook.checks.repair.certificates import MemberCertificates, Reissuable
from runbook.checks.repair.fences import FencedAddress, FenceSafe, StaysFenced
from runbook.checks.repair.former_manifests import FormerManifests
from runbook.checks.repair.hosts import Renewal, RepairFiles, RepairRoom, RepairSettings
from runbook.checks.repair.newcomers import BlankHosts, NewcomerFits
from runbook.checks.repair.newer_data import NewerData
from runbook.checks.repair.outcome import AlarmsBefore, NoNewAlarm, Repaired
from runbook.checks.repair.own_data import OwnData, WholeLog
from runbook.checks.repair.quorum import Quorum, SameData
from runbook.checks.repair.quota_room import QuotaRoom
from runbook.checks.repair.units import RepairUnit
from runbook.checks.static_pods.listeners import Listeners
from runbook.checks.static_pods.manifests import OtherManifests, PodNames
from runbook.checks.verify.workloads import HeldBack, OwnChecks, Rbac, Secrets
from runbook.model.check import CheckList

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
