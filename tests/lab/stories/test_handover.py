"""A colleague takes a restore over in the middle of the outage."""

import shutil

import pytest

from tests.lab.stories.cluster import list_ready_api_servers, read_from_api, read_from_etcd, write_note
from tests.support.driver.lab import LabDriver
from tests.support.journal_commands import begins

pytestmark = [pytest.mark.lab, pytest.mark.in_ci]
NODES = 1


def test_a_colleague_who_has_only_the_plan_takes_a_restore_over(you: LabDriver, colleague: LabDriver) -> None:
    write_note(you, "in the snapshot")
    you.lab.snapshot(you.home / "snapshot.db")
    write_note(you, "after the snapshot")
    you.write_plan()  # plan.yaml, which restores snapshot.db
    shutil.copy(you.home / "plan.yaml", colleague.home)

    # Your laptop dies during the outage, and it had the only copy of the snapshot outside the hosts.
    you.kill_at(("run", "plan.yaml", "--yes"), begins("SwapData"))
    (you.home / "snapshot.db").unlink()
    assert list_ready_api_servers(you) == []

    assert colleague.document("status", "plan.yaml")["outage_running"]
    colleague.runbook("adopt", "plan.yaml")

    # Your laptop comes back, but the hosts now obey only your colleague.
    you.runbook("resume", code=6)
    assert list_ready_api_servers(you) == []

    colleague.runbook("resume", "plan.yaml")

    assert read_from_etcd(you) == {"in the snapshot"}
    assert read_from_api(you) == {"in the snapshot"}
    colleague.runbook("finish", "plan.yaml", "--yes")
