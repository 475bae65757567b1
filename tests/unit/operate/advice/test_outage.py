"""The outage clock of a rollback that restores data, and of one that is undone."""

from datetime import datetime, timedelta, tzinfo

import pytest

from runbook.operate.advice import host_facts
from runbook.operate.advice.explanation import describe_meaning
from runbook.operate.advice.outage import describe_outage, format_outage_so_far
from runbook.operate.replay import replay
from runbook.operate.view.report import document as report
from tests.support.fake.hosts import FaultInjector
from tests.support.fake.sessions import Simulation, plan, state_after_step
from tests.support.fake.sweep import no_checks
from tests.support.fake.world import FakeHost
from tests.support.golden import golden
from tests.support.patching import everywhere
from tests.support.replayed_journals import OUTAGE, START, begin, make_journal, state, step
from tests.support.steady import steady_golden


@pytest.fixture
def simulation(monkeypatch: pytest.MonkeyPatch) -> Simulation:
    import runbook.operate.consent.checking

    monkeypatch.setitem(
        vars(runbook.operate.consent.checking), "inspect", vars(runbook.operate.consent.checking)["inspect"]
    )
    no_checks()
    return Simulation(plan())


def cut_off(simulation: Simulation, what: str, step: str, to: str) -> None:
    """Kill the engine as soon as the journal has this step of the newest generation in this state."""

    class Cut(FaultInjector):
        def pass_moment(self, host: FakeHost | None = None) -> bool:
            last = simulation.lines[-1] if simulation.lines else {}
            if last.get("step") == step and (last.get("to") == to or last["event"] == to):
                self.at = self.count
            return super().pass_moment(host)

    assert simulation.session(what, Cut()) == "killed"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("step", "to"),
    [
        ("StopApiServers", "begin"),
        ("StopApiServers", "DONE"),
        ("StopEtcd", "DONE"),
        ("SwapData", "DONE"),
    ],
)
def test_no_outage_is_left_when_a_rollback_is_undone(simulation: Simulation, step: str, to: str) -> None:
    assert simulation.session("forward") == "complete"
    cut_off(simulation, "backward", step, to)
    assert replay(simulation.lines).in_outage
    assert simulation.session("restored") == "complete"
    history = replay(simulation.lines)
    assert not history.in_outage
    assert len(history.outages) == 2  # starting the controllers again is no third one
    steady_golden(describe_outage(history))


def test_an_outage_from_before_a_rollback_goes_on_when_the_rollback_is_undone() -> None:
    returns = {"back_to": "old", "generation": 1, "base": 0, "token": "t", "shared": []}
    lines = make_journal(
        *OUTAGE,
        (20.0, step("StartApiServers", "UNKNOWN")),
        (21.0, state("outage", "halted")),
        (30.0, {**state("halted", "rolling-back"), **returns}),
        (31.0, {**begin("StopApiServers"), "key": "StopApiServers@1.do.1.1.0"}),
        (32.0, step("StopApiServers", "UNDONE")),
        (33.0, {**state("rolling-back", "halted"), "abandoned": 1}),
    )
    history = replay(lines)
    assert history.outages == [(START.replace(second=10), None)]


BACK = {"back_to": "old", "generation": 1, "base": 0, "token": "t", "shared": [], "from": "complete"}
SECOND_OUTAGE = (
    *OUTAGE,  # begins at 10
    (20.0, step("StartApiServers", "DONE")),
    (100.0, {**state("complete", "rolling-back"), **BACK}),
    (101.0, {**begin("StopApiServers"), "key": "StopApiServers@1.do.1.1.0"}),
    (102.0, step("StopApiServers", "DONE")),
    (103.0, step("StopApiServers", "ACTING")),
)


def test_how_long_the_api_is_down_is_counted_from_the_newest_outage(monkeypatch: pytest.MonkeyPatch) -> None:
    history = replay(make_journal(*SECOND_OUTAGE))
    monkeypatch.setattr(type(history), "known_until", START.replace(minute=1, second=44))
    assert history.outage_seconds() == 10 + 3
    assert all(" 3 s, 13 s " in said for said in (describe_meaning(history), describe_outage(history)))
    golden(describe_meaning(history), describe_outage(history))


def test_the_api_is_not_called_down_where_some_hosts_serve() -> None:
    silent = {**step("StartApiServers", "UNKNOWN"), "saw": {"m1": "yes", "m2": "yes", "m3": "unknown: no route"}}
    history = replay(
        make_journal(*OUTAGE, (14, step("StopApiServers", "DONE")), (20.0, silent), (21.0, state("outage", "halted")))
    )
    assert all(" m1, m2 " in said for said in (describe_meaning(history), describe_outage(history)))
    steady_golden(describe_meaning(history), describe_outage(history))


def test_a_host_was_last_seen_when_it_answered_although_the_rollback_is_undone() -> None:
    checked = {**step("VerifyCluster", "DONE"), "saw": {"m1": "yes"}}
    undone = {**step("StopApiServers", "UNDONE"), "saw": {"m1": "yes"}}
    lines = make_journal(
        (20.0, checked),
        (100.0, {**state("complete", "rolling-back"), **BACK}),
        (110.0, undone),
        (111.0, {**state("rolling-back", "complete"), "abandoned": 1}),
    )
    fact = host_facts.gather_facts(lines, replay(lines))["m1"]
    assert fact.description == state_after_step("VerifyCluster")
    assert fact.answered_at == lines[2]["at"]


def test_an_outage_lasts_no_negative_time_where_the_clock_was_set_back(monkeypatch: pytest.MonkeyPatch) -> None:
    """Seen from another process, which has only the time of day: `runbook status` while the run goes on."""

    class SetBack(datetime):
        @classmethod
        def now(cls, tz: tzinfo | None = None) -> datetime:  # type: ignore[override]
            return datetime.fromisoformat(lines[0]["at"]) - timedelta(hours=1)

    lines = make_journal(*OUTAGE)
    everywhere(monkeypatch, "runbook.engine.runs.run_history.datetime", SetBack)
    history = replay(lines)
    assert history.in_outage
    assert history.outage_seconds() >= 0
    assert "-" not in format_outage_so_far(history)
    assert all(each["seconds"] >= 0 for each in report.document(lines, history)["outages"])
