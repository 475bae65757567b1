"""Runs of 0.1.0 on a lab: today's program finishes them, and names 0.1.0 for all else."""

import json
import os
import shlex
import subprocess

import pytest

from tests.integration.compat.releases import FIRST

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.timeout(1200)]


def run_for_last_event(responder, *words, code):
    done = responder.runbook(*words, "--output", "json", code=code)
    return json.loads(done.stdout.splitlines()[-1])


def test_a_killed_run_is_continued_by_the_printed_commands_and_finished_today(responder, tmp_path):
    before, lab = responder.tree(), responder.lab
    responder.killed(FIRST, ("run", responder.plan, "--yes"), {"event": "end", "step": "SwapData"})
    keys = ("--identity-file", lab.identity, "--known-hosts-file", lab.known_hosts)
    elsewhere = responder.another_machine()
    refusal = run_for_last_event(elsewhere, "adopt", "--host", lab.nodes[0].ip, *keys, code=2)
    assert refusal["reference"] == "other-version"
    assert list((elsewhere.home / "state/runs").iterdir()) == []
    assert run_for_last_event(responder, "finish", "--yes", code=2)["reference"] == "run-not-finished"

    refusal = run_for_last_event(responder, "resume", code=2)
    assert refusal["reference"] == "other-version"
    clone = FIRST.check_out(tmp_path / "clone")
    home = f"HOME={shlex.quote(str(tmp_path))}; "  # for the shell's ~ only: pip keeps its configuration
    env = {**os.environ, "RUNBOOK_STATE_DIR": str(responder.home / "state")}
    for command in refusal["next"]:
        subprocess.run(["sh", "-c", f"unset HOME; {home}{command}"], cwd=clone, env=env, check=True)

    responder.restored()
    assert responder.tree() != before, "0.1.0 has not compared the old data, so it is kept"
    responder.runbook("finish", responder.lines()[0]["run"], "--discard-kept", "--yes")
    assert responder.tree() == before


def test_a_rolled_back_run_is_finished(responder):
    before = responder.tree()
    responder.killed(FIRST, ("run", responder.plan, "--yes"), {"event": "end", "step": "StartEtcd"})
    responder.released(FIRST, "rollback")
    assert not responder.status()["closed"]
    responder.rolled_back()
    assert responder.tree() == before
