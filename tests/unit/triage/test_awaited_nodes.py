"""Triage of a node that is back, while a restore that went on without it is still open."""

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from runbook.control_plane.facts.cause import Cure
from runbook.engine.runs.directory import Run
from runbook.operate.replay import replay
from runbook.operate.selection.run_selection import LocalRun
from runbook.triage import awaited_nodes
from tests.support.fake.sessions import RUN, Simulation, plan
from tests.support.live_triage import live  # noqa: F401
from tests.support.patching import everywhere
from tests.unit.triage import sketches

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("case", ["back", "still away", "closed", "other cluster"])
def test_resume_comes_first_only_if_an_open_run_waits_for_a_node_that_is_back(live, monkeypatch, case):  # noqa: F811
    with monkeypatch.context() as unchecked:
        everywhere(unchecked, "runbook.operate.consent.checking.inspect", lambda *_args, **_kwargs: [])
        simulation = Simulation(plan())
        assert simulation.session("forward", silent=["m3"], without=["m3"]) == "complete"
    if case == "closed":
        simulation.lines.append({**simulation.lines[-1], "event": "closed"})
    cluster = sketches.cluster("up up unstarted")
    if case != "still away":
        cluster = sketches.changed(replace(cluster, silent_hosts=()), at=2, absent=False)
    nodes = [member.node for member in cluster.members]
    if case == "other cluster":
        nodes = [replace(node, host=f"other-{node.host}") for node in nodes]
    local_run = LocalRun(Run(Path(RUN)), replace(replay(simulation.lines), run_id=RUN))
    monkeypatch.setattr(awaited_nodes, "list_runs_if_any", lambda: [local_run])
    monkeypatch.setattr(awaited_nodes, "try_load_plan", lambda *_: SimpleNamespace(members=nodes))

    report = live(sketches.facts_of(cluster))

    if case == "back":
        assert [way.id for way in report.ways[:2]] == [Cure.INVESTIGATE, Cure.REPLACE]
        assert report.ways[0].steps[0].command == f"runbook resume {RUN}"
        assert f"runbook resume {RUN}" in report.text()
        assert "replace that member" not in report.text()
    else:
        assert "runbook resume" not in report.text()
