"""A release is killed in a revert of objects, and today's program ends its run."""

import pytest

from tests.integration.compat.incidents import make_a_bad_sync
from tests.integration.compat.release_driver import ReleaseDriver
from tests.integration.compat.releases import WITH_REVERTS
from tests.lab.repairkit import LEFT
from tests.lab.stories.cluster import read_from_etcd
from tests.support.lab_shop import compact

pytestmark = [
    pytest.mark.lab,
    pytest.mark.parametrize("release", WITH_REVERTS, ids=str),
    pytest.mark.gate("compat", most=1),
]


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
