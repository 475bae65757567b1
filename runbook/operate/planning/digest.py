"""The digest that approves a run: a checksum of everything that it would do."""

import hashlib
import json
from collections.abc import Callable
from dataclasses import replace
from functools import lru_cache
from typing import Any

from runbook import __version__
from runbook.base.shell import Script
from runbook.operate.outline import CheckOutline, HostOutline, RunOutline, StepOutline, outline_run
from runbook.operate.view.preview.previewed_run import PreviewedRun
from runbook.plan.check import CheckStep
from runbook.plan.plan import Plan, RepairPlan, RestorePlan
from runbook.plan.plan_digest import plan_digest
from runbook.plan.portable_plan import make_portable
from runbook.plan.procedure import Procedure
from runbook.plan.step import Action, Command, Effect, Probe, RunInputs, Upload

_CONTENT_DIGITS = 56


def with_digest(plan: Plan, inputs: RunInputs, procedure: Procedure) -> PreviewedRun:
    """Return the run as each form of its preview shows it."""
    return PreviewedRun(plan, inputs, procedure, digest_of(plan, inputs, procedure))


def digest_of(plan: Plan, inputs: RunInputs, procedure: Procedure) -> str:
    """Return 64 hex digits that stand for the run: its plan, its source's content, all commands, and scripts in full.

    The plan's comments and layout do not count, nor do paths on the responder's machine. Secrets are masked. With
    content that a connection has shown, the digest still ends like the offline one. So `run` can refuse another plan
    before it downloads anything, and can say which of the two has changed.

    The digest is the same before and during a run, because the run ID and its holder are placeholders.
    """
    outline = outline_run(plan, inputs, procedure)  # the plan covers the workers that the outline leaves out
    inputs = outline.inputs
    plain = {
        "version": __version__,
        "plan": plan_digest(make_portable(outline.plan, content_known=inputs.is_sha256_known)),
        "snapshot": inputs.sha256,
        "bump_may_grow": isinstance(outline.plan, RestorePlan) and outline.plan.cluster.bump_may_grow,
        "stored": inputs.stored_sha256,
    }
    if inputs.ignored_checks:
        plain["ignored_checks"] = inputs.ignored_checks
    return extend_digest(_sha256(plain | _plain_steps(outline)), inputs.content_sha256, inputs.missing_at_preview)


def extend_digest(offline: str, content_sha256: str, seen_lacking: tuple[str, ...]) -> str:
    """Return the digest that also covers what a connection has shown."""
    if not (content_sha256 or seen_lacking):
        return offline
    extended = _sha256({"offline": offline, "content": content_sha256, "lacking": list(seen_lacking)})
    return extended[:_CONTENT_DIGITS] + offline[_CONTENT_DIGITS:]


def adds_content(other: str, offline: str) -> bool:
    """Return True if the other digest is of the same plan and steps as the offline one, with some content."""
    return other != offline and other[_CONTENT_DIGITS:] == offline[_CONTENT_DIGITS:]


def steps_digest(plan: Plan, procedure: Procedure) -> str:
    """Return the SHA-256, in hex, of what this program would do on the plan's hosts, to compare two builds.

    It is the same on every responder's machine, so it leaves out the paths of files there.
    """
    if isinstance(plan, RepairPlan):  # only the command that starts a revert reads its objects
        plan = replace(plan, deleted_objects=b"")
    outline = outline_run(plan, RunInputs(), procedure)
    plain = _plain_steps(outline)
    for step in plain["steps"]:
        for check in step["checks"]:
            check["asks"].pop("", None)
        for part in step["hosts"].values():
            for action in part["do"]:
                action.pop("source", None)
    return _sha256(plain)


def _plain_steps(outline: RunOutline) -> dict[str, Any]:
    return {
        "steps": [_plain_step(step, outline.plan) for step in outline.steps],
        "unlock": _by_host(outline.unlock, lambda actions: [_plain_action(action, outline.plan) for action in actions]),
        "may_roll_back": _by_host(outline.may_roll_back, _plain_probe),
        "sweep": _by_host(outline.sweep, lambda commands: [_plain_command(command) for command in commands]),
    }


def _sha256(plain: dict[str, Any]) -> str:
    raw = json.dumps(plain, sort_keys=True, ensure_ascii=True, separators=(",", ":"), allow_nan=False)
    return hashlib.sha256(raw.encode()).hexdigest()


def _by_host(hosts: dict[str, Any], to_plain: Callable[[Any], object]) -> dict[str, object]:
    return {host: to_plain(value) for host, value in hosts.items()}


def _plain_step(step_outline: StepOutline, plan: Plan) -> dict[str, Any]:
    return {
        "id": step_outline.step.id(),
        "phase": step_outline.step.phase,
        "on": step_outline.step.on,
        "consent": Effect.EXPOSES_DATA in step_outline.step.effects,
        "group": step_outline.step.checks.name if isinstance(step_outline.step, CheckStep) else "",
        "checks": [
            {
                "id": check_outline.check.id(),
                "within": check_outline.check.retry_seconds(plan),
                "asks": _plain_check_commands(check_outline, plan),
            }
            for check_outline in step_outline.checks
        ],
        "hosts": _by_host(step_outline.hosts, lambda part: _plain_part(part, plan)),
    }


def _plain_check_commands(part: CheckOutline, plan: Plan) -> dict[str, Any]:
    asks: dict[str, Any] = _by_host(part.commands, lambda commands: [_plain_command(command) for command in commands])
    for command in asks.get("", ()):
        if plan.tools.upload:  # the uploads' checksums stand for these programs
            command["argv"][0] = command["argv"][0].removeprefix(f"{plan.tools.upload}/")
    return asks


def _plain_part(part: HostOutline, plan: Plan) -> dict[str, Any]:
    return {
        "ready": _plain_probe(part.ready),
        "do": [_plain_action(action, plan) for action in part.do],
        "done": _plain_probe(part.done),
        "mend": [_plain_action(action, plan) for action in part.mend],
        "clue": _plain_probe(part.clue),
        "undo": [_plain_action(action, plan) for action in part.undo],
        "undone": _plain_probe(part.undone),
    }


def _plain_probe(probe: Probe) -> dict[str, Any]:
    return {
        "wait": probe.wait,
        "questions": [
            {"says": question.claim, "ask": _plain_command(question.command)} for question in probe.questions
        ],
    }


def _plain_action(action: Action, plan: Plan) -> dict[str, Any]:
    if isinstance(action, Command):
        return _plain_command(action)
    return _plain_upload(action, plan)


def _plain_command(command: Command) -> dict[str, Any]:
    return {
        "argv": [_plain_script(word) if isinstance(word, Script) else str(word) for word in command.argv],
        "timeout": command.timeout,
        "changes": command.changes,
        "bare": command.skips_wrapper,
        "optional": command.optional,
    }


@lru_cache(maxsize=512)
def _plain_script(text: str) -> tuple[str]:
    """Return what stands for a script's text, which a run has hundreds of times. No plain word can equal it."""
    return (hashlib.sha256(text.encode(errors="surrogatepass")).hexdigest(),)


def _plain_upload(upload: Upload, plan: Plan) -> dict[str, Any]:
    sha256 = upload.sha256
    if upload.content is not None and upload.content == plan.text:
        sha256 = "$PLAN"  # the plan's digest covers the text, so that a comment does not count
    return {
        "dest": upload.dest,
        "sha256": sha256,
        "source": upload.source if upload.source_node else "",
        "node": upload.source_node,
        "mode": upload.mode,
        "timeout": upload.timeout,
        **({"printed_by": _plain_command(upload.source_command)} if upload.source_command else {}),
    }
