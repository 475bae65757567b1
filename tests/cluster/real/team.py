"""A team's way from its backups to a restore, with one plan. A writer's log of acknowledged writes is the truth."""

import json
import shlex
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import yaml

from tests.cluster.real import members
from tests.cluster.real.judge import NOTES, eventually
from tests.cluster.real.recoveries import assert_nothing_lost, wait_until_shipped, write_followed_backup
from tests.cluster.real.writer import Writer
from tests.support.driver.real import RealDriver
from tests.support.lab_follower import running_follower

pytestmark = pytest.mark.real
CLEARLY = timedelta(seconds=10)
"""A time is found by the Leases, and each kubelet renews its own this often."""
STEP = {"name": "tell the team", "at": "before-controllers", "run": "echo told >> steps.log"}


def test_team(responder: RealDriver) -> None:
    """Both moments that `snapshot list` prints are restored. Then all disks are lost, and triage takes the plan."""
    write_followed_backup(responder)
    write_team_plan(responder)
    with Writer(responder.lab) as writer:
        write_for_a_while(writer)
        responder.saved()
        first_saved = datetime.now(UTC)  # a snapshot is dated when it is begun, which may take long
        with running_follower(responder):
            wait_until_shipped(responder)
            write_for_a_while(writer)
            responder.saved()
            wait_until_shipped(responder)
            printed = restorable(responder)
            write_for_a_while(writer)
            wait_until_shipped(responder)
    for side in ("latest", "earliest"):
        with responder.outage(side):
            responder.runbook("run", responder.plan, "--yes", "--snapshot", source_until(responder, printed[side]))
        moment = datetime.fromisoformat(printed[side])
        assert_restored_until(responder, writer, moment, gone_after=max(moment + CLEARLY, first_saved))
        responder.judge(side)
        responder.runbook("finish", "--yes")

    with running_follower(responder):
        wait_until_shipped(responder)  # the new base is there, so only the log can have the next writes
        with Writer(responder.lab) as last:
            last.wait_for(20)
        wait_until_shipped(responder)
        responder.seen = responder.revision_shown()
        kept = writer.stored()
        responder.destroy()
        steps_log = responder.home / "steps.log"
        steps_log.unlink()
        responder.runbook(
            "preview", "--check", responder.plan, "--snapshot", source_until(responder, restorable(responder)["latest"])
        )
        follow_triage(responder)
    assert steps_log.read_text() == "told\n"
    assert_nothing_lost(last)
    assert writer.stored() == kept
    responder.judge("triage")
    responder.runbook("finish", "--yes")


def write_team_plan(responder: RealDriver) -> None:
    """`init` writes it from the backup plan. It gets a step, and what a person has in the environment."""
    responder.runbook("init", "--snapshot", responder.backup, "-o", responder.plan)
    plan = yaml.safe_load(responder.plan.read_text())
    plan["spec"]["steps"] = [STEP]
    plan["spec"]["ssh"] = yaml.safe_load(responder.backup.read_text())["spec"]["ssh"]
    plan["spec"]["snapshot"]["identityFile"] = str(responder.identity)
    plan["spec"].setdefault("tools", {})["upload"] = str(responder.tools())
    responder.plan.write_text(yaml.safe_dump(plan, sort_keys=False))


def write_for_a_while(writer: Writer) -> None:
    """Wait until some writes from now on are clearly in the past, and some are clearly later than now."""
    writer.wait_for(5)
    later = datetime.now(UTC) + CLEARLY + timedelta(seconds=1)
    eventually("the writes go on", lambda: "" if writer.sent_after(later) else "not yet")


def restorable(responder: RealDriver) -> dict[str, str]:
    """The moments that the daily job prints. It must pass."""
    done = responder.runbook("snapshot", "list", responder.plan, "--max-age", "10m", "--output=json")
    moments: dict[str, str] = json.loads(done.stdout)["restorable"]
    return moments


def source_until(responder: RealDriver, moment: str) -> str:
    return f"file://{responder.store}?latest&until={moment}"


def assert_restored_until(responder: RealDriver, writer: Writer, moment: datetime, gone_after: datetime) -> None:
    before, after = writer.acknowledged_before(moment - CLEARLY), writer.sent_after(gone_after)
    assert before
    assert after
    lost = writer.lost()
    assert after <= lost <= writer.acknowledged.keys() - before
    in_etcd = {key.rpartition("/")[2] for key in members.created(responder.lab)}
    assert (before - in_etcd, after & in_etcd) == (set(), set())
    end = max(writer.times[name].answered for name in writer.acknowledged.keys() - lost)
    NOTES.append(f"the last write that is back was acknowledged {(end - moment).total_seconds():+.1f} s from {moment}")


def follow_triage(responder: RealDriver) -> None:
    """Type the commands that triage prints for the team's plan, and answer the prompt of `run`."""
    screen = responder.runbook("triage", responder.plan).stdout
    lines = screen.partition("\nNext:\n")[2].splitlines()
    *looks, run = (line.strip() for line in lines if line.startswith("  runbook "))
    for look in looks:
        responder.paste(look)
    _, verb, plan = shlex.split(run)
    assert verb == "run"
    assert Path(plan) != responder.plan
    with responder.outage("triage"):
        responder.lab.in_operator(lambda: responder.on_a_terminal(Path(plan)))
