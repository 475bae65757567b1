"""`runbook undelete` on the lab: its sources, the copy that outlasts a compaction, and the crash sweep."""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.faults.triage.kit import Responder
from tests.lab.conftest import NAME
from tests.lab.moments import RESUMED, ROLLED_BACK, Moments
from tests.lab.real_api import kubectl
from tests.lab.repairkit import on, plan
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
def desk(cluster: Lab, tmp_path: Path) -> Responder:
    made = Responder(cluster, tmp_path)
    made.put("era", "kept")
    open_shop(made)
    return made


def undelete(desk: Responder, *words: str | Path, code: int = 0) -> str:
    return desk.runbook("undelete", *words, *desk.logins(hosts="m2"), "--yes", code=code).stderr


def test_one_command_with_one_host_and_no_backup(desk: Responder) -> None:
    delete(desk)
    desk.put("later", "stays")
    assert "namespace/shop" in undelete(desk, "secret/shop/db", code=3)
    for copy in desk.home.glob("state/deleted/*"):
        assert copy.stat().st_mode & 0o077 == 0
        copy.unlink()
    print(undelete(desk, "namespace/shop"))
    assert_back(desk)
    assert list(desk.home.glob("state/deleted/*")), "a rollback would need it"
    assert desk.get("m3", "later") == "stays"
    print(desk.runbook("report", desk.lines()[0]["run"]).stdout)
    desk.runbook("finish", "--yes")
    assert on(desk, "m2", "find /var/lib -name objects.gz") == ""
    assert not list(desk.home.glob("state/deleted/*"))


@pytest.mark.long
def test_a_typo_no_terminal_and_a_second_time(desk: Responder) -> None:
    def first_advice(*words: str, code: int) -> list[str]:
        done = desk.runbook(*words, "--output=json", code=code)
        return shlex.split(json.loads(done.stdout.splitlines()[-1])["next"][0])[1:]

    delete(desk)
    corrected = first_advice("undelete", "ns/shpo", *desk.logins(hosts="m1"), "--yes", code=3)
    agreed = first_advice(*corrected, code=2)
    desk.runbook(*agreed)
    print(desk.runbook(*agreed).stdout)
    assert_back(desk)
    assert len(list(desk.home.glob("state/runs/*"))) == 1
    desk.runbook("finish", "--yes")


@pytest.mark.long
def test_after_a_compaction_it_takes_a_snapshot(desk: Responder) -> None:
    desk.etcdctl("m2", "snapshot", "save", "/root/nightly.db")
    desk.snapshot.write_bytes(desk.lab.exec_bytes("m2", ["cat", "/root/nightly.db"]).stdout)
    delete(desk)
    compact(desk)
    assert "--snapshot" in undelete(desk, "namespace/shop", code=3)
    for source in (f"{desk.snapshot}?until=before-delete:ns/shop", desk.snapshot, "host://m2/root/nightly.db"):
        undelete(desk, "namespace/shop", "--snapshot", source)
        assert_back(desk)
        desk.runbook("rollback")
        assert not get(desk, "namespace/shop")
        desk.runbook("finish", "--yes")


@pytest.mark.long
def test_a_second_attempt_has_all_objects_after_half_of_them_were_rolled_back(desk: Responder) -> None:
    delete(desk)
    file = plan(desk, {"undelete": "namespace/shop"})
    desk.kill_at(("run", file, "--yes"), lambda line: (line.get("step"), line.get("to")) == ("CreateBase-1", "DONE"))
    desk.runbook("rollback")
    desk.runbook("finish", "--yes")
    desk.runbook("run", file, "--yes")
    assert_back(desk)
    kubectl(
        desk.lab,
        "create",
        "-nshop",
        "--validate=false",
        "-f-",
        input='{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "theirs"}}',
    )
    assert "undo-unsafe" in desk.runbook("rollback", code=3).stderr
    print(desk.runbook("rollback", "--give-up").stdout)
    assert_back(desk)
    desk.runbook("finish", "--yes")


@pytest.mark.long
@pytest.mark.parametrize("part", RESUMED)
def test_resumed_after_each_command(desk: Responder, part: str) -> None:
    delete(desk)
    file, seen = plan(desk, {"undelete": "namespace/shop"}), Moments(part)
    seen.draw(desk, file)
    desk.kill_at(("run", file, "--yes"), lambda line: line.get("step") == "LockHosts")
    compact(desk)
    desk.stops_between_commands = True
    while killed_at_a_new_moment(desk, ("resume",), seen, len(desk.lines())):
        pass
    desk.runbook("resume")
    seen.assert_swept(15)
    assert_back(desk)
    desk.runbook("finish", "--yes")


@pytest.mark.sweep
@pytest.mark.parametrize("part", ROLLED_BACK)
def test_rolled_back_after_each_command(desk: Responder, part: int | str) -> None:
    desk.stops_between_commands, seen = True, Moments(part)
    while not seen.is_over:
        delete(desk)
        desk.forget_runs()
        moment = killed_at_a_new_moment(desk, ("run", plan(desk, {"undelete": "namespace/shop"}), "--yes"), seen)
        desk.runbook("rollback")
        assert (get(desk, "namespace/shop"), get(desk, "secret/db")) == ({}, {}), moment
        assert get(desk, "pv/shop")
        desk.runbook("finish", desk.lines()[0]["run"], "--yes")
        open_shop(desk)
    seen.assert_swept(16)
