"""No script runs in a node's name on a host that the run has locked as another node."""

import subprocess
from dataclasses import replace

import pytest

from runbook.hosts import remote_script
from runbook.hosts.address import Address
from runbook.plan.plan import Node, Paths, Plan
from runbook.plan.step import Command, RunInputs, Target
from runbook.restore.actions import host
from tests.support.script_host import pieces


@pytest.mark.parametrize(
    ("meant", "records_nodes", "runs"), [("m1", True, False), ("m2", True, True), ("m1", False, True)]
)
def test_a_host_that_was_locked_as_one_node_runs_no_command_for_another(
    tmp_path, monkeypatch, meant, records_nodes, runs
):
    monkeypatch.setattr(host, "HOST_LOCK_PATH", str(tmp_path / "lock"))
    node = Node("m2", "cp2", (), (), paths=Paths(workspace=str(tmp_path)))
    m2 = Target(
        Plan("prod", (node,)), RunInputs("prod-1", user_at_machine="ops@desk", records_nodes=records_nodes), node
    )
    target = replace(m2, host=replace(node, name=meant))
    for command in (host.make_run_dir(m2), host.lock(m2), host.lock(target), host.unlock(m2)):
        subprocess.run(command.unmasked_argv(), check=True)

    script = remote_script.bare_script("nonce", Command(("touch", str(tmp_path / "trace"))))
    script = remote_script.with_node_check(Address.from_target(target), "nonce", script)
    done = subprocess.run(["sh", "-s"], input=script, capture_output=True, check=True)

    assert (tmp_path / "trace").exists() == runs
    last, _ = pieces("nonce", done.stdout, done.stderr)[-1]
    assert (last.name, last.code) == (("end", "0") if runs else ("other-node", "m2"))
