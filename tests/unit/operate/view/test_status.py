"""Status: where a run stands, what is true on each host, and what to type next."""

import json
import re
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from runbook.base.errors import Halted
from runbook.base.layout import UNLIMITED
from runbook.base.text import group_hosts_by_message
from runbook.engine.runs.directory import EngineProcess
from runbook.engine.runs.journal import Line
from runbook.operate.advice import host_facts
from runbook.operate.replay import replay
from runbook.operate.view import run_list, status
from runbook.plan.generation import FIRST_GENERATION, OLD_DATA, Generation
from runbook.plan.host_lock import foreign_lock_reason
from runbook.plan.states import HostAnswer, ProbeVerdict
from runbook.plan.step import Scope
from runbook.restore import steps as kubeadm
from runbook.restore.procedure import PROCEDURE
from tests.support.fake.hosts import FaultInjector
from tests.support.fake.sessions import RUN, Simulation, plan, state_after_step
from tests.support.golden import golden
from tests.support.patching import everywhere
from tests.support.steady import lines_with, steady_golden

pytestmark = pytest.mark.slow

HEADER: dict[str, Any] = {"run": RUN, "plan": "fake", "ticket": "", "nodes": ["m1", "m2", "m3"], "workers": ["w1"]}
KEYS = {"run", "state", "step", "outage_seconds", "hosts", "absent", "next"} | {"plan", "why", "closed", "halted_from"}


@pytest.fixture(autouse=True)
def _no_checks(monkeypatch: pytest.MonkeyPatch) -> None:
    everywhere(monkeypatch, "runbook.operate.consent.checking.inspect", lambda *_a, **_k: [])


def line(event: str, **more: Any) -> Line:
    return {"seq": 1, "at": "2026-04-09T14:00:00.000000Z", "epoch": 1, "event": event, **more}


def step(name: str, to: str, saw: dict[str, str]) -> Line:
    return line("step", step=name, to=to, trigger="proceed", saw=saw, **{"from": "PENDING"})


def listed(lines: list[Line], *, is_running: bool = False) -> str:
    return run_list.format_runs([run_list.build_row(replay(lines), is_running=is_running)], UNLIMITED)


def worded(name: str, *, undoing: bool = False) -> str:
    """What a step that was begun, or whose undo was begun, is said to do."""
    found = PROCEDURE.find_step(name)
    assert found
    return host_facts.fill_in_data_labels(found.undoing_text if undoing else found.doing_text)


def begun() -> Simulation:
    simulation = Simulation(plan(3))
    simulation.lines.append(line("run", **HEADER))
    return simulation


def document(lines: list[Line]) -> dict[str, Any]:
    made = status.document(lines, replay(lines))
    assert json.loads(json.dumps(made)) == made
    assert set(made) >= KEYS
    return made


def shown(lines: list[Line], made: dict[str, Any] | None = None) -> str:
    return status.format_status(made or document(lines), replay(lines))


def test_the_status_of_a_complete_run_advises_finish() -> None:
    simulation = begun()
    simulation.session("forward")
    for number, one in enumerate(simulation.lines):  # the fake's clock stands still
        one["at"] = f"2026-04-09T14:{number // 60:02}:{number % 60:02}.000000Z"
    made = document(simulation.lines)
    assert (made["run"], made["plan"], made["state"], made["step"]) == (RUN, "fake", "complete", "VerifyCluster")
    assert made["outage_seconds"] > 0
    assert not made["outage_running"]
    assert made["absent"] == []
    assert made["hosts"]["m1"] == state_after_step("VerifyCluster")
    assert made["hosts"]["w1"] == host_facts.UNTOUCHED
    assert made["next"][1] == f"runbook finish {RUN}"


def test_a_run_has_a_status_after_any_fault_at_any_moment() -> None:
    for kind in ("engine", "silent", "power"):
        for at in range(0, 900, 61):
            simulation = begun()
            simulation.session("forward", FaultInjector(at, kind))
            text = shown(simulation.lines)
            assert text.startswith(f"{RUN}: ")
            assert "next" in text
            assert all(c.isprintable() or c == "\n" for c in text)


def test_a_halted_run_says_from_where_and_on_which_host() -> None:
    for at in range(150, 2000, 7):
        simulation = begun()
        simulation.session("forward", FaultInjector(at, "silent"))
        if simulation.state == "halted" and replay(simulation.lines).current_step == "StopEtcd":
            break
    made = document(simulation.lines)
    assert made["state"] == "halted"
    assert made["halted_from"] == "outage"
    assert made["outage_running"]
    (silent,) = made["silent"]
    golden(made["hosts"][silent].replace(silent, "<HOST>"))
    text = shown(simulation.lines, made)
    assert "halted during the outage" in text
    assert f"runbook resume {RUN}" in text
    steady_golden(lines_with(text, "outage  "), made["means"].replace(silent, "<HOST>"))


