"""How long a restore will take, from an earlier run of the same plan or from test data. Nothing is guessed."""

import math
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from runbook.base.clock import seconds_between
from runbook.base.errors import RunbookError
from runbook.base.state_directory import state_path
from runbook.base.text import duration, size
from runbook.engine.runs.directory import all_runs
from runbook.engine.runs.entries import CheckResult, EngineStart, StepChange
from runbook.engine.runs.run_history import RunHistory
from runbook.hosts import compression
from runbook.operate.advice.measured_outage import FASTER_NEARBY_HINT
from runbook.operate.replay import replay_run
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan
from runbook.plan.states import StepState
from runbook.plan.step import Effect
from runbook.restore.checks.preflight.snapshot_integrity import SnapshotWhole, snapshot_sha256_from
from runbook.snapshots.sources.opening import held_copy
from runbook.snapshots.stores.copying import progress

MAX_JOURNALS = 10
"""Maximum number of journals to read."""
MAX_SIZE_FACTOR = 4
"""A rate is used for snapshots up to this factor larger or smaller. Fixed costs dominate the time of a small one."""
UNKNOWN = "unknown, because this machine has no timings of this plan"


@dataclass(frozen=True)
class RunTimings:
    """The figures of an earlier run. ``prepare_seconds``: to copy the snapshot and restore it, before the outage."""

    run: str
    snapshot_bytes: int
    prepare_seconds: float
    outage_seconds: float
    controllers_stopped_seconds: float | None = None

    def seconds_for(self, size_in_bytes: int | None) -> float | None:
        """Return the time to prepare a snapshot of this size; None if the size is unknown or too different."""
        factor = (size_in_bytes or 0) / self.snapshot_bytes
        return self.prepare_seconds * factor if 1 / MAX_SIZE_FACTOR <= factor <= MAX_SIZE_FACTOR else None


def snapshot_bytes(findings: Sequence[Finding]) -> int | None:
    """Return the snapshot's size as the checks found it; None if they did not."""
    for finding in findings:
        if finding.check == SnapshotWhole.id() and "bytes" in finding.data:
            size_in_bytes: int = finding.data["bytes"]
            return size_in_bytes
    return None


def find_earlier_timings(plan: Plan) -> RunTimings | None:
    """Return the figures of the newest run with this plan's name and nodes that got through its outage in one go."""
    name_and_nodes = (plan.name, [node.name for node in plan.nodes])
    with suppress(RunbookError, OSError):
        known = all_runs() if (state_path() / "runs").is_dir() else []  # a preview creates nothing
        runs_of_plan = [run for run in known if run.id.startswith(f"{plan.name}-")]
        for run in runs_of_plan[:MAX_JOURNALS]:
            with suppress(RunbookError, OSError):
                history = replay_run(run)
                is_same_cluster = (history.header.get("plan"), history.header.get("nodes")) == name_and_nodes
                if is_same_cluster and (timings := _read_timings(history)):
                    return timings
    return None


def _read_timings(history: RunHistory) -> RunTimings | None:
    """Return the size and the durations that a run has measured; None if its journal lacks them.

    Only the first engine's lines count, because the time of a halt would distort the measurement.
    """
    first_epoch = next((engine.epoch for engine in history.entries(EngineStart)), None)
    times = {
        (change.step, change.to): change.time
        for change in history.entries(StepChange)
        if change.epoch == first_epoch and not change.returning_node
    }
    size_in_bytes = snapshot_bytes(
        [result.finding for result in history.entries(CheckResult) if result.epoch == first_epoch]
    )
    began = times.get((history.step_with_effect(Effect.STAGES_SNAPSHOT), StepState.ACTING))
    ended = times.get((history.step_with_effect(Effect.RESTORES_DATA), StepState.DONE))
    served = (history.step_with_effect(Effect.ENDS_OUTAGE), StepState.DONE) in times
    outage_start, outage_end = history.outages[0] if history.outages and served else (None, None)
    if not (began and ended and outage_start and outage_end and began < ended):
        return None
    if not (isinstance(size_in_bytes, int) and 0 < size_in_bytes < 2**63):
        return None
    controllers_back = times.get((history.step_with_effect(Effect.STARTS_CONTROLLERS), StepState.DONE))
    controllers_stopped = seconds_between(outage_start, controllers_back) if controllers_back else None
    return RunTimings(
        history.run_id,
        size_in_bytes,
        seconds_between(began, ended),
        seconds_between(outage_start, outage_end),
        controllers_stopped,
    )


def estimate_snapshot_rate(plan: Plan, findings: Sequence[Finding], link_rate: float | None) -> float | None:
    """Return how many bytes of the snapshot reach a host each second, if the line takes so many compressed ones."""
    source = plan.as_restore.snapshot
    path = held_copy.path_of(snapshot_sha256_from(findings)) if source.node else Path(source.upload_source)
    return link_rate / compression.estimate_ratio(path) if link_rate and path else link_rate


def describe_slow_copy(size_in_bytes: int | None, rate_now: float | None) -> str:
    """Return how long the copy takes at so many bytes per second; "" unless another machine would save minutes."""
    if not (rate_now and size_in_bytes and size_in_bytes / rate_now > progress.SLOW_COPY_SECONDS):
        return ""
    return f"{FASTER_NEARBY_HINT}: from here, the copy takes roughly {duration(math.ceil(size_in_bytes / rate_now))}"


def describe_estimate(earlier: RunTimings | None, size_in_bytes: int | None) -> str:
    """Return the estimate for a snapshot of this size, or else what was measured."""
    if not earlier:
        return UNKNOWN
    outage = f"its outage took {duration(earlier.outage_seconds)}"
    if earlier.controllers_stopped_seconds is not None:
        outage += f" (the controllers were stopped for {duration(earlier.controllers_stopped_seconds)})"
    seconds = earlier.seconds_for(size_in_bytes)
    if seconds is None:
        took = f"{size(earlier.snapshot_bytes)} in {duration(earlier.prepare_seconds)}"
        caveat = "there is no estimate for a snapshot of this size: " if size_in_bytes else ""
        return f"{caveat}an earlier run copied and restored {took}; {outage}"
    rate = size(round(earlier.snapshot_bytes / earlier.prepare_seconds))
    return f"about {duration(seconds)} to copy and restore, at the {rate}/s of an earlier run; {outage}"
