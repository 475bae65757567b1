"""The scripts of a run give crictl a time limit that follows the plan's timeouts."""

from __future__ import annotations

import os
import subprocess
from dataclasses import replace

import pytest

from runbook.hosts import remote_script
from runbook.model.step import RunInputs, Target
from runbook.supervisors.static_pods.supervisor import StaticPods
from tests.support import healthy_cluster


@pytest.mark.parametrize(("command_timeout", "expected"), [(60, "10s"), (300, "50s"), (5, "2s")])
def test_crictl_gets_a_sixth_of_the_timeout_for_commands(tmp_path, command_timeout, expected):
    crictl = tmp_path / "crictl"
    crictl.write_text('#!/bin/sh\necho "crictl got $1 $2"\n')
    crictl.chmod(0o755)
    plan = healthy_cluster.PLAN
    plan = replace(plan, timeouts=replace(plan.timeouts, command=command_timeout))
    target = Target(plan, RunInputs(), plan.nodes[0])

    script = remote_script.query_script("nonce", [StaticPods(target).running_log("etcd", 10)])
    environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    answer = subprocess.run(["sh", "-s"], input=script, env=environment, capture_output=True, check=True)

    assert f"crictl got --timeout={expected} logs" in answer.stdout.decode()
