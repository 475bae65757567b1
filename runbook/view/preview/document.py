"""The exact preview of a run, made without a connection: every step, every command, and the digest.

The digest is the same as in the text for people; ``run --approve`` compares it.
"""

from __future__ import annotations

from dataclasses import asdict
from typing import Any

from runbook import __version__
from runbook.model.ignoring import list_ignored_checks
from runbook.model.plan import Plan, RestorePlan
from runbook.model.plan_digest import plan_digest
from runbook.model.procedure import Procedure
from runbook.model.services import COMPONENTS, ETCD
from runbook.model.step import Action, Command, Effect, Probe, RunInputs, Upload
from runbook.supervisors.systemd.unit import fence_of, hold_of
from runbook.view.preview import collect as outlook
from runbook.view.preview import fresh_hosts, repair
from runbook.view.preview.collect import Part, RunOutline, StepPart
from runbook.view.preview.follow_up import follow_up
from runbook.view.preview.never_restored import never_restored
from runbook.view.preview.quoting import Scripts

OUTAGE_COVERS = (
    "the Kubernetes API is down on every host: kubectl, controllers, operators and webhooks do not work",
    "nothing is scheduled or repaired: no pod is created, moved or scaled",
    "running containers continue, with the network that kube-proxy and the CNI have set up",
)
"""Effects of the outage, from the first parked manifest to the last ready API server."""


def digest(plan: Plan, inputs: RunInputs, procedure: Procedure) -> str:
    """Return the digest: the SHA-256, in hex, of everything that this program would do for this plan.

    It is the same before and during a run, because the run ID and its holder are placeholders.
    """
    return outlook.digest(outlook.gather(plan, inputs, procedure))


def holding(plan: Plan) -> list[str]:
    """Return the drop-ins that keep the plan's units stopped. A repair stops only etcd, unless it fences a host."""
    services = (ETCD,) if plan.repair else COMPONENTS
    held = [hold_of(unit) for name in services if (unit := plan.runs_as.unit_of(name))]
    if any(repair.fences_host for repair in plan.repair):
        held += [fence_of(unit) for name in COMPONENTS if (unit := plan.runs_as.unit_of(name))]
    return held


def document(plan: Plan, inputs: RunInputs, procedure: Procedure) -> dict[str, Any]:
    """Return the preview for programs. Long scripts appear as ``<NAME>``, with their texts in ``scripts``."""
    whole = outlook.gather(plan, inputs, procedure)
    scripts = Scripts()
    steps = [_step(s, scripts) for s in whole.steps]
    unlock = {host: _actions(actions, scripts) for host, actions in whole.unlock.items()}
    rollback = {host: _probe(p, scripts) for host, p in whole.may_roll_back.items()}
    finish = {host: _actions(commands, scripts) for host, commands in whole.sweep.items()}
    if plan.repair:
        covers = repair.service(plan)
    elif plan.fresh_hosts:
        covers = []
    else:
        covers = list(OUTAGE_COVERS)
    return {
        "program": f"runbook {__version__}",
        "plan": _plan(whole),
        "absent": list(whole.inputs.absent),
        "ignored_checks": [asdict(entry) for entry in list_ignored_checks(plan, inputs)],
        "steps": steps,
        "outage": {
            "from": whole.effects.get(Effect.BEGINS_OUTAGE, ""),
            "to": whole.effects.get(Effect.ENDS_OUTAGE, ""),
            "covers": covers,
        },
        "unlock": unlock,
        "before_rollback": rollback,
        "finish": finish,
        "follow_up": follow_up(plan, whole.inputs),
        "scripts": scripts.used,
        "never_restored": [] if plan.repair else list(never_restored(fresh=bool(plan.fresh_hosts))),
        "digest": outlook.digest(whole),
    }


# Parts of the document.


def _restore(plan: RestorePlan, inputs: RunInputs) -> dict[str, Any]:
    is_sha256_known = inputs.sha256 and "$" not in inputs.sha256
    return {
        "snapshot": {"from": plan.snapshot.source, "sha256": inputs.sha256 if is_sha256_known else None},
        "cluster": {
            "token": plan.cluster.token,
            "bump_revision": plan.cluster.bump_revision,
            "mark_compacted": plan.cluster.mark_compacted,
        },
    }


def _plan(whole: RunOutline) -> dict[str, Any]:
    plan = whole.plan
    described: dict[str, Any] = {
        "name": plan.name,
        "file": str(plan.file),
        "ticket": plan.ticket,
        "digest": plan_digest(plan),
        **(_restore(plan, whole.inputs) if isinstance(plan, RestorePlan) else {"snapshot": None, "cluster": None}),
        "repair": [{one.verb: one.target} for one in plan.repair],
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
    if drop_ins := holding(plan):
        described["drop_ins"] = drop_ins
    if plan.fresh_hosts:
        described["fresh_hosts"] = fresh_hosts.document(plan)
    if plan.steps:
        described["own_steps"] = [asdict(step) for step in plan.steps]
    described["workers"] = [worker.host for worker in plan.workers]
    return described


def _step(s: StepPart, scripts: Scripts) -> dict[str, Any]:
    step = s.step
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
                "id": c.check.id(),
                "title": c.check.title(),
                "asks": {host or "local": [scripts.argv(x) for x in asks] for host, asks in c.asks.items()},
            }
            for c in s.checks
        ],
        "hosts": {host: _part(part, scripts) for host, part in s.hosts.items()},
    }


def _part(part: Part, scripts: Scripts) -> dict[str, Any]:
    do = _actions(part.do, scripts)
    return {
        "ready": _probe(part.ready, scripts),
        "commands": do["commands"],
        "uploads": do["uploads"],
        "done": _probe(part.done, scripts),
        "mend": _actions(part.mend, scripts)["commands"],
        "clue": _probe(part.clue, scripts),
        "undo": _actions(part.undo, scripts)["commands"],
        "undone": _probe(part.undone, scripts),
    }


def _actions(actions: tuple[Action, ...] | tuple[Command, ...], scripts: Scripts) -> dict[str, list[Any]]:
    """Return the commands in order, and the uploads, each with the number of commands before it."""
    commands: list[list[str]] = []
    uploads: list[dict[str, Any]] = []
    for action in actions:
        if isinstance(action, Upload):
            printed = {"printed_by": scripts.argv(action.source_command)} if action.source_command else {}
            uploads.append(_upload(action, len(commands)) | printed)
        else:
            commands.append(scripts.argv(action))
    return {"commands": commands, "uploads": uploads}


def _upload(u: Upload, after: int) -> dict[str, Any]:
    source = "plan" if u.content is not None else u.source
    return {
        "from": f"{u.source_node}:{source}" if u.source_node else source,
        "to": u.dest,
        "sha256": u.sha256,
        "mode": f"{u.mode:04o}",
        "after_commands": after,
    }


def _probe(p: Probe, scripts: Scripts) -> dict[str, Any]:
    return {"says": p.claims, "wait": p.wait, "asks": [scripts.argv(q.command) for q in p.questions]}
