"""The pasted command that saves a member's snapshot. It runs before any run has staged a tool."""

import shlex
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.plan.plan import Tools
from runbook.plan.step import RunInputs, Target
from runbook.restore.checks.preflight.snapshot_integrity import save_on_host_commands
from tests.support.healthy_cluster import NODES, PLAN


@pytest.mark.parametrize("uploads_crictl", [False, True])
@pytest.mark.parametrize("bound", [RunInputs(), RunInputs(gathers_tools=True)])
def test_the_printed_save_command_uses_the_etcdctl_of_the_host(
    tmp_path: Path, bound: RunInputs, *, uploads_crictl: bool
) -> None:
    (tmp_path / "crictl").touch()
    plan = replace(PLAN, tools=Tools(upload=tmp_path)) if uploads_crictl else PLAN
    (line,) = save_on_host_commands(Target(plan, bound, NODES[0]))
    assert shlex.split(shlex.split(line)[-1])[3] == "etcdctl"
