"""Whole runs with webhooks, on the fake hosts: the right events once, and a run that no webhook can hurt."""

import json
import os
import signal
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from runbook.base import process
from runbook.base.errors import Halted
from runbook.base.waits import WAITS
from runbook.cli.confirm import build_confirmer
from runbook.engine.runs.directory import Run, all_runs
from runbook.engine.runs.journal import Journal
from runbook.operate.replay import replay
from runbook.operate.view.notify import notifier
from runbook.operate.view.notify.webhook_events import EventDetector
from runbook.plan.finding import Finding, Severity
from tests.support.driver.fake import FakeDriver
from tests.support.fake.hosts import EngineKilled, FaultInjector
from tests.support.fake.world import FakeHost
from tests.support.patience import scale_seconds
from tests.support.waiting_cluster import WaitingCluster
from tests.support.waits import set_waits
from tests.support.webhook_server import SECRET, WebhookServer, accepting, refusing, serving, silent

pytestmark = pytest.mark.slow
ENTRY = "  notify: [{urlFrom: {env: HOOK}}]\n"


@pytest.fixture
def responder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeDriver:
    set_waits(monkeypatch, post_pause=0.0)
    responder = FakeDriver(tmp_path, monkeypatch)
    responder.plan_path.write_text(responder.plan_path.read_text() + ENTRY)
    return responder


