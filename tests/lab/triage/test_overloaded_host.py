"""A host with a small fraction of a core: triage names the overload, and its advice leads to a restore."""

import os
import re
import sys
from pathlib import Path

import pytest

from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
from tests.support.throttling import throttled

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.timeout(3600)]
FRACTIONS_OF_A_CORE = (0.1, 0.07, 0.05, 0.035, 0.025, 0.017, 0.012)
"""The test takes the first at which triage sees the overload. On a slow machine, etcd cannot serve with the last."""


def type_command(responder, line):
    """Type a line into a shell in the lab's network, and return what it has printed."""
    path = f"PATH={Path(sys.executable).parent}:{os.environ['PATH']}"
    shell = ["env", path, f"RUNBOOK_STATE_DIR={responder.home}/state", "sh", "-c", f"cd {responder.home} && {line}"]
    done = responder.lab.exec("operator", shell, timeout=3000)
    print(f"$ {line}\n{done.stdout}", flush=True)
    return done


def test_a_restore_succeeds_with_the_timeouts_that_triage_advises(fresh_lab, tmp_path):
    responder = LabDriver(lab := fresh_lab(nodes=3), tmp_path)
    lab.fill(objects=20)
    responder.write_plan()
    revision = responder.take_snapshot()

    with throttled(lab, "m2", FRACTIONS_OF_A_CORE[0]) as limit_to:
        for fraction in FRACTIONS_OF_A_CORE:
            limit_to(fraction)
            verdict = type_command(responder, "runbook triage plan.yaml -o plans").stdout
            if "[host-overloaded]" in verdict:
                break
        assert "m2 is overloaded" in verdict
        assert not re.search(r"\[(no-leader|api-not-ready|endpoint-unreachable)\]", verdict)

        (advice,) = re.findall(r"^ +(runbook triage .*--command-timeout.*)$", verdict, re.MULTILINE)
        type_command(responder, advice)
        plan = max((tmp_path / "plans").glob("snapshot*.yaml"), key=os.path.getmtime)
        assert "command: 300s" in plan.read_text()
        done = type_command(responder, f"runbook run {plan} --yes")
        assert done.returncode == 0, done.stderr

    responder.assert_restored(revision + BUMP)
