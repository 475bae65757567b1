"""Provoke a refusal, and type what it advises."""

import re
import shlex
import subprocess

from runbook.engine.runs.directory import all_runs
from runbook.operate.replay import replay_run

LOCAL_PROGRAMS = ("cp", "df", "ls")
"""The tests run these as printed. They run no `ssh`, because the fake hosts have the addresses of real ones."""
RESTORED, OLD = {"the plan's snapshot"}, {"old"}


def reference_of(typed):
    return "".join(re.findall(r"^Reference: +(\S+)", typed.stderr, re.MULTILINE)[-1:])


def refuse(responder, reference, *words):
    """Type a command that must end with this reference."""
    typed = responder.runbook(*words, code=None)
    assert reference_of(typed) == reference, typed.stderr
    return typed


def follow(responder, refused, *, until="", **placeholders):
    """Type the advice up to its first `runbook` command, which must succeed, or end with the reference ``until``.

    A command that only lacks a terminal for its question is confirmed in the way that it advises.
    """
    for advice in refused.next:
        program, *words = (placeholders.get(word, word) for word in shlex.split(advice.command))
        if program == "runbook":
            typed = responder.runbook(*words, code=None)
            if reference_of(typed) == "no-terminal":
                return follow(responder, typed, until=until)
            assert reference_of(typed) == until, f"{advice}\n{typed.stderr}"
            assert until or typed.returncode == 0
            return typed
        if program in LOCAL_PROGRAMS:
            subprocess.run([program, *words], stdin=subprocess.DEVNULL, capture_output=True, check=False)
    raise AssertionError(f"no runbook command is advised:\n{refused.stderr}")


def run_words(responder, *options):
    return "run", responder.plan_path, "--yes", *options


def data_of(responder):
    return {responder.world.origin(host.lineage()) for host in responder.world.members}


def history():
    return replay_run(all_runs()[0])
