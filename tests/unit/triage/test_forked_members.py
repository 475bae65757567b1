"""A member that has forked is compared by its content, whatever the revisions are."""

import contextlib
import json
from dataclasses import dataclass, replace

import pytest

from runbook.control_plane.checks.surveyed import SurveyAnswers
from runbook.control_plane.facts import saved
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.copies.history_contents import compare_histories
from runbook.control_plane.facts.copies.member_data import judge_disks
from runbook.control_plane.facts.records.etcd import MemberDataState
from runbook.plan.finding import Severity
from runbook.plan.repairs import Add, Remove, Replace
from runbook.plan.step import RunInputs
from runbook.repair.checks.newer_data import DiskComparison, JoiningData, NewerData
from runbook.snapshots.etcd_files.wal import records
from runbook.snapshots.etcd_files.wal.requests import DELETE
from runbook.snapshots.members.recovery.disks import CopiedDisk
from runbook.snapshots.members.recovery.forked_member import OwnWrites
from runbook.triage.last_history import with_last_history
from runbook.triage.run import replay
from tests.support.repair_plans import plan
from tests.support.snapshot_file import keyspace, revision
from tests.support.wal import CLUSTER, LogFiles, proto, put
from tests.support.written_disks import CONFIG, url
from tests.unit.triage.sketches import changed, cluster, decide, facts_of, situation

OLD, LATE, OTHER = (f"/registry/configmaps/default/{name}" for name in ("old", "late", "other"))
NODE, LEASE = "/registry/minions/w1", "/registry/leases/kube-node-lease/w1"
COMMON = ((CONFIG, "v"), (NODE, "v"), ("/registry/secrets/default/a", "v"), (OLD, "v"))
RENEWALS = tuple((LEASE, f"renewal {number}") for number in range(30))


@dataclass(frozen=True)
class Data:
    """A member's writes after the common ones. None as a value deletes the key."""

    writes: tuple
    term: int = 2
    cluster_id: int = CLUSTER
    is_compacted: bool = False
    is_log_purged: bool = False
    has_log: bool = True
    is_database_ruined: bool = False
    uncommitted: int = 0
    """The last entries that the log does not show as committed."""
    unapplied: int = 0
    """The last entries that the database lacks."""


MAJORITY = Data(RENEWALS, term=3)
FORKED = Data(((LATE, "v"),))


def write_log(directory, data, node, voters):
    entries = list(enumerate((*COMMON, *data.writes), len(voters) + 1))
    files = LogFiles(data.cluster_id, node)
    if data.is_log_purged:
        entries = entries[-3:]
        files.cut(entries[0][0]).snap(entries[0][0] - 1, data.term, voters)
    else:
        files.cut().snap(0, 0)
        for voter in voters:
            files.change(voter, 1, records.ADD_NODE, voter)
    for index, (key, value) in entries:
        request = proto((DELETE, proto((1, key.encode())))) if value is None else put(key, value)
        files.entry(index, data.term if index > len(voters) + len(COMMON) else 2, request)
    files.state(data.term, 0, entries[-1][0] - data.uncommitted)
    for name, content in files.files.items():
        (directory / name).write_bytes(content + bytes(8192))


def build_database(data, voters):
    writes = (*COMMON, *data.writes[: len(data.writes) - data.unapplied])
    history = [(number, key.encode(), value and value.encode()) for number, (key, value) in enumerate(writes, 2)]
    meta = {b"consistent_index": (len(voters) + len(writes)).to_bytes(8, "big"), b"term": data.term.to_bytes(8, "big")}
    if data.is_compacted:
        meta |= dict.fromkeys((b"scheduledCompactRev", b"finishedCompactRev"), revision(history[-1][0]))
        history = sorted(write for write in {write[1]: write for write in history}.values() if write[2])
    members = {b"%x" % one: json.dumps({"id": one, "peerURLs": [url(one)]}).encode() for one in voters}
    return b"ruined" * 4096 if data.is_database_ruined else keyspace(history, meta=meta, members=members)


