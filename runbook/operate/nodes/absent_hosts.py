"""Which hosts a run does without. Unlike a restore, a repair needs only those on which it has steps."""

from collections.abc import Sequence
from contextlib import closing
from dataclasses import replace

from runbook.base.errors import NextStep, UsageError
from runbook.engine.runs.journal import Journal
from runbook.engine.runs.run_history import RunHistory
from runbook.hosts.commands import read_only_command
from runbook.hosts.connecting import find_missing_login_files, host_connector
from runbook.operate.nodes import workers
from runbook.operate.replay import replay
from runbook.plan import repair_order
from runbook.plan.absent_nodes import require_absent_minority
from runbook.plan.command_lines import triage_command
from runbook.plan.events import Event
from runbook.plan.plan import Plan
from runbook.plan.run_status import ROLLBACK_STATUSES
from runbook.plan.states import FINISHED
from runbook.plan.step import Effect, RunInputs
from runbook.plan.transport import READ_ONLY_CLAIM


def require_repair_nodes_present(plan: Plan, absent: tuple[str, ...]) -> None:
    """Raise UsageError if the repair cannot do without these nodes."""
    missing_subjects = [name for name in repair_order.required_nodes(plan.repair) if name in absent]
    if missing_subjects or "" in repair_order.witnesses(plan, absent):
        if missing_subjects:
            reason = "the repair has steps on that node"
        else:
            reason = "runbook would have no member left through which it can reach etcd"
        raise UsageError(
            f"--without {(missing_subjects or absent)[0]}: {reason}",
            reference="node-needed",
            facts="nothing was changed",
            meaning="the run did not start",
            next=(NextStep(triage_command(plan), "writes a plan for the hosts that answer"),),
        )


def exclude_silent_hosts(plan: Plan, inputs: RunInputs) -> RunInputs:
    """Leave out the hosts without a login, where that changes no command on another host. A restore keeps all."""
    needed = {*repair_order.required_nodes(plan.repair), *repair_order.witnesses(plan, inputs.absent), *inputs.absent}
    dispensable = [node.name for node in plan.nodes if node.name not in needed]
    if not (plan.repair and dispensable) or find_missing_login_files(plan):
        return inputs
    with closing(host_connector(plan, READ_ONLY_CLAIM)(inputs)) as hosts:
        answers = hosts.ask(dict.fromkeys(dispensable, (read_only_command("true"),)))
    silent = {name for name, (result,) in answers.items() if result.unknown}
    return replace(inputs, absent=tuple(node.name for node in plan.nodes if node.name in {*silent, *inputs.absent}))


def declare_absent(plan: Plan, journal: Journal, names: Sequence[str], *, is_resume: bool = False) -> None:
    """Journal that the run continues without these nodes. Raises UsageError if the run cannot do without them."""
    history = replay(journal.lines)
    absent_workers = [worker.name for worker in plan.workers if worker.name in names]
    names = [name for name in names if name not in absent_workers]
    require_absent_minority(plan, [*history.non_participants, *names], history.run_id)
    for name in absent_workers:
        workers.record_absent_worker(journal, name, history.current_step)
    if newly_absent := [name for name in dict.fromkeys(names) if name not in history.non_participants]:
        if is_resume:
            require_api_servers_stopped(plan, history, newly_absent)
        journal.append(Event.ABSENT, {"hosts": newly_absent})


def require_api_servers_stopped(plan: Plan, history: RunHistory, names: Sequence[str]) -> None:
    """Raise UsageError if one of these hosts has an API server that uses the other members, and may still run.

    Until the hosts are locked, the first checks look for that. A rollback only brings back what that server had.
    """
    is_api_stopped = history.steps.get(history.step_with_effect(Effect.BEGINS_OUTAGE)) in FINISHED
    is_going_back = (
        history.generation.is_rollback
        or history.status in ROLLBACK_STATUSES
        or history.halted_from in ROLLBACK_STATUSES
    )
    if plan.is_stacked or is_api_stopped or is_going_back or not history.has_effect_begun(Effect.LOCKS):
        return
    if name := next((name for name in names if plan.node(name).is_api_host), ""):
        raise UsageError(
            f"--without {name}: this run has not stopped the API server there, and that server uses all members",
            reference="node-needed",
            facts="this command changed nothing on any host",
            meaning="that API server would write to the restored etcd before its data is verified",
            next=(
                NextStep(f"runbook resume {history.run_id}", f"once {name} answers again"),
                NextStep(
                    f"runbook rollback {history.run_id} --without {name}", f"or power {name} off, and begin a new run"
                ),
            ),
        )
