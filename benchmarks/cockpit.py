"""What a responder is shown: the figures of the first usability trial, and the same figures now.

Run: `python -m benchmarks.cockpit`. The hosts are fake, and the findings of their checks are given.
"""

import tempfile
from collections.abc import Iterator
from pathlib import Path

import click
import pytest

from runbook.base.text import columns
from runbook.cli.main import cli
from runbook.plan.finding import Finding, Rank, Severity
from runbook.plan.trouble import HostFailureCause
from tests.support.driver.fake import FakeDriver

ROOT = Path(__file__).resolve().parents[1]
USUAL = [
    *(Finding(check, "", Severity.OK, check) for check in ("SnapshotWhole", "SnapshotContent", "WhatIsLost")),
    Finding("Clocks", "m2", Severity.WARNS, "its clock is 9 s behind", "start chronyd"),
    Finding("RestoreNeeded", "", Severity.WARNS, "the cluster is healthy", "think again", rank=Rank.DATA),
]
"""Findings that are always shown, and two warnings."""
FULL = Finding("DiskSpace", "m3", Severity.BLOCKS, "1 MiB free", "free disk space")


def commands(command: click.Command = cli) -> Iterator[click.Command]:
    """All commands and groups."""
    yield command
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            if found := command.get_command(context, name):
                yield from commands(found)


def dead(*names: str) -> list[Finding]:
    return [
        Finding("Reachable", name, Severity.BLOCKS, "no answer", "boot", code=HostFailureCause.UNREACHABLE)
        for name in names
    ]


def lines(responder: FakeDriver, findings: list[Finding], verb: str, *options: str, code: int = 0) -> int:
    """The number of lines that a command prints."""
    responder.findings["preflight"] = findings
    typed = responder.runbook(verb, str(responder.plan_path), *options, code=code)
    return len((typed.stdout + typed.stderr).splitlines())


def ways_out(responder: FakeDriver, way: str, *names: str) -> str:
    """How many of `preview --check`, `run` and `run --yes` name this way out."""
    responder.findings["preflight"] = dead(*names)
    responder.patch.setattr("runbook.cli.run.build_confirmer", lambda *_, **__: print)
    typed = [
        responder.runbook(*words, str(responder.plan_path), code=3)
        for words in (["preview", "--check"], ["run"], ["run", "--yes"])
    ]
    return f"{sum(any(way in step for step in one.next) for one in typed)} of {len(typed)}"


def figures(responder: FakeDriver) -> Iterator[tuple[str, str, str, object]]:
    """Each figure: its name, before, the goal, now."""
    yield "lines of the preview", "1502", "60", lines(responder, [], "preview")
    yield "  with --check and two warnings", "-", "50", lines(responder, USUAL, "preview", "--check")
    yield "lines of a run that one check refuses", "-", "8", lines(responder, [FULL], "run", "--yes", code=3)
    yield "  with two warnings", "21", "8", lines(responder, [*USUAL, FULL], "run", "--yes", code=3)
    yield "commands with the way out, 1 of 3 dead", "1 of 3", "all", ways_out(responder, "--without m3", "m3")
    yield "commands with the way out, 2 of 3 dead", "0 of 3", "all", ways_out(responder, "runbook triage", "m2", "m3")
    yield "seconds until a dead host is told", "65", "3", "needs a lab: tests/lab/hosts/test_dead_host.py"
    promised = {"drill": ("drill", "--help"), "HTML": ("report", responder.restore(code=3).id, "--output", "html")}
    missing = [name for name, words in promised.items() if responder.runbook(*words, code=None).returncode]
    yield "missing, of `drill` and the HTML report", "both", "none", ", ".join(missing) or "none"
    examples = [bool(command.epilog) for command in commands()]
    yield "help texts with an example", "0 of 30", "all", f"{sum(examples)} of {len(examples)}"
    yield "silent seconds before the question, 0.8 GiB", "4.5", "1", "needs a lab: benchmarks/silence.py"


def main() -> None:
    """Measure and print."""
    with tempfile.TemporaryDirectory() as home, pytest.MonkeyPatch.context() as patch:
        rows = [tuple(map(str, row)) for row in figures(FakeDriver(Path(home), patch))]
    print("\n".join(columns([("figure", "before", "goal", "now"), *rows])))


if __name__ == "__main__":
    main()
