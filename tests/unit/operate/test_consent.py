"""`runbook run` checks the hosts first, shows what would be lost, and only then asks."""

import itertools
import json
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest import mock

import pytest

from benchmarks.cockpit import FULL
from runbook.base.errors import UsageError
from runbook.base.text import size
from runbook.engine.runs.directory import all_runs
from runbook.operate.consent import prompt
from runbook.operate.consent.guard import Guard
from runbook.operate.registry import RESTORE
from runbook.operate.replay import replay_run
from runbook.operate.view.preview import estimate
from runbook.plan.check import CheckList
from runbook.plan.finding import Finding, Rank, Severity
from runbook.plan.step import RunInputs
from runbook.plan.trouble import HostFailureCause
from tests.support.driver.fake import FakeDriver
from tests.support.fake.sessions import SHA256
from tests.support.patching import everywhere

pytestmark = pytest.mark.slow

LOST = Finding("WhatIsLost", "", Severity.WARNS, "created 310 (pods 300, secrets 10)", "save the new objects first")


@pytest.fixture
def responder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeDriver:
    return FakeDriver(tmp_path, monkeypatch)


@pytest.fixture
def long_prompt(responder: FakeDriver) -> None:
    """Each answer follows a wait."""
    responder.patch.setattr(prompt, "uptime", itertools.count(step=prompt.WAIT_SECONDS).__next__)


@pytest.fixture
def questions(responder: FakeDriver) -> list[str]:
    """The questions that a person at a terminal is asked; each is declined."""
    asked: list[str] = []

    def decline(question: str) -> None:
        asked.append(question)
        raise UsageError("declined", reference="not-confirmed")

    def confirm(*_: Any, **__: Any) -> Any:
        return decline

    everywhere(responder.patch, "runbook.cli.run.build_confirmer", confirm)
    return asked


def test_the_question_names_the_loss_the_warnings_and_the_way_back(responder: FakeDriver, questions: list[str]) -> None:
    responder.findings["preflight"] = [LOST, Finding("Clock", "m2", Severity.WARNS, "its clock is 9 s behind")]
    responder.runbook("run", str(responder.plan_path), code=2)
    (question,) = questions
    for part in ("created 310", "save the new objects first", "m1 (10.0.1.10)", "its clock is 9 s behind", "rollback"):
        assert part in question
    assert not all_runs()


def list_check_ids(group: CheckList) -> set[str]:
    return {check.id() for check in group}


def build_loss(created: int | None, changed: int = 0) -> Finding:
    return replace(LOST, data={} if created is None else {"created": created, "changed": changed, "deleted": 0})


def change_findings_under_lock(responder: FakeDriver, first: Finding, *later: Finding) -> list[str]:
    """Each time that the hosts are locked, the checks find the next of ``later``. Returns the questions asked."""
    asked: list[str] = []
    found = [first, *later]

    def is_locked() -> bool:
        return any(replay_run(run).steps.get("LockHosts") == "DONE" for run in all_runs())

    def inspect(group: CheckList, *_: Any, **__: Any) -> list[Finding]:
        if group.name == "preflight" and is_locked() and len(found) > 1:
            del found[0]
        return [finding for finding in found[:1] if finding.check in list_check_ids(group)]

    everywhere(responder.patch, "runbook.operate.consent.checking.inspect", inspect)
    everywhere(responder.patch, "runbook.operate.planning.preflight.inspect", inspect)
    everywhere(responder.patch, "runbook.cli.run.build_confirmer", lambda *_, **__: asked.append)
    return asked


def test_a_greater_loss_under_the_lock_asks_nothing(responder: FakeDriver) -> None:
    asked = change_findings_under_lock(responder, build_loss(310), build_loss(400))
    responder.runbook("run", str(responder.plan_path))
    assert len(asked) == 1
    assert len(all_runs()) == 1


@pytest.mark.usefixtures("long_prompt")
def test_a_blocker_under_the_lock_undoes_the_run(responder: FakeDriver) -> None:
    change_findings_under_lock(responder, build_loss(310), FULL)
    responder.runbook("run", str(responder.plan_path), code=3)
    (history,) = map(replay_run, all_runs())
    assert history.was_refused is True
    assert history.closed is True
    assert history.steps["LockHosts"] == "UNDONE"
    assert not history.has_begun("SaveManifests")


