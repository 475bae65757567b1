"""One member of three loses its data, and then two do. Triage chooses the way out, and there is no snapshot."""

import pytest

from tests.lab.stories.cluster import list_ready_api_servers, read_from_api, read_from_etcd, read_member_ids, write_note
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import takes_writes
from tests.support.lab_recovery import kill_etcd

pytestmark = [pytest.mark.lab, pytest.mark.in_ci(first=True)]
NODES = 3
RUIN_DATA = "find /var/lib/etcd/member -type f -exec shred --size=100000 {} +; systemctl start kubelet"
"""Overwrites etcd's files with random bytes, so that etcd crashes whenever the kubelet starts it."""


def test_a_member_that_has_lost_its_data_is_replaced(you: LabDriver) -> None:
    write_note(you, "before the failure")
    old_ids = read_member_ids(you)
    kill_etcd(you.lab, "m3", then=RUIN_DATA)
    takes_writes(you, "m1")  # If m3 was the leader, the other two have to elect one.
    write_note(you, "while m3 was down", name="later")

    triage = you.triage("-o", "plans")
    assert triage["recommended"] == "replace-member"
    you.runbook("run", triage["ways"]["replace-member"]["plan"], "--yes")

    new_ids = read_member_ids(you)
    assert new_ids["m1"] == old_ids["m1"]
    assert new_ids["m2"] == old_ids["m2"]
    assert new_ids["m3"] != old_ids["m3"]
    assert read_from_etcd(you) == {"before the failure"}
    assert read_from_api(you, name="later") == {"while m3 was down"}
    you.assert_one_cluster()
    you.runbook("finish", "--yes")


def test_lost_quorum_is_recovered_from_the_last_member(you: LabDriver) -> None:
    write_note(you, "the last write")
    kill_etcd(you.lab, "m2", then=RUIN_DATA)
    kill_etcd(you.lab, "m3", then=RUIN_DATA)
    assert list_ready_api_servers(you) == []

    triage = you.triage("-o", "plans")
    assert triage["recommended"] == "survivor"
    you.runbook("run", triage["ways"]["survivor"]["plan"], "--yes")

    assert read_from_etcd(you) == {"the last write"}
    assert read_from_api(you) == {"the last write"}
    you.assert_one_cluster()
    you.runbook("finish", "--yes")
