"""A dry run, a restore, and a restore that is killed and resumed."""

import pytest

from runbook.operate.preconditions import NoWork
from tests.lab.stories.cluster import list_ready_api_servers, read_from_api, read_from_etcd, read_member_ids, write_note
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
from tests.support.journal_commands import begins

pytestmark = [pytest.mark.lab, pytest.mark.in_ci(first=True)]
NODES = 3


def test_a_dry_run_names_what_would_be_lost_and_changes_nothing(you: LabDriver) -> None:
    write_note(you, "in the snapshot")
    you.lab.snapshot(you.home / "snapshot.db")
    write_note(you, "after the snapshot")
    files_on_hosts = you.tree()
    members = read_member_ids(you)

    you.runbook("init", *you.logins(), "--snapshot", "snapshot.db", "-o", "plan.yaml")
    dry_run = you.document("preview", "--check", "plan.yaml")

    assert dry_run["blocking"] == 0
    warnings = [finding["check"] for finding in dry_run["findings"] if finding["severity"] == "warns"]
    assert "WhatIsLost" in warnings
    assert read_from_etcd(you) == {"after the snapshot"}
    assert read_from_api(you) == {"after the snapshot"}
    assert read_member_ids(you) == members
    assert you.tree() == files_on_hosts


@pytest.mark.every_series
def test_a_restore_brings_the_snapshot_back_and_finish_cleans_up(you: LabDriver) -> None:
    write_note(you, "in the snapshot")
    snapshot_revision = you.revision("m1")
    you.lab.snapshot(you.home / "snapshot.db")
    write_note(you, "after the snapshot")
    files_on_hosts = you.tree()
    you.write_plan()  # plan.yaml, which restores snapshot.db

    preview = you.runbook("preview", "plan.yaml")
    digest = preview.stdout.splitlines()[-1].removeprefix("digest: ")
    you.runbook("run", "plan.yaml", "--approve", digest)

    assert list_ready_api_servers(you) == ["m1", "m2", "m3"]
    assert read_from_etcd(you) == {"in the snapshot"}
    assert read_from_api(you) == {"in the snapshot"}
    assert you.revision("m1") >= snapshot_revision + BUMP, "the revision jumps, so that no client sees it fall"
    you.assert_one_cluster()

    status = you.document("status")
    assert status["state"] == "complete"
    assert status["outage_seconds"] > 0
    assert set(status["hosts"]) == {"m1", "m2", "m3"}
    assert any("finish" in command for command in status["next"])
    assert NoWork.COMPLETE in you.runbook("resume", status["run"]).stdout

    # The kubelet has deleted the logs of the old pods, but the run has kept a copy.
    logs = f"/var/lib/etcd-runbook/{status['run']}/logs"
    for host in ("m1", "m2", "m3"):
        assert "serving on port" in you.sh(host, f"cat {logs}/kube-apiserver.*.log")
        assert '"level":"info"' in you.sh(host, f"cat {logs}/etcd.*.log")

    you.runbook("finish", code=2)  # It deletes the old data, so it needs consent.
    you.runbook("finish", "--yes")
    assert you.tree() == files_on_hosts

    you.runbook("rollback", status["run"], "--discard-writes", code=2)  # The old data is gone.
    assert read_from_etcd(you) == {"in the snapshot"}


def test_a_killed_restore_is_resumed(you: LabDriver) -> None:
    write_note(you, "in the snapshot")
    you.lab.snapshot(you.home / "snapshot.db")
    write_note(you, "after the snapshot")
    files_on_hosts = you.tree()
    you.write_plan()  # plan.yaml, which restores snapshot.db

    # runbook gets a SIGKILL at the worst moment: etcd is stopped, and the hosts are swapping their data directories.
    you.kill_at(("run", "plan.yaml", "--yes"), begins("SwapData"))

    assert list_ready_api_servers(you) == []
    assert you.document("status")["outage_running"]

    you.runbook("resume")

    assert you.document("status")["state"] == "complete"
    assert read_from_etcd(you) == {"in the snapshot"}
    assert read_from_api(you) == {"in the snapshot"}
    you.assert_one_cluster()

    you.runbook("finish", "--yes")
    assert you.tree() == files_on_hosts
