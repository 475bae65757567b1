"""Some hosts are dead for good: the commands that the checks print, typed as they are, bring the cluster back."""

import json
import shlex
from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.lab.large_databases import enlarged
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP

pytestmark = pytest.mark.lab


@pytest.mark.parametrize(("nodes", "dead"), [(3, 1), (5, 2)])
def test_the_printed_commands_lead_from_dead_hosts_to_a_complete_restore(
    fresh_lab: Callable[..., Lab], tmp_path: Path, nodes: int, dead: int
) -> None:
    responder = LabDriver(enlarged(fresh_lab(nodes=nodes)), tmp_path)
    responder.write_plan()
    revision = responder.take_snapshot()
    for host in responder.lab.nodes[-dead:]:
        responder.lab.crash(host.name)
    refused = json.loads(responder.runbook("preview", "--check", responder.plan, "--output", "json", code=3).stdout)
    typed = [shlex.split(step.partition("   #")[0]) for step in refused["next"]]
    ways = [words[1:] for words in typed if words[0] == "runbook" and words[1] != "preview"]
    assert [words[0] for words in ways] == ["triage", "run"]
    for words in ways:
        responder.runbook(*words, *(["--yes"] if words[0] == "run" else []), cwd=tmp_path)
    assert responder.status()["state"] == "complete"
    for host in responder.lab.nodes[: nodes - dead]:
        assert responder.get(host.name, "era") == "kept"
        assert responder.revision(host.name) >= revision + BUMP


@pytest.mark.parametrize("nodes", [3, 5])
def test_the_survivor_has_the_newest_data(fresh_lab: Callable[..., Lab], tmp_path: Path, nodes: int) -> None:
    responder = LabDriver(enlarged(fresh_lab(nodes=nodes)), tmp_path)
    responder.write_plan()
    responder.take_snapshot()
    for host in responder.lab.nodes[nodes // 2 :]:
        responder.lab.crash(host.name)
    refused = json.loads(responder.runbook("preview", "--check", responder.plan, "--output", "json", code=3).stdout)
    typed = [shlex.split(step.partition("   #")[0]) for step in refused["next"]]
    assert [words[1] for words in typed] == ["preview", "triage"]
    found = json.loads(responder.runbook(*typed[1][1:], "--output", "json", cwd=tmp_path).stdout)
    (way,) = [way for way in found["ways"] if way["id"] == "survivor"]
    assert way["plan"], found
    responder.runbook("run", way["plan"], "--yes", cwd=tmp_path)
    assert responder.get("m1", "era") == "lost", "what the old snapshot does not have"


def test_with_no_host_left_only_booting_helps(responder: LabDriver) -> None:
    responder.write_plan()
    responder.take_snapshot()
    for host in responder.lab.nodes:
        responder.lab.crash(host.name)
    refused = json.loads(responder.runbook("preview", "--check", responder.plan, "--output", "json", code=3).stdout)
    assert "quorum-lost" in {found["reference"] for found in refused["findings"]}
    assert not any(" init " in step or "--without" in step for step in refused["next"])
