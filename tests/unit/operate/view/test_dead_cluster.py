"""What the screens and reports say when members, workers or their data are gone."""

import pytest

from runbook.base.errors import Halted
from runbook.base.layout import Screen
from runbook.operate import finish
from runbook.operate.advice import explanation, findings, host_facts, run_commands
from runbook.operate.before_the_run import had_no_data
from runbook.operate.nodes import workers
from runbook.operate.replay import replay
from runbook.operate.view.report import document, html
from runbook.operate.view.status_page import content, server
from runbook.plan.finding import DEAD_WORKER, NO_OLD_DATA, NO_WAY_BACK, Finding, Severity
from runbook.plan.reason import NOT_DONE, Reason
from runbook.plan.states import HostAnswer, ProbeVerdict
from runbook.plan.step import Result
from tests.support import healthy_cluster
from tests.support.golden import golden
from tests.support.journal_lines import HEADER, line, step
from tests.support.journalled_findings import finding_line
from tests.support.repair_journals import history_at
from tests.support.repair_plans import plan
from tests.support.repair_quorum import quorum_findings, serving, status


def replay_replacement_of_m2(state, up=(1, 3), more=()):
    whole = serving(3)
    answers = dict.fromkeys(whole, (Result(1),))
    answers |= {f"m{n}": (*whole[f"m{n}"][:4], status(*up), *whole[f"m{n}"][5:]) for n in up}
    found = [*quorum_findings(plan("replace: m2"), answers), *more]
    first, *rest = history_at(
        "replace: m2", "VerifyRepair" if state == "complete" else "RemoveMember-1", state, "DONE"
    ).lines
    return replay([first, *map(finding_line, found), *rest])


def test_a_repairs_reports_say_what_was_broken():
    history = replay_replacement_of_m2("complete")
    report = html.render_page(document.gather_contents(history.lines, history))
    assert "Repair of etcd" in report
    assert "Repair of etcd" in server.render_page(content.build_content(history, None))[0]
    assert "At most" not in report
    for text in (report, document.markdown(history.lines, history)):
        assert "Before the repair, etcd served on 2 of 3 members, but not on m2" in text


def test_a_repairs_report_keeps_a_loss_that_was_warned_of():
    warning = Finding("NewerData", "m2", Severity.WARNS, "has other writes")
    history = replay_replacement_of_m2("complete", more=[warning])
    assert "At most the writes that only m2 had" in html.render_page(document.gather_contents(history.lines, history))


@pytest.mark.parametrize(
    ("up", "said"),
    [
        pytest.param((1, 3), "should still serve", id="the other two served"),
        pytest.param((1, 2), "may have no quorum", id="the replaced member was part of the quorum"),
        pytest.param((), "may still be down", id="no member served"),
    ],
)
def test_a_halted_repair_says_whether_etcd_serves(up, said):
    history = replay_replacement_of_m2("halted", up)
    assert said in explanation.describe_meaning(history)
    halt = Halted(
        "halted", reference="step-failed", facts="a host\n" * 30, meaning=explanation.describe_meaning(history)
    )
    assert said in " ".join(" ".join(halt.text(Screen(80, 24)).splitlines()[-23:]).split())


def test_a_member_that_has_fallen_silent_is_not_counted_on():
    silent = step(3, "AddLearner-1", "UNKNOWN", {"m1": "unknown: no route"})
    history = replay([*replay_replacement_of_m2("halted").lines, silent])
    assert "may have no quorum" in explanation.describe_meaning(history)


def test_a_lost_connection_is_told_once():
    texts = ("No route to host", "No route to host; the command may still run")
    assert HostAnswer(ProbeVerdict.UNKNOWN, tuple(Reason(NOT_DONE, text) for text in texts)).reason_text == texts[1]


def test_a_damaged_disk_gets_no_tick_in_a_run():
    disk = Finding("WhatIsLost", "", Severity.OK, "m2: database has no bucket", data={"usable": False})
    lines = [line("run", 0, **HEADER), finding_line(disk), step(1, "Preflight", "DONE")]
    assert f"- {disk.saw}" in [one["text"] for one in document.build_timeline(lines, replay(lines))]


