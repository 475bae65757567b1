"""No way gives up or overwrites data that triage could not examine."""

import pytest

from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.members import EtcdProcess
from runbook.control_plane.facts.records.etcd import MemberDataState
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.hosts.programs.data_location import DataLocation, OpenDatabase
from runbook.hosts.programs.mounts import UnmountedDisk
from runbook.triage import unexamined
from runbook.triage.decision import with_fence_first
from tests.unit.triage.sketches import cluster, decide, facts_of, problem_ids

UNMOUNTED = DataLocation((UnmountedDisk("/var/lib/etcd", "/etc/fstab"),))
SPARE = DataLocation((UnmountedDisk("/var/lib/etcd", "/etc/fstab", at_boot=False),))
DELETED = DataLocation(running_on=OpenDatabase("/proc/7/fd/9", "/var/lib/etcd/member/snap/db (deleted)"))


def mark_locations(cluster_facts, locations):
    return unexamined.mark_unexamined(cluster_facts, locations, facts_of(cluster_facts))


@pytest.mark.parametrize(
    "location",
    [
        pytest.param(UNMOUNTED, id="an unmounted disk"),
        pytest.param(SPARE, id="a disk that is not mounted at boot"),
        pytest.param(DataLocation(off_volume="--data-dir=/x"), id="data on no volume"),
        pytest.param(DataLocation(unknown="slow"), id="an unknown location"),
    ],
)
@pytest.mark.parametrize("states", ["wiped", "empty", "stopped", "wiped up up", "empty up up", "wiped wiped stopped"])
def test_data_that_could_not_be_examined_must_be_investigated_first(states: str, location: DataLocation) -> None:
    snapshot = SnapshotCandidate("file:///s.db", revision=5)
    cluster_facts = mark_locations(cluster(states, snapshot=snapshot), {"m1": location})
    assert [way.id for way in decide(cluster_facts) if way.open and way.id is not Cure.FENCE] == [Cure.INVESTIGATE]
    assert cluster_facts.members[0].data is not MemberDataState.MISSING


@pytest.mark.parametrize(
    ("states", "location", "kind"),
    [
        pytest.param("up up up", UNMOUNTED, Cure.NOTHING, id="an unmounted disk in a healthy cluster"),
        pytest.param("up", SPARE, Cure.NOTHING, id="a spare disk on the only member"),
        pytest.param("wiped up up", DELETED, Cure.REPLACE, id="etcd runs on a deleted database"),
    ],
)
def test_misplaced_data_only_warns_if_the_state_of_the_data_is_known(
    states: str, location: DataLocation, kind: Cure
) -> None:
    cluster_facts = mark_locations(cluster(states), {"m1": location})
    assert decide(cluster_facts)[0].id is kind
    assert "data-misplaced" in problem_ids(cluster_facts)


def test_advice_for_data_on_no_volume_names_the_real_manifest(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(unexamined, "process_of", lambda *_: EtcdProcess(settings_file="etcd-external.yaml"))
    (member,) = mark_locations(cluster("empty"), {"m1": DataLocation(off_volume="--data-dir=/x")}).members
    assert member.unexamined.remedy.startswith("in etcd-external.yaml on m1")


def test_an_only_member_may_serve_an_old_copy_from_below_the_mount_point() -> None:
    assert decide(mark_locations(cluster("up"), {"m1": UNMOUNTED}))[0].id is Cure.INVESTIGATE


def test_an_empty_cluster_is_fenced_only_beside_members_with_the_data() -> None:
    alone = cluster("empty", snapshot=SnapshotCandidate("file:///s.db", revision=5))
    assert with_fence_first(decide(mark_locations(alone, {"m1": UNMOUNTED})))[0].id is Cure.INVESTIGATE
    assert with_fence_first(decide(mark_locations(cluster("empty up up"), {"m1": UNMOUNTED})))[0].id is Cure.FENCE
