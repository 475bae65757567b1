"""The exact preview of a run, made without a connection: every step, every command, and the digest.

The digest is the same as in the text for people; ``run --approve`` compares it.
"""

from dataclasses import asdict
from typing import Any

from runbook import __version__
from runbook.control_plane.supervisors.systemd.unit import fence_path, hold_path
from runbook.operate.outline import HostOutline, RunOutline, StepOutline, outline_run
from runbook.operate.view.preview import fresh_hosts, repair
from runbook.operate.view.preview.follow_up import list_follow_up_tasks
from runbook.operate.view.preview.never_restored import never_restored
from runbook.operate.view.preview.previewed_run import PreviewedRun
from runbook.operate.view.preview.quoting import ScriptNames
from runbook.plan.ignoring import list_ignored_checks
from runbook.plan.plan import Plan, RestorePlan
from runbook.plan.plan_digest import plan_digest
from runbook.plan.services import COMPONENTS, ETCD
from runbook.plan.step import Action, Command, Effect, Probe, RunInputs, Upload

OUTAGE_EFFECTS = (
    "the Kubernetes API is down on every host: kubectl, controllers, operators and webhooks do not work",
    "nothing is scheduled or repaired: no pod is created, moved or scaled",
    "running containers continue, with the network that kube-proxy and the CNI have set up",
)
"""Effects of the outage, from the first parked manifest to the last ready API server."""


def list_drop_ins(plan: Plan) -> list[str]:
    """Return the drop-ins that keep the plan's units stopped. A repair stops only etcd, unless it fences a host."""
    services = (ETCD,) if plan.repair else COMPONENTS
    drop_ins = [hold_path(unit) for name in services if (unit := plan.runs_as.unit_of(name))]
    if any(repair.fences_host for repair in plan.repair):
        drop_ins += [fence_path(unit) for name in COMPONENTS if (unit := plan.runs_as.unit_of(name))]
    return drop_ins


def document(run: PreviewedRun) -> dict[str, Any]:
    """Return the preview for programs. Long scripts appear as ``<NAME>``, with their texts in ``scripts``."""
    plan = run.plan
    outline = outline_run(plan, run.inputs, run.procedure, with_all_workers=True)
    scripts = ScriptNames()
    steps = [_step_document(step_outline, scripts) for step_outline in outline.steps]
    unlock = {host: _actions_document(actions, scripts) for host, actions in outline.unlock.items()}
    rollback = {host: _probe_document(probe, scripts) for host, probe in outline.may_roll_back.items()}
    finish = {host: _actions_document(commands, scripts) for host, commands in outline.sweep.items()}
    if plan.repair:
        covers = repair.describe_impact(plan)
    elif plan.fresh_hosts:
        covers = []
    else:
        covers = list(OUTAGE_EFFECTS)
    return {
        "program": f"runbook {__version__}",
        "plan": _plan_document(outline),
        "absent": list(outline.inputs.absent),
        "ignored_checks": [asdict(entry) for entry in list_ignored_checks(plan, run.inputs)],
        "steps": steps,
        "outage": {
            "from": outline.effects.get(Effect.BEGINS_OUTAGE, ""),
            "to": outline.effects.get(Effect.ENDS_OUTAGE, ""),
            "covers": covers,
        },
        "unlock": unlock,
        "before_rollback": rollback,
        "finish": finish,
        "follow_up": list_follow_up_tasks(plan, outline.inputs),
        "scripts": scripts.used,
        "never_restored": [] if plan.repair else list(never_restored(fresh=bool(plan.fresh_hosts))),
        "digest": run.digest,
    }


# Parts of the document.


def _restore_document(plan: RestorePlan, inputs: RunInputs) -> dict[str, Any]:
    is_sha256_known = inputs.sha256 and "$" not in inputs.sha256
    return {
        "snapshot": {"from": plan.snapshot.source, "sha256": inputs.sha256 if is_sha256_known else None},
        "cluster": {
            "token": plan.cluster.token,
            "bump_revision": plan.cluster.bump_revision,
            "mark_compacted": plan.cluster.mark_compacted,
        },
    }