def examine(place, *members, states="up up killed", prefix="/registry"):
    voters = tuple(range(1, len(members) + 1))
    with contextlib.ExitStack() as stack:
        disks = []
        for node, data in zip(voters, members, strict=True):
            directory = place / f"m{node}/member"
            (directory / "snap").mkdir(parents=True)
            (directory / "wal").mkdir()
            (directory / "snap/db").write_bytes(build_database(data, voters))
            if data.has_log:
                write_log(directory / "wal", data, node, voters)
            disk = stack.enter_context(contextlib.closing(CopiedDisk(directory.parent, f"m{node}")))
            disk.read_position()
            disk.read_log()
            disks.append(disk)
        facts = judge_disks(cluster(states), disks, {}, 0, prefix=prefix)
        return with_last_history(replace(facts, rivals=tuple(compare_histories(facts, disks, prefix))), disks)


PURGED = replace(MAJORITY, is_log_purged=True)
CHANGED = Data(((OLD, "new"),))


@pytest.mark.parametrize(
    ("majority", "member", "named"),
    [
        pytest.param(MAJORITY, FORKED, "default/late", id="a new object, below the cluster's revision"),
        pytest.param(MAJORITY, Data(((LATE, "v"), *RENEWALS * 2)), "default/late", id="above the cluster's revision"),
        pytest.param(MAJORITY, CHANGED, "default/old", id="a change"),
        pytest.param(MAJORITY, Data(((OLD, None),)), "default/old", id="a deletion"),
        pytest.param(MAJORITY, Data((("/registry/minions/w2", "v"),)), "nodes/w2", id="a new Node"),
        pytest.param(Data((*RENEWALS, (OLD, "later")), 3), CHANGED, "default/old", id="both have changed it"),
        pytest.param(MAJORITY, replace(FORKED, unapplied=1), "default/late", id="the write is only in the log"),
        pytest.param(MAJORITY, replace(FORKED, uncommitted=1), "default/late", id="only the database shows its commit"),
        pytest.param(MAJORITY, replace(FORKED, has_log=False), "default/late", id="the member has lost its log"),
        pytest.param(replace(MAJORITY, is_compacted=True), FORKED, "default/late", id="a compacted majority"),
        pytest.param(PURGED, FORKED, "default/late", id="the majority has purged its logs"),
        pytest.param(replace(PURGED, is_compacted=True), CHANGED, "default/old", id="purged and compacted"),
    ],
)
def test_a_person_chooses_if_a_member_has_objects_from_after_its_fork(tmp_path, majority, member, named):
    facts = examine(tmp_path, majority, majority, member)
    assert decide(facts)[0].id is Cure.INVESTIGATE
    assert facts.histories == (("m1", "m2"), ("m3",))
    assert "1 object " in facts.dispute
    assert named in facts.dispute


@pytest.mark.parametrize(
    ("majority", "writes"),
    [
        pytest.param(MAJORITY, ((LEASE, "own"), ("/registry/events/default/e", "v")), id="a Lease and an event"),
        pytest.param(MAJORITY, ((NODE, "heartbeat"),), id="an existing Node"),
        pytest.param(MAJORITY, (("/calico/x", "v"),), id="a key outside the prefix"),
        pytest.param(Data((*RENEWALS, (LATE, "v")), 3), ((LATE, "v"),), id="the cluster has made the same write"),
        pytest.param(MAJORITY, ((LATE, "v"), (LATE, None)), id="created and deleted again"),
        pytest.param(
            Data(((OLD, None), *RENEWALS), 3, is_compacted=True),
            ((NODE, "heartbeat"),),
            id="the cluster has deleted an object from before the fork, and compacted",
        ),
    ],
)
def test_a_fork_with_only_routine_changes_is_replaced_without_a_question(tmp_path, majority, writes):
    facts = examine(tmp_path, majority, majority, Data(writes))
    assert decide(facts)[0].id is Cure.REPLACE
    assert [fault.id for fault in situation(facts).faults] == ["member-forked"]


@pytest.mark.parametrize(
    ("majority", "member", "way"),
    [
        pytest.param(MAJORITY, Data(RENEWALS[:5], 3), Cure.RESTART, id="it lags"),
        pytest.param(
            Data(((LATE, "v"), (LATE, None), *RENEWALS), 3, is_compacted=True, is_log_purged=True),
            Data(((LATE, "v"),), 3),
            Cure.RESTART,
            id="it lags behind a purged and compacted majority, which has deleted its object",
        ),
        pytest.param(MAJORITY, replace(FORKED, uncommitted=1, unapplied=1), Cure.RESTART, id="a deposed leader"),
        pytest.param(PURGED, replace(FORKED, uncommitted=1, unapplied=1), Cure.RESTART, id="deposed long ago"),
        pytest.param(MAJORITY, replace(MAJORITY, has_log=False), Cure.REPLACE, id="its log is lost"),
        pytest.param(MAJORITY, replace(MAJORITY, is_database_ruined=True), Cure.REPLACE, id="its database is ruined"),
        pytest.param(MAJORITY, replace(FORKED, cluster_id=7), Cure.REPLACE, id="it is of another etcd cluster"),
    ],
)
def test_a_member_that_has_not_forked_needs_no_choice(tmp_path, majority, member, way):
    assert decide(examine(tmp_path, majority, majority, member))[0].id is way


