"""The recipes of docs/dev/recipes.md work. Each test follows one recipe in a copy of the program."""

import ast
import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import runbook

pytestmark = pytest.mark.slow

PLAN = Path(__file__).parents[2] / "plans" / "ha.yaml"
PAGE = Path(__file__).parents[2] / "docs/dev/recipes.md"
CHECK_IMPORTS = """from collections.abc import Iterator, Sequence
from runbook.hosts.commands import is_node, read_only_command
from runbook.plan.check import Answers, Check, hosts_that_answered
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan
from runbook.plan.step import Command, RunInputs, Target
"""
STEP = '''class ToyStep(Step, id="ToyStep"):
    """Say that all is done."""

    phase = Phase.VERIFY
    state_when_done = "told that all is done"

    def do(self, target: Target) -> Sequence[Action]:
        return []

    def done(self, target: Target) -> Probe:
        return EMPTY_PROBE


VERIFY: tuple'''
LIFE = """
from runbook.operate.replay import replay
from runbook.operate.view import status
from runbook.operate.view.report.attempts import read_activity
from tests.support.fake import sweep
from tests.support.fake.hosts import FaultInjector
from tests.support.fake.sessions import RUN_INPUTS, RUN, Simulation, plan

sweep.no_checks()
simulation = Simulation(plan())
simulation.lines.append({"seq": 1, "at": "2026-04-09T14:00:00+00:00", "epoch": 0, "event": "run", "run": RUN,
                   "nodes": ["m1", "m2", "m3"], "workers": [],
                   "snapshot_sha256": RUN_INPUTS.sha256, "preview_digest": "d"})
simulation.until("VerifyCluster", "DONE")
print("killed", replay(simulation.lines).steps.get("ToyStep"))
print("resumed", simulation.session("forward"), replay(simulation.lines).steps["ToyStep"])
past = replay(simulation.lines)
print("status", status.document(simulation.lines, past)["hosts"]["m1"])
print("report", read_activity(simulation.lines).attempts[-1].step)
other = Simulation(plan())
other.until("SwapData", "DONE")
print("rolled back", other.session("backward"))
"""
IMPORTS = """from runbook.hosts.programs.commands import path_in_generation_dir
from runbook.hosts.commands import read_only_command
from runbook.plan.step import EMPTY_PROBE, Command, probe
"""
STORE = '''"""A store from scratch."""

from runbook.snapshots.stores.files import LocalStore


def open_store(location, hosts, tell):
    return LocalStore(DIRECTORY)
'''
VERB = '''"""Say hello."""

import click


@click.command()
def hello():
    """Say hello."""
    click.echo("hello")
'''
TYPED = """
import json, pathlib, pytest
from tools import docs
from tests.support.driver.fake import FakeDriver
from tests.support.fake.hosts import EngineKilled, FaultInjector

responder = FakeDriver(pathlib.Path.cwd(), pytest.MonkeyPatch())
notes = lambda: sum(path.endswith("/note") for host in responder.world.hosts.values() for path in host.nodes)
state = lambda: json.loads(responder.runbook("status", "--output", "json").stdout)["steps"]["LeaveNote"]

class AtTheFirstNote(FaultInjector):
    def pass_moment(self, host=None):
        if notes():
            raise EngineKilled

def killed():
    responder.injector = AtTheFirstNote()
    with pytest.raises(EngineKilled):
        responder.restore()
    responder.injector = FaultInjector()
    assert state() == "ACTING"

assert "Leave a note" in responder.runbook("preview", str(responder.plan_path)).stdout
killed()
assert "Leave a note" in responder.runbook("status").stdout
responder.runbook("rollback")
assert (state(), notes()) == ("UNDONE", 0)
killed()
responder.runbook("resume")
assert (state(), notes()) == ("DONE", 3)
assert "Leave a note" in responder.runbook("report").stdout
assert "Leave a note" in docs.steps()
print("passed")
"""


