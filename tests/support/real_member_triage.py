"""Stop real etcd members, and let triage judge their disks."""

from collections.abc import Sequence
from dataclasses import replace

from runbook.control_plane.facts.copies.member_data import judge_disks
from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberDataState
from runbook.hosts.programs.identity import BY_KUBEADM, Setup
from tests.support import members as real
from tests.unit.triage.sketches import cluster

CONFIG = "/registry/configmaps/kube-system/kubeadm-config"


def judge_members(
    members: Sequence[real.Member], states: str, setup: Setup = BY_KUBEADM, **configured: bool
) -> ClusterFacts:
    with real.disks_of(members) as disks:
        for member, disk in zip(members, disks, strict=True):
            disk.cluster_setup, disk.peer_urls = setup, frozenset({member.peer})
            disk.read_log()
        c = cluster(states, setup=setup)
        unread = tuple(replace(m, data=MemberDataState.UNKNOWN, has_database=True) for m in c.members)
        return judge_disks(replace(c, members=unread), disks, configured, 0)


def stop(*members: real.Member) -> None:
    for member in members:
        member.snapshot()  # commits the database
    for member in members:
        member.kill()
