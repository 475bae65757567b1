"""What is shown of a plan's own command."""

from datetime import UTC, datetime

import pytest

from runbook.engine.runs.custom_steps import CustomStepRecord
from runbook.engine.runs.run_history import RunHistory
from runbook.engine.runs.step_logs import StepLogs
from runbook.operate.view.progress.custom_commands import describe_custom_command
from runbook.plan.custom_step import CustomStep, list_custom_steps
from runbook.plan.plan import RestorePlan, Snapshot
from runbook.plan.states import StepState
from runbook.plan.step_output import GAP, decode_recent, make_safe


def test_the_view_has_the_time_left_and_the_latest_line(tmp_path):
    steps = (CustomStep("wait", "before-outage", "m1", "x", timeout=90),)
    plan = RestorePlan("prod", (), snapshot=Snapshot("file:///s", tmp_path), steps=steps)
    (listed,) = list_custom_steps(steps)
    record = CustomStepRecord(listed, StepState.ACTING)
    key = "OwnStep-1.do.1.9.0"
    record.apply_line({"event": "begin", "host": "m1", "key": key, "at": "2030-01-01T00:00:00Z"})
    StepLogs(tmp_path, listed).write("m1", key, "first\n10 %\r20 %\n")
    history = RunHistory({}, custom_steps={listed.id: record})
    now = datetime(2030, 1, 1, 0, 1, tzinfo=UTC)
    assert describe_custom_command(history, plan, now, is_rollback=False).endswith("30 s left: 20 %")
    assert describe_custom_command(history, plan, now, is_rollback=True) is None


@pytest.mark.parametrize(
    "output",
    [
        "password=\x1b[31mhunter2hunter2\x1b[0m\nkept",
        f"first\npassw{GAP}d: hunter2\nkept",
        f"kept\nhttps://me:hunter2{GAP}x\nlast",
        f"{GAP}hunter2 kept",
        "kept, and then killed: https://me:hunter2",
        f"{GAP}word: hunter2 kept",
        f"data:\n  a: b{GAP}c\n  db: hunter2\n  tls.crt: hunter2\nkind: kept\n",
        f'{GAP}ta": {{\n        "db": "hunter2",\n    }},\n    "kind": "kept"\n',
        f"{GAP}me: DB\n    value: hunter2\n  image: kept\n",
        f"{GAP}x\n  error: an indented message is kept\n",
        "\x1b[1mpassword\x1b(B\x1b[m: hunter2\nkept",
        "kept, but not the title that this line sets \x1b]0;x\x07",
    ],
)
def test_no_secret_and_no_control_character_is_left(output):
    text = make_safe(output)
    assert "kept" in text
    assert "hunter2" not in text
    assert text.replace("\n", "").isprintable()


@pytest.mark.parametrize("word", ["https://me:hunter2", "https://me:1234", "https://hunter2", "ghp_hunter2hunter2"])
def test_a_word_that_may_become_a_secret_waits_for_its_end(word):
    assert decode_recent(f"cloning {word}".encode()) == "cloning "


@pytest.mark.parametrize("output", ["waiting...", "20 %", "asking https://m1:6443\n"])
def test_other_output_is_shown_at_once(output):
    assert make_safe(decode_recent(output.encode())) == output


@pytest.mark.parametrize(
    "url", ["https://m1:6443", "https://m1:6443/readyz", "https://[fd00::1]:6443", "http://m1:80."]
)
def test_an_address_at_the_end_stays(url):
    assert make_safe(url) == url
