"""A predicted time comes from a measurement on this cluster."""

import re
from dataclasses import replace

from runbook.base.text import duration
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.operate.advice.measured_outage import FASTER_NEARBY_HINT
from runbook.operate.view.preview import estimate
from runbook.triage import decision
from tests.unit.triage.sketches import cluster, situation


def seconds(text: str) -> list[int]:
    return [round(float(number)) for number in re.findall(r"([0-9]+(?:\.[0-9]+)?) s\b", text)]


def of_triage(size: int, line: int = 0) -> str:
    s = situation(cluster("wiped wiped wiped", snapshot=SnapshotCandidate("file:///s.db", revision=5, size=size)))
    return decision.decide(replace(s, facts=replace(s.facts, line=line)))[0].outage


def test_no_time_is_predicted_without_a_measurement() -> None:
    assert seconds(of_triage(2_000_000)) == []
    assert seconds(of_triage(2_000_000_000)) == []
    assert "1.9 GiB" in of_triage(2_000_000_000)


def test_triage_counts_one_compressed_upload_for_each_member() -> None:
    slow, fast = (of_triage(2_000_000_000, line) for line in (2_500_000, 250_000_000))
    assert duration(1032) in slow
    assert (FASTER_NEARBY_HINT in slow, FASTER_NEARBY_HINT in fast) == (True, False)


def test_a_copy_that_takes_minutes_begins_with_where_it_is_faster() -> None:
    assert estimate.describe_slow_copy(2_000_000_000, 2e6).startswith(FASTER_NEARBY_HINT)
    assert FASTER_NEARBY_HINT not in estimate.describe_slow_copy(2_000_000_000, 2e8)
