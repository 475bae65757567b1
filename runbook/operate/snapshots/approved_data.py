"""Find out where a restore's approved snapshot still is: in its source file, or staged on hosts. This only reads."""

import hashlib
from dataclasses import replace

from runbook.base.errors import NextStep
from runbook.engine.probing import ask_once
from runbook.engine.runs.run_history import STORE_SNAPSHOT_URL_FIELD, RunHistory
from runbook.hosts.commands import ssh_command
from runbook.operate.registry import procedure_of_run
from runbook.plan.plan import RestorePlan
from runbook.plan.states import FINISHED
from runbook.plan.step import Command, Effect, RunInputs, Target
from runbook.plan.transport import Hosts

CONTINUES_WITH_STAGED_COPY = "the run goes on with the approved snapshot, which all hosts have"


def source_sha256(plan: RestorePlan, inputs: RunInputs, history: RunHistory, hosts: Hosts) -> str:
    """Return the current SHA-256 of the source's file; "" if the file is out of reach, as after an adoption.

    The result is also "" for a snapshot that is fetched or built, because that snapshot is checked when it arrives.
    """
    source = plan.snapshot
    if source.needs_supply or STORE_SNAPSHOT_URL_FIELD in history.header or source.node in inputs.absent:
        return ""
    if source.node:
        hash_command = Command(("sha256sum", "--", str(source.path)), plan.timeouts.restore)
        (answer,) = hosts.ask({source.node: [hash_command]})[source.node]
        return answer.out.removeprefix("\\")[:64] if answer.ok else ""  # the backslash marks an escaped name
    try:
        with source.path.open("rb") as file:
            return hashlib.file_digest(file, "sha256").hexdigest()
    except OSError:
        return ""


def find_holders(plan: RestorePlan, inputs: RunInputs, history: RunHistory, hosts: Hosts) -> list[Target]:
    """Return the hosts that have the staged snapshot, followed by the silent ones, which may have it."""
    if not history.has_effect_begun(Effect.STAGES_SNAPSHOT):
        return []
    reached_nodes = [
        node for node in plan.members if node.name not in history.absent or history.was_lock_begun_on(node.name)
    ]
    targets = [Target(plan, inputs, node) for node in reached_nodes]
    procedure = procedure_of_run(history.header)
    answers = ask_once(hosts, {target.name: procedure.probe_snapshot_staged(target) for target in targets})
    holders = [target for target in targets if answers[target.name].is_yes]
    silent_targets = [target for target in targets if answers[target.name].is_unknown]
    return holders + silent_targets


def is_staged_everywhere(plan: RestorePlan, inputs: RunInputs, history: RunHistory, hosts: Hosts) -> bool:
    """Return True if no host that takes part needs the source. Uploads may have ended after their engine."""
    if history.steps.get(history.step_with_effect(Effect.STAGES_SNAPSHOT)) in FINISHED:
        return True
    present_nodes = {node.name for node in plan.members if node.name not in inputs.absent}
    return present_nodes <= {target.name for target in find_holders(plan, inputs, history, hosts)}


def with_staged_copy(plan: RestorePlan, inputs: RunInputs, history: RunHistory) -> RestorePlan:
    """Return a plan that takes the snapshot from the run's directory on a host, if it is there."""
    present_nodes = [node for node in plan.members if node.name not in inputs.absent]
    # "Begun" is enough: an adopted journal may end within that step.
    if not present_nodes or not history.has_effect_begun(Effect.STAGES_SNAPSHOT):
        return plan
    holder = Target(plan, inputs, present_nodes[0])
    path = history.generation.snapshot_path(holder.run_dir)
    staged_snapshot = replace(
        plan.snapshot, node=holder.name, path=path, sha256=inputs.sha256, recovery_report=history.recovery
    )
    return replace(plan, snapshot=staged_snapshot)


def describe_copy(holder: Target) -> tuple[str, NextStep]:
    """Return the sentence that names this host's copy, and the command that saves it."""
    path = holder.inputs.generation.snapshot_path(holder.run_dir)
    save_command = f"(umask 077 && {ssh_command(holder.node, 'cat', str(path))} > {holder.inputs.run}.db)"
    sentence = f"the run may have the only remaining copy of the snapshot: {path} on {holder.name}"
    return sentence, NextStep(save_command, "saves that copy for a new run; the file contains every Secret")