def test_the_status_of_a_rolled_back_run_describes_the_old_data() -> None:
    simulation = begun()
    simulation.session("forward")
    simulation.session("backward")
    made = document(simulation.lines)
    assert made["state"] == "rolled-back"
    _, *words = host_facts.state_after_step("VerifyCluster", PROCEDURE, Generation(1, OLD_DATA))
    assert {made["hosts"][n] for n in ("m1", "m2", "m3")} == {"; ".join(words)}


def test_what_is_true_follows_step_by_step() -> None:
    lines = [line("run", **HEADER), step("SwapData", "ACTING", {"m1": "yes", "m2": "ready", "m3": "ready"})]
    said = document(lines)["hosts"]
    assert said["m1"] == state_after_step("SwapData")
    assert said["m2"] == host_facts.UNTOUCHED
    lines.append(line("begin", step="SwapData", host="m2", key="k"))
    golden(document(lines)["hosts"]["m2"])
    lines.append(line("end", step="SwapData", host="m2", key="k", code=1, said="No space left"))
    golden(document(lines)["hosts"]["m2"])
    lines.append(line("end", step="SwapData", host="m3", key="k", code=None))
    golden(document(lines)["hosts"]["m3"])
    lines.append(step("SwapData", "FAILED", {"m1": "yes", "m2": "no: full", "m3": "yes"}))
    said = document(lines)["hosts"]
    assert host_facts.UNTOUCHED in said["m2"]
    assert said["m2"].startswith(worded("SwapData"))
    assert said["m2"].endswith("; Swap the data: full")
    assert said["m3"] == state_after_step("SwapData")
    lines.append(step("SwapData", "UNDONE", {"m1": "yes", "m2": "yes", "m3": "yes"}))
    assert document(lines)["hosts"]["m1"] == state_after_step("StopEtcd")
    lines.append(line("closed"))
    assert document(lines)["hosts"]["m1"] == host_facts.REMOVED


def test_every_step_describes_the_state_of_a_host_after_it() -> None:
    assert all(step.state_when_done for step in kubeadm.ALL_STEPS)
    for step, earlier in (("RestartKubelets", "StartControllers"), ("VerifyCluster", "RestartKubelets")):
        assert host_facts.state_after_undo(step, PROCEDURE, FIRST_GENERATION) == host_facts.state_after_step(
            earlier, PROCEDURE, FIRST_GENERATION
        )
    assert host_facts.state_after_undo("RestartWorkerKubelets", PROCEDURE, FIRST_GENERATION) == (
        "",
        "RestartWorkerKubelets undone",
        "",
    )
    assert [s.id() for s in kubeadm.STEPS if s.on is Scope.WORKERS] == ["RestartWorkerKubelets"]


def test_the_status_of_an_empty_journal_is_planned() -> None:
    made = document([])
    assert made["state"] == "planned"
    assert made["hosts"] == {}
    assert shown([], made)


def test_control_characters_in_a_journal_do_not_reach_the_terminal() -> None:
    nasty = "\x1b[2Jx\ny\u202e"
    lines = [
        line("run", **{**HEADER, "ticket": nasty}),
        step("SwapData", "FAILED", {"m1": f"no: {nasty}"}),
        {**line("state", to="halted", why=nasty), "from": "outage"},
    ]
    text = shown(lines)
    table = listed(lines)
    assert all(c.isprintable() or c == "\n" for c in text + table)
    assert len(table.splitlines()) == 2


def test_the_table_of_runs_shows_complete_damaged_and_closed_runs() -> None:
    simulation = begun()
    simulation.session("forward")
    complete = run_list.build_row(replay(simulation.lines), is_running=False)
    broken = run_list.build_unreadable_row("other-1", Halted("journal.jsonl:3: damaged", reference="journal-damaged"))
    closed = run_list.build_row(replay([line("run", **HEADER), line("closed")]), is_running=False)
    rows = run_list.format_runs([complete, broken, closed], UNLIMITED).splitlines()
    assert rows[0].split()[:4] == ["RUN", "STATE", "STEP", "OUTAGE"]
    assert rows[1].split()[:5] == [RUN, "complete", "Verify", "the", "cluster"]
    assert "journal.jsonl:3: damaged" in rows[2]
    assert "planned, closed" in rows[3]
    assert "running now" not in "".join(rows)
    assert len({row.index(word) for row, word in zip(rows[:2], ("STATE", "complete"), strict=True)}) == 1
    assert run_list.format_runs([], UNLIMITED).startswith("RUN")


