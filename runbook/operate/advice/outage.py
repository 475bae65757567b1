"""Describe whether the cluster serves, and how long the outage lasted, from the journal alone."""

from datetime import datetime

from runbook.base.clock import seconds_between
from runbook.base.text import duration, format_timestamp, listed
from runbook.engine.runs.entries import HostCommand, Revival, StakesCompared
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice import host_facts
from runbook.operate.registry import wording_of
from runbook.plan import check_ids
from runbook.plan.run_status import RunStatus
from runbook.plan.states import FINISHED, ProbeVerdict, StepState
from runbook.plan.step import Effect

_API_EFFECTS = (Effect.BEGINS_OUTAGE, Effect.ENDS_OUTAGE)
_POSITIONS = {
    RunStatus.PLANNED: "before the first step",
    RunStatus.PREPARING: "while preparing",
    RunStatus.OUTAGE: "during the outage",
    RunStatus.VERIFYING: "while verifying",
    RunStatus.ROLLING_BACK: "while rolling back",
}


def has_stopped(history: RunHistory, step_id: str) -> bool:
    """True if this run began the stop in ``step_id``, and has not undone it everywhere."""
    return history.has_begun(step_id) and history.steps[step_id] != StepState.UNDONE


def is_api_down(history: RunHistory) -> bool:
    """True if this run stopped the API servers, and they are not confirmed as ready again."""
    if history.generation.is_rollback and not history.has_effect_begun(Effect.BEGINS_OUTAGE):
        return is_api_down(history.before_generation)
    return (
        has_stopped(history, history.step_with_effect(Effect.BEGINS_OUTAGE))
        and history.steps.get(history.step_with_effect(Effect.ENDS_OUTAGE)) not in FINISHED
    )


def may_have_second_cluster(history: RunHistory) -> bool:
    """True if the last verification has found a member outside the plan that runs, or could not rule one out."""
    return any(finding.check == check_ids.NO_SECOND_CLUSTER and finding.is_blocking for finding in history.findings)


def describe_outage(history: RunHistory) -> str:
    """Describe how long this run stopped the API, which may have been down before, and the controllers."""
    if not history.outages:
        return ""
    controllers_text = describe_controller_stop(history)
    if history.in_outage and not history.is_outdated:
        ready_hosts = _partly_ready_hosts(history)
        status_text = f"was last seen ready on {', '.join(ready_hosts)} only" if ready_hosts else "is down"
        return f"the control plane {status_text}; outage so far {format_outage_so_far(history)}; {controllers_text}"
    times_text = f" {len(history.outages)} times," if len(history.outages) > 1 else ""
    return f"this run stopped the API{times_text} for {format_total_outage(history)}; {controllers_text}"


def describe_controller_stop(history: RunHistory, now: datetime | None = None) -> str:
    """Say how long nothing was scheduled, as the end of a sentence that gives the outage."""
    text = f"controllers stopped {duration(history.controllers_stopped_seconds(now))}"
    if len(history.controller_stops) > 1:
        text += " in all"
    if not history.are_controllers_stopped:
        return text
    return f"{text}, as far as this machine knows" if history.is_outdated else f"{text} so far"


def describe_position(history: RunHistory) -> str | None:
    """Say where a run has stopped, by what clients notice: the phase ``outage`` goes on after the API is back."""
    phase = history.halted_from if history.status == RunStatus.HALTED else history.status
    if phase == RunStatus.OUTAGE and history.outages and not history.in_outage:
        return "after the API came back"
    if phase == RunStatus.OUTAGE and not (history.outages or history.is_on_fresh_hosts):
        return "before the outage"
    if phase == RunStatus.REPAIRING:
        return f"while {wording_of(history.repairs).doing}"
    return _POSITIONS.get(phase) if phase else None


def format_total_outage(history: RunHistory) -> str:
    """Return the duration of the run's outages. A sum says that it is one, and names the last outage."""
    total_duration = duration(history.outage_seconds())
    if len(history.outages) < 2 or not history.outage_start:
        return total_duration
    last_duration = duration(seconds_between(history.outage_start, history.outage_end or history.known_until))
    return f"{total_duration} in all (the last time: {last_duration})"


def describe_last_seen(history: RunHistory) -> str:
    """Describe when `finish` or the run last saw the cluster serve. The current state may differ."""
    data_label = "old" if history.status == RunStatus.ROLLED_BACK else history.generation.incoming_data
    if history.not_serving:
        hosts = ", ".join(history.not_serving)
        return (
            f"the {data_label} cluster is not confirmed to work on {hosts}, which you accepted with `finish --accept`"
        )
    if history.served_at:
        return f"the {data_label} cluster was working on all checked hosts at {format_timestamp(history.served_at)}"
    if done_at := history.done_at(history.step_with_effect(Effect.VERIFIES)):
        return f"the {data_label} cluster was verified at {format_timestamp(done_at)}"
    if done_at := history.done_at(history.step_with_effect(Effect.ENDS_OUTAGE)):
        return f"the API servers of the {data_label} cluster were ready at {format_timestamp(done_at)}"
    return f"the {data_label} cluster is not confirmed to work"


