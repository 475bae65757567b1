"""Find a broken command in a plan's custom steps before it runs, with the shell that will run it."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from runbook.base.redaction import Secret
from runbook.base.text import clipped, listed
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.shell_text import first_program
from runbook.hosts.commands import QUERY_TIMEOUT
from runbook.plan.check import Answers, Check, plan_hosts
from runbook.plan.custom_step import LOCAL, CustomStep
from runbook.plan.finding import Finding
from runbook.plan.known_answers import ANY_EXIT_CODE
from runbook.plan.plan import Plan
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.step_places import places_of

PARSE_SCRIPT = shell("parse_step", "step_syntax.PARSE")


@dataclass(frozen=True)
class _StepText:
    """The ``run`` or the ``undo`` of a step."""

    index: int
    step: CustomStep
    is_undo: bool

    @property
    def text(self) -> str:
        return self.step.undo if self.is_undo else self.step.run

    @property
    def label(self) -> str:
        return f"spec.steps[{self.index}].{'undo' if self.is_undo else 'run'} (`{self.step.name}`)"

    @property
    def program(self) -> str | None:
        """The program to look for. The check ``local-scripts`` looks for the files on this machine."""
        program = first_program(self.text)
        if program and "/" in program and self.step.on == LOCAL:
            return None
        return program

    def parse_command(self) -> Command:
        argv = ("sh", "-c", PARSE_SCRIPT, "runbook", Secret(self.text), self.program or "")
        return Command(argv, QUERY_TIMEOUT, changes=False, answers=ANY_EXIT_CODE)

    def halts_if_it_fails(self, inputs: RunInputs) -> bool:
        return not self.is_undo and self.step.on_failure == "halt" and self.step.name not in inputs.skipped_steps


def _list_texts_at(plan: Plan, inputs: RunInputs, place: str) -> list[_StepText]:
    """Return the texts that run on this host, or on this machine."""
    texts = []
    for index, step in enumerate(plan.steps):
        if place in places_of(step, plan, inputs.absent):
            texts += [_StepText(index, step, is_undo=False), _StepText(index, step, is_undo=True)]
    return [step_text for step_text in texts if step_text.text]


class StepSyntax(Check, id="StepSyntax"):
    """The shell can parse and start the plan's custom steps."""

    advice = "Correct the command in the plan. It runs with `sh`, which may not be bash."
    if_ignored = "the step fails, and the run stops there until you correct or skip it"
    why_unchanging = "It checks only the text of the plan."
    skip_on_catch_up = True

    def applies(self, plan: Plan) -> bool:
        """Apply only if a step has a command."""
        return any(step.run for step in plan.steps)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Let the host's shell parse the texts that it will run."""
        return [text.parse_command() for text in _list_texts_at(target.plan, target.inputs, target.name)]

    def local_commands(self, plan: Plan, inputs: RunInputs) -> Sequence[Command]:
        """Let this machine's shell parse the texts that it will run."""
        return [text.parse_command() for text in _list_texts_at(plan, inputs, LOCAL)]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report the commands that the shell cannot parse or find.

        The findings concern the plan and no host, so that a step for the workers blocks too.
        """
        results_by_place = {host.name: answers.get(host.name, ()) for host in plan_hosts(plan)}
        results_by_place[LOCAL] = answers.get("", ())
        places_by_fault: dict[tuple[_StepText, str], list[str]] = {}
        for place, results in results_by_place.items():
            for text, result in zip(_list_texts_at(plan, inputs, place), results, strict=False):
                for fault in _faults_in(result):
                    places_by_fault.setdefault((text, fault), []).append("this machine" if place == LOCAL else place)
        for (text, fault), places in places_by_fault.items():
            yield self._describe_fault(text, fault, listed(places), inputs)
        if not places_by_fault:
            yield self.ok("", "sh can parse the commands of the plan's steps")

    def _describe_fault(self, text: _StepText, fault: str, places: str, inputs: RunInputs) -> Finding:
        kind, _, message = fault.partition(" ")
        if kind == "syntax":
            report = self.blocks if text.halts_if_it_fails(inputs) else self.warns
            saw = f"{text.label}: sh on {places} cannot parse it: {clipped(message, 200)}"
            return report("", saw, "correct the command in the plan; for the syntax of bash, write bash -c '…'")
        if kind == "no-pipefail":
            saw = f"{text.label}: sh on {places} has no option pipefail"
            return self.warns("", saw, "remove the option, or write bash -c '…'")
        if kind == "no-program":
            saw = f"{text.label}: sh on {places} cannot find {text.program}"
            return self.warns("", saw, "install it there, or correct the plan, unless an earlier step provides it")
        return self.warns("", f"{text.label} was not checked on {places}: {clipped(message, 200)}", "check again")


def _faults_in(result: Result) -> list[str]:
    """Return the lines of ``parse_step.sh``. After its error, bash quotes the command, which may hold a secret."""
    if result.unknown:
        return []
    if not result.ok:
        return [f"failed {result.tail(1)}"]
    lines = result.out.splitlines()
    return lines[:1] if result.out.startswith("syntax") else lines
