"""`runbook revert --run` never repeats the mistake that a restore has undone."""

import json
import shlex
from dataclasses import replace

import pytest

from runbook.operate.forks.replaced_data import ReplacedData, ReplacedDataListing
from runbook.plan.file import load as planfile
from runbook.plan.fork import Fork
from runbook.revert.preparation import lost_work_sources
from tests.support.deleted_shop import make_object
from tests.support.driver.in_process import invoke
from tests.unit.revert.world import use_made_hosts

FORK = Fork("prod-1", 0, at=1_800_000_000, by="root@laptop", source_revision=4, first_revision=10**9)


@pytest.fixture
def restore(world, monkeypatch, tmp_path):
    """Returns the function that records a restore, which has lost a ConfigMap."""
    monkeypatch.chdir(tmp_path)
    use_made_hosts(monkeypatch)
    world.put(make_object("Namespace", "shop"), make_object("ConfigMap", "prices"))
    restored_writes = list(world.writes)
    world.put(make_object("ConfigMap", "orders"))
    old_data = world.database()
    world.writes = restored_writes

    def record(fork):
        replaced = ReplacedData(at=1, fork=fork, tag="prod-1", old_data="/var/lib/etcd/.prod-1.old/member")
        world.backups[replaced.sources[0]] = old_data
        monkeypatch.setattr(lost_work_sources, "find_replaced_data", lambda _: ReplacedDataListing([replaced], []))

    return record


def write_plan(*words):
    done = invoke("revert", "--run=prod-1", "--host=cp1", "-o", "revert.yaml", "--output=json", *words)
    return json.loads(done.stdout)


@pytest.mark.parametrize("fork", [pytest.param(FORK, id="a serving cluster"), pytest.param(None, id="no record")])
def test_a_whole_namespace_is_refused_and_the_last_command_brings_everything_back(restore, tmp_path, fork):
    restore(fork)
    refusal = write_plan("-n", "shop")
    assert refusal["reference"] == "mistake-would-return"
    assert refusal["next"][0].startswith("runbook history")
    assert invoke(*shlex.split(refusal["next"][-1])[1:]).exit_code == 0
    assert planfile.load(tmp_path / "revert.yaml", repairs=True).repair[0].through == ""


def test_after_the_restore_of_a_dead_cluster_a_namespace_needs_no_moment(restore):
    restore(replace(FORK, cluster_was_down=True))
    assert "plan" in write_plan("-n", "shop")


def test_a_named_object_needs_no_moment(restore):
    restore(FORK)
    assert "plan" in write_plan("cm/shop/orders")
