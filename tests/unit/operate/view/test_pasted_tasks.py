"""A sentence beside the commands of a result is never offered as one of them."""

import pytest

from runbook.operate.advice import run_commands
from runbook.operate.replay import replay_run
from runbook.operate.view.report import aftercare, document
from runbook.operate.view.status_page import content
from tests.support.driver.fake import FakeDriver

pytestmark = pytest.mark.slow


def test_a_task_mentions_a_command_without_backticks(tmp_path, monkeypatch):
    responder = FakeDriver(tmp_path, monkeypatch)
    task = {"id": "grow", "why": "also works after `kubeadm reset`", "on": "", "command": "true", "when": ""}
    monkeypatch.setattr(aftercare, "list_follow_up_tasks", lambda *_: [task])
    assert '"kubeadm reset"' in responder.runbook("run", str(responder.plan_path), "--yes").stdout
    assert '"kubeadm reset"' in responder.runbook("status").stdout


def test_pages_do_not_show_a_sentence_as_code(tmp_path, monkeypatch):
    history = replay_run(FakeDriver(tmp_path, monkeypatch).restore())
    steps = run_commands.superseded_advice("runbook adopt", history.run_id)
    monkeypatch.setattr(run_commands, "advice_for_run", lambda *_: steps)
    assert "\n- ask the person who " in document.markdown(history.lines, history)
    commands = [command for _, command, _ in content._next_items(history, None, {"follow_up": []})]
    assert commands == ["", f"runbook finish {history.run_id}", "runbook adopt"]