# Last seen, and by whom it is worked on.


def test_the_status_says_when_each_host_last_answered() -> None:
    """A journal tells of the past: of each host it says when it last answered."""
    lines = [
        line("run", **HEADER),
        {**step("StopEtcd", "DONE", dict.fromkeys(("m1", "m2", "m3"), "yes")), "at": "2026-04-09T14:01:00.000000Z"},
        {**line("begin", step="SwapData", host="m1", key="k"), "at": "2026-04-09T14:01:30.000000Z"},
        {**line("end", step="SwapData", host="m1", key="k", code=0), "at": "2026-04-09T14:02:00.000000Z"},
        {**line("end", step="SwapData", host="m2", key="k", code=None), "at": "2026-04-09T14:03:00.000000Z"},
        {**step("SwapData", "UNKNOWN", {"m1": "yes", "m2": "unknown: no answer"}), "at": "2026-04-09T14:04:00.000000Z"},
    ]
    made = document(lines)
    assert made["seen"] == {
        "m1": "2026-04-09T14:04:00.000000Z",
        "m2": "2026-04-09T14:01:00.000000Z",
        "m3": "2026-04-09T14:01:00.000000Z",
        "w1": "",
    }
    assert made["silent"] == ["m2"]
    text = shown(lines)
    assert " 2026-04-09 14:04:00 UTC: " + state_after_step("SwapData") in text
    assert f" 2026-04-09 14:01:00 UTC: {state_after_step('StopEtcd')}; Swap the data: no answer" in text
    assert re.search(f"^on w1 +{host_facts.UNTOUCHED}$", text, re.MULTILINE)


def test_the_reason_for_a_halt_is_not_repeated_for_each_host() -> None:
    saw = dict.fromkeys(("m1", "m2", "m3"), "no: Secret default/knwon is not there")
    why = "Start the controllers: m1, m2, m3: Secret default/knwon is not there"
    lines = [
        line("run", **HEADER),
        step("StartControllers", "BLOCKED", saw),
        {**line("state", to="halted", why=why), "from": "outage"},
    ]
    assert shown(lines).count("is not there") == 1
    assert all("is not there" in said for host, said in document(lines)["hosts"].items() if host != "w1")


def test_who_is_at_work_on_it() -> None:
    simulation = begun()
    simulation.session("forward")
    history = replay(simulation.lines)
    idle = document(simulation.lines)
    assert idle["engine"] is None
    work = EngineProcess(4711, "eve@laptop", "2026-04-09T14:02:00.000000Z")
    busy = status.document(simulation.lines, history, engine=work)
    assert busy["engine"] == {"pid": 4711, "holder": "eve@laptop", "since": "2026-04-09T14:02:00.000000Z", "silent": {}}
    assert busy["next"] == [f"runbook status {RUN}"], "every other command would be refused"
    text = shown(simulation.lines, busy)
    assert re.search(r" 4711 .* eve@laptop .* 2026-04-09 14:02:00 UTC", text.splitlines()[1])
    assert "running now" in listed(simulation.lines, is_running=True)
    nameless = status.document(simulation.lines, history, engine=EngineProcess())
    steady_golden(*(shown(simulation.lines, made).splitlines()[1] for made in (idle, busy, nameless)))


@pytest.mark.parametrize("killed_in", range(1, len(PROCEDURE.steps)))
def test_five_equal_hosts_fit_a_small_screen(monkeypatch: pytest.MonkeyPatch, killed_in: int) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setenv("LINES", "24")
    hosts = [f"m{number}" for number in range(1, 6)]
    header = {**HEADER, "nodes": hosts, "workers": [], "snapshot": "file:///srv/backups/etcd-20260409-140000.db"}
    lines = [line("run", **header), line("state", to="outage", why="", **{"from": "preparing"})]
    for done in PROCEDURE.steps[:killed_in]:
        lines.append(step(done.id(), "ACTING", dict.fromkeys(hosts, "ready")))
        lines.append(step(done.id(), "DONE", dict.fromkeys(hosts, "yes")))
    current = PROCEDURE.steps[killed_in].id()
    lines.append(step(current, "ACTING", dict.fromkeys(hosts, "ready")))
    for second, host in enumerate(hosts):
        lines.append(line("begin", step=current, host=host, key="k", at=f"2026-04-09T14:00:0{second}.000000Z"))
    text = shown(lines)
    assert len(text.splitlines()) < 24, text
    assert "m1, m2, m3, m4, m5: " in text
    assert text.splitlines()[1].startswith("No runbook process")
    assert "no process" in listed(lines)


