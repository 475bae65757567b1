"""Two ways to take a mistake back: a revert of one object, and a restore to a point in time."""

import json
from pathlib import Path

import pytest

from tests.lab.stories.cluster import read_from_api, read_from_etcd, write_note
from tests.support.driver.lab import LabDriver

pytestmark = [pytest.mark.lab, pytest.mark.in_ci]
NODES = 1
PAYMENTS = json.dumps({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "payments"}})


def test_a_revert_takes_one_edit_back_and_keeps_later_work(you: LabDriver) -> None:
    write_note(you, "right")
    before_the_mistake = str(you.revision("m1"))
    write_note(you, "wrong")
    write_note(you, "later work", name="later")
    containers = you.sh("m1", "crictl ps --quiet | sort")

    you.runbook("revert", "configmap/default/note", "--to", before_the_mistake, *you.logins(), "--yes")

    assert read_from_etcd(you) == {"right"}
    assert read_from_api(you) == {"right"}
    assert read_from_api(you, name="later") == {"later work"}
    assert you.sh("m1", "crictl ps --quiet | sort") == containers, "a revert restarts nothing"
    you.runbook("finish", "--yes")


@pytest.mark.every_series
def test_a_restore_to_a_point_in_time_brings_a_deleted_namespace_back(you: LabDriver) -> None:
    # The snapshot is older than the namespace, so the namespace has to come from etcd's own log.
    you.lab.snapshot(you.home / "snapshot.db")
    you.kubectl("create", "--validate=false", "--filename=-", input=PAYMENTS)
    write_note(you, "before the deletion", namespace="payments")
    you.kubectl("delete", "namespace", "payments")
    write_note(you, "after the deletion", name="too-late")
    assert read_from_api(you, namespace="payments") == {""}

    you.write_plan(snapshot={"from": "snapshot.db?until=before-delete:namespace/payments"})
    you.runbook("run", "plan.yaml", "--yes")

    assert read_from_etcd(you, namespace="payments") == {"before the deletion"}
    assert read_from_api(you, namespace="payments") == {"before the deletion"}
    namespace = json.loads(you.kubectl("get", "namespace", "payments", "--output=json"))
    assert "deletionTimestamp" not in namespace["metadata"]

    # What was written after the deletion is lost, and runbook lists it.
    assert read_from_api(you, name="too-late") == {""}
    lost = Path(you.document("status")["lost"]["list"])
    assert "configmaps/default/too-late" in lost.read_text()
    you.runbook("finish", "--yes")
