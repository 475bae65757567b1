"""Real members with one log and different data, as after a restore by hand in which each took another backup."""

import contextlib
import shutil

import pytest

from runbook.base.errors import Refused
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.copies import history_contents
from runbook.operate.late_rollback.rollback_source import SetAsideData
from runbook.triage.choices import list_choices
from tests.support import members as real
from tests.support.final_count import count
from tests.support.real_member_triage import CONFIG, judge_members, stop
from tests.unit.triage.sketches import decide, situation

pytestmark = pytest.mark.slow
BUMP = ("--bump-revision=1000000000", "--mark-compacted")


@pytest.fixture(scope="module")
def backups():
    """``new`` has five objects more than ``old``, and ``newest`` has lost one of those in ``old`` since."""
    with real.cluster() as (members,):
        members.put(CONFIG)
        members.put("/registry/secrets/a/early")
        found = {"old": members.snapshot()}
        for number in range(5):
            members.put(f"/registry/secrets/a/{number}")
        found["new"] = members.snapshot()
        members.delete("/registry/secrets/a/early")
        found["newest"] = members.snapshot()
        members.kill()
        yield members, found


def restore(m, members, file, *flags):
    shutil.rmtree(m.data, ignore_errors=True)
    everyone = ",".join(f"{member.name}={member.peer}" for member in members)
    flags += (f"--name={m.name}", f"--initial-cluster={everyone}", f"--initial-advertise-peer-urls={m.peer}")
    argv = [m.program.with_name("etcdutl"), "snapshot", "restore", file, f"--data-dir={m.data}", *flags]
    m.box.run("etcdutl", argv, 120)


@contextlib.contextmanager
def restored(backups, taken: str):
    """Yield running members. A plus stands for a restore with a bump."""
    first, files = backups
    members = [real.Member(first.box, first.program, name) for name in ("m1", "m2", "m3")]
    with contextlib.ExitStack() as held:
        for m, name in zip(members, taken.split(), strict=True):
            restore(m, members, files[name.rstrip("+")], *(BUMP if "+" in name else ()))
            m.start(members, "--unsafe-no-fsync")
            held.callback(m.kill)
        for m in members:
            m.wait()
        yield members


def compact_and_stop(members):
    members[0].call("kv/compaction", revision=members[0].put("/later"), physical=True)
    for member in members:
        member.wait()
    stop(*members)


def source_of_a_rollback(members) -> str:
    with real.disks_of(members) as disks:
        for disk in disks:
            disk.read_log()
        return SetAsideData(disks, wiped_hosts=()).choose_source().disk.name


@pytest.mark.parametrize(
    ("taken", "wrong", "loses"),
    [("new new old", "m3", False), ("old newest newest", "m1", True), ("new new old+", "m3", False)],
)
def test_a_member_that_lacks_objects_is_outvoted_whatever_was_compacted(backups, taken, wrong, loses):
    with restored(backups, taken) as members:
        compact_and_stop(members)
    cluster_facts = judge_members(members, "up up up", m1=True, m2=True, m3=True)
    assert [member.data for member in cluster_facts.members] == [
        "corrupt" if member.name == wrong else "intact" for member in members
    ]
    way = decide(cluster_facts)[0]
    assert (way.id, bool(way.losses), way.loses != "nothing") == (Cure.REPLACE, loses, loses)
    notes = real.notes_by_id(real.recover(members))
    assert (notes["database-unused"]["name"], "passed-over" in notes) == (wrong, loses)
    assert source_of_a_rollback(members) != wrong


@pytest.mark.parametrize("taken", ["old old new", "old+ old+ new"])
def test_a_majority_does_not_outvote_the_only_complete_member(backups, taken):
    with restored(backups, taken) as members:
        compact_and_stop(members)
    cluster_facts = judge_members(members, "up up up", m1=True, m2=True, m3=True)
    assert (decide(cluster_facts)[0].id, cluster_facts.histories, cluster_facts.broken_members) == (
        Cure.INVESTIGATE,
        (("m3",), ("m1", "m2")),
        [],
    )
    assert "intact" not in [member.data for member in cluster_facts.members[:2]]
    assert list_choices(situation(cluster_facts))[0].way.source == "member://m3?force=true"
    with real.disks_of(members) as disks:
        assert [side.only.count for side in history_contents.compare_histories(cluster_facts, disks, "/registry")] == [
            5,
            0,
        ]
    for choose in (real.recover, source_of_a_rollback):
        with pytest.raises(Refused) as refused:
            choose(members)
        assert refused.value.reference == "members-disagree"
    assert real.notes_by_id(real.recover(members, member="m3")).keys() >= {"database-differs"}
    assert count(members, members[0].box.directory / "built.db").why
    shutil.rmtree(members[1].data)
    assert set(judge_members(members, "up killed up", m1=True, m3=True).histories) == {("m1",), ("m3",)}


@pytest.mark.parametrize(("taken", "data"), [("new new new", "intact"), ("new new old", "corrupt")])
def test_a_member_that_was_down_during_a_compaction_is_compared_through_the_log(backups, taken, data):
    with restored(backups, taken) as members:
        stop(members[2])
        members[0].wait()
        for _ in range(10):  # entries without a revision, which hide the difference
            members[0].delete("/nothing")
        compact_and_stop(members[:2])
    assert [member.data for member in judge_members(members, "up up killed", m1=True, m2=True).members] == [
        "intact",
        "intact",
        data,
    ]


def test_a_log_and_a_database_of_different_members_are_no_removal(backups):
    first, files = backups
    m, other = (real.Member(first.box, first.program, name) for name in ("m1", "default"))
    for member in (m, other):
        restore(member, [member], files["new"])
    shutil.rmtree(m.data / "member/wal")
    shutil.move(other.data / "member/wal", m.data / "member/wal")
    cluster_facts = judge_members([m], "killed")
    assert (cluster_facts.members[0].data, cluster_facts.members[0].fault) == ("damaged", "members-mismatch")
    assert (decide(cluster_facts)[0].id, cluster_facts.complete, real.recover([m]).complete) == (
        Cure.SURVIVOR,
        True,
        True,
    )
