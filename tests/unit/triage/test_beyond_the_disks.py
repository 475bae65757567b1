"""What keeps triage from a way although the named hosts' disks allow it: other hosts, the snapshot, a host's files."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.etcd import MemberDataState, OtherSource
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.hosts.programs import outside_members
from runbook.hosts.programs.identity import Identity
from runbook.hosts.programs.member_database import StoredMember
from runbook.plan.step import Result, Target
from runbook.snapshots.etcd_files.format.content import Content
from runbook.triage import given_snapshot, unnamed_hosts
from runbook.triage.decision import RESTORES
from runbook.triage.disk_reading import mark_members_with_own_writes
from runbook.triage.repair_plans import with_history_kept
from tests.support.healthy_cluster import PLAN, RUN_INPUTS
from tests.unit.triage.sketches import ASIDE, DELETED, cluster, decide, problem_ids, situation, warnings, work_of

SNAPSHOT = SnapshotCandidate("file:///s", revision=500)


def build_cluster_with_outsider(state, **found):
    """Only m1 is named, and the snapshot has m2 too."""
    cluster_facts = cluster(state, snapshot=SNAPSHOT, roster=())
    known = outside_members.KnownMember(
        "m2", ("https://cp2:2380",), (), "the snapshot", outside_members.MemberSource.SNAPSHOT
    )
    return unnamed_hosts.with_outsiders(
        cluster_facts, [outside_members.Outsider(known, **found)], [HostFacts(cluster_facts.members[0].node)]
    )


@pytest.mark.parametrize("state", ["empty", "wiped", "stopped"])
def test_no_restore_is_open_beside_a_member_that_answers(state):
    cluster_facts = build_cluster_with_outsider(state, members={"cp1", "cp2", "cp3"}, listed_nodes=("m1",))
    assert [way.id for way in decide(cluster_facts) if way.open] == [Cure.INVESTIGATE]
    assert unnamed_hosts.find_hosts_to_name(cluster_facts) == ["cp2", "cp3"]


def test_a_stopped_member_that_only_the_snapshot_knows_is_read_before_a_restore():
    cluster_facts = build_cluster_with_outsider("empty", is_copy=False)
    assert decide(cluster_facts)[0].id not in RESTORES
    assert unnamed_hosts.find_hosts_to_name(cluster_facts) == ["cp2"]


def test_a_copy_is_restored_and_is_not_sent_to_the_originals_hosts():
    cluster_facts = build_cluster_with_outsider("empty", members={"cp2", "cp3"})
    assert decide(cluster_facts)[0].id == Cure.SNAPSHOT
    assert unnamed_hosts.find_hosts_to_name(cluster_facts) == []
    assert "member-not-named" in dict(warnings(cluster_facts))


@pytest.mark.parametrize(
    ("set_up", "source"),
    [pytest.param(True, SNAPSHOT.url, id="a cluster that was set up"), pytest.param(False, "", id="an empty cluster")],
)
def test_a_snapshot_of_an_empty_cluster_is_no_source(set_up, source):
    content = Content(500, 0, 8, {"leases": 4, "namespaces": 4}, identity=Identity(True, set_up))
    cluster_facts = given_snapshot.drop_empty_snapshot(cluster("wiped", snapshot=SNAPSHOT), content)
    assert decide(cluster_facts)[0].source == source
    assert ("snapshot-empty" in dict(warnings(cluster_facts))) != set_up


@pytest.mark.parametrize(
    ("states", "kind"),
    [
        pytest.param("wiped up up", Cure.INVESTIGATE, id="the host is wiped"),
        pytest.param("stopped up up", Cure.INVESTIGATE, id="the host is stopped"),
        pytest.param("waits wiped wiped", Cure.INVESTIGATE, id="the host is the survivor"),
        pytest.param("up up wiped", Cure.REPLACE, id="another host is wiped"),
        pytest.param("up up up", Cure.NOTHING, id="all are healthy"),
    ],
)
def test_a_hindrance_comes_first_only_where_a_run_must_change_the_host(states, kind):
    cluster_facts = cluster(states)
    first = replace(cluster_facts.members[0], copies=("etcd.yaml.bak",))
    cluster_facts = replace(cluster_facts, members=(first, *cluster_facts.members[1:]))
    assert decide(cluster_facts)[0].id is kind
    assert "manifest-copy" in problem_ids(cluster_facts)


@pytest.mark.parametrize(
    ("compacted", "keeper"),
    [
        pytest.param(499, "m2", id="the deletion can still be read"),
        pytest.param(500, "", id="the deletion is compacted"),
    ],
)
def test_a_restart_first_copies_the_newest_database_that_has_a_deletion(compacted, keeper):
    cluster_facts = cluster("stopped no-api no-api", deletions=DELETED, compacted=compacted)
    repairs = with_history_kept(situation(cluster_facts), work_of(Cure.RESTART, cluster_facts).repairs)
    assert [repair.keep_history for repair in repairs] == [keeper, "", ""]


def test_data_that_was_set_aside_need_not_have_the_deletion_that_a_repair_has_saved():
    assert "window-closes" not in dict(warnings(cluster("wiped", saved_since=400)))


def test_a_kept_snapshot_is_a_plain_file_also_while_corrupt_members_serve():
    kept = OtherSource("host://m1/run/before-repair.db", 700, "the kept snapshot", "later changes")
    assert decide(cluster("corrupt corrupt corrupt", snapshot=SNAPSHOT, other_source=kept))[0].source == kept.url


@pytest.mark.parametrize(
    ("listed", "objection", "kind"),
    [
        pytest.param(2, "is newer", Cure.INVESTIGATE, id="a former member with newer data"),
        pytest.param(2, "", Cure.REPLACE, id="a former member without newer data"),
        pytest.param(3, "is newer", Cure.REPLACE, id="a listed member with newer data"),
    ],
)
def test_a_former_member_with_newer_data_is_left_to_a_person(listed, objection, kind):
    cluster_facts = cluster("up up stopped", voters=listed)
    former = replace(cluster_facts.members[2], data=MemberDataState.FOREIGN, has_database=True)
    cluster_facts = replace(
        cluster_facts, members=(*cluster_facts.members[:2], former), roster=cluster_facts.roster[:listed]
    )
    marked = mark_members_with_own_writes(cluster_facts, lambda *_: objection)
    assert [way.id for way in decide(marked) if way.open] == [kind]


def print_connection(*, local, remote):
    return f"ESTAB 0 0 {local} {remote} \n"


def print_member_list(*, url, hosts):
    return f"list {url} {' '.join(hosts)}"


def build_lone_node(connections="", lists="", **facts):
    """Only the wiped first node is named, and no snapshot."""
    cluster_facts = cluster("empty", roster=(), **facts)
    node = cluster_facts.members[0].node

    def ask(asked):
        return {"m1": [Result(0, connections if "ss" in one.argv else lists) for one in asked["m1"]]}

    nodes, seen = [Target(replace(PLAN, nodes=(node,)), RUN_INPUTS, node)], HostFacts(node)
    return unnamed_hosts.with_outsiders(
        cluster_facts,
        unnamed_hosts.find_unnamed_members(cluster_facts, SimpleNamespace(ask=ask), nodes, {"m1": seen}, None),
        [seen],
    )


@pytest.mark.parametrize(
    "caller", [pytest.param("10.0.1.11", id="IPv4"), pytest.param("[::ffff:10.0.1.11]", id="IPv4 mapped to IPv6")]
)
def test_a_peer_that_calls_the_wiped_host_is_found(caller):
    connections = print_connection(local="10.0.1.10:2380", remote=f"{caller}:40112")
    member_list = print_member_list(url="https://10.0.1.11:2380", hosts=["cp1", "10.0.1.11", "10.0.1.12"])
    cluster_facts = build_lone_node(connections, member_list)
    assert decide(cluster_facts)[0].id == Cure.INVESTIGATE
    assert unnamed_hosts.find_hosts_to_name(cluster_facts) == ["10.0.1.11", "10.0.1.12"]
    assert build_lone_node(connections) == build_lone_node(), "a caller without etcd is no member"


@pytest.mark.parametrize(
    ("count", "kind", "others"),
    [
        pytest.param(1, Cure.SURVIVOR, [], id="a single member"),
        pytest.param(3, Cure.FENCE, ["cp2", "cp3"], id="further members"),
    ],
)
def test_the_members_in_an_old_copy_are_read_before_it_is_restored(count, kind, others):
    members = tuple(StoredMember(f"m{number}", (f"https://cp{number}:2380",), ()) for number in range(1, count + 1))
    cluster_facts = build_lone_node(other_source=replace(ASIDE, members=members))
    assert decide(cluster_facts)[0].id == kind
    assert unnamed_hosts.find_hosts_to_name(cluster_facts) == others
    assert count == 1 or decide(cluster_facts)[1].id is Cure.RESTART


@pytest.mark.parametrize(
    ("taken", "warned"),
    [
        pytest.param(400, False, id="the snapshot reaches the deletion"),
        pytest.param(200, True, id="the snapshot is older than the log"),
        pytest.param(600, True, id="the snapshot is after the deletion"),
    ],
)
def test_nobody_is_asked_for_a_snapshot_who_gave_one_that_reaches_the_deletion(taken, warned):
    cluster_facts = cluster("up", deletions=DELETED, compacted=450, logged=300)
    cluster_facts = replace(
        cluster_facts, snapshot=replace(cluster_facts.snapshot, url="file:///etcd.db", revision=taken)
    )
    assert ("window-closes" in dict(warnings(cluster_facts))) == warned