def _plan_document(outline: RunOutline) -> dict[str, Any]:
    plan = outline.plan
    described: dict[str, Any] = {
        "name": plan.name,
        "file": str(plan.file),
        "ticket": plan.ticket,
        "digest": plan_digest(plan),
        **(
            _restore_document(plan, outline.inputs)
            if isinstance(plan, RestorePlan)
            else {"snapshot": None, "cluster": None}
        ),
        "repair": [{repair_entry.verb: repair_entry.target} for repair_entry in plan.repair],
        "nodes": [
            {
                "name": node.name,
                "host": node.host,
                "peer_urls": list(node.peer_urls),
                "client_urls": list(node.client_urls),
            }
            for node in plan.members
        ],
    }
    if plan.api_only_hosts:
        described["api_hosts"] = [{"name": node.name, "host": node.host} for node in plan.api_only_hosts]
    if drop_ins := list_drop_ins(plan):
        described["drop_ins"] = drop_ins
    if plan.fresh_hosts:
        described["fresh_hosts"] = fresh_hosts.document(plan)
    if plan.steps:
        described["own_steps"] = [asdict(step) for step in plan.steps]
    described["workers"] = [worker.host for worker in plan.workers]
    return described


def _step_document(step_outline: StepOutline, scripts: ScriptNames) -> dict[str, Any]:
    step = step_outline.step
    return {
        "id": step.id(),
        "title": step.title(),
        "phase": str(step.phase),
        "on": str(step.on),
        "changes": step.describe_changes(),
        "consent": Effect.EXPOSES_DATA in step.effects,
        "no_undo": step.remains_after_rollback,
        "checks": [
            {
                "id": check_outline.check.id(),
                "title": check_outline.check.title(),
                "asks": {
                    host or "local": [scripts.argv(command) for command in asks]
                    for host, asks in check_outline.commands.items()
                },
            }
            for check_outline in step_outline.checks
        ],
        "hosts": {host: _host_document(part, scripts) for host, part in step_outline.hosts.items()},
    }


def _host_document(part: HostOutline, scripts: ScriptNames) -> dict[str, Any]:
    do = _actions_document(part.do, scripts)
    return {
        "ready": _probe_document(part.ready, scripts),
        "commands": do["commands"],
        "uploads": do["uploads"],
        "done": _probe_document(part.done, scripts),
        "mend": _actions_document(part.mend, scripts)["commands"],
        "clue": _probe_document(part.clue, scripts),
        "undo": _actions_document(part.undo, scripts)["commands"],
        "undone": _probe_document(part.undone, scripts),
    }


def _actions_document(actions: tuple[Action, ...] | tuple[Command, ...], scripts: ScriptNames) -> dict[str, list[Any]]:
    """Return the commands in order, and the uploads, each with the number of commands before it."""
    commands: list[list[str]] = []
    uploads: list[dict[str, Any]] = []
    for action in actions:
        if isinstance(action, Upload):
            printed = {"printed_by": scripts.argv(action.source_command)} if action.source_command else {}
            uploads.append(_upload_document(action, len(commands)) | printed)
        else:
            commands.append(scripts.argv(action))
    return {"commands": commands, "uploads": uploads}


def _upload_document(upload: Upload, commands_before: int) -> dict[str, Any]:
    source = "plan" if upload.content is not None else upload.source
    return {
        "from": f"{upload.source_node}:{source}" if upload.source_node else source,
        "to": upload.dest,
        "sha256": upload.sha256,
        "mode": f"{upload.mode:04o}",
        "after_commands": commands_before,
    }


def _probe_document(probe: Probe, scripts: ScriptNames) -> dict[str, Any]:
    return {
        "says": probe.claims,
        "wait": probe.wait,
        "asks": [scripts.argv(question.command) for question in probe.questions],
    }