def test_a_host_that_does_not_answer_the_command_is_shown() -> None:
    simulation = begun()
    simulation.session("forward")
    since = (datetime.now(UTC) - timedelta(seconds=22)).isoformat()
    engine = EngineProcess(4711, "eve@laptop", since, {"m3": since})
    text = shown(simulation.lines, status.document(simulation.lines, replay(simulation.lines), engine=engine))
    assert re.search(r"^waiting +m3 .*\(2\d s\)", text, re.MULTILINE)
    steady_golden(lines_with(text, "waiting  "))
    assert "\nwaiting " not in shown(simulation.lines, document(simulation.lines))


def test_other_runs_are_mentioned() -> None:
    simulation = begun()
    made = status.document(
        simulation.lines,
        replay(simulation.lines),
        others=[{"run": "b-1", "state": "halted", "display_state": "halted"}],
    )
    assert made["others"] == [{"run": "b-1", "state": "halted", "display_state": "halted"}]
    assert "b-1 (halted): runbook status b-1" in shown(simulation.lines, made)


def test_that_all_runs_are_closed_is_said() -> None:
    lines = [line("run", **HEADER), line("closed")]
    for count in (1, 3):
        made = status.document(lines, replay(lines), all_closed=count)
        assert made["all_closed"] == count
        steady_golden(lines_with(shown(lines, made), "note  "))
    assert "\nnote " not in shown(lines), "of a run that was named nothing is said of the others"


def test_a_lock_is_shown_in_words() -> None:
    answer = HostAnswer(ProbeVerdict.NO, (foreign_lock_reason('{"run": "b-1", "holder": "e@l", "since": "s"}'),))
    lines = [line("run", **HEADER), step("LockHosts", "FAILED", {"m1": str(answer)})]
    golden(document(lines)["hosts"]["m1"])


def test_what_was_begun_and_not_proven_is_told_with_what_is_known() -> None:
    """A step that failed has changed its hosts: they are not as the step before left them."""
    everywhere = dict.fromkeys(("m1", "m2", "m3"), "yes")
    lines = [
        line("run", **HEADER),
        step("SwapData", "DONE", everywhere),
        step("StartEtcd", "ACTING", {}),
        line("begin", step="StartEtcd", host="m1", key="k"),
        line("end", step="StartEtcd", host="m1", key="k", code=0),
        step("StartEtcd", "FAILED", {"m1": "no: no quorum", "m2": "no: no quorum"}),
    ]
    facts_ = document(lines)["hosts"]
    swapped = state_after_step("SwapData")
    assert swapped in facts_["m1"]
    assert facts_["m1"].startswith(worded("StartEtcd"))
    golden(facts_["m1"])
    assert facts_["m2"] == f"{swapped}; Start etcd: no quorum"
    lines += [step("StartEtcd", "UNDOING", {}), line("begin", step="StartEtcd", host="m1", key="u")]
    assert worded("StartEtcd", undoing=True) in document(lines)["hosts"]["m1"]
    lines.append(step("StartEtcd", "UNDONE", everywhere))
    assert document(lines)["hosts"]["m1"] == swapped


# The words that facts are put together with.


def test_hosts_with_the_same_message_share_one_sentence() -> None:
    said = [
        ("m1", "no answer; look"),
        ("m2", "no answer; look"),
        ("", "odd"),
        ("m3", "full: 1 GB"),
    ]
    assert group_hosts_by_message(said) == ["m1, m2: no answer; look", "odd", "m3: full: 1 GB"]


def test_of_a_run_that_another_machine_took_over_the_clock_stands_still() -> None:
    simulation = begun()
    simulation.session("forward", FaultInjector(500))
    assert replay(simulation.lines).in_outage
    for one in simulation.lines:
        one["at"] = "2026-04-09T14:00:00.000000Z"
    simulation.lines.append(
        {**simulation.lines[-1], "event": "superseded", "adopt": "runbook adopt", "at": "2026-04-09T14:00:09Z"}
    )
    made = document(simulation.lines)
    assert (made["outage_seconds"], made["superseded"]) == (9.0, True)
    golden(lines_with(shown(simulation.lines, made), "outage  "))
    simulation.lines.append({**simulation.lines[-1], "event": "adopted"})
    assert document(simulation.lines)["outage_seconds"] > 1_000_000
