"""A team whose plan has custom steps, on fake hosts."""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

from runbook.hosts.local_command import run_locally
from runbook.operate.operation import EtcdOperation
from runbook.plan.step import Command, Result
from runbook.plan.transport import HOST_LOCK_PATH
from tests.support.driver.fake import PLAN, FakeDriver
from tests.support.fake.custom_steps import StepLedger
from tests.support.fake.hosts import FakeHosts
from tests.support.fake.takeover import reachable_by_address
from tests.support.fake.world import World

POINTS = ("before-outage", "before-controllers", "after-verify")
SNAPSHOT = "the plan's snapshot"


def step(name: str, at: str = "before-outage", **keys: str) -> dict[str, str]:
    return {"name": name, "at": at, "run": f"note {name}", "undo": f"note undo {name}", **keys}


def pause(at: str) -> dict[str, str]:
    return {"name": "ask", "at": at, "pause": "Ask the {team}."}


class Team(FakeDriver):
    """``note`` is known on this machine too."""

    def __post_init__(self) -> None:
        super().__post_init__()
        self.ledger = StepLedger(self.world)
        self.patch.setattr(EtcdOperation, "run_local_command", self._run_here)

    def _run_here(self, command: Command, directory: Path) -> Result:
        *shell, text = command.unmasked_argv()
        if text.startswith("note "):
            words, _, text = text.removeprefix("note ").partition(";")
            self.ledger.add("local", words)
        return run_locally(replace(command, argv=(*shell, text)), directory) if text else Result(0)

    def write(self, *steps: dict[str, str]) -> None:
        self.plan_path.write_text(f"{PLAN}  steps: {json.dumps(steps)}\n")

    def write_with_workers(self, *steps: dict[str, str]) -> None:
        self.plan_path.write_text(f"{PLAN}  workers: [w1, w2]\n  steps: {json.dumps(steps)}\n")
        self.world = World(self.plan)
        self.ledger = StepLedger(self.world)

    def ends(self, *words: str, code: int) -> str:
        """Type a command that fails, and return its reference."""
        (result,) = self.results(self.runbook(*words, "--output", "json", code=code))
        return result["reference"]

    def stops(self, *options: str, code: int = 4) -> str:
        """The same for a new run. It prints text, because its many events would take long to validate."""
        printed = self.runbook("run", str(self.plan_path), "--yes", *options, code=code).stderr
        return printed.partition("\nReference:")[2].split()[0]

    def adopt(self) -> dict[str, Any]:
        """Continue on another machine, in the directory ``elsewhere``."""
        reachable_by_address(self.world)
        self.patch.setattr("runbook.operate.adopt.command.connect", self.connect_to)
        (self.home / "elsewhere").mkdir()
        self.patch.chdir(self.home / "elsewhere")
        self.patch.setenv("RUNBOOK_STATE_DIR", str(self.home / "other state"))
        return json.loads(self.runbook("adopt", "--host", "10.0.1.10", "--output", "json").stdout)

    def connect_to(self, targets, claim):
        return FakeHosts(self.world, targets, claim.epoch, self.injector)

    @property
    def ran(self) -> list[str]:
        return [note.words if note.host == "local" else f"{note.words}@{note.host}" for note in self.ledger.notes]

    @property
    def status(self) -> dict[str, Any]:
        return json.loads(self.runbook("status", "--output", "json").stdout)

    @property
    def by_hand(self) -> list[dict[str, str]]:
        return [task for task in self.status["follow_up"] if task.get("id", "").endswith("own-step")]

    @property
    def locked(self) -> list[str]:
        return [host.name for host in self.world.hosts.values() if host.exists(HOST_LOCK_PATH)]

    @property
    def data(self) -> set[str]:
        return {self.world.origin(host.lineage()) for host in self.world.members}

    @property
    def is_prepared(self) -> bool:
        return all(host.glob(f"{host.hidden}/.fake-*") for host in self.world.members)
