"""A run that nobody is asked about begins before its snapshot is hashed: it is bound after its first checks."""

import json
from dataclasses import replace
from pathlib import Path
from typing import NoReturn

import pytest

from runbook.engine.runs.directory import Run, all_runs
from runbook.operate.planning.run_inputs import inputs_from_plan
from runbook.operate.replay import replay_run
from runbook.plan.finding import Finding, Severity
from runbook.plan.step import RunInputs
from tests.support.driver.fake import FakeDriver
from tests.support.fake.sessions import SHA256
from tests.support.patching import everywhere

pytestmark = pytest.mark.slow


@pytest.fixture
def responder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeDriver:
    """The snapshot is on this machine, and the plan does not say what its SHA-256 is."""
    responder = FakeDriver(tmp_path, monkeypatch)
    snapshot = responder.home / "s.db"
    snapshot.write_bytes(b"s")
    responder.plan_path.write_text(responder.plan_path.read_text().replace("/s.db", str(snapshot)))
    responder.findings["preflight"] = [whole(SHA256)]
    return responder


def whole(sha256: str) -> Finding:
    """What the check of the snapshot says where all is well."""
    return Finding("SnapshotWhole", "", Severity.OK, f"/s.db: 1 B, revision 1, sha256 {sha256}", value=sha256)


def events(run: Run) -> list[str]:
    """The journal's events, and of steps which."""
    return [f"{line['step']} {line['to']}" if line["event"] == "step" else line["event"] for line in run.read_lines()]


def interrupted(responder: FakeDriver) -> Run:
    """A run whose engine is interrupted between its first checks and the line that says what they saw."""

    def interrupt(*_: object, **__: object) -> NoReturn:
        raise KeyboardInterrupt

    with pytest.MonkeyPatch.context() as patch:
        everywhere(patch, "runbook.operate.operation.EtcdOperation.late_inputs", interrupt)
        run = responder.restore(code=130)
    assert "bound" not in events(run)
    return run


def test_the_first_line_does_not_wait_for_the_hash(responder: FakeDriver) -> None:
    run = responder.restore()
    shown_events = events(run)
    assert run.read_lines()[0]["snapshot_sha256"] == run.read_lines()[0]["preview_digest"] == ""
    assert (
        shown_events.index("CheckEverything DONE")
        < shown_events.index("bound")
        < shown_events.index("LockHosts ACTING")
    )
    assert shown_events.count("bound") == 1
    assert replay_run(run).header["snapshot_sha256"] == SHA256


def test_a_run_that_hashes_its_snapshot_late_has_the_digest_of_the_preview(
    responder: FakeDriver, monkeypatch: pytest.MonkeyPatch
) -> None:
    def previewed(plan):
        return replace(inputs_from_plan(plan), sha256=SHA256), ""

    everywhere(monkeypatch, "runbook.operate.planning.run_inputs.offline_inputs", previewed)
    preview = responder.runbook("preview", str(responder.plan_path), "--output", "json")
    assert replay_run(responder.restore()).header["preview_digest"] in preview.stdout


def test_a_run_with_an_approved_digest_hashes_its_snapshot_before_it_begins(responder: FakeDriver) -> None:
    digest = json.loads(responder.runbook("preview", str(responder.plan_path), "--output", "json").stdout)["digest"]
    run = responder.restore("--approve", digest)
    assert run.read_lines()[0]["snapshot_sha256"] == SHA256
    assert run.read_lines()[0]["preview_digest"] == digest
    assert "bound" not in events(run)


def test_a_run_that_was_interrupted_before_its_snapshot_was_hashed_can_be_resumed(responder: FakeDriver) -> None:
    run = interrupted(responder)
    responder.runbook("report", run.id)
    responder.runbook("status", run.id)
    responder.runbook("resume", run.id)
    assert replay_run(run).status == "complete"
    assert replay_run(run).header["snapshot_sha256"] == SHA256


def test_a_run_that_was_interrupted_before_its_snapshot_was_hashed_can_be_rolled_back(responder: FakeDriver) -> None:
    before = responder.world.hosts["m1"].tree()
    run = interrupted(responder)
    responder.runbook("rollback", run.id)
    assert replay_run(run).status == "rolled-back"
    responder.runbook("finish", run.id, "--yes")
    assert responder.world.hosts["m1"].tree() == before


def test_the_run_records_the_checksum_of_the_snapshot_that_was_checked(responder: FakeDriver) -> None:
    """A backup job may put another file in its place while the hosts are asked: nobody has checked that one."""
    replaced = "ab" * 32
    everywhere(
        responder.patch,
        "runbook.operate.planning.run_inputs.offline_inputs",
        lambda _: (RunInputs(sha256=replaced), ""),
    )
    run = responder.restore()
    assert replay_run(run).header["snapshot_sha256"] == SHA256
    assert replaced not in run.journal_path.read_text()


def test_a_snapshot_that_only_appears_during_the_prompt_is_refused(responder: FakeDriver) -> None:
    """What was shown, and agreed to, spoke of no snapshot."""
    snapshot = responder.home / "s.db"
    snapshot.unlink()
    everywhere(
        responder.patch,
        "runbook.operate.planning.run_inputs.hash_inputs_in_background",
        lambda *_, **__: (RunInputs(), "not there yet"),
    )
    everywhere(
        responder.patch, "runbook.cli.run.build_confirmer", lambda *_, **__: lambda _: snapshot.write_bytes(b"s")
    )
    typed = responder.runbook("run", str(responder.plan_path), code=3)
    assert "snapshot-not-found" in typed.stderr
    assert "s.db" in typed.stderr
    assert not all_runs()


def test_a_blocking_check_ends_the_run_before_the_snapshot_checksum_is_recorded(responder: FakeDriver) -> None:
    responder.findings["preflight"] = [Finding("SnapshotWhole", "", Severity.BLOCKS, "it was cut off", "take another")]
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=3)
    assert "it was cut off" in typed.stderr
    assert "bound" not in events(all_runs()[0])


def test_a_snapshot_that_is_not_there_is_refused_before_a_run_begins(responder: FakeDriver) -> None:
    (responder.home / "s.db").unlink()
    everywhere(responder.patch, "runbook.operate.planning.run_inputs.offline_inputs", lambda _: (RunInputs(), ""))
    typed = responder.runbook("run", str(responder.plan_path), "--yes", code=3)
    assert "snapshot-not-found" in typed.stderr
    assert "s.db" in typed.stderr
    assert not all_runs()


def test_the_progress_says_what_is_restored(responder: FakeDriver) -> None:
    typed = responder.runbook("run", str(responder.plan_path), "--yes")
    assert SHA256 in typed.stderr
    assert "preview_digest" not in typed.stderr


def test_a_run_that_was_checked_and_not_bound_is_checked_again(responder: FakeDriver) -> None:
    """Else it would be bound to whatever lies there by then."""
    run = interrupted(responder)
    assert "CheckEverything DONE" in events(run)
    responder.findings["preflight"] = [Finding("SnapshotWhole", "", Severity.BLOCKS, "it was cut off", "take another")]
    typed = responder.runbook("resume", run.id, code=3)
    assert "it was cut off" in typed.stderr
    assert replay_run(run).status == "rolled-back"
