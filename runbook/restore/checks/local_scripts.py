"""The scripts that a plan runs on the responder's machine: where they start, and whether they are there."""

import os
from collections.abc import Iterator
from pathlib import Path

from runbook.control_plane.checks.shell_text import scripts_in
from runbook.control_plane.checks.surveyed import LookingCheck
from runbook.plan.check import Answers
from runbook.plan.custom_step import LOCAL
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Plan, RestorePlan
from runbook.plan.step import RunInputs


def directory_of_check(plan: Plan, text: str) -> Path:
    """Return where a local check starts: here, or beside the plan if its script exists only there."""
    for script in scripts_in(text):
        if not script.path.startswith(("/", "~")):
            if os.path.exists(script.path):
                break
            if os.path.exists(plan.directory / script.path):
                return plan.directory
    return Path()


def _list_local_commands(plan: Plan) -> Iterator[tuple[str, str, Path]]:
    """Yield each command's key in the plan, its text, and where it starts."""
    for index, check in enumerate(plan.verify.checks):
        if check.on == LOCAL:
            yield f"spec.verify.checks[{index}].run", check.run, directory_of_check(plan, check.run)
    for index, step in enumerate(plan.steps if isinstance(plan, RestorePlan) else ()):
        if step.on == LOCAL:
            yield f"spec.steps[{index}].run", step.run, plan.directory
            yield f"spec.steps[{index}].undo", step.undo, plan.directory


class LocalScripts(LookingCheck[list[str]], id="LocalScripts"):
    """This machine has the scripts of the plan's checks and steps."""

    advice = "Put the script beside the plan and make it executable, or correct its path in the plan."
    severity = Severity.WARNS

    def applies(self, plan: Plan) -> bool:
        """Apply only if a local command runs a script."""
        return any(any(scripts_in(text)) for _, text, _ in _list_local_commands(plan))

    def look(self, plan: Plan, inputs: RunInputs) -> list[str]:
        """Return the scripts that would not start, each with the reason. No script is run."""
        faults = []
        for key, text, directory in _list_local_commands(plan):
            for script in scripts_in(text):
                file = (directory / os.path.expanduser(script.path)).absolute()
                if not os.path.exists(file):
                    faults.append(f"{key}: cannot find the script {script.path}: there is no {file}")
                elif not script.is_interpreted and not os.access(file, os.X_OK):
                    faults.append(f"{key}: the script {file} is not executable")
        return faults

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Warn of each script that would not start.

        This never blocks, because an earlier command may create the script.
        """
        faults = self.look_result(answers) or []
        for fault in faults:
            yield self.warns("", fault, f"put an executable script into {plan.directory}, or correct the plan")
        if not faults:
            yield self.ok("", "the plan's local scripts exist on this machine")
