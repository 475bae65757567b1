"""A database that exists only in a running etcd is saved before that etcd is stopped. The real script runs."""

import shutil
import subprocess
from dataclasses import replace

import pytest

from runbook.control_plane.supervisors.static_pods.supervisor import StaticPods
from runbook.control_plane.supervisors.systemd.supervisor import Units
from runbook.hosts.programs import open_database
from runbook.hosts.programs.data_location import LOOK, parse_location
from runbook.plan.generation import FIRST_GENERATION, OLD_DATA, RESTORED_DATA, Generation
from runbook.plan.plan import IgnoredCheck
from runbook.plan.repairs import Replace
from runbook.plan.step import Effect, Result, Target
from runbook.repair.steps.members import TakeSnapshot
from runbook.restore.checks.preflight.rollback_requirements import NO_DATA, WayBack
from tests.support import members as real
from tests.support.fake.sessions import PROCEDURE, RUN_INPUTS, plan

pytestmark = pytest.mark.slow
WRITE = b"the last write"


@pytest.fixture
def member():
    with real.cluster(1) as (member,):
        member.put(WRITE.decode())
        yield member


def find_port(member):
    return member.peer.rpartition(":")[2]


def stop(member, *, saved_in=None, optional=""):
    """Stop the member behind the script, and return the result."""
    words = (member.data, member.data, member.data / "member/wal", f"{saved_in or member.data}/.run.open-")
    command = ("sh", "-c", 'kill "$0"; while [ -e "/proc/$0/exe" ]; do sleep 0.05; done', str(member.process.pid))
    argv = ["sh", "-c", open_database.SAVE, "runbook", *map(str, words), find_port(member), optional, *command]
    return subprocess.run(argv, check=False, capture_output=True, text=True, timeout=60)


def list_saved(member):
    return list(member.data.glob(".run.open-*"))


def test_an_ordinary_member_is_stopped_without_a_copy(member):
    assert stop(member).returncode == 0
    assert member.process.wait(10) is not None
    assert not list_saved(member)


def test_a_deleted_database_returns_to_the_data_directory_and_etcd_starts_on_it(member):
    shutil.rmtree(member.data / "member")
    said = subprocess.check_output(["sh", "-c", LOOK, "x", member.data, member.data, find_port(member)], text=True)
    database = parse_location(Result(0, said)).running_on
    assert 0 < database.bytes_to_save < database.free_bytes
    assert stop(member).returncode == 0
    assert not list_saved(member)
    member.process.wait(10)
    member.start([member])
    member.wait()
    assert WRITE.decode() in member.keys()  # noqa: SIM118 - a member is no mapping


def test_a_database_that_was_overwritten_is_saved_beside_the_new_one(member):
    database = member.data / "member/snap/db"
    database.unlink()
    database.write_text("another")
    assert stop(member).returncode == 0
    (saved,) = list_saved(member)
    assert WRITE in (saved / "member/snap/db").read_bytes()
    assert saved.stat().st_mode & 0o077 == 0
    assert database.read_text() == "another"


def test_etcd_is_stopped_without_a_copy_only_if_the_check_is_ignored(member):
    shutil.rmtree(member.data / "member")
    refusal = stop(member, saved_in="/dev/null")
    assert f"--ignore-check {open_database.CHECK}" in refusal.stderr
    assert member.process.poll() is None
    assert stop(member, saved_in="/dev/null", optional="optional").returncode == 0
    assert member.process.wait(10) is not None


def ask_for_snapshot(member):
    argv = ["sh", "-c", open_database.IF_IT_CAN_SEND, "runbook", find_port(member), "it cannot", "echo", "asked"]
    result = subprocess.run(argv, check=False, capture_output=True, text=True, timeout=60)
    return result.returncode, result.stdout, result.stderr


@pytest.mark.parametrize("is_replaced", [pytest.param(False, id="deleted"), pytest.param(True, id="replaced")])
def test_no_snapshot_is_asked_of_an_etcd_that_could_never_send_it(member, is_replaced):
    assert ask_for_snapshot(member) == (0, "asked\n", "")
    (member.data / "member/snap/db").unlink()
    if is_replaced:
        (member.data / "member/snap/db").write_bytes(b"another file")
    assert ask_for_snapshot(member) == (open_database.CANNOT_SEND, "", "it cannot\n")


def test_the_snapshot_of_a_repair_does_not_wait_for_such_an_etcd():
    save, _ = TakeSnapshot(0, Replace("m2")).do(Target(plan(), RUN_INPUTS, plan().node("m1")))
    assert open_database.IF_IT_CAN_SEND in save.argv


@pytest.mark.parametrize(
    ("deleted", "ignored", "fault"),
    [
        pytest.param("member/snap", (), "", id="the database"),
        pytest.param("member", (), "", id="with the log"),
        pytest.param("member", (IgnoredCheck(open_database.CHECK, "no room"),), NO_DATA, id="it need not be saved"),
        pytest.param("", (), NO_DATA, id="no directory can take it back"),
    ],
)
def test_a_rollback_can_read_a_database_that_the_run_saves(member, deleted, ignored, fault):
    node = plan().node("m1")
    node = replace(node, peer_urls=(member.peer,), paths=replace(node.paths, data_dir=str(member.data)))
    *_, question = WayBack().host_commands(Target(replace(plan(), ignore_checks=ignored), RUN_INPUTS, node))
    shutil.rmtree(member.data / deleted)
    assert subprocess.check_output(question.argv, text=True).strip() == fault


@pytest.mark.parametrize(
    ("steps", "generation"),
    [
        pytest.param(PROCEDURE.steps, FIRST_GENERATION, id="a restore"),
        pytest.param(PROCEDURE.rollback_steps, Generation(1, data_to_restore=OLD_DATA), id="a late rollback"),
        pytest.param(PROCEDURE.rollback_steps, Generation(2, RESTORED_DATA, base_number=1), id="to-restored"),
    ],
)
@pytest.mark.parametrize("returning_node", [pytest.param("", id="present"), pytest.param("m1", id="returning")])
def test_the_step_that_stops_etcd_saves_first(steps, generation, returning_node):
    inputs = replace(RUN_INPUTS, generation=generation, returning_node=returning_node)
    (step,) = (step for step in steps if Effect.STOPS_ETCD in step.effects)
    *_, stop_command = step.do(Target(plan(), inputs, plan().node("m1")))
    assert open_database.SAVE in stop_command.argv


@pytest.mark.parametrize("supervisor", [StaticPods, Units])
def test_the_stops_of_a_repair_and_of_a_fence_save_first(supervisor):
    editor = supervisor(Target(plan(), RUN_INPUTS, plan().node("m1")))
    for commands in (editor.save_and_stop("etcd"), editor.fence()):
        assert open_database.SAVE in commands[-1].argv
