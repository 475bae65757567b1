"""Collect everything that a run would do from its steps, for the preview and the digest."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from runbook import __version__
from runbook.model.check import CheckList, CheckStep
from runbook.model.plan import Plan, RestorePlan
from runbook.model.plan_digest import plan_digest
from runbook.model.portable_plan import make_portable
from runbook.model.step import Action, Command, Effect, Probe, RunInputs, Step, Target, Upload
from runbook.procedures.own_steps import PlanStep

if TYPE_CHECKING:
    from runbook.model.check import Check
    from runbook.model.procedure import Procedure


@dataclass(frozen=True)
class Part:
    """One step on one host."""

    ready: Probe
    do: tuple[Action, ...]
    done: Probe
    mend: tuple[Action, ...]
    clue: Probe
    undo: tuple[Action, ...]
    undone: Probe


@dataclass(frozen=True)
class CheckPart:
    """One read-only check, with its commands for each host and ("") for the responder's machine."""

    check: Check
    asks: dict[str, tuple[Command, ...]]


@dataclass(frozen=True)
class StepPart:
    """One step on all its hosts. If there are ``checks``, they decide the step."""

    step: Step
    hosts: dict[str, Part]
    checks: tuple[CheckPart, ...]


@dataclass(frozen=True)
class RunOutline:
    """Everything that a run would do, with placeholders for the run ID and its holder."""

    plan: Plan
    inputs: RunInputs
    effects: Mapping[Effect, str]
    steps: tuple[StepPart, ...]
    unlock: dict[str, tuple[Action, ...]]
    may_roll_back: dict[str, Probe]
    sweep: dict[str, tuple[Command, ...]]


def placeholders(plan: Plan, inputs: RunInputs) -> RunInputs:
    """Return the binding as known before the run: the same for every run of this plan.

    The SHA-256 of a snapshot on a node or in a store is not known yet, unless the plan has it.
    """
    source = plan.snapshot if isinstance(plan, RestorePlan) else None
    sha256 = inputs.sha256
    if source and (source.node or source.needs_supply):
        sha256 = source.sha256 or "$SHA256"
    return replace(inputs, run="$RUN", holder="$HOLDER", sha256=sha256)


def gather(plan: Plan, inputs: RunInputs, procedure: Procedure) -> RunOutline:
    """Collect all steps for every host except the binding's absent nodes."""
    inputs = placeholders(plan, inputs)
    plan = plan.as_written()
    nodes = [Target(plan, inputs, node) for node in plan.nodes if node.name not in inputs.absent]
    workers = [Target(plan, inputs, w) for w in plan.workers]
    steps = []
    for step in procedure.steps:
        if isinstance(step, PlanStep) and not step.listed.is_in_plan:
            continue  # --pause-at changes no command, so it changes no digest
        asked = step.select_targets(nodes, workers)
        checks = _checks(step.checks, plan, inputs, asked) if isinstance(step, CheckStep) else ()
        steps.append(StepPart(step, {target.name: _part(step, target) for target in asked}, checks))
    lock = procedure.lock_step
    return RunOutline(
        plan,
        inputs,
        procedure.effects,
        tuple(steps),
        {target.name: tuple(lock.undo(target)) for target in nodes},
        {target.name: procedure.probe_may_swap_back(target) for target in nodes},
        {target.name: tuple(procedure.sweep(target)) for target in (*nodes, *workers)},
    )


def _part(step: Step, target: Target) -> Part:
    return Part(
        step.ready(target),
        tuple(step.do(target)),
        step.done(target),
        tuple(step.mend(target)),
        step.probe_failure_clue(target),
        tuple(step.undo(target)),
        step.undone(target),
    )


def _checks(checks: CheckList, plan: Plan, inputs: RunInputs, targets: Sequence[Target]) -> tuple[CheckPart, ...]:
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
        outlines.append(CheckPart(check, {host: commands for host, commands in by_host.items() if commands}))
    return tuple(outlines)


def questions(outline: RunOutline) -> list[tuple[str, str, Command]]:
    """Return every question of every probe as (text, host, command)."""
    probes = []
    for step in outline.steps:
        for host, part in step.hosts.items():
            probes += [(host, probe) for probe in (part.ready, part.done, part.clue, part.undone)]
    probes += outline.may_roll_back.items()
    return [(question.claim, host, question.command) for host, probe in probes for question in probe.questions]


# The digest.

_OWN_DIGITS = 56


def digest(outlook: RunOutline) -> str:
    """Return 64 hex digits that stand for the run: its plan, its source's content, all commands, and scripts in full.

    The plan's comments and layout do not count, nor do paths on the responder's machine. Secrets are masked. With
    content that a connection has shown, the digest still ends like the offline one. So `run` can refuse another plan
    before it downloads anything, and can say which of the two has changed.
    """
    inputs = outlook.inputs
    plain = {
        "version": __version__,
        "plan": plan_digest(make_portable(outlook.plan, content_known=inputs.is_sha256_known)),
        "snapshot": inputs.sha256,
        "bump_may_grow": isinstance(outlook.plan, RestorePlan) and outlook.plan.cluster.bump_may_grow,
        "stored": inputs.stored_sha256,
    }
    if inputs.ignored_checks:
        plain["ignored_checks"] = inputs.ignored_checks
    return extend_digest(_sha256(plain | _steps(outlook)), inputs.content_sha256, inputs.missing_at_preview)


