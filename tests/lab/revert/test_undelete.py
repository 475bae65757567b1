"""`runbook undelete` on the lab: its sources, the copy that outlasts a compaction, and the crash sweep."""

import json
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.lab.conftest import NAME
from tests.lab.moments import RESUMED, ROLLED_BACK, SEEDED, Moments
from tests.lab.real_api import kubectl
from tests.lab.repair_runs import on, plan
from tests.support.driver.lab import LabDriver
from tests.support.lab_shop import assert_back, compact, delete, get, open_shop
from tests.support.repair_kills import killed_at_a_new_moment

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]


@pytest.fixture(scope="module")
def cluster() -> Iterator[Lab]:
    try:
        yield Lab.up(f"{NAME}-undelete")
    finally:
        Lab(f"{NAME}-undelete").down()


@pytest.fixture
def responder(cluster: Lab, tmp_path: Path) -> LabDriver:
    made = LabDriver(cluster, tmp_path)
    made.put("era", "kept")
    open_shop(made)
    return made


def undelete(responder: LabDriver, *words: str | Path, code: int = 0) -> str:
    return responder.runbook("undelete", *words, *responder.logins(hosts="m2"), "--yes", code=code).stderr


@pytest.mark.gate("labs")
def test_one_command_with_one_host_and_no_backup(responder: LabDriver) -> None:
    delete(responder)
    responder.put("later", "stays")
    assert "namespace/shop" in undelete(responder, "secret/shop/db", code=3)
    for copy in responder.home.glob("state/deleted/*"):
        assert copy.stat().st_mode & 0o077 == 0
        copy.unlink()
    print(undelete(responder, "namespace/shop"))
    assert_back(responder)
    assert list(responder.home.glob("state/deleted/*")), "a rollback would need it"
    assert responder.get("m3", "later") == "stays"
    print(responder.runbook("report", responder.lines()[0]["run"]).stdout)
    responder.runbook("finish", "--yes")
    assert on(responder, "m2", "find /var/lib -name objects.gz") == ""
    assert not list(responder.home.glob("state/deleted/*"))


@pytest.mark.long
def test_the_advice_corrects_a_typo_and_repeating_the_undelete_changes_nothing(responder: LabDriver) -> None:
    def first_advice(*words: str, code: int) -> list[str]:
        done = responder.runbook(*words, code=code)
        return shlex.split(json.loads(done.stdout.splitlines()[-1])["next"][0])[1:]

    delete(responder)
    corrected = first_advice("undelete", "ns/shpo", *responder.logins(hosts="m1"), "--output=json", "--yes", code=3)
    agreed = first_advice(*corrected, code=2)
    responder.runbook(*agreed)
    print(responder.runbook(*agreed).stdout)
    assert_back(responder)
    assert len(list(responder.home.glob("state/runs/*"))) == 1
    responder.runbook("finish", "--yes")


@pytest.mark.long
def test_after_a_compaction_it_finds_the_backup_on_a_host(responder: LabDriver) -> None:
    on(responder, "m2", "mkdir -p /var/backups/etcd")
    responder.etcdctl("m2", "snapshot", "save", "/var/backups/etcd/nightly.db")
    delete(responder)
    compact(responder)
    try:
        undelete(responder, "namespace/shop")
        assert_back(responder)
        responder.runbook("finish", "--yes")
    finally:
        on(responder, "m2", "rm -r /var/backups/etcd")


@pytest.mark.long
def test_after_a_compaction_it_takes_a_snapshot(responder: LabDriver) -> None:
    responder.etcdctl("m2", "snapshot", "save", "/root/nightly.db")
    responder.snapshot.write_bytes(responder.lab.exec_bytes("m2", ["cat", "/root/nightly.db"]).stdout)
    delete(responder)
    compact(responder)
    assert "--snapshot" in undelete(responder, "namespace/shop", code=3)
    for source in (
        f"{responder.snapshot}?until=before-delete:ns/shop",
        responder.snapshot,
        "host://m2/root/nightly.db",
    ):
        undelete(responder, "namespace/shop", "--snapshot", source)
        assert_back(responder)
        responder.runbook("rollback")
        assert not get(responder, "namespace/shop")
        responder.runbook("finish", "--yes")


@pytest.mark.long
def test_a_second_attempt_has_all_objects_after_half_of_them_were_rolled_back(responder: LabDriver) -> None:
    delete(responder)
    file = plan(responder, {"undelete": "namespace/shop"})
    responder.kill_at(
        ("run", file, "--yes"), lambda line: (line.get("step"), line.get("to")) == ("CreateBase-1", "DONE")
    )
    responder.runbook("rollback")
    responder.runbook("finish", "--yes")
    responder.runbook("run", file, "--yes")
    assert_back(responder)
    kubectl(
        responder.lab,
        "create",
        "-nshop",
        "--validate=false",
        "-f-",
        input='{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "theirs"}}',
    )
    assert "undo-unsafe" in responder.runbook("rollback", code=3).stderr
    print(responder.runbook("rollback", "--give-up").stdout)
    assert_back(responder)
    responder.runbook("finish", "--yes")


@pytest.mark.long
@pytest.mark.parametrize("part", RESUMED)
@pytest.mark.gate("kills", most=1, only={"part": SEEDED})
def test_resumed_after_each_command(responder: LabDriver, part: str) -> None:
    delete(responder)
    file, seen = plan(responder, {"undelete": "namespace/shop"}), Moments(part)
    seen.draw(responder, file)
    responder.kill_at(("run", file, "--yes"), lambda line: line.get("step") == "LockHosts")
    compact(responder)
    responder.stops_between_commands = True
    while killed_at_a_new_moment(responder, ("resume",), seen, len(responder.lines())):
        pass
    responder.runbook("resume")
    seen.assert_swept(15)
    assert_back(responder)
    responder.runbook("finish", "--yes")


@pytest.mark.sweep
@pytest.mark.parametrize("part", ROLLED_BACK)
@pytest.mark.gate("kills", most=1, only={"part": SEEDED})
def test_rolled_back_after_each_command(responder: LabDriver, part: int | str) -> None:
    responder.stops_between_commands, seen = True, Moments(part)
    while not seen.is_over:
        delete(responder)
        responder.forget_runs()
        moment = killed_at_a_new_moment(
            responder, ("run", plan(responder, {"undelete": "namespace/shop"}), "--yes"), seen
        )
        responder.runbook("rollback")
        assert (get(responder, "namespace/shop"), get(responder, "secret/db")) == ({}, {}), moment
        assert get(responder, "pv/shop")
        responder.runbook("finish", responder.lines()[0]["run"], "--yes")
        open_shop(responder)
    seen.assert_swept(16)
