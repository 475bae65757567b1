"""The commands after a check that found silent nodes can be typed as they are."""

import subprocess
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from benchmarks.cockpit import dead
from runbook.base.errors import UsageError
from runbook.operate.planning.preflight import advice_without_silent_nodes
from runbook.operate.planning.run_inputs import exclude_nodes
from runbook.plan.command_lines import triage_command
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Snapshot, Tools
from runbook.plan.step import RunInputs, Target
from runbook.plan.trouble import HostFailureCause
from runbook.restore.checks.preflight import snapshot_integrity
from tests.support.fake.sessions import RUN_INPUTS, plan

ON_M1 = Snapshot("host://m1/s.db", Path("/s.db"), "m1")
TRIAGE_ON_M1 = triage_command(replace(plan(), snapshot=ON_M1))


@pytest.mark.parametrize(
    ("silent", "commands"),
    [
        pytest.param([], [], id="no node is silent"),
        pytest.param(["m2"], [TRIAGE_ON_M1, "runbook run plan.yaml --without m2"], id="another node is silent"),
        pytest.param(
            ["m1"],
            [TRIAGE_ON_M1, "$EDITOR plan.yaml", "runbook run plan.yaml --without m1"],
            id="the node with the snapshot is silent",
        ),
    ],
)
def test_the_advice_for_a_silent_minority_leaves_those_nodes_out(
    silent: Sequence[str], commands: Sequence[str]
) -> None:
    found = [
        Finding("Reachable", name, Severity.BLOCKS, "no answer", code=HostFailureCause.UNREACHABLE) for name in silent
    ]
    steps = advice_without_silent_nodes(replace(plan(), snapshot=ON_M1), RUN_INPUTS, found)
    assert [step.command for step in steps] == commands


def test_too_many_left_out_lead_only_to_triage() -> None:
    with pytest.raises(UsageError) as refused:
        exclude_nodes(plan(), RUN_INPUTS, ["m2", "m3"])
    assert refused.value.next[1:] == advice_without_silent_nodes(plan(), RUN_INPUTS, dead("m2", "m3"))
    assert [step.command for step in refused.value.next[1:]] == [triage_command(plan())]


def test_uploaded_tools_save_a_member_s_data(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    tools, brought = tmp_path / "my tools", tmp_path / "brought"
    tools.mkdir()
    (tools / "etcdctl").write_text('#!/bin/sh\necho "$@"\n')
    monkeypatch.setattr(snapshot_integrity, "UPLOADED_ETCDCTL_PATH", str(brought))
    whole = replace(plan(), tools=Tools(upload=tools))
    steps = snapshot_integrity.save_on_host_commands(Target(whole, RunInputs(), whole.nodes[0]))
    pasted = "\n".join(['ssh() { shift; sh -c "$*"; }', *steps])
    completed = subprocess.run(["sh", "-ec", pasted], capture_output=True, text=True, check=True)
    assert completed.stdout.split()[-3:] == ["snapshot", "save", snapshot_integrity.SAVED_SNAPSHOT_PATH]
    assert not brought.exists()