class Copy:
    """A copy of the program."""

    def __init__(self, home: Path) -> None:
        self.home, self.package = home, home / "runbook"
        shutil.copytree(Path(runbook.__file__).parent, self.package, ignore=shutil.ignore_patterns("__pycache__"))
        shutil.copytree(Path(runbook.__file__).parents[1] / "schemas", home / "schemas")

    def add(self, path: str, text: str) -> None:
        file = self.package / path
        file.parent.mkdir(exist_ok=True)
        file.write_text(text)

    def python(self, *argv: str) -> str:
        env = {"PYTHONPATH": str(self.home), "HOME": str(self.home), "PATH": "/usr/bin:/bin"}
        done = subprocess.run(
            [sys.executable, *argv], cwd=self.home, env=env, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stderr
        return done.stdout

    def type(self, *words: str) -> str:
        return self.python("-m", "runbook", *words)


@pytest.fixture
def copy(tmp_path: Path) -> Copy:
    return Copy(tmp_path)


def test_a_check_is_one_file_and_a_line_in_a_list(copy: Copy) -> None:
    copy.add("restore/checks/preflight/toy.py", CHECK_IMPORTS + examples("check")[0])
    lists = copy.package / "restore/check_lists.py"
    text = lists.read_text().replace(
        "PREFLIGHT = ", "from runbook.restore.checks.preflight.toy import MyCheck\nPREFLIGHT = "
    )
    lists.write_text(text.replace("Webhooks()", "Webhooks(), MyCheck()"))
    first = json.loads(copy.type("preview", "--output", "json", str(PLAN)))["steps"][0]
    assert "MyCheck" in [check["id"] for check in first["checks"]]


def test_a_step_is_one_class_in_its_phase(copy: Copy) -> None:
    phase = copy.package / "restore/steps/verify.py"
    text = phase.read_text().replace("VERIFY: tuple", IMPORTS + STEP, 1)
    phase.write_text(text.replace("    VerifyCluster(),\n", "    VerifyCluster(),\n    ToyStep(),\n"))
    assert json.loads(copy.type("preview", "--output", "json", str(PLAN)))["steps"][-1]["id"] == "ToyStep"
    assert "Say that all is done" in copy.type("preview", str(PLAN))
    (copy.home / "tests").symlink_to(Path(__file__).parents[1])
    (copy.home / "tools").symlink_to(Path(__file__).parents[2] / "tools")
    assert copy.python("-c", LIFE).splitlines() == [
        "killed None",
        "resumed complete SKIPPED",
        "status told that all is done",
        "report ToyStep",
        "rolled back rolled-back",
    ]


@pytest.mark.long
def test_the_documented_example_step_and_its_test_work(copy: Copy) -> None:
    step, test = examples()
    add_after_stage_snapshot(copy, step)
    preview = copy.type("preview", str(PLAN))
    assert "remove the note" in preview
    assert copy.python("-c", f"{test}\n\ntest_a_note_is_removed_by_a_rollback()\nprint('passed')") == "passed\n"
    assert copy.python("-c", TYPED) == "passed\n"


def test_a_step_that_leaves_a_file_behind_fails_its_test(copy: Copy) -> None:
    """The same step without its undo: the fake hosts name the file, without knowing the step."""
    step, test = examples()
    without = step.partition("    def undo(")[0].replace("    undo_short", "    # undo_short")
    add_after_stage_snapshot(copy, without)
    program = test.replace("assert simulation.faults(restored=False) == []", "print(simulation.faults(restored=False))")
    left = copy.python("-c", f"{program}\n\ntest_a_note_is_removed_by_a_rollback()")
    assert [fault.rpartition("/")[2] for fault in ast.literal_eval(left)] == ["note"] * 3


def examples(subject: str = "step") -> list[str]:
    """The Python texts of the recipe for a step, or for another subject."""
    recipe = PAGE.read_text().partition(f"## Add a {subject}")[2].partition("\n## ")[0]
    return [part.partition("```")[0] for part in recipe.split("```python\n")[1:]]


def add_after_stage_snapshot(copy: Copy, step: str) -> None:
    phase = copy.package / "restore/steps/prepare.py"
    text = phase.read_text().replace("    StageSnapshot(),\n", "    StageSnapshot(),\n    LeaveNote(),\n")
    text = text.replace("PREPARE: tuple", f"{IMPORTS}{step}\n\nPREPARE: tuple")
    phase.write_text(text)
    (copy.home / "tests").symlink_to(Path(__file__).parents[1])
    (copy.home / "tools").symlink_to(Path(__file__).parents[2] / "tools")


def test_a_store_is_one_file(copy: Copy) -> None:
    directory = copy.home / "there"
    directory.mkdir()
    copy.add(
        "snapshots/stores/schemes/toy.py", STORE.replace("DIRECTORY", f"__import__('pathlib').Path({str(directory)!r})")
    )
    assert json.loads(copy.type("snapshot", "list", "toy://bucket/prefix", "--output", "json"))["snapshots"] == []


def test_a_command_is_one_file(copy: Copy) -> None:
    copy.add("cli/hello.py", VERB)
    assert copy.type("hello") == "hello\n"
    assert "Say hello" in copy.type("--help")
