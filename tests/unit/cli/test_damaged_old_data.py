"""What the screens say about a rollback if the old data is damaged or missing."""

from pathlib import Path

import pytest

from runbook.base.errors import UsageError
from runbook.cli.output import listener_for
from runbook.engine.runs.directory import all_runs
from runbook.operate.advice.run_commands import rollback_command
from runbook.operate.consent.prompt import Consent
from runbook.operate.replay import replay
from runbook.operate.rollback import RollbackOptions, rollback
from runbook.plan.finding import Finding
from runbook.plan.step import Effect
from runbook.restore.checks.preflight.rollback_requirements import FAULT_SCRIPT, NO_DATA
from tests.support.driver.fake import FakeDriver
from tests.support.healthy_cluster import change_answer, findings, fixed_answer

pytestmark = pytest.mark.slow
DAMAGED = "the database is damaged"


def way_back_findings(**faults: str) -> list[Finding]:
    changes = [change_answer(FAULT_SCRIPT, fixed_answer(f"{fault}\n"), on=host) for host, fault in faults.items()]
    return [finding for finding in findings(*changes) if finding.check == "WayBack"]


def flat(text: str) -> str:
    return " ".join(word for word in text.split() if word != "#")


@pytest.mark.parametrize("faults", [{"m2": DAMAGED, "m3": DAMAGED}, {}], ids=["survivor", "intact"])
def test_each_offer_of_a_rollback_names_the_hosts_with_damaged_old_data(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, faults: dict[str, str]
) -> None:
    responder = FakeDriver(tmp_path, monkeypatch)
    responder.findings["preflight"] = way_back_findings(**faults)
    dry_run = responder.runbook("preview", "--check", str(responder.plan_path)).stdout
    result = responder.runbook("run", str(responder.plan_path), "--yes").stdout
    run = all_runs()[0]
    history = replay(run.read_lines())
    exposing_step = history.step_with_effect(Effect.EXPOSES_DATA)
    end = next(number for number, line in enumerate(history.lines) if line.get("step") == exposing_step)
    early_note = rollback_command(replay(history.lines[:end]), run.id).note
    questions = []

    def decline(question: str) -> None:
        questions.append(question)
        raise UsageError("not confirmed", reference="not-confirmed")

    with pytest.raises(UsageError):
        rollback(run, RollbackOptions(discard_writes=True), listener_for("text"), Consent(decline))

    expected = [
        (dry_run, "The old data on m2, m3 is damaged: a rollback puts those damaged files back or, once the API"),
        (early_note, "returns to the old data, which puts the damaged files back on m2, m3"),
        (result, "the old data on m2, m3 is damaged, so the old data of another host is used"),
        (questions[0], "The old data on m2, m3 is damaged, so every member is rebuilt from another host's old data."),
    ]
    for screen, sentence in expected:
        if faults:
            assert sentence in flat(screen)
        else:
            assert "damaged " not in flat(screen)


@pytest.mark.parametrize(("fault_of_m1", "has_files"), [(NO_DATA, False), (DAMAGED, True)])
def test_old_files_are_said_to_stay_only_if_a_host_has_any(fault_of_m1: str, has_files: bool) -> None:
    (warning,) = (found for found in way_back_findings(m1=fault_of_m1, m2=NO_DATA, m3=NO_DATA) if not found.host)
    assert warning.do.startswith("make sure that you are restoring the right source")
    assert ("the old files stay" in warning.do) == has_files