def test_objects_are_looked_for_below_the_api_servers_prefix(tmp_path):
    member = Data((("/own/secrets/shop/key", "v"), ("/own/leases/a/b", "v"), (LATE, "v")))
    assert "(secrets/shop/key)" in examine(tmp_path, MAJORITY, MAJORITY, member, prefix="/own").dispute


@pytest.mark.parametrize(
    ("majority", "member"),
    [
        pytest.param(MAJORITY, replace(FORKED, is_database_ruined=True), id="the member's database"),
        pytest.param(replace(MAJORITY, is_database_ruined=True), FORKED, id="the majority's databases"),
    ],
)
def test_a_fork_that_cannot_be_compared_is_unknown(tmp_path, majority, member):
    facts = examine(tmp_path, majority, majority, member)
    assert decide(facts)[0].id is Cure.INVESTIGATE
    assert "could not be compared" in facts.dispute


def test_without_a_quorum_a_person_chooses_too(tmp_path):
    facts = examine(tmp_path, MAJORITY, MAJORITY, FORKED, states="killed killed killed")
    assert decide(facts)[0].id is Cure.INVESTIGATE
    assert facts.rivals[1].only.names == ("configmaps/default/late",)


@pytest.mark.parametrize(
    ("fifth", "sides"),
    [
        pytest.param(FORKED, (("m4", "m5"),), id="they have forked together"),
        pytest.param(Data(((OTHER, "v"),)), (("m4",), ("m5",)), id="each has its own fork"),
        pytest.param(Data(((LEASE, "own"),)), (("m4",),), id="one has only routine changes"),
    ],
)
def test_two_of_five_members_have_forked(tmp_path, fifth, sides):
    facts = examine(tmp_path, MAJORITY, MAJORITY, MAJORITY, FORKED, fifth, states="up up up killed killed")
    assert decide(facts)[0].id is Cure.INVESTIGATE
    assert facts.histories == (("m1", "m2", "m3"), *sides)


@pytest.mark.parametrize(
    ("forked", "way"),
    [
        pytest.param(None, Cure.INVESTIGATE, id="a release that compared no fork"),
        pytest.param((), Cure.REPLACE, id="no fork was found"),
    ],
)
def test_saved_facts_with_the_data_of_another_cluster(tmp_path, forked, way):
    facts = changed(cluster("up up killed", forked=forked), 2, data=MemberDataState.FOREIGN)
    file = tmp_path / saved.FILE_NAME
    file.write_text(saved.serialize(facts_of(facts)))
    assert replay(saved.read(file), file).ways[0].id is way


OWN = OwnWrites((LATE.encode(),))


@pytest.mark.parametrize(
    ("repair", "own_writes", "severity"),
    [
        pytest.param(Replace("m3"), OWN, Severity.BLOCKS, id="replace"),
        pytest.param(Add("m3"), OWN, Severity.BLOCKS, id="add"),
        pytest.param(Remove("m3"), OWN, Severity.BLOCKS, id="remove"),
        pytest.param(Replace("m3"), OwnWrites(unknown="no room"), Severity.BLOCKS, id="not compared"),
        pytest.param(Replace("m3", discard_writes=True), OWN, Severity.WARNS, id="the choice is on record"),
        pytest.param(Remove("abc", discard_writes=True), OWN, Severity.WARNS, id="on record, by the member's ID"),
        pytest.param(Replace("m3"), OwnWrites(), Severity.OK, id="only routine changes"),
    ],
)
def test_the_check_stops_a_plan_that_gives_up_a_fork_unasked(repair, own_writes, severity):
    compared = JoiningData("m3", True, DiskComparison(forked=own_writes), frozenset({"abc"}))
    planned = replace(plan("replace: m3"), repair=(repair,))
    findings = NewerData().judge(planned, RunInputs(), SurveyAnswers({}, {}, examined=[compared]))
    assert [finding.severity for finding in findings] == [severity]