def extend_digest(offline: str, content_sha256: str, seen_lacking: tuple[str, ...]) -> str:
    """Return the digest that also covers what a connection has shown."""
    if not (content_sha256 or seen_lacking):
        return offline
    whole = _sha256({"offline": offline, "content": content_sha256, "lacking": list(seen_lacking)})
    return whole[:_OWN_DIGITS] + offline[_OWN_DIGITS:]


def adds_content(other: str, offline: str) -> bool:
    """Return True if the other digest is of the same plan and steps as the offline one, with some content."""
    return other != offline and other[_OWN_DIGITS:] == offline[_OWN_DIGITS:]


def steps_digest(plan: Plan, procedure: Procedure) -> str:
    """Return the SHA-256, in hex, of what this program would do on the plan's hosts, to compare two builds.

    It is the same on every responder's machine, so it leaves out the paths of files there.
    """
    whole = gather(plan, RunInputs(), procedure)
    plain = _steps(whole)
    for step in plain["steps"]:
        for check in step["checks"]:
            check["asks"].pop("", None)
        for part in step["hosts"].values():
            for action in part["do"]:
                action.pop("source", None)
    return _sha256(plain)


def _steps(outlook: RunOutline) -> dict[str, Any]:
    return {
        "steps": [_step(s, outlook.plan) for s in outlook.steps],
        "unlock": _by_host(outlook.unlock, lambda actions: [_action(a, outlook.plan) for a in actions]),
        "may_roll_back": _by_host(outlook.may_roll_back, _probe),
        "sweep": _by_host(outlook.sweep, lambda commands: [_command(c) for c in commands]),
    }


def _sha256(plain: dict[str, Any]) -> str:
    raw = json.dumps(plain, sort_keys=True, ensure_ascii=True, separators=(",", ":"), allow_nan=False)
    return hashlib.sha256(raw.encode()).hexdigest()


def _by_host(hosts: dict[str, Any], plain: Callable[[Any], object]) -> dict[str, object]:
    return {host: plain(value) for host, value in hosts.items()}


def _step(s: StepPart, plan: Plan) -> dict[str, Any]:
    return {
        "id": s.step.id(),
        "phase": s.step.phase,
        "on": s.step.on,
        "consent": Effect.EXPOSES_DATA in s.step.effects,
        "group": s.step.checks.name if isinstance(s.step, CheckStep) else "",
        "checks": [
            {
                "id": c.check.id(),
                "within": c.check.retry_seconds(plan),
                "asks": _asks(c, plan),
            }
            for c in s.checks
        ],
        "hosts": _by_host(s.hosts, lambda part: _plain_part(part, plan)),
    }


def _asks(part: CheckPart, plan: Plan) -> dict[str, Any]:
    asks: dict[str, Any] = _by_host(part.asks, lambda commands: [_command(command) for command in commands])
    for command in asks.get("", ()):
        if plan.tools.upload:  # the uploads' checksums stand for these programs
            command["argv"][0] = command["argv"][0].removeprefix(f"{plan.tools.upload}/")
    return asks


def _plain_part(part: Part, plan: Plan) -> dict[str, Any]:
    return {
        "ready": _probe(part.ready),
        "do": [_action(a, plan) for a in part.do],
        "done": _probe(part.done),
        "mend": [_action(a, plan) for a in part.mend],
        "clue": _probe(part.clue),
        "undo": [_action(a, plan) for a in part.undo],
        "undone": _probe(part.undone),
    }


def _probe(p: Probe) -> dict[str, Any]:
    return {"wait": p.wait, "questions": [{"says": q.claim, "ask": _command(q.command)} for q in p.questions]}


def _action(action: Action, plan: Plan) -> dict[str, Any]:
    if isinstance(action, Command):
        return _command(action)
    return _upload(action, plan)


def _command(c: Command) -> dict[str, Any]:
    return {
        "argv": [str(w) for w in c.argv],
        "timeout": c.timeout,
        "changes": c.changes,
        "bare": c.skips_wrapper,
        "optional": c.optional,
    }


def _upload(u: Upload, plan: Plan) -> dict[str, Any]:
    sha256 = u.sha256
    if u.content is not None and u.content == plan.text:
        sha256 = "$PLAN"  # the plan's digest covers the text, so that a comment does not count
    return {
        "dest": u.dest,
        "sha256": sha256,
        "source": u.source if u.source_node else "",
        "node": u.source_node,
        "mode": u.mode,
        "timeout": u.timeout,
        **({"printed_by": _command(u.source_command)} if u.source_command else {}),
    }