@pytest.mark.parametrize(
    ("count", "warnings"),
    [pytest.param(3, 7, id="a few are listed one by one"), pytest.param(32, 3, id="many are grouped")],
)
def test_many_dead_workers_share_a_warning(count, warnings):
    names = [f"w{n}" for n in range(count)]
    found = [Finding("Reachable", w, Severity.WARNS, f"{w}:22: no answer", f"ssh {w}", data=DEAD_WORKER) for w in names]
    found += [workers.manual_restart_finding(healthy_cluster.PLAN, w, f"{w}: no answer") for w in names]
    found.append(Finding("Reachable", "odd", Severity.WARNS, "its host key has changed"))
    groups = findings.group_problems(found)
    assert len(groups) == warnings
    assert {host for group in groups for host in group.hosts} == {*names, "odd"}


def test_no_old_data_is_called_kept():
    bare = [finding_line(Finding("DataDirectory", h, Severity.WARNS, "", data=NO_OLD_DATA)) for h in HEADER["nodes"]]
    swapped = line("step", 9, step="SwapData", to="DONE", trigger="proceed", saw={"m1": "yes"}, **{"from": "ACTING"})
    lines = [line("run", 0, **HEADER), *bare, swapped]
    golden(host_facts.gather_facts(lines, replay(lines))["m1"])


@pytest.mark.parametrize("state", ["complete", "unverified"])
@pytest.mark.parametrize(
    "events",
    [
        pytest.param((), id="before finish"),
        pytest.param(("finishing",), id="during finish"),
        pytest.param(("finishing", "closed"), id="after finish"),
    ],
)
def test_finish_does_not_claim_to_remove_old_data_that_never_was(state, events):
    bare = [finding_line(Finding("DataDirectory", h, Severity.WARNS, "", data=NO_OLD_DATA)) for h in HEADER["nodes"]]
    lines = [line("run", 0, **HEADER), *bare, step(1, "StopApiServers", "DONE"), step(2, "StartApiServers", "DONE")]
    lines.append(line("state", 3, to=state, **{"from": "verifying"}))
    history = replay([*lines, *(line(event, 4) for event in events)])
    notes = [command.note for command in run_commands.advice_for_run(history, "r") if command.verb == "finish"]
    question = finish._format_question(healthy_cluster.PLAN, history, finish.FinishOptions())
    for text in (explanation.describe_meaning(history), question, *notes):
        assert "the old data" not in text


def test_one_host_with_old_data_is_a_way_back():
    bare = [finding_line(Finding("DataDirectory", h, Severity.WARNS, "", data=NO_OLD_DATA)) for h in HEADER["nodes"]]
    assert had_no_data(replay([line("run", 0, **HEADER), *bare]))
    assert not had_no_data(replay([line("run", 0, **HEADER), *bare[1:]]))


@pytest.mark.parametrize("state", ["complete", "unverified", "halted"])
@pytest.mark.parametrize(
    "data",
    [
        pytest.param({"salvaged": True}, id="salvaged data"),
        pytest.param({"no_way_back": True}, id="no way back"),
        pytest.param({}, id="a rollback is possible"),
    ],
)
def test_an_impossible_rollback_is_not_offered(state, data):
    found = finding_line(Finding("WayBack", "", Severity.WARNS, "", data=data))
    moved = line("state", 2, to=state, **{"from": "verifying"})
    started = [step(1, "StartApiServers", to) for to in ("ACTING", "DONE")]
    verbs = {
        one.verb for one in run_commands.advice_for_run(replay([line("run", 0, **HEADER), found, *started, moved]), "r")
    }
    assert ("rollback" in verbs) == (not data)
    assert verbs & {"resume", "finish"}


@pytest.mark.parametrize("check", ["WayBack", "KeptServer"])
@pytest.mark.parametrize(
    ("by", "data"),
    [
        pytest.param("WhatIsLost", {"salvaged": True}, id="salvaged data"),
        pytest.param("WayBack", NO_WAY_BACK, id="no way back"),
        pytest.param("Clocks", {}, id="a rollback is possible"),
    ],
)
def test_nothing_is_advised_for_an_impossible_rollback(check, by, data):
    first = Finding(by, "", Severity.WARNS, "old data", data=data)
    advice = Finding(check, "m1", Severity.WARNS, "no etcd program", "install it")
    assert findings.problems_to_read([first, advice]) == ([first] if data else [first, advice])
    lines = [line("run", 0, **HEADER), finding_line(first), step(1, "Preflight", "DONE")]
    lines += [{**finding_line(advice), "step": "CheckWayBack"}, step(2, "CheckWayBack", "DONE")]
    history = replay(lines)
    for shown in (
        str(document.build_timeline(lines, history)),
        server.render_page(content.build_content(history, None))[0],
    ):
        assert (advice.saw in shown) == (not data)
