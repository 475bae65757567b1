"""The team's plan, run with `--yes`: the ordinary cases pass, and each refusal's printed commands work as typed."""

import json
import shlex
from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.lab import Lab
from runbook.lab.errors import LabError
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
from tests.support.journal_commands import begins
from tests.support.lab_follower import await_shipped, running_follower
from tests.support.lab_recovery import kill_etcd
from tests.support.patience import eventually

pytestmark = pytest.mark.lab

ORDERS = "/registry/configmaps/default/orders"
DESTROY_LOG = "cd /var/lib/etcd/member/wal; for file in *.wal; do head -c 65536 /dev/urandom > $file; done"
DESTROY_DATABASE = "head -c 65536 /dev/urandom > /var/lib/etcd/member/snap/db"
DESTROY_DISK = f"{DESTROY_LOG}; {DESTROY_DATABASE}"


@pytest.fixture
def responder(fresh_lab: Callable[..., Lab], tmp_path: Path) -> LabDriver:
    """A cluster with one backup, and a plan that restores the latest one."""
    responder = LabDriver(fresh_lab(nodes=1), tmp_path)
    responder.store.mkdir()
    responder.write_backup(follow={"every": "1s"}, metrics=str(tmp_path))
    responder.put(ORDERS, "saved")
    responder.save()
    write_team_plan(responder)
    return responder


def write_team_plan(responder: LabDriver) -> None:
    source = {"from": f"file://{responder.store}?latest", "identityFile": str(responder.identity)}
    responder.write_plan(snapshot=source, restore={"startKubelet": True})


def reinstall(responder: LabDriver, fresh_lab: Callable[..., Lab]) -> None:
    responder.lab.down()
    responder.lab = fresh_lab(nodes=1)
    write_team_plan(responder)


def write_to_the_database(responder: LabDriver, key: str, value: str) -> None:
    responder.put(key, value)
    responder.etcdctl("m1", "defrag")  # etcd commits its pending writes for this


def collect_advice_of_refusal(responder: LabDriver) -> list[str]:
    refusal = responder.runbook("run", responder.plan, "--yes", "--output=json", code=3)
    return json.loads(refusal.stdout.splitlines()[-1])["next"]


def type_command(responder: LabDriver, command: str) -> None:
    words = shlex.split(command)[1:]
    responder.runbook(*words, *([] if "--yes" in words else ["--yes"]))


def test_a_serving_cluster_is_restored_as_it_is_planned(responder: LabDriver) -> None:
    responder.put(ORDERS, "a mistake")
    responder.runbook("run", responder.plan, "--yes")
    assert responder.get("m1", ORDERS) == "saved"
    assert BUMP < responder.revision("m1") < 2 * BUMP


def test_destroyed_disks_are_restored_twice_and_the_revision_always_rises(responder: LabDriver) -> None:
    responder.put(ORDERS, "beyond rescue")
    kill_etcd(responder.lab, "m1", DESTROY_DISK)
    responder.runbook("run", responder.plan, "--yes")
    assert responder.get("m1", ORDERS) == "saved"
    responder.runbook("finish", "--yes")

    # A colleague has no journal of the first run. The second run is approved by its digest, killed, and resumed.
    responder.forget_runs()
    seen = responder.revision("m1")
    kill_etcd(responder.lab, "m1", DESTROY_DISK)
    digest = json.loads(responder.runbook("preview", "--check", responder.plan, "--output=json").stdout)["digest"]
    responder.kill_at(("run", responder.plan, "--approve", digest), begins("SwapData"))
    responder.runbook("resume")
    assert responder.revision("m1") > seen


def test_a_fresh_installation_takes_an_old_snapshot_and_can_go_back(
    responder: LabDriver, fresh_lab: Callable[..., Lab]
) -> None:
    reinstall(responder, fresh_lab)
    responder.etcdctl("m1", "del", "/registry/secrets/default/known")  # only the lab installs this
    responder.put("/registry/configmaps/default/kube-root-ca.crt", "{}")
    responder.runbook("run", responder.plan, "--yes")
    assert responder.get("m1", ORDERS) == "saved"

    seen = responder.revision("m1")
    responder.runbook("rollback", "--discard-writes")
    assert responder.get("m1", ORDERS) == ""
    assert responder.revision("m1") > seen


