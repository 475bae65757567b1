"""The outage that is predicted is the one that was measured."""

from __future__ import annotations

import re
from dataclasses import replace
from pathlib import Path

from runbook.base.text import duration
from runbook.guidance.measured_outage import DEAD, FASTER, HEALTHY, expected
from runbook.survey.facts.snapshot import Source
from runbook.triage import decision
from runbook.view.preview import estimate
from tests.unit.triage.sketches import cluster, situation

FIGURES = Path(__file__).parents[3] / "docs/dev/figures.md"


def seconds(text: str) -> list[int]:
    return [round(float(number)) for number in re.findall(r"([0-9]+(?:\.[0-9]+)?) s\b", text)]


def of_triage(size: int, line: int = 0) -> str:
    s = situation(cluster("wiped wiped wiped", snapshot=Source("file:///s.db", revision=5, size=size)))
    return decision.decide(replace(s, facts=replace(s.facts, line=line)))[0].outage


def test_the_figures_are_measured_and_no_screen_quotes_them() -> None:
    rows = [row for row in FIGURES.read_text().splitlines() if row.endswith("`realoutage` |")]
    for word, predicted in (("healthy", HEALTHY), ("dead", DEAD)):
        measured = [seconds(row)[0] for row in rows if word in row and seconds(row)]
        assert predicted in measured, "change runbook/guidance/measured_outage.py together with the figures"
    assert seconds(of_triage(2_000_000)) == []
    assert seconds(expected(2_000_000, 1)) == []


def test_the_outage_grows_with_the_size_and_that_of_a_dead_cluster_with_the_line() -> None:
    assert of_triage(2_000_000_000).endswith(expected(2_000_000_000))
    said = expected(2_000_000_000, copying=1000)
    assert said.startswith(duration(HEALTHY + 5))
    assert duration(DEAD + 90 + 1000) in said


def test_triage_counts_one_compressed_upload_for_each_member() -> None:
    slow, fast = (of_triage(2_000_000_000, line) for line in (2_500_000, 250_000_000))
    assert duration(DEAD + 90 + 1032) in slow
    assert (FASTER in slow, FASTER in fast) == (True, False)


def test_a_copy_that_takes_minutes_begins_with_where_it_is_faster() -> None:
    assert estimate.words(None, 2_000_000_000, 2e6).startswith(FASTER)
    assert FASTER not in estimate.words(None, 2_000_000_000, 2e8)
