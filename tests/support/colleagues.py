"""Two colleagues who hand a run over by its plan's file, on fake hosts."""

import json
from pathlib import Path
from typing import Any

from runbook.base import terminal
from tests.support.custom_steps_team import Team
from tests.support.fake.takeover import reachable_by_address

FILE = "prod/plan.yaml"


class Colleagues(Team):
    def __post_init__(self) -> None:
        super().__post_init__()
        reachable_by_address(self.world)
        self.patch.setattr("runbook.operate.adopt.command.connect", self.connect_to)
        self.warnings: list[str] = []
        self.patch.setattr(terminal, "WARNERS", [self.warnings.append])

    def check_out(self, old: str = "", new: str = "") -> Path:
        """Change to a checkout with the plan, edited like this, and return the plan's directory."""
        directory = self.home / "checkout" / "prod"
        directory.mkdir(parents=True, exist_ok=True)
        (directory / "plan.yaml").write_text(self.plan_path.read_text().replace(old, new))
        for name in ("key", "known"):
            (directory / name).touch()
        self.patch.chdir(directory.parent)
        return directory

    def raise_bump(self) -> None:
        """For a second restore. No check does that on the fake hosts."""
        self.plan_path.write_text(f"{self.plan_path.read_text()}  cluster: {{bumpRevision: 5000000000}}\n")

    def use_machine(self, name: str) -> None:
        self.patch.setenv("RUNBOOK_STATE_DIR", str(self.home / name))

    def document(self, *words: str, code: int = 0) -> dict[str, Any]:
        return json.loads(self.runbook(*words, "--output", "json", code=code).stdout)