@pytest.fixture
def hook(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[WebhookServer]:
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.crt"))
    with serving(accepting, tmp_path / "ca.crt") as served:
        monkeypatch.setenv("HOOK", served.url)
        yield served


def undelivered(run: Run) -> list[dict[str, Any]]:
    """The journal's lines about failed posts, without what every line has."""
    keys = ("webhook", "about", "reason", "status", "tries")
    return [{key: line[key] for key in keys} for line in run.read_lines() if line["event"] == "undelivered"]


def no_trace(responder: FakeDriver, *texts: str) -> None:
    """Neither the run's files nor the hosts have a webhook's URL."""
    files = [path for path in responder.home.rglob("*") if path.is_file() and path.suffix not in (".crt", ".server")]
    assert any(path.name == "journal.jsonl" for path in files)
    hosts = json.dumps([host.tree() for host in responder.world.hosts.values()], default=str).encode()
    for content in (*(path.read_bytes() for path in files), hosts, *(text.encode() for text in texts)):
        assert SECRET.encode() not in content
        assert b"very-secret" not in content


def test_a_restore_and_its_rollback_each_post_the_outage_and_the_result(
    responder: FakeDriver, hook: WebhookServer
) -> None:
    run = responder.restore()
    assert hook.events == ["outage", "complete"]
    responder.runbook("rollback", run.id, "--discard-writes")
    assert hook.events == ["outage", "complete", "outage", "rolled-back"]
    assert {(post["run"], post["plan"]) for post in hook.posts} == {(run.id, "fake")}
    assert undelivered(run) == []
    no_trace(responder)


def test_a_run_that_is_killed_and_resumed_tells_of_its_outage_once(responder: FakeDriver, hook: WebhookServer) -> None:
    class InTheOutage(FaultInjector):
        def pass_moment(self, host: FakeHost | None = None) -> bool:
            if host and all_runs() and replay(all_runs()[0].read_lines()).in_outage:
                raise EngineKilled
            return super().pass_moment(host)

    responder.injector = InTheOutage()
    with pytest.raises(EngineKilled):
        responder.restore()
    assert hook.events == ["outage"]
    responder.injector = FaultInjector()
    responder.runbook("resume")
    assert hook.events == ["outage", "complete"]


@pytest.mark.parametrize("answers", [0, 1])
def test_a_question_for_a_closed_terminal_is_a_halt(responder: FakeDriver, hook: WebhookServer, answers: int) -> None:
    cluster = WaitingCluster(responder)
    cluster.interrupt("StopApiServers", "run", str(responder.plan_path), "--yes")
    cluster.write()
    cluster.give_a_terminal()
    hook.posts.clear()
    typed = iter(["yes"] * answers)

    def answer() -> str | None:
        cluster.write()
        return next(typed, None)

    responder.patch.setattr("runbook.operate.consent.prompt.WAIT_SECONDS", 0)  # each answer follows a wait
    responder.patch.setattr("runbook.cli.resume.build_confirmer", build_confirmer)
    responder.patch.setattr("runbook.cli.confirm.sys", Mock())
    responder.patch.setattr(process, "read_answer", answer)
    responder.runbook("resume", code=4)
    assert hook.events == ["halted"]
    assert all("kube-apiserver" in host.containers for host in responder.world.hosts.values())


def test_a_halted_run_in_the_format_for_slack(responder: FakeDriver, hook: WebhookServer) -> None:
    responder.restore()
    hook.posts.clear()
    text = responder.plan_path.read_text().replace(
        ENTRY, "  notify: [{urlFrom: {env: HOOK}, as: slack, on: [halted]}]\n"
    )
    responder.plan_path.write_text(text)
    run = responder.restore(code=4)  # its revision bump is too small now
    [post] = hook.posts
    assert list(post) == ["text"]
    assert run.id in post["text"]


def test_headers_and_routing_key_reach_only_the_pager(
    responder: FakeDriver, hook: WebhookServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HEADERS", "X-Key: very-secret-1")
    monkeypatch.setenv("KEY", "very-secret-2")
    more = ", as: pagerduty, headersFrom: {env: HEADERS}, routingKeyFrom: {env: KEY}}]"
    responder.plan_path.write_text(responder.plan_path.read_text().replace(ENTRY, ENTRY.replace("}]", more)))
    responder.restore()
    assert [(post["event_action"], post["routing_key"]) for post in hook.posts] == [
        (action, "very-secret-2") for action in ("trigger", "resolve")
    ]
    assert [headers["x-key"] for headers in hook.headers] == ["very-secret-1"] * 2
    no_trace(responder)


def test_a_run_that_a_check_refuses_tells_nobody(responder: FakeDriver, hook: WebhookServer) -> None:
    responder.findings["preflight"] = [Finding("DiskSpace", "m1", Severity.BLOCKS, "full", "make room")]
    responder.restore(code=3)
    assert hook.posts == []


def test_an_unverified_run_that_is_verified_later(responder: FakeDriver, hook: WebhookServer) -> None:
    responder.findings["verify"] = [Finding("NodesReady", "m1", Severity.BLOCKS, "m1 is not ready", "wait")]
    responder.restore(code=7)
    responder.runbook("resume", code=7)
    responder.findings["verify"] = []
    responder.runbook("resume")
    assert hook.events == ["outage", "unverified", "complete"]


def test_a_refused_post_is_a_line_in_the_journal(
    responder: FakeDriver, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.crt"))
    with serving(refusing(403), tmp_path / "ca.crt") as refuser:
        monkeypatch.setenv("HOOK", refuser.url)
        typed = responder.runbook("run", str(responder.plan_path), "--yes", "--output", "json")
        assert refuser.events == ["outage", "complete"]
    [run] = all_runs()
    why = {"webhook": "spec.notify[0]", "reason": "webhook-refused", "status": 403, "tries": 1}
    assert undelivered(run) == [{**why, "about": "outage"}, {**why, "about": "complete"}]
    assert [json.loads(line)["event"] for line in typed.stdout.splitlines()[1:]].count("undelivered") == 2
    report = responder.runbook("report", run.id, "--output", "json").stdout
    assert len([entry for entry in json.loads(report)["timeline"] if "spec.notify[0]" in entry["text"]]) == 2
    no_trace(responder, typed.stdout, typed.stderr, report)
    assert f":{refuser.server_port}" not in run.journal_path.read_text()


def test_a_silent_webhook_delays_only_the_end_and_not_the_other_webhook(
    responder: FakeDriver, hook: WebhookServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    set_waits(monkeypatch, last_posts=scale_seconds(2))
    responder.plan_path.write_text(
        responder.plan_path.read_text().replace("[{urlFrom", "[{urlFrom: {env: DEAF}}, {urlFrom")
    )
    with silent() as url:
        monkeypatch.setenv("DEAF", url)
        run = responder.restore()
    assert hook.events == ["outage", "complete"]
    text = undelivered(run)
    assert [(line["webhook"], line["about"], line["reason"]) for line in text] == [
        ("spec.notify[0]", "outage", "webhook-silent"),
        ("spec.notify[0]", "complete", "webhook-silent"),
    ]
    state = next(line for line in run.read_lines() if line.get("to") == "complete")
    first = next(line for line in run.read_lines() if line["event"] == "undelivered")
    assert state["seq"] < first["seq"], "written only once the run has ended"


def test_the_wait_at_the_end_is_bounded(monkeypatch: pytest.MonkeyPatch, responder: FakeDriver) -> None:
    set_waits(monkeypatch, last_posts=0.5, post=3600.0)  # the post would outlast the test
    with silent() as url:
        monkeypatch.setenv("HOOK", url)
        waited = []
        close = notifier.Notifier.close

        def timed(self: notifier.Notifier, journal: Journal) -> None:
            began = time.monotonic()
            close(self, journal)
            waited.append(time.monotonic() - began)

        monkeypatch.setattr(notifier.Notifier, "close", timed)
        responder.restore()
    assert waited[0] > 0.45


@pytest.mark.parametrize("broken", ["start", "post", "events"])
def test_whatever_breaks_in_the_background_the_run_completes(
    responder: FakeDriver, hook: WebhookServer, monkeypatch: pytest.MonkeyPatch, broken: str
) -> None:
    def fail(*_: object, **__: object) -> None:
        raise RuntimeError(f"no more threads for {SECRET}")

    set_waits(monkeypatch, last_posts=0.3)
    if broken == "start":
        start = threading.Thread.start
        monkeypatch.setattr(
            threading.Thread, "start", lambda self: fail() if self.name.startswith("spec.notify") else start(self)
        )
    elif broken == "post":
        monkeypatch.setattr(notifier, "post", fail)
    else:
        monkeypatch.setattr(EventDetector, "take", fail)
    run = responder.restore()
    assert hook.posts == []
    assert len(undelivered(run)) == (0 if broken == "events" else 2)
    no_trace(responder)


def test_a_full_disk_at_the_end_does_not_fail_a_complete_run(
    responder: FakeDriver, monkeypatch: pytest.MonkeyPatch
) -> None:
    append = Journal.append

    def full(self: Journal, event: str, *args: Any, **more: Any) -> Any:
        if event == "undelivered":
            raise Halted("the disk is full", reference="journal-unwritable")
        return append(self, event, *args, **more)

    monkeypatch.delenv("HOOK", raising=False)
    monkeypatch.setattr(Journal, "append", full)
    assert undelivered(responder.restore()) == []


def test_other_webhooks_for_the_rest_of_a_run(
    responder: FakeDriver, hook: WebhookServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Not even the first webhook's variable is there on the machine that goes on."""
    responder.findings["verify"] = [Finding("NodesReady", "m1", Severity.BLOCKS, "m1 is not ready", "wait")]
    run = responder.restore(code=7)
    assert hook.events == ["outage", "unverified"]
    monkeypatch.setenv("OTHER", hook.url)
    monkeypatch.delenv("HOOK")
    other = responder.home / "other.yaml"
    other.write_text(responder.plan_path.read_text().replace("HOOK", "OTHER"))
    responder.findings["verify"] = []
    responder.runbook("resume", run.id, "--plan", str(other))
    assert hook.events == ["outage", "unverified", "complete"]


def test_the_times_are_those_of_the_documents() -> None:
    assert (WAITS.post, notifier.MAX_TRIES, WAITS.last_posts) == (5.0, 3, 5.0)


def test_ctrl_c_ends_the_wait_and_nothing_else(responder: FakeDriver, monkeypatch: pytest.MonkeyPatch) -> None:
    """The message with the next commands comes all the same, also after an earlier Ctrl-C."""

    class Interrupting(list[float]):
        def __call__(self, seconds: float) -> None:
            if threading.current_thread() is not threading.main_thread():
                return  # a mailbox between two tries
            self.append(seconds)
            os.kill(os.getpid(), signal.SIGINT)

    pauses = Interrupting()
    set_waits(monkeypatch, post=3600.0)
    with silent() as url:
        monkeypatch.setenv("HOOK", url)
        monkeypatch.setattr(notifier, "time", SimpleNamespace(monotonic=time.monotonic, sleep=pauses))
        typed = responder.runbook("run", str(responder.plan_path), "--yes")
    assert pauses == [0.01]
    assert "runbook finish" in typed.stdout
