"""A plan's own steps, and their places in a restore. ``runbook.operate.own_steps.step_runner`` carries them out."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import cache

from runbook.base.shell import load
from runbook.base.text import clipped
from runbook.cluster.commands import path_in_run_dir, script
from runbook.model.own_step import (
    AFTER_VERIFY,
    ALL,
    ANY,
    BEFORE_CONTROLLERS,
    BEFORE_OUTAGE,
    LOCAL,
    WORKERS,
    ListedStep,
    OwnStep,
)
from runbook.model.plan import Plan, Worker
from runbook.model.procedure import Procedure
from runbook.model.step import EMPTY_PROBE, Command, Effect, Phase, Probe, Scope, Step, Target, probe

OWN_RUN = load(__file__, "OWN_RUN")
OWN_UNDO = load(__file__, "OWN_UNDO")
THIS_MACHINE = Worker(LOCAL)
"""The place of a pause, and of a local command. Nothing connects to it."""


class PlanStep(Step, base=True):
    """A command or a pause from the plan. On a host, marker files say that its command began, and has succeeded."""

    on = Scope.PLAN
    after = ""  # only its author knows what it does to a host

    def __init__(self, listed: ListedStep) -> None:
        self.listed = listed
        self.short_title = clipped(self.title(), 38)

    def id(self) -> str:
        return self.listed.id

    def title(self) -> str:
        return f"Pause: {self.listed.name}" if self.listed.is_pause else self.listed.name

    def describe_changes(self) -> str:
        return "nothing" if self.listed.is_pause else "your command"

    def entry(self, plan: Plan) -> OwnStep:
        """Return the step's entry in the plan, with its time limit filled in."""
        entry = self.listed.find_definition(plan.steps)
        return replace(entry, timeout=entry.timeout or plan.timeouts.command)

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        if not nodes:
            return ()
        place = self.entry(nodes[0].plan).on
        if place == LOCAL:
            return (replace(nodes[0], host=THIS_MACHINE),)
        if self.is_on(WORKERS, nodes[0].plan):
            return tuple(workers)
        if self.is_on(ANY, nodes[0].plan):
            return tuple(target for target in nodes if target.node.is_api_host)[:1]
        return tuple(target for target in nodes if place in (ALL, target.name))

    def is_on(self, keyword: str, plan: Plan) -> bool:
        """Return True if ``on`` is this keyword, and not a node of the same name."""
        return self.entry(plan).on == keyword and all(node.name != keyword for node in plan.nodes)

    def do(self, target: Target) -> Sequence[Command]:
        return self._commands(target, OWN_RUN, self.entry(target.plan).run)

    def done(self, target: Target) -> Probe:
        if target.host is THIS_MACHINE:
            return EMPTY_PROBE
        command = Command(("test", "-e", path_in_run_dir(target, f"{self.id()}.done")), target.plan.timeouts.command)
        return probe("the command has succeeded", command, lambda result: "" if result.ok else "it has not succeeded")

    def undo(self, target: Target) -> Sequence[Command]:
        return self._commands(target, OWN_UNDO, self.entry(target.plan).undo)

    def undone(self, target: Target) -> Probe:
        if target.host is THIS_MACHINE or not self.undo(target):
            return EMPTY_PROBE
        command = Command(
            ("test", "!", "-e", path_in_run_dir(target, f"{self.id()}.began")), target.plan.timeouts.command
        )
        description = "the undo has succeeded, or the step never began"
        return probe(description, command, lambda result: "" if result.ok else "the undo has not succeeded")

    def _commands(self, target: Target, wrapper: str, shell_text: str) -> list[Command]:
        if not shell_text:
            return []
        timeout = self.entry(target.plan).timeout
        argv = (*shell_prefix(target), shell_text)
        if target.host is THIS_MACHINE:
            return [Command(argv, timeout)]
        return [script(wrapper, path_in_run_dir(target, self.id()), *argv, timeout=timeout)]


class _BeforeOutage(PlanStep, base=True):
    phase = Phase.PREPARE


class _BeforeControllers(PlanStep, base=True):
    phase = Phase.OUTAGE


class _AfterVerify(PlanStep, base=True):
    phase = Phase.VERIFY


def shell_prefix(target: Target) -> tuple[str, ...]:
    """Return the words before a step's shell text, with the variables that it gets there."""
    variables = [f"RUNBOOK_RUN={target.inputs.run}"]
    if target.host is not THIS_MACHINE:
        variables += [f"RUNBOOK_NODE={target.name}", f"KUBECONFIG={target.host.paths.kubeconfig}"]
    return ("env", *variables, "sh", "-c")


@cache
def with_own_steps(restore: Procedure, listed: tuple[ListedStep, ...]) -> Procedure:
    """Return the restore with these steps at their points. A rollback's generation has none of them."""
    first_of_outage = next(step for step in restore.steps if step.phase is Phase.OUTAGE)
    steps: list[Step] = []
    for step in restore.steps:
        if step is first_of_outage:
            steps += [_BeforeOutage(entry) for entry in listed if entry.at == BEFORE_OUTAGE]
        if Effect.STARTS_CONTROLLERS in step.effects:
            steps += [_BeforeControllers(entry) for entry in listed if entry.at == BEFORE_CONTROLLERS]
        steps.append(step)
    steps += [_AfterVerify(entry) for entry in listed if entry.at == AFTER_VERIFY]
    return replace(restore, steps=tuple(steps))