def describe_service(history: RunHistory) -> str:
    """Describe whether the API answers and the controllers run, after this run has stopped them."""
    if revival := _find_lasting_revival(history):
        return _describe_revival(revival)
    if is_api_down(history):
        ready_hosts = _partly_ready_hosts(history)
        status_text = f"was last seen ready on {', '.join(ready_hosts)} only" if ready_hosts else "is down"
        status_text += f", as of {format_timestamp(last_answer_time(history))}"
        times_text = f"outage so far {format_outage_so_far(history)}; {describe_controller_stop(history)}"
        return f"the Kubernetes API {status_text} ({times_text}): workloads run, but nothing is scheduled or repaired"
    last_seen_text = describe_last_seen(history)
    if history.steps.get(history.step_with_effect(Effect.STARTS_CONTROLLERS)) in FINISHED:
        if history.status == RunStatus.UNVERIFIED and history.current_step not in history.custom_steps:
            return f"{last_seen_text}, but a check failed, so the cluster may not be healthy"
        return last_seen_text
    return (
        f"{last_seen_text}, but the scheduler and the controller-manager are stopped: nothing is scheduled or repaired"
    )


def last_answer_time(history: RunHistory) -> str:
    """Return how old the journal's knowledge is (RFC 3339): when a host last answered, else its last line."""
    answer_times = [fact.answered_at for fact in host_facts.gather_facts(history.lines, history).values()]
    return max(answer_times, default="") or str(history.lines[-1]["at"] if history.lines else "")


def _find_lasting_revival(history: RunHistory) -> Revival | None:
    """Return what somebody else has done to the API, unless this run has since stopped or started it itself."""
    if history.generation.is_rollback and not history.has_effect_begun(Effect.BEGINS_OUTAGE):
        return _find_lasting_revival(history.before_generation)
    revival = next((revival for revival in reversed(history.revivals) if revival.served), None)
    # A cancelled rollback has started again what it had stopped, so its steps do not count.
    steps = map(history.step_with_effect, _API_EFFECTS)
    changes = (history.last_change(step, history.generation.number) for step in steps)
    if revival and all(change.seq < revival.seq for change in changes):
        return revival
    return None


def _describe_revival(revival: Revival) -> str:
    state = "was ready" if revival.api_ready else "was not ready"
    started = f"somebody else has started the cluster on the {listed(revival.served)} data during the outage"
    if not revival.api_ready:
        started += ", or a member that was behind has caught up"
    return f"{started}; the Kubernetes API {state} at {format_timestamp(revival.at)}"


def format_outage_so_far(history: RunHistory) -> str:
    """The duration of the current outage, and of all outages of the run if there were others before."""
    if not history.outage_start:
        return duration(0)
    current_duration = duration(seconds_between(history.outage_start, history.known_until))
    if len(history.outages) > 1:
        return f"{current_duration}, {duration(history.outage_seconds())} in all outages of this run"
    return current_duration


def _partly_ready_hosts(history: RunHistory) -> list[str]:
    """Return the hosts on which the API server was last seen ready, while its stop or its start is unfinished."""
    if ready_hosts := _ready_despite_unfinished_stop(history):
        return ready_hosts
    if history.steps.get(history.step_with_effect(Effect.ENDS_OUTAGE)) not in (StepState.FAILED, StepState.UNKNOWN):
        return []
    observations = history.last_change(history.step_with_effect(Effect.ENDS_OUTAGE)).saw
    ready_hosts = [host for host, verdict in observations.items() if verdict == ProbeVerdict.YES]
    return ready_hosts if len(ready_hosts) < len(observations) else []


def _ready_despite_unfinished_stop(history: RunHistory) -> list[str]:
    """Return the hosts whose API server `resume` has found ready, unless the run has gone on since."""
    looks = history.entries(StakesCompared)
    if not looks:
        return []
    stop_id = history.step_with_effect(Effect.BEGINS_OUTAGE)
    stops = [command for command in history.entries(HostCommand) if command.step == stop_id]
    was_stop_sent_again = any(command.seq > looks[-1].seq for command in stops)
    if was_stop_sent_again or history.steps.get(stop_id) in FINISHED:
        return []
    return looks[-1].api_ready_on
