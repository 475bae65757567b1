"""``preview --without``: exactly what ``run --without`` does, on the hosts that take part, and a digest of that."""

import json
from pathlib import Path
from typing import Any

import pytest

from runbook.plan.finding import Finding, Severity
from tests.support.driver.fake import FakeDriver
from tests.support.errors import next_steps
from tests.support.golden import golden
from tests.support.patching import everywhere
from tests.support.steady import lines_with

pytestmark = pytest.mark.slow


@pytest.fixture
def responder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeDriver:
    return FakeDriver(tmp_path, monkeypatch)


def digest(responder: FakeDriver, *words: str) -> str:
    return (
        responder.runbook("preview", str(responder.plan_path), *words).stdout.splitlines()[-1].removeprefix("digest: ")
    )


def document(responder: FakeDriver, *words: str) -> dict[str, Any]:
    found: dict[str, Any] = json.loads(
        responder.runbook("preview", str(responder.plan_path), *words, "--output", "json").stdout
    )
    return found


def commands(shown: dict[str, Any], run: str, holder: str) -> set[tuple[str, str, str]]:
    """Every command that changes a host, by step and host, as the run's journal would have it."""
    found = [(s["id"], host, argv) for s in shown["steps"] for host, p in s["hosts"].items() for argv in p["commands"]]
    found += [("LockHosts", host, argv) for host, undo in shown["unlock"].items() for argv in undo["commands"]]
    return {(s, h, " ".join(argv).replace("$RUN", run).replace("$HOLDER", holder)) for s, h, argv in found}


@pytest.mark.parametrize("gone", ["m1", "m3"])
def test_the_preview_shows_exactly_what_a_run_without_the_node_does(responder: FakeDriver, gone: str) -> None:
    shown = document(responder, "--without", gone)
    responder.silent = {gone}
    run = responder.restore("--without", gone)
    begun = [line for line in run.read_lines() if line["event"] == "begin" and not line["action"].startswith("upload ")]
    words = {(line["step"], line["host"], line["action"]) for line in begun}
    assert words
    assert words <= commands(shown, run.id, run.read_lines()[0]["holder"])
    assert shown["absent"] == [gone]
    every = [*(s["hosts"] for s in shown["steps"]), shown["unlock"], shown["before_rollback"], shown["finish"]]
    assert not any(gone in hosts for hosts in every)
    assert all(todo["on"] != gone for todo in shown["follow_up"])
    assert run.read_lines()[0]["preview_digest"] == shown["digest"]


def test_people_are_told_who_gets_nothing(responder: FakeDriver) -> None:
    text = responder.runbook("preview", str(responder.plan_path), "--without", "m3", "--scripts").stdout
    golden(text.splitlines()[0], lines_with(text, " m3: "))
    assert "· on m1, m2]" in text
    assert "m1, m2, m3]" not in text
    assert document(responder)["absent"] == []


def test_the_digest_approves_only_the_run_without_that_node(responder: FakeDriver) -> None:
    whole, less, other = digest(responder), digest(responder, "--without", "m3"), digest(responder, "--without", "m2")
    assert len({whole, less, other}) == 3
    responder.silent = {"m3"}
    for wrong in (whole, other):
        typed = responder.runbook("run", str(responder.plan_path), "--approve", wrong, "--without", "m3", code=2)
        assert "digest-differs" in typed.stderr
        assert less in typed.stderr
        assert typed.next[0].startswith(f"runbook preview {responder.quoted} --without m3   # ")
    responder.runbook("run", str(responder.plan_path), "--approve", less, code=2)
    responder.runbook("run", str(responder.plan_path), "--approve", less, "--without", "m3")


def test_the_order_and_repetition_of_without_options_do_not_change_the_digest(responder: FakeDriver) -> None:
    four = ["m4", "m5"]
    lines = responder.plan_path.read_text().splitlines()
    more = [lines[8].replace("m3", n).replace("10.0.1.12", f"10.0.1.{i}") for i, n in enumerate(four, 13)]
    responder.plan_path.write_text("\n".join([*lines[:9], *more, *lines[9:]]))
    one, two = ("--without", "m2"), ("--without", "m4")
    assert digest(responder, *one, *two) == digest(responder, *two, *one, *two)


def test_what_no_run_may_leave_out_is_refused_here_too(responder: FakeDriver) -> None:
    for words in (("m9",), ("m1", "m2")):
        options = [word for name in words for word in ("--without", name)]
        golden(responder.runbook("preview", str(responder.plan_path), *options, code=2).stderr.splitlines()[0])


def test_the_checks_ask_only_those_that_take_part(responder: FakeDriver) -> None:
    asked: list[str] = []

    def inspect(
        group: str, plan: object, bound: object, hosts: object, there: list[Any], clock: object, **_: object
    ) -> list[Finding]:
        asked.extend(t.name for t in there)
        return [Finding("Swap", h, Severity.OK, "off", "") for h in asked]

    everywhere(responder.patch, "runbook.restore.checks.runner.inspect", inspect)
    lines = responder.runbook("preview", str(responder.plan_path), "--check", "--without", "m3").stdout.splitlines()
    assert asked == ["m1", "m2"]
    assert next_steps("\n".join(lines)) == [f"runbook run {responder.quoted} --without m3"]


def test_the_advised_commands_after_a_refusal_keep_the_without_option(responder: FakeDriver) -> None:
    responder.findings["preflight"].append(Finding("Swap", "m1", Severity.BLOCKS, "swap is on", "swapoff -a"))
    again = f"runbook preview --check {responder.quoted} --without m3"
    typed = responder.runbook("preview", str(responder.plan_path), "--check", "--without", "m3", code=3)
    assert [line.partition("   # ")[0] for line in typed.next] == [again]
    typed = responder.runbook("run", str(responder.plan_path), "--yes", "--without", "m3", code=3)
    assert typed.next == [again, f"runbook run {responder.quoted} --without m3"]


def test_the_suggested_commands_to_confirm_keep_the_without_option(responder: FakeDriver) -> None:
    typed = responder.runbook("run", str(responder.plan_path), "--without", "m3", code=2)
    again = f"runbook run {responder.quoted} --without m3"
    assert typed.next[0] == f"{again} --yes"
    assert typed.next[1].startswith(f"{again} --approve DIGEST   # ")


@pytest.mark.parametrize("command", ["preview", "run"])
def test_the_node_that_holds_the_snapshot_cannot_be_left_out(responder: FakeDriver, command: str) -> None:
    plan = responder.plan_path.read_text()
    responder.plan_path.write_text(plan.replace("file:///s.db", "host://m2/opt/etcd.db"))
    words = ["--yes"] if command == "run" else []
    done = responder.runbook(command, str(responder.plan_path), *words, "--without", "m2", code=2)
    assert "node-holds-snapshot" in done.stderr
    assert not list((responder.home / "state").glob("runs/*"))
