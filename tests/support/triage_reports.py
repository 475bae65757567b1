"""Check triage's report against its schema and the terminal's size."""

import json
import re

from jsonschema import Draft202012Validator

from runbook.base.layout import Screen
from runbook.control_plane.facts.cause import Cure, InspectionStep
from runbook.triage.way import NextTriage
from tests.support.driver.in_process import invoke

SCHEMA = Draft202012Validator(json.loads(invoke("schema", "triage").stdout))
TERMINAL = Screen(80, 24)


def last_screen(made, screen=TERMINAL):
    text = made.text(screen)
    lines = text[text.index("\nVerdict:") + 1 :].splitlines()
    assert TERMINAL.count_rows(lines) <= TERMINAL.visible_rows
    return " ".join(" ".join(lines).split())


def check_report(made):
    """The JSON fits its schema. The text has each cause, remedy, command, loss and warning, and fits its screen."""
    SCHEMA.validate(json.loads(json.dumps(made.document())))
    s, way = made.situation, made.ways[0]
    shown = last_screen(made)
    piped = made.text(Screen(0, 24))
    assert without_layout(piped) == without_layout(made.text(TERMINAL))
    for one in {one.id: one for one in reversed(s.faults)}.values():
        assert f"[{one.id}]" in shown
        assert without_layout(one.evidence, s)[-25:] in without_layout(shown, s)
    assert all(f"[{one.id}]" in piped for one in s.analysis.roots)
    for one in s.faults or s.analysis.roots:
        assert without_layout(one.remedy, s) in without_layout(piped, s) or (way.source and way.id in one.cured_by)
    needed = [step.command for step in way.steps if not isinstance(step, InspectionStep | NextTriage)]
    needed += [text for _, text in made.warnings]
    if way.id not in (Cure.NOTHING, Cure.INVESTIGATE):
        needed += [way.plan, way.source, way.loses]
    assert [text for text in needed if without_layout(text) not in without_layout(piped)] == []
    rows = TERMINAL.count_rows(made.text(TERMINAL).splitlines())
    if len({one.id for one in s.faults}) <= 1:
        assert rows <= 24
    if way.id is Cure.NOTHING and len(s.hosts) <= 3 and len(s.analysis.roots) <= 1 and not s.cluster.deletions:
        assert rows <= 12


def without_layout(text, without_hosts_of=None):
    """Return a text without its layout, and optionally without what changes where hosts are merged."""
    dropped = {"and", *(m.name for m in without_hosts_of.hosts)} if without_hosts_of else ()
    return " ".join(word for word in re.findall(r"[^\s,;:#()]+", text) if word not in dropped)
