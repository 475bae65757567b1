"""Everything that a run would do, collected from its steps, for the preview and the digest."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from runbook.plan.check import CheckList, CheckStep
from runbook.plan.edits import EDITS_TO_BE_CHOSEN
from runbook.plan.plan import Plan, RestorePlan
from runbook.plan.step import Action, Command, Effect, Probe, RunInputs, Step, Target
from runbook.plan.workers import MAX_PARALLEL_WORKERS
from runbook.restore.custom_steps import PlanStep

if TYPE_CHECKING:
    from runbook.plan.check import Check
    from runbook.plan.procedure import Procedure


@dataclass(frozen=True)
class HostOutline:
    """One step on one host."""

    ready: Probe
    do: tuple[Action, ...]
    done: Probe
    mend: tuple[Action, ...]
    clue: Probe
    undo: tuple[Action, ...]
    undone: Probe


@dataclass(frozen=True)
class CheckOutline:
    """One read-only check, with its commands for each host and ("") for the responder's machine."""

    check: Check
    commands: dict[str, tuple[Command, ...]]


@dataclass(frozen=True)
class StepOutline:
    """One step on all its hosts. If there are ``checks``, they decide the step."""

    step: Step
    hosts: dict[str, HostOutline]
    checks: tuple[CheckOutline, ...]


@dataclass(frozen=True)
class RunOutline:
    """Everything that a run would do, with placeholders for the run ID and its holder."""

    plan: Plan
    inputs: RunInputs
    effects: Mapping[Effect, str]
    steps: tuple[StepOutline, ...]
    unlock: dict[str, tuple[Action, ...]]
    may_roll_back: dict[str, Probe]
    sweep: dict[str, tuple[Command, ...]]


def with_placeholders(plan: Plan, inputs: RunInputs) -> RunInputs:
    """Return the binding as known before the run: the same for every run of this plan.

    The SHA-256 of a snapshot on a node or in a store is not known yet, unless the plan has it.
    """
    source = plan.snapshot if isinstance(plan, RestorePlan) else None
    sha256 = inputs.sha256
    if source and (source.node or source.needs_supply):
        sha256 = source.sha256 or "$SHA256"
    return replace(inputs, run="$RUN", user_at_machine="$HOLDER", sha256=sha256, edits=EDITS_TO_BE_CHOSEN)


def outline_run(plan: Plan, inputs: RunInputs, procedure: Procedure, *, with_all_workers: bool = False) -> RunOutline:
    """Collect all steps for every host except the binding's absent nodes.

    A step treats all workers alike, and there may be thousands. So the first ones stand for the others, unless
    ``with_all_workers`` is set.
    """
    inputs = with_placeholders(plan, inputs)
    plan = plan.as_written()
    nodes = [Target(plan, inputs, node) for node in plan.nodes if node.name not in inputs.absent]
    outlined_workers = plan.workers if with_all_workers else plan.workers[:MAX_PARALLEL_WORKERS]
    workers = [Target(plan, inputs, worker) for worker in outlined_workers]
    steps = []
    for step in procedure.steps:
        if isinstance(step, PlanStep) and not step.listed.is_in_plan:
            continue  # --pause-at changes no command, so it changes no digest
        targets = step.select_targets(nodes, workers)
        checks = _outline_checks(step.checks, plan, inputs, targets) if isinstance(step, CheckStep) else ()
        steps.append(StepOutline(step, {target.name: _outline_host(step, target) for target in targets}, checks))
    lock = procedure.lock_step
    return RunOutline(
        plan,
        inputs,
        procedure.effects,
        tuple(steps),
        {target.name: tuple(lock.undo(target)) for target in nodes},
        {target.name: procedure.probe_may_swap_back(target) for target in nodes},
        {target.name: tuple(procedure.sweep(target, ())) for target in (*nodes, *workers)},
    )


def _outline_host(step: Step, target: Target) -> HostOutline:
    return HostOutline(
        step.ready(target),
        tuple(step.do(target)),
        step.done(target),
        tuple(step.mend(target)),
        step.probe_failure_clue(target) & step.probe_unready_clue(target),
        tuple(step.undo(target)),
        step.undone(target),
    )


def _outline_checks(
    checks: CheckList, plan: Plan, inputs: RunInputs, targets: Sequence[Target]
) -> tuple[CheckOutline, ...]:
    outlines = []
    for check in checks:
        if not check.applies(plan):
            continue
        final_check = check.final_check()
        on_hosts = {}
        for target in targets:
            on_hosts[target.name] = tuple(check.all_host_commands(target))
            if final_check:
                on_hosts[target.name] += tuple(final_check.all_host_commands(target))
        by_host = {"": tuple(check.local_commands(plan, inputs)), **on_hosts}
        outlines.append(CheckOutline(check, {host: commands for host, commands in by_host.items() if commands}))
    return tuple(outlines)


def list_questions(outline: RunOutline) -> list[tuple[str, str, Command]]:
    """Return every question of every probe as (text, host, command)."""
    probes = []
    for step in outline.steps:
        for host, part in step.hosts.items():
            probes += [(host, probe) for probe in (part.ready, part.done, part.clue, part.undone)]
    probes += outline.may_roll_back.items()
    return [(question.claim, host, question.command) for host, probe in probes for question in probe.questions]
