"""A release is killed in a revert of objects, and today's program ends its run."""

import pytest

from tests.integration.compat.helm_upgrade import list_helm_statuses, make_a_bad_upgrade
from tests.integration.compat.incidents import make_a_bad_sync
from tests.integration.compat.release_driver import ReleaseDriver
from tests.integration.compat.releases import WITH_CHANGES, WITH_REVERTS
from tests.lab.repair_runs import LEFT
from tests.lab.stories.cluster import read_from_etcd
from tests.support.lab_shop import compact

pytestmark = [pytest.mark.lab, pytest.mark.gate("compat", most=1)]


@pytest.mark.parametrize("release", WITH_REVERTS, ids=str)
@pytest.mark.parametrize("step", ["LockHosts", "CreateBase-1", "UpdateObjects-1"])
def test_a_revert_is_resumed_and_then_rolled_back(release, step, fresh_lab, tmp_path):
    at = ReleaseDriver(fresh_lab(nodes=1), tmp_path)
    at.killed(release, (*make_a_bad_sync(at), "--yes"), {"event": "step", "step": step, "to": "DONE"})
    compact(at)

    at.runbook("resume", "--output", "json")
    assert read_from_etcd(at, name="prices") == {"good"}
    assert read_from_etcd(at, name="stock") == {"good"}
    assert read_from_etcd(at, name="later") == {"later work"}

    at.runbook("rollback", "--output", "json")
    assert read_from_etcd(at, name="prices") == {"bad"}
    assert read_from_etcd(at, name="stock") == {""}
    at.runbook("finish", "--yes")
    assert at.sh("m1", LEFT) == ""


@pytest.mark.parametrize("release", WITH_CHANGES, ids=str)
@pytest.mark.parametrize("step", ["LockHosts", "UpdateObjects-1"])
def test_the_revert_of_a_helm_upgrade_is_resumed_and_then_rolled_back(release, step, fresh_lab, tmp_path):
    at = ReleaseDriver(fresh_lab(nodes=1), tmp_path)
    at.killed(release, (*make_a_bad_upgrade(at), "--yes"), {"event": "step", "step": step, "to": "DONE"})
    compact(at)

    at.runbook("resume", "--output", "json")
    assert read_from_etcd(at, name="prices") == {"good"}
    assert read_from_etcd(at, name="banner") == {"new"}, "nobody has agreed to delete the upgrade's new object"
    assert list_helm_statuses(at) == ["superseded", "superseded", "deployed"]

    at.runbook("rollback", "--output", "json")
    assert read_from_etcd(at, name="prices") == {"bad"}
    assert list_helm_statuses(at) == ["superseded", "deployed"]
    at.runbook("finish", "--yes")
    assert at.sh("m1", LEFT) == ""