def test_a_cluster_in_use_takes_another_clusters_data_only_with_the_printed_option(
    responder: LabDriver, fresh_lab: Callable[..., Lab]
) -> None:
    reinstall(responder, fresh_lab)
    responder.put(ORDERS, "production")
    *_, on_purpose = collect_advice_of_refusal(responder)
    assert responder.get("m1", ORDERS) == "production"
    type_command(responder, on_purpose)
    assert responder.get("m1", ORDERS) == "saved"


@pytest.mark.parametrize(
    "damage", [pytest.param(DESTROY_LOG, id="only a database"), pytest.param(DESTROY_DATABASE, id="only a log")]
)
def test_the_first_printed_command_keeps_the_writes_of_a_newer_disk(responder: LabDriver, damage: str) -> None:
    write_to_the_database(responder, ORDERS, "paid")
    kill_etcd(responder.lab, "m1", damage)
    from_disk, *_ = collect_advice_of_refusal(responder)
    type_command(responder, from_disk)
    assert responder.get("m1", ORDERS) == "paid"


def test_data_that_was_moved_aside_blocks_only_until_a_restore_has_given_it_up(responder: LabDriver) -> None:
    write_to_the_database(responder, ORDERS, "paid")
    kill_etcd(responder.lab, "m1", "mv /var/lib/etcd/member /var/lib/etcd/member.bak")
    from_directory, from_backup, *_ = collect_advice_of_refusal(responder)
    assert "member.bak" in from_directory
    type_command(responder, from_backup)
    assert responder.get("m1", ORDERS) == "saved"

    kill_etcd(responder.lab, "m1", DESTROY_DISK)
    responder.runbook("run", responder.plan, "--yes")
    assert responder.get("m1", ORDERS) == "saved"


@pytest.mark.parametrize("with_log", [pytest.param(False, id="a snapshot"), pytest.param(True, id="a shipped log")])
def test_the_second_printed_command_restores_the_same_backup(responder: LabDriver, with_log: bool) -> None:
    if with_log:
        with running_follower(responder):
            await_shipped(responder, "m1")
            responder.put(ORDERS, "shipped")
            await_shipped(responder, "m1")
    responder.put(ORDERS, "paid")
    kill_etcd(responder.lab, "m1")
    _, from_backup, *_ = collect_advice_of_refusal(responder)
    type_command(responder, from_backup)
    assert responder.get("m1", ORDERS) == ("shipped" if with_log else "saved")


def test_every_restore_that_triage_offers_beside_a_newer_disk_passes_its_checks(
    responder: LabDriver, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("RUNBOOK_AGE_IDENTITY", str(responder.identity))
    write_to_the_database(responder, ORDERS, "paid")
    kill_etcd(responder.lab, "m1", DESTROY_LOG)
    triage = responder.runbook("triage", responder.plan, "-o", responder.home / "plans", "--explain", "--output=json")
    ways = {way["id"]: way for way in json.loads(triage.stdout)["ways"]}
    for name in ("survivor", "snapshot"):
        responder.runbook("preview", "--check", ways[name]["plan"])


def test_a_cluster_that_dies_during_a_pause_is_still_restored(responder: LabDriver) -> None:
    responder.put(ORDERS, "a mistake")
    responder.runbook("run", responder.plan, "--yes", "--pause-at", "before-outage", code=4)
    kill_etcd(responder.lab, "m1")
    responder.runbook("resume", "--yes")
    assert responder.get("m1", ORDERS) == "saved"


def test_a_host_that_serves_an_empty_cluster_does_not_hide_the_newer_disks_of_the_others(
    fresh_lab: Callable[..., Lab], tmp_path: Path
) -> None:
    responder = LabDriver(fresh_lab(nodes=3), tmp_path)
    responder.store.mkdir()
    responder.write_backup()
    responder.save()
    write_team_plan(responder)
    responder.put(ORDERS, "paid")
    eventually("m3 has the write", lambda: responder.get("m3", ORDERS) == "paid")
    kill_etcd(responder.lab, "m2", DESTROY_DISK)
    kill_etcd(responder.lab, "m1", "rm -r /var/lib/etcd/member; systemctl start kubelet")
    eventually("m1 serves an empty cluster", lambda: is_serving(responder, "m1"))
    from_disk, *_ = collect_advice_of_refusal(responder)
    type_command(responder, from_disk)
    assert responder.get("m1", ORDERS) == "paid"


def is_serving(responder: LabDriver, host: str) -> bool:
    try:
        responder.get(host, ORDERS)
    except LabError:
        return False
    return True
