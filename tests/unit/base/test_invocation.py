"""Printed commands begin as the user's own did."""

import os
import sys

import pytest

from runbook.base import invocation
from runbook.base.errors import Halted
from runbook.base.layout import Screen

SUDO = {"SUDO_USER": "ops", "SUDO_COMMAND": "./runbook run plan.yaml"}


@pytest.mark.parametrize(
    ("program", "variables", "on_terminal", "start"),
    [
        ("./runbook", SUDO, False, "sudo ./runbook"),
        ("./runbook", SUDO | {"SUDO_COMMAND": "/bin/bash"}, True, "./runbook"),
        ("./runbook", SUDO | {"RUNBOOK_STATE_DIR": "/s"}, True, "sudo RUNBOOK_STATE_DIR=/s ./runbook"),
        ("{}/runbook", SUDO | {"PATH": "{}"}, True, "sudo runbook"),
        ("{}/runbook", SUDO | {"PATH": "{}", "SUDO_COMMAND": "/bin/env PATH={} runbook run"}, True, "sudo {}/runbook"),
        ("{}/runbook", {}, True, "{}/runbook"),
        ("{}/runbook", {}, False, "runbook"),
    ],
)
def test_advised_commands_start_the_program_as_the_user_started_it(
    tmp_path, monkeypatch, program, variables, on_terminal, start
):
    (tmp_path / "runbook").touch(0o755)
    monkeypatch.chdir(tmp_path)
    with monkeypatch.context() as patch:
        patch.setattr(os, "environ", {"PATH": ""} | {key: text.format(tmp_path) for key, text in variables.items()})
        patch.setattr(os, "geteuid", lambda: 0)
        patch.setattr(os, "isatty", lambda _: on_terminal)
        patch.setattr(sys, "argv", [program.format(tmp_path), "run", "plan.yaml"])
        invocation.record()
    start = start.format(tmp_path)
    error = Halted("m1: runbook stopped; see `runbook status`", reference="x", next=("runbook resume", "cat runbook "))
    assert error.document()["next"] == [f"{start} resume", "sudo cat runbook " if "sudo" in start else "cat runbook "]
    lines = error.text(Screen()).splitlines()
    assert (lines[0], lines[-2]) == (f"m1: runbook stopped; see `{start} status`", f"  {start} resume")
    assert "\n  runbook resume" in str(error), "stored text may be read on another machine"
