"""A control plane of units has no ConfigMap of kubeadm. A Deployment, or the lack of one, proves nothing alone."""

from dataclasses import replace
from pathlib import Path

import pytest

from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.copies import deletions, member_data
from runbook.control_plane.facts.records.etcd import MemberDataState
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.hosts.programs.identity import BY_WORKLOADS
from runbook.snapshots.etcd_files.format.position import Position
from runbook.snapshots.members.recovery.disks import CopiedDisk, DiskState, DiskVerdict
from runbook.triage.way import Way
from tests.support import written_disks
from tests.support.written_disks import KeptEntries, member, wiped
from tests.unit.triage.sketches import cluster, decide, work_of


@pytest.fixture(autouse=True)
def deployments(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(written_disks, "CONFIG", "/registry/deployments/kube-system/coredns")
    monkeypatch.setattr(deletions, "read_events", lambda _disk: [])


class Read(CopiedDisk):
    def __init__(self, found) -> None:
        super().__init__(Path("/nonexistent"), found.name)
        self.close()
        self.log, self.entries, self.position, self.cluster_setup = (
            found.log,
            found.entries,
            found.database,
            BY_WORKLOADS,
        )

    def verify(self, compacted_revision=None):
        return DiskVerdict(DiskState.VERIFIED) if self.log else DiskVerdict(DiskState.DAMAGED, "no-log")

    def may_contradict(self, other):
        """There is no file to compare."""
        return self.applied > other.candidate().log_end[1]


def way(states: str, *disks, snapshot: int = 0) -> Way:
    source = SnapshotCandidate("file:///s.db", revision=snapshot) if snapshot else SnapshotCandidate()
    found, read = cluster(states, stacked=False, setup=BY_WORKLOADS, snapshot=source), list(map(Read, disks))
    said = {d.name: d.candidate().logs_setup for d, m in zip(read, found.members, strict=True) if m.answers}
    return decide(member_data.judge_disks(found, read, said, 0))[0]


def new(*nodes: int, **how):
    return [member(node, 900, history="new", **how) for node in nodes]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("configured", "snapshot", "kind"),
    [
        (False, 0, Cure.INVESTIGATE),
        (False, 100, Cure.INVESTIGATE),
        (False, 50_000, Cure.SNAPSHOT),
        (True, 100, Cure.NOTHING),
        (True, 50_000, Cure.INVESTIGATE),
    ],
)
def test_a_serving_cluster_is_restored_only_if_newer_data_shows_that_it_is_empty(configured, snapshot, kind) -> None:
    assert way("up up up", *new(1, 2, 3, configured=configured), snapshot=snapshot).id is kind


def test_a_last_disk_with_a_higher_revision_wins_over_a_majority_without_a_deployment() -> None:
    assert way("up up killed", *new(1, 2), member(3, 50_000, first=49_900)).id is Cure.SURVIVOR


def test_a_member_that_started_alone_is_replaced() -> None:
    assert way("up up up", wiped(), *new(2, 3, configured=True)).id is Cure.REPLACE


@pytest.mark.slow
@pytest.mark.parametrize("configured", [True, False])
@pytest.mark.parametrize("left", ["database", "log", "lower revision"])
def test_a_majority_never_overrules_a_disk_that_may_be_the_real_cluster(left: str, configured: bool) -> None:
    old = member(3, 50_000, first=49_900)
    last = {
        "database": replace(old, log=None, entries=KeptEntries()),
        "log": replace(old, database=Position()),
        "lower revision": member(3, 800, configured=True),
    }[left]
    disks = (*new(1, 2, configured=configured), last)
    if left == "database" and not configured:
        assert way("up up killed", *disks).id is Cure.SURVIVOR
        return
    first = way("up up killed", *disks)
    assert (first.id, "m3" in first.why, "kubeadm" in first.why) == (Cure.INVESTIGATE, True, False)


def test_a_member_that_has_only_lost_its_log_is_replaced() -> None:
    *others, last = new(1, 2, 3, configured=True)
    assert way("up up killed", *others, replace(last, log=None, entries=KeptEntries())).id is Cure.REPLACE


@pytest.mark.parametrize(
    "data", [MemberDataState.CORRUPT, MemberDataState.DAMAGED, MemberDataState.EMPTY, MemberDataState.FOREIGN]
)
def test_a_renewal_lets_no_api_server_read_wrong_data(data: MemberDataState) -> None:
    def work(state: str):
        cluster_facts = cluster(f"up up {state}", stacked=False)
        last = replace(cluster_facts.members[2], data=data, expired=("server.crt",))
        return work_of(Cure.RENEW, replace(cluster_facts, members=(*cluster_facts.members[:2], last)))

    assert [repair.files_only for repair in work("killed").repairs] == [True]
    assert (work("waits").repairs, len(work("waits").by_hand)) == ([], 1)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("key", "is_in_use"),
    [
        ("/registry/secrets/default/password", True),
        ("/registry/daemonsets/kube-system/dns", True),
        ("/registry/namespaces/shop", True),
        ("/registry/namespaces/kube-public", False),
        ("/registry/secrets/default/default-token-x7k2p", False),
    ],
)
def test_a_cluster_needs_no_deployment_to_be_real(key: str, is_in_use: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(written_disks, "CONFIG", key)
    assert way("up up up", *new(1, 2, 3, configured=True)).id == ("nothing" if is_in_use else "investigate")
