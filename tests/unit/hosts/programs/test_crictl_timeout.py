"""The scripts of a run give crictl a time limit that follows the plan's timeouts."""

import os
import subprocess
from dataclasses import replace

import pytest

from runbook.control_plane.supervisors.static_pods.supervisor import StaticPods
from runbook.hosts import remote_script
from runbook.plan.step import RunInputs, Target
from tests.support import healthy_cluster


@pytest.mark.parametrize(
    ("command_timeout", "own_setting", "expected"),
    [(60, "", "10s"), (300, "timeout: 20", "50s"), (5, "# timeout: 9", "2s"), (60, "timeout: 90 # slow", "90s")],
)
def test_crictl_gets_a_sixth_of_the_timeout_for_commands_unless_its_own_limit_is_longer(
    tmp_path, command_timeout, own_setting, expected
):
    (tmp_path / "crictl.yaml").write_text(own_setting)
    crictl = tmp_path / "crictl"
    crictl.write_text('#!/bin/sh\necho "crictl got $1 $2"\n')
    crictl.chmod(0o755)
    plan = healthy_cluster.PLAN
    plan = replace(plan, timeouts=replace(plan.timeouts, command=command_timeout))
    target = Target(plan, RunInputs(), plan.nodes[0])

    script = remote_script.query_script("nonce", [StaticPods(target).running_log("etcd", 10)])
    script = script.replace(b"/etc/crictl.yaml", bytes(tmp_path / "crictl.yaml"))
    environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    answer = subprocess.run(["sh", "-s"], input=script, env=environment, capture_output=True, check=True)

    assert f"crictl got --timeout={expected} logs" in answer.stdout.decode()
