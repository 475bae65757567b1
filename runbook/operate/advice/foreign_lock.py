"""Another run has locked a host: its ID, holder, start and last sign of life, as text and as the error of exit code 6.

While a host is locked, other problems on the hosts mean nothing: they may be that run's work.
"""

from collections.abc import Mapping, Sequence

from runbook.base import formats
from runbook.base.errors import HostLocked, NextStep, RunbookError
from runbook.base.pasting import Prose, format_command
from runbook.control_plane.facts.discovering.setup import READ_LOCK_SCRIPT
from runbook.engine.runs import directory as runs
from runbook.hosts.commands import read_only_script, ssh_command
from runbook.operate.advice import run_commands
from runbook.operate.replay import replay_run
from runbook.plan.command_lines import adopt_command_for_lock, leads_to_run
from runbook.plan.host_lock import LockHolder, describe_lock_holder, parse_lock_line, parse_lock_output
from runbook.plan.reason import Reason
from runbook.plan.step import Target
from runbook.plan.transport import HOST_LOCK_PATH, Hosts

LOCKED_MEANING = (
    "only one run may work on a cluster at a time, because two would destroy each other's work; if other checks "
    "failed too, the reason may be that the other run has stopped the cluster"
)


def read_lock_holders(hosts: Hosts, targets: Sequence[Target]) -> dict[str, LockHolder]:
    """Return the holders of these hosts' locks. Hosts that are not locked, or do not answer, are left out."""
    answers = hosts.ask(
        {
            target.name: [read_only_script(READ_LOCK_SCRIPT, HOST_LOCK_PATH, target.host.paths.workspace)]
            for target in targets
        }
    )
    holders = {host: parse_lock_output(result.out) for host, (result,) in answers.items() if result.ok}
    return {host: lock_holder for host, lock_holder in holders.items() if lock_holder}


def host_locked_error(
    hosts: Hosts, targets: Sequence[Target], lock_reasons: Mapping[str, Reason], *, facts: str, again: str = ""
) -> HostLocked:
    """Return the error. The hosts are asked once more, for the holder's last sign of life.

    ``lock_reasons`` has the lock as last seen, by host. ``facts`` says what the caller has changed, if anything.
    ``again`` is the command to type once the other run has ended; without a note, it gets one that says so.
    """
    locked_targets = [target for target in targets if target.name in lock_reasons]
    holders = read_lock_holders(hosts, locked_targets)
    for host, reason in lock_reasons.items():
        if host not in holders and (earlier_holder := parse_lock_line(reason.data.get("lock", ""))):
            holders[host] = earlier_holder
    hosts_by_run: dict[str, list[str]] = {}
    for host in lock_reasons:
        hosts_by_run.setdefault(holders[host].run if host in holders else "", []).append(host)
    messages = []
    next_steps = []
    for run_id, names in hosts_by_run.items():
        if run_id:
            # Use the newest sign of life: a run may be waiting for one host while it works on another.
            lock_holder = min((holders[name] for name in names), key=_seconds_since_sign_of_life)
            messages.append(f"another run has locked {', '.join(names)}: {describe_lock_holder(lock_holder)}")
            next_steps += advice_for_holder(lock_holder, [target for target in locked_targets if target.name in names])
        else:
            newer_format_notes = {
                name: f"its lock is {holders[name].later_format}"
                for name in names
                if name in holders and holders[name].later_format
            }
            messages += [
                f"{host} is locked: {newer_format_notes.get(host) or lock_reasons[host].text}" for host in names
            ]
            if newer_format_notes:
                next_steps.append(formats.UPGRADE)
            next_steps += [
                _remove_lock_command(target)
                for target in locked_targets
                if target.name in names and target.name in holders.keys() - newer_format_notes.keys()
            ]
    if again:
        has_note = isinstance(again, NextStep) and again.note
        next_steps.append(again if has_note else NextStep(again, "once the other run has ended"))
    return HostLocked("; ".join(messages), reference="run-locked", facts=facts, meaning=LOCKED_MEANING, next=next_steps)


def _seconds_since_sign_of_life(lock_holder: LockHolder) -> float:
    return float("inf") if lock_holder.silent_seconds is None else lock_holder.silent_seconds


def advice_for_holder(lock_holder: LockHolder, targets: Sequence[Target]) -> list[str]:
    """Return the commands for the run that has locked these hosts: here if it is known here, else there, or `adopt`."""
    local_run = next((run for run in runs.all_runs() if run.id == lock_holder.run), None)
    if local_run is None:
        return _advise_on_colleagues_run(lock_holder, targets[0])
    status_command = f"runbook status {lock_holder.run}"
    engine = local_run.find_engine_process()
    if engine:
        return [NextStep(status_command, f"shows that run; it is in use by {engine}")]
    try:
        history = replay_run(local_run)
    except RunbookError:  # damaged: `status` has the details
        return [status_command]
    if history.closed:
        return [
            *(_remove_lock_command(target, "removes the old lock of that run, which is closed") for target in targets),
            status_command,
        ]
    return [
        status_command,
        *(step for step in run_commands.advice_for_run(history, lock_holder.run) if step.verb != "report"),
    ]


def _advise_on_colleagues_run(lock_holder: LockHolder, target: Target) -> list[str]:
    """Return how to look at the run, and how to take it over."""
    plan = target.plan
    owner = lock_holder.user_at_machine or "the person who started it"
    look: str = Prose(f"ask {owner} what `runbook status {lock_holder.run}` shows on their machine")
    if leads_to_run(plan, target.host, lock_holder):
        status_command = format_command(t"runbook status {plan.file} --run {lock_holder.run}")
        look = NextStep(status_command, "shows that run, and changes nothing")
    takes_over = f"takes over that run, and locks out {owner}. Ask first, if you can"
    return [look, NextStep(adopt_command_for_lock(plan, target.host, lock_holder), takes_over)]


def _remove_lock_command(target: Target, note: str = "removes the lock; first find out who created it") -> str:
    """The command that removes a lock of a closed run or of none. A person must first find out who made it."""
    return NextStep(ssh_command(target.host, "rm", HOST_LOCK_PATH), note)
