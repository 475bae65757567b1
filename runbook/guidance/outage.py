"""Describe whether the cluster serves, and how long the outage lasted, from the journal alone."""

from __future__ import annotations

from runbook.base.clock import between
from runbook.base.text import duration, stamp
from runbook.model.states import FINISHED, StepState, Verdict
from runbook.model.step import Effect
from runbook.runs.run_state import RunState


def stopped(past: RunState, step: str) -> bool:
    """True if this run began the stop in ``step``, and has not undone it everywhere."""
    return past.begun(step) and past.steps[step] != StepState.UNDONE


def api_is_down(past: RunState) -> bool:
    """True if this run stopped the API servers, and they are not confirmed as ready again."""
    if past.back.number and not past.began(Effect.BEGINS_OUTAGE):
        return api_is_down(past.before)
    return (
        stopped(past, past.step_that(Effect.BEGINS_OUTAGE))
        and past.steps.get(past.step_that(Effect.ENDS_OUTAGE)) not in FINISHED
    )


def outage(past: RunState) -> str:
    """Describe how long this run stopped the control plane, which may have been down before; "" if never."""
    if not past.outages:
        return ""
    if past.in_outage and not past.outdated:
        ready = _ready(past)
        down = f"was last seen ready on {', '.join(ready)} only" if ready else "is down"
        return f"the control plane {down}; outage so far {so_far(past)}"
    known = ", as far as this machine knows" if past.in_outage else ""
    times = f" {len(past.outages)} times," if past.outages[1:] else ""
    return f"this run stopped the control plane{times} for {total(past)}{known}"


def total(past: RunState) -> str:
    """Return the duration of the run's outages. A sum says that it is one, and names the last outage."""
    took = duration(past.outage_seconds())
    if not (past.outages[1:] and past.outage_from):
        return took
    return f"{took} in all (the last time: {duration(between(past.outage_from, past.outage_to or past.known_until))})"


def last_seen(past: RunState) -> str:
    """Describe when `finish` or the run last saw the cluster serve. The current state may differ."""
    which = "old" if past.state == "rolled-back" else past.back.incoming
    if past.not_serving:
        hosts = ", ".join(past.not_serving)
        return f"the {which} cluster is not confirmed to work on {hosts}, which you accepted with `finish --accept`"
    if past.served_at:
        return f"the {which} cluster served on all checked hosts at {stamp(past.served_at)}"
    if at := past.done_at(past.step_that(Effect.VERIFIES)):
        return f"the {which} cluster was verified at {stamp(at)}"
    if at := past.done_at(past.step_that(Effect.ENDS_OUTAGE)):
        return f"the API servers of the {which} cluster were ready at {stamp(at)}"
    return f"the {which} cluster is not confirmed to work"


def serving(past: RunState) -> str:
    """Describe whether the API answers and the controllers run, after this run has stopped them."""
    if api_is_down(past):
        ready = _ready(past)
        down = f"was last seen ready on {', '.join(ready)} only" if ready else "is down"
        return (
            f"the Kubernetes API {down} (outage so far {so_far(past)}): running workloads continue, "
            "but nothing is scheduled or repaired"
        )
    seen = last_seen(past)
    if past.steps.get(past.step_that(Effect.STARTS_CONTROLLERS)) in FINISHED:
        doubt = ", but a check failed, so the cluster may not be healthy" if past.state == "unverified" else ""
        return seen if past.current in past.own else seen + doubt
    return f"{seen}, but the scheduler and the controller-manager are stopped: nothing is scheduled or repaired"


def so_far(past: RunState) -> str:
    """The duration of the current outage, and of all outages of the run if there were others before."""
    if not past.outage_from:
        return duration(0)
    newest = duration(between(past.outage_from, past.known_until))
    return f"{newest}, {duration(past.outage_seconds())} in all outages of this run" if past.outages[1:] else newest


def _ready(past: RunState) -> list[str]:
    """Hosts on which the API server was ready when the step that starts it failed, if it was not on others."""
    if past.steps.get(past.step_that(Effect.ENDS_OUTAGE)) not in (StepState.FAILED, StepState.UNKNOWN):
        return []
    saw = past.last_change(past.step_that(Effect.ENDS_OUTAGE)).saw
    ready = [host for host, view in saw.items() if view == Verdict.YES]
    return ready if len(ready) < len(saw) else []
