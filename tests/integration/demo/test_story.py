"""One real restore with a kill, a resume and a rollback, without privileges."""

import json
import os
import subprocess

import pytest

from runbook.lab.demo import machine, programs
from runbook.lab.demo.desk import RUNBOOK
from runbook.lab.errors import MissingProgram


@pytest.mark.demo
@pytest.mark.timeout(900)
def test_three_members_are_restored_and_rolled_back(tmp_path):
    try:
        machine.examine()
        programs.provide(spare=tmp_path)
    except MissingProgram as missing:
        end = pytest.fail if os.environ.get("CI") else pytest.skip
        end(f"the real restore cannot run, because {missing}")
    done = subprocess.run([*RUNBOOK, "demo", "--output", "json"], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    outcome, lines = json.loads(done.stdout), done.stderr.splitlines()
    assert outcome["shown"] == "restore", outcome["reason"]
    assert [(one["after"], one["member"], one["config_maps"]) for one in outcome["proofs"]] == [
        *(("resume", member, ["orders", "prices"]) for member in ("m1", "m2", "m3")),
        *(("rollback", member, ["apology", "orders"]) for member in ("m1", "m2", "m3")),
    ]
    typed = [line.split()[2] for line in lines if line.startswith("$ runbook")]
    assert typed == ["validate", "preview", "run", "status", "resume", "rollback"]
    assert "kind: EtcdRestore" in lines
    assert len(lines) <= 116, "of 120 lines, the setup and the downloads need four"
