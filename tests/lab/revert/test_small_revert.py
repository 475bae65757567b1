"""A revert of one object on three control planes does little work, and has the same result as the long way."""

import contextlib
import io
import tempfile

import pytest

from runbook.operate.snapshots.readable_copy import StoreAccess, readable_snapshot
from runbook.plan.file import load as planfile
from runbook.plan.plan import StoreLocation
from runbook.plan.recovery_url import MEMBERS_URL
from runbook.plan.step import RunInputs, Target
from runbook.snapshots.etcd_files.wal.records import MAX_RECORD_BYTES
from runbook.snapshots.members.recovery import serving_copy
from runbook.snapshots.members.recovery.rebuild import open_database
from tests.lab.conftest import kubelet
from tests.lab.stories.cluster import read_from_etcd, write_note
from tests.support.driver.lab import LabDriver

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.gate("labs")]


@pytest.fixture
def you(responder: LabDriver) -> LabDriver:
    responder.is_in_lab_network = True
    responder.lab.snapshot(responder.snapshot)
    responder.write_plan()
    return responder


def make_a_mistake(you: LabDriver) -> list[str]:
    """Return the command that reverts it."""
    write_note(you, "right")
    before_the_mistake = you.revision("m1")
    write_note(you, "wrong")
    return ["revert", "configmap/default/note", f"--to={before_the_mistake}", f"--plan={you.plan}", "--yes"]


def count_logins(you: LabDriver) -> int:
    return sum(you.sh(node.name, "cat /var/log/sshd.log").count("Accepted publickey") for node in you.lab.nodes)


def take_serving_copy(you: LabDriver, stack: contextlib.ExitStack):
    plan = planfile.load(you.plan)
    members = [Target(plan, RunInputs(), node) for node in plan.members]
    file = stack.enter_context(tempfile.TemporaryFile())  # noqa: SIM115 - the stack closes it
    return you.lab.in_operator(lambda: serving_copy.take(members, file))


def build_from_all_members(you: LabDriver, stack: contextlib.ExitStack):
    reading = readable_snapshot(MEMBERS_URL, planfile.load(you.plan), StoreAccess(StoreLocation("")), io.StringIO())
    snapshot = you.lab.in_operator(lambda: stack.enter_context(reading))
    return open_database(stack.enter_context(snapshot.path.open("rb")))


def list_writes(database, last_revision: int) -> list[tuple[bytes, bytes]]:
    entries = database.newest_first(b"key", MAX_RECORD_BYTES)
    return [(name, stored) for name, stored, *_ in entries if int.from_bytes(name[:8], "big") <= last_revision]


def test_each_host_sees_one_login(you: LabDriver) -> None:
    command = make_a_mistake(you)
    logins_before = count_logins(you)

    you.runbook(*command)

    assert count_logins(you) - logins_before == len(you.lab.nodes)
    assert read_from_etcd(you) == {"right"}


def test_one_serving_member_has_the_history_that_all_members_give(you: LabDriver, monkeypatch) -> None:
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(you.home / "state"))
    make_a_mistake(you)
    you.etcdctl("m1", "compact", "--physical", str(you.revision("m1")))
    make_a_mistake(you)
    acknowledged = you.revision("m1")

    with contextlib.ExitStack() as stack:
        of_one = take_serving_copy(you, stack)
        of_all = build_from_all_members(you, stack)

        assert of_one.revision() >= acknowledged
        assert of_one.compacted() == of_all.compacted()
        assert list_writes(of_one, acknowledged) == list_writes(of_all, acknowledged)


def test_a_revert_reads_all_members_if_one_of_them_is_stopped(you: LabDriver) -> None:
    command = make_a_mistake(you)
    kubelet(you.lab, you.lab.host("m3"), "stop")
    you.sh("m3", "crictl stop $(crictl ps --quiet --name etcd)")
    with contextlib.ExitStack() as stack:
        assert take_serving_copy(you, stack) is None

    you.runbook(*command)

    assert "right" in you.get("m1", "/registry/configmaps/default/note")
