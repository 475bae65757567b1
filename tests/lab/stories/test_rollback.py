"""A rollback before the restored data has served a client, and a rollback after that."""

import pytest

from tests.lab.stories.cluster import list_ready_api_servers, read_from_api, read_from_etcd, read_member_ids, write_note
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
from tests.support.journal_commands import reaches

pytestmark = [pytest.mark.lab, pytest.mark.in_ci(first=True)]
NODES = 3


def test_an_early_rollback_loses_nothing_even_if_it_is_killed(you: LabDriver) -> None:
    write_note(you, "in the snapshot")
    you.lab.snapshot(you.home / "snapshot.db")
    write_note(you, "after the snapshot")
    members = read_member_ids(you)
    old_revision = you.revision("m1")
    you.write_plan()  # plan.yaml, which restores snapshot.db

    # etcd runs on the restored data, but no API server has started, so no client has seen that data.
    you.kill_at(("run", "plan.yaml", "--yes"), reaches("StartEtcd", "DONE"))
    assert read_from_etcd(you) == {"in the snapshot"}
    assert list_ready_api_servers(you) == []

    you.kill_at(("rollback",), reaches("SwapData", "UNDOING"))
    you.runbook("resume")  # It continues the rollback, and not the restore.

    assert you.document("status")["state"] == "rolled-back"
    assert read_from_etcd(you) == {"after the snapshot"}
    assert read_from_api(you) == {"after the snapshot"}
    assert read_member_ids(you) == members
    assert old_revision <= you.revision("m1") < old_revision + BUMP, "the old data is back as it was"
    you.runbook("finish", "--yes")


@pytest.mark.every_series
def test_a_late_rollback_needs_consent_to_discard_the_new_writes(you: LabDriver) -> None:
    write_note(you, "in the snapshot")
    you.lab.snapshot(you.home / "snapshot.db")
    write_note(you, "after the snapshot")
    you.write_plan()  # plan.yaml, which restores snapshot.db
    you.runbook("run", "plan.yaml", "--yes")
    write_note(you, "after the restore")
    restored_revision = you.revision("m1")

    refusal = you.runbook("rollback", code=2)

    assert "--discard-writes" in refusal.stderr
    assert read_from_etcd(you) == {"after the restore"}

    you.runbook("rollback", "--discard-writes")

    assert list_ready_api_servers(you) == ["m1", "m2", "m3"]
    assert read_from_etcd(you) == {"after the snapshot"}
    assert read_from_api(you) == {"after the snapshot"}
    assert you.revision("m1") > restored_revision, "clients must never see the revision fall"
    you.assert_one_cluster()
    assert you.sh("m1", "ls -d /var/lib/etcd/.*.back-1.old/member"), "the discarded data is kept until `finish`"
    you.runbook("finish", "--yes")