def test_the_dry_run_shows_free_space_snapshot_size_and_a_time_estimate_from_an_earlier_run(
    responder: FakeDriver, questions: list[str]
) -> None:
    responder.findings["preflight"] = [
        Finding("SnapshotWhole", "", Severity.OK, "whole", data={"bytes": 800 << 20}),
        Finding("DiskSpace", "m1", Severity.OK, "12 GiB free"),
    ]
    responder.runbook("run", str(responder.plan_path), code=2)
    dry_run = responder.runbook("preview", "--check", str(responder.plan_path)).stdout
    for part in ("12 GiB free", size(800 << 20)):
        assert part in dry_run
        assert part not in questions[0]
    run = responder.restore()
    earlier = estimate.find_earlier_timings(responder.plan)
    assert earlier
    assert earlier.run == run.id
    assert earlier.seconds_for(1600 << 20) == 2 * earlier.prepare_seconds
    assert earlier.seconds_for(1 << 20) is None
    assert estimate.find_earlier_timings(replace(responder.plan, nodes=responder.plan.nodes[:1])) is None
    message = estimate.describe_estimate(earlier, 800 << 20)
    assert message in responder.runbook("preview", "--check", str(responder.plan_path)).stdout


def test_only_a_slow_copy_is_named_before_the_question() -> None:
    octets, rate = 800 << 20, 80 << 20
    assert estimate.describe_slow_copy(octets, rate) == ""
    assert "40 s" in estimate.describe_slow_copy(octets, rate // 4)


def test_a_minor_warning_is_counted_at_the_prompt_and_stands_in_the_log(
    responder: FakeDriver, questions: list[str]
) -> None:
    responder.findings["preflight"] = [
        Finding("Webhooks", "", Severity.WARNS, "no URL", rank=Rank.MINOR),
        Finding("Clocks", "m1", Severity.WARNS, "a late clock"),
    ]
    responder.runbook("run", str(responder.plan_path), code=2)
    assert "no URL" not in questions[0]
    assert "1 minor" in questions[0]
    assert "a late clock" in questions[0]
    ran = responder.runbook("run", str(responder.plan_path), "--yes")
    assert all(saw in ran.stdout + ran.stderr for saw in ("no URL", "a late clock"))
    (history,) = map(replay_run, all_runs())
    ranks = {finding.saw: finding.rank for finding in history.findings if finding.severity is Severity.WARNS}
    assert ranks == {"no URL": Rank.MINOR, "a late clock": Rank.UNRANKED}


def test_a_finding_that_blocks_comes_before_any_question(responder: FakeDriver, questions: list[str]) -> None:
    responder.findings["preflight"] = [
        LOST,
        Finding("DiskSpace", "m3", Severity.BLOCKS, "1 MiB free", "free disk space"),
    ]
    typed = responder.runbook("run", str(responder.plan_path), code=3)
    assert not questions
    assert "m3: 1 MiB free" in typed.stderr
    assert "checks-failed" in typed.stderr
    assert len(typed.stderr.splitlines()) <= 8
    assert not all_runs()


@pytest.mark.parametrize(
    ("silent", "offered"),
    [pytest.param(["m3"], True, id="a minority"), pytest.param(["m2", "m3"], False, id="a majority")],
)
def test_a_dead_minority_may_be_left_out(
    responder: FakeDriver, questions: list[str], silent: list[str], *, offered: bool
) -> None:
    dead = HostFailureCause.UNREACHABLE
    responder.findings["preflight"] = [
        Finding("Reachable", name, Severity.BLOCKS, "no answer", "boot", code=dead) for name in silent
    ]
    typed = responder.runbook("run", str(responder.plan_path), code=3)
    assert not questions
    assert ("--without m3" in typed.stderr) is offered


def test_without_a_question_nothing_is_checked_twice(responder: FakeDriver, questions: list[str]) -> None:
    responder.findings["preflight"] = [LOST]
    responder.runbook("run", str(responder.plan_path), "--yes")
    assert not questions
    assert len(all_runs()) == 1


def change_findings_at_prompt(responder: FakeDriver, *then: Finding, before: Sequence[Finding] = ()) -> list[set[str]]:
    """The findings change during the prompt, and only a check that runs sees its own. Returns each pass's checks."""
    passes: list[set[str]] = []
    true = list(before)

    def inspect(group: CheckList, *_: Any, **__: Any) -> list[Finding]:
        if group.name != "preflight":
            return []
        passes.append(list_check_ids(group))
        return [one for one in true if one.check in list_check_ids(group)]

    def answer(_: str) -> None:
        true[:] = then

    everywhere(responder.patch, "runbook.operate.consent.checking.inspect", inspect)
    everywhere(responder.patch, "runbook.cli.run.build_confirmer", lambda *_, **__: answer)
    return passes


def test_after_a_short_prompt_the_guards_are_repeated_once(responder: FakeDriver) -> None:
    late = Finding("Clocks", "m2", Severity.WARNS, "9 s behind")
    passes = change_findings_at_prompt(responder, late, LOST, before=[late, LOST])
    responder.runbook("run", str(responder.plan_path))
    guards = list_check_ids(RESTORE.first_checks.only(lambda check: bool(check.guards)))
    of_unchanged_data = {"SnapshotWhole", "SnapshotContent", "BackupsCluster", "NewerDisk"}
    assert passes == [
        list_check_ids(RESTORE.first_checks),
        {"Reachable", "Locks", "WorkspaceOwner"},
        guards - of_unchanged_data | {"RestoreNeeded", "Listeners", "DataInPlace"},
    ]
    first = [line for line in all_runs()[0].read_lines() if line.get("step") == "CheckEverything"]
    assert [line.get("to") or line["check"] for line in first] == ["ACTING", "Clocks", "WhatIsLost", "DONE"]


@pytest.mark.parametrize(
    ("check", "locked"),
    [
        pytest.param("Reachable", False, id="an unreachable host, before the lock"),
        pytest.param("WorkspaceOwner", False, id="a foreign workspace, before the lock"),
        pytest.param("DiskSpace", True, id="a full disk, under the lock"),
        pytest.param("Members", True, id="other members, under the lock"),
    ],
)
@pytest.mark.usefixtures("long_prompt")
def test_a_fault_that_arises_during_a_long_prompt_refuses_the_run(
    responder: FakeDriver, check: str, locked: bool
) -> None:
    change_findings_at_prompt(responder, Finding(check, "m2", Severity.BLOCKS, "a new fault", "mend it"))
    assert "m2: a new fault" in responder.runbook("run", str(responder.plan_path), code=3).stderr
    (history,) = map(replay_run, all_runs())
    assert history.was_refused is True
    assert history.has_begun("LockHosts") == locked
    assert history.has_begun("SaveManifests") is False


@pytest.mark.usefixtures("long_prompt")
def test_a_warning_that_is_mended_during_the_prompt_no_longer_counts(responder: FakeDriver) -> None:
    change_findings_at_prompt(
        responder, before=[Finding("DiskSpace", "m2", Severity.WARNS, "little room", "free some")]
    )
    responder.runbook("run", str(responder.plan_path))
    assert json.loads(responder.runbook("status", "--output", "json").stdout)["open_warnings"] == []


@pytest.mark.parametrize(
    ("silent", "code"), [pytest.param(False, 3, id="the disk is full"), pytest.param(True, 4, id="the host is silent")]
)
def test_an_interrupt_under_the_lock_skips_no_check(responder: FakeDriver, silent: bool, code: int) -> None:
    change_findings_at_prompt(responder, replace(FULL, silent=silent))
    with mock.patch.object(Guard, "reconsider", side_effect=KeyboardInterrupt):
        responder.runbook("run", str(responder.plan_path), code=130)
    responder.runbook("resume", code=code)
    assert not replay_run(all_runs()[0]).has_begun("SaveManifests")


def test_a_run_is_bound_to_the_snapshot_that_the_prompt_showed(responder: FakeDriver) -> None:
    responder.plan_path.write_text(responder.plan_path.read_text().replace("file://", "host://m1"))
    everywhere(
        responder.patch, "runbook.operate.planning.run_inputs.offline_inputs", lambda _: (RunInputs(), "on a node")
    )
    change_findings_at_prompt(responder, before=[Finding("SnapshotWhole", "", Severity.OK, "whole", value=SHA256)])
    source = responder.world.hosts["m1"]
    everywhere(
        responder.patch,
        "runbook.cli.run.build_confirmer",
        lambda *_, **__: lambda _: source.put("/s.db", "a newer one"),
    )
    responder.runbook("run", str(responder.plan_path), code=3)
    assert replay_run(all_runs()[0]).header["snapshot_sha256"] == SHA256


def test_a_doubtful_way_back_is_not_promised(responder: FakeDriver, questions: list[str]) -> None:
    for severity in (Severity.OK, Severity.WARNS):
        responder.findings["preflight"] = [Finding("WayBack", "m1", severity, "seen")]
        responder.runbook("run", str(responder.plan_path), code=2)
    certain, doubtful = questions
    assert "may be impossible" not in certain
    assert "may be impossible" in doubtful


@pytest.mark.usefixtures("long_prompt")
def test_a_run_that_is_refused_under_the_lock_says_to_resume_cluster_api(responder: FakeDriver) -> None:
    cluster = {"cluster_api": {"namespace": "eu", "name": "prod"}}
    change_findings_under_lock(
        responder, Finding("ClusterApiRestore", "", Severity.WARNS, "managed", "pause it", data=cluster), FULL
    )
    assert '"paused":false' in responder.runbook("run", str(responder.plan_path), code=3).stderr


@pytest.mark.usefixtures("long_prompt")
def test_a_warning_of_the_prompt_is_not_printed_again(responder: FakeDriver) -> None:
    late = Finding("Clocks", "m2", Severity.WARNS, "9 s behind")
    tight = Finding("DiskSpace", "m2", Severity.WARNS, "little room", "free some")
    change_findings_at_prompt(responder, late, tight, before=[late])
    progress = responder.runbook("run", str(responder.plan_path)).stderr
    assert late.saw not in progress
    assert tight.saw in progress
