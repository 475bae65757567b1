"""The question before a restore, as a terminal of 80 by 24 shows it."""

import re
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.base.layout import Screen
from runbook.plan.finding import NO_ACTION, NO_WAY_BACK, Finding, Rank, Severity
from runbook.plan.plan import Plan, Recovery
from runbook.restore.checks.preflight.data_loss import TRIAGE_FIRST
from tests.support.golden import golden
from tests.support.healthy_cluster import PLAN, RUN_INPUTS, Change, findings
from tests.support.question_cases import CASES
from tests.support.questions import render_question

SCREEN = Screen(80, 24)


def question(change: Change, shown: Plan = PLAN, screen: Screen = SCREEN) -> list[str]:
    source = replace(shown.snapshot, source=shown.snapshot.source if shown.snapshot.recovery else "file:///srv/etcd.db")
    plan = replace(shown, snapshot=replace(source, path=Path("/srv/etcd.db")), file=Path("plan.yaml"))
    found = [f for f in findings(change) if f.check != "RestoreNeeded"]
    text = render_question(plan, RUN_INPUTS, found, screen=screen)
    return re.sub(r"\d+ d( \d+ h)?( \d+ min)?\b|\d+ h( \d+ min)?", "AGE", text).splitlines()


@pytest.mark.slow
@pytest.mark.parametrize("case", CASES)
def test_the_decision_fits_the_last_screen(case: str) -> None:
    lines = question(CASES[case])
    decision = lines[lines.index("") + 1 :]
    assert max(map(len, lines)) <= SCREEN.columns
    assert len(decision) + 2 <= SCREEN.lines, "with the prompt"
    assert PLAN.name in "".join(decision[-11:])
    golden("\n".join(decision))


@pytest.mark.parametrize("length", [1, 12], ids=["short", "long"])
def test_the_last_twelve_lines_have_the_decision_and_no_warning_is_dropped(length: int) -> None:
    newer = Finding(
        "SnapshotChoice",
        "",
        Severity.WARNS,
        "the log in the store goes on; " * length + "end",
        "use ?latest",
        data={"id": "newer-log"},
        rank=Rank.NEWER_DATA,
    )
    others = [Finding("Clocks", "m2", Severity.WARNS, f"clock {number} is late") for number in range(20)]
    gone = Finding("WayBack", "", Severity.WARNS, "no old data", data=NO_WAY_BACK, rank=Rank.ROLLBACK)
    moot = [
        Finding("WayBack", "m1", Severity.WARNS, "no etcd program"),
        Finding("KubeletObeys", "", Severity.WARNS, "no API server", data=NO_ACTION),
    ]
    plan = replace(PLAN, snapshot=replace(PLAN.snapshot, source="file:///srv/etcd.db", path=Path("/srv/etcd.db")))
    text = render_question(plan, RUN_INPUTS, [newer, *findings(CASES["dead"]), *others, gone, *moot], screen=SCREEN)
    last = "\n".join(text.splitlines()[-11:])  # an empty line follows
    wanted = (
        PLAN.name,
        *(node.host for node in PLAN.nodes),
        "/srv/etcd.db",
        " UTC",
        "You lose",
        "Newer data",
        "IMPOSSIBLE",
    )
    assert [part for part in wanted if part not in last] == []
    whole = " ".join(text.split())
    assert all(whole.count(found.saw) == 1 for found in (newer, gone, *others))
    assert TRIAGE_FIRST in whole
    assert whole.index(newer.saw) > whole.index(others[-1].saw)
    assert not any(found.saw in whole for found in moot)
    golden(re.sub(r"(?m)^(Age +).*\(", r"\1AGE (", last))


def test_the_table_adds_up_to_the_verdict() -> None:
    lines = question(CASES["accident"])
    rows = [int(found[1]) for line in lines if (found := re.match(r".{18} *(\d+) [a-z]+ .*  [a-z]", line))]
    assert sum(rows) == 390 + 12
    assert re.findall(r"\d+", " ".join(lines).partition("You lose")[2].partition("Rollback")[0]) == ["390", "12"]


def test_the_prompt_leaves_out_heartbeats_and_rows_that_say_nothing_but_keeps_what_is_unknown() -> None:
    counted = "\n".join(question(CASES["accident"]))
    assert not re.search("1 node|API outage|Newer data", counted)
    assert any(line.startswith("Newer data  unknown") for line in question(CASES["dead"]))


def test_a_long_url_gives_up_its_indent_instead_of_being_broken_by_the_terminal() -> None:
    url = "file:///" + "x" * 70
    assert SCREEN.labelled("Newer data", f"in {url} too", 12) == ["Newer data  in", f"  {url}", f"{'':12}too"]


def test_a_narrow_terminal_never_breaks_the_command() -> None:
    recovered = replace(PLAN.snapshot, source="member://freshest?until=51", recovery=Recovery("freshest", until="51"))
    lines = question(CASES["accident"], replace(PLAN, snapshot=recovered), Screen(40, 24))
    assert "  runbook snapshot diff 'member://freshest?until=51' plan.yaml --plan plan.yaml" in lines
