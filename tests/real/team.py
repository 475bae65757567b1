"""A team's way from its backups to a restore, with one plan. A writer's log of acknowledged writes is the truth."""

from __future__ import annotations

import json
import shlex
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import yaml

from tests.real import members
from tests.real.desk import RealDesk
from tests.real.judge import NOTES, eventually
from tests.real.recoveries import assert_nothing_lost, wait_until_shipped, write_followed_backup
from tests.real.writer import Writer
from tests.support.lab_follower import following

pytestmark = pytest.mark.real
CLEARLY = timedelta(seconds=10)
"""A time is found by the Leases, and each kubelet renews its own this often."""
STEP = {"name": "tell the team", "at": "before-controllers", "run": "echo told >> steps.log"}


def test_team(desk: RealDesk) -> None:
    """Both moments that `snapshot list` prints are restored. Then all disks are lost, and triage takes the plan."""
    write_followed_backup(desk)
    write_team_plan(desk)
    with Writer(desk.lab) as writer:
        write_for_a_while(writer)
        desk.saved()
        first_saved = datetime.now(UTC)  # a snapshot is dated when it is begun, which may take long
        with following(desk):
            wait_until_shipped(desk)
            write_for_a_while(writer)
            desk.saved()
            wait_until_shipped(desk)
            printed = restorable(desk)
            write_for_a_while(writer)
            wait_until_shipped(desk)
    for side in ("latest", "earliest"):
        with desk.outage(side):
            desk.runbook("run", desk.plan, "--yes", "--snapshot", source_until(desk, printed[side]))
        moment = datetime.fromisoformat(printed[side])
        assert_restored_until(desk, writer, moment, gone_after=max(moment + CLEARLY, first_saved))
        desk.judge(side)
        desk.runbook("finish", "--yes")

    with following(desk):
        wait_until_shipped(desk)  # the new base is there, so only the log can have the next writes
        with Writer(desk.lab) as last:
            last.wait_for(20)
        wait_until_shipped(desk)
        desk.seen = desk.revision_shown()
        kept = writer.stored()
        desk.destroy()
        steps_log = desk.home / "steps.log"
        steps_log.unlink()
        desk.runbook("preview", "--check", desk.plan, "--snapshot", source_until(desk, restorable(desk)["latest"]))
        follow_triage(desk)
    assert steps_log.read_text() == "told\n"
    assert_nothing_lost(last)
    assert writer.stored() == kept
    desk.judge("triage")
    desk.runbook("finish", "--yes")


def write_team_plan(desk: RealDesk) -> None:
    """`init` writes it from the backup plan. It gets a step, and what a person has in the environment."""
    desk.runbook("init", "--snapshot", desk.backup, "-o", desk.plan)
    plan = yaml.safe_load(desk.plan.read_text())
    plan["spec"]["steps"] = [STEP]
    plan["spec"]["ssh"] = yaml.safe_load(desk.backup.read_text())["spec"]["ssh"]
    plan["spec"]["snapshot"]["identityFile"] = str(desk.identity)
    plan["spec"].setdefault("tools", {})["upload"] = str(desk.tools())
    desk.plan.write_text(yaml.safe_dump(plan, sort_keys=False))


def write_for_a_while(writer: Writer) -> None:
    """Wait until some writes from now on are clearly in the past, and some are clearly later than now."""
    writer.wait_for(5)
    later = datetime.now(UTC) + CLEARLY + timedelta(seconds=1)
    eventually("the writes go on", lambda: "" if writer.sent_after(later) else "not yet")


def restorable(desk: RealDesk) -> dict[str, str]:
    """The moments that the daily job prints. It must pass."""
    done = desk.runbook("snapshot", "list", desk.plan, "--max-age", "10m", "--output=json")
    moments: dict[str, str] = json.loads(done.stdout)["restorable"]
    return moments


def source_until(desk: RealDesk, moment: str) -> str:
    return f"file://{desk.store}?latest&until={moment}"


def assert_restored_until(desk: RealDesk, writer: Writer, moment: datetime, gone_after: datetime) -> None:
    before, after = writer.acknowledged_before(moment - CLEARLY), writer.sent_after(gone_after)
    assert before
    assert after
    lost = writer.lost()
    assert after <= lost <= writer.acknowledged.keys() - before
    in_etcd = {key.rpartition("/")[2] for key in members.created(desk.lab)}
    assert (before - in_etcd, after & in_etcd) == (set(), set())
    end = max(writer.times[name].answered for name in writer.acknowledged.keys() - lost)
    NOTES.append(f"the last write that is back was acknowledged {(end - moment).total_seconds():+.1f} s from {moment}")


def follow_triage(desk: RealDesk) -> None:
    """Type the commands that triage prints for the team's plan, and answer the prompt of `run`."""
    screen = desk.runbook("triage", desk.plan).stdout
    lines = screen.partition("\nNext:\n")[2].splitlines()
    *looks, run = (line.strip() for line in lines if line.startswith("  runbook "))
    for look in looks:
        desk.paste(look)
    _, verb, plan = shlex.split(run)
    assert verb == "run"
    assert Path(plan) != desk.plan
    with desk.outage("triage"):
        desk.lab.in_operator(lambda: desk.on_a_terminal(Path(plan)))
