"""The process that drills or verifies one cluster. It reads its task from standard input, and prints one result."""

import contextlib
import json
import os
import pickle
import signal
import sys
from collections.abc import Callable

from runbook.base import process
from runbook.base.background import run_in_thread
from runbook.base.errors import Interrupted, RunbookError, Unverified
from runbook.base.text import printable
from runbook.drill import run, snapshot
from runbook.drill.record import DrillRecord, Json
from runbook.drill.sandbox import sandbox
from runbook.engine.runs import crash_log
from runbook.plan.drill_plan import Drill
from runbook.snapshots.stores.registry import open_store


def make_result(error: RunbookError | None, **facts: object) -> Json:
    """Return the result for one cluster. It always has the same keys."""
    unknown = dict.fromkeys(("snapshot", "rpo_seconds", "rto_seconds", "evidence", "reference", "error"))
    failure = {"exit_code": error.code, "reference": error.reference, "error": error.message} if error else {}
    return {"exit_code": 0, **unknown, "warnings": [], **facts, **failure}


def _drill(drill: Drill, tell: Callable[[str], None]) -> Json:
    outcome = run.run(drill, lambda _: None, tell)
    facts = outcome.statement["predicate"]
    return make_result(
        outcome.error,
        snapshot=facts["snapshot"].get("name"),
        rpo_seconds=facts["rpo_seconds"],
        rto_seconds=facts["rto_seconds"],
        warnings=facts["warnedTests"],
        evidence=outcome.evidence or None,
    )


def _verify(drill: Drill, tell: Callable[[str], None]) -> Json:
    record = DrillRecord(lambda _: None, drill.name)
    keys = snapshot.load_identities(drill)

    def read() -> None:
        with sandbox() as box:
            snapshot.obtain(drill, open_store(drill.store, None, tell), keys, box.directory, record)

    error = run.catch_failure(read, record)
    if not error and not record.check_target("rpo", record.rpo, drill.rpo):
        error = Unverified("the snapshot is intact, but older than the RPO target allows", reference="snapshot-too-old")
    return make_result(
        error, snapshot=record.snapshot.get("name"), rpo_seconds=record.rpo, warnings=record.checks_with("warned")
    )


def _stop_at_end_of_input() -> None:
    """Wait until the standard input ends, and then send SIGTERM to this process.

    The input ends if the parent wants this worker to stop, and also if the parent is killed.
    """
    os.read(sys.stdin.fileno(), 1)
    os.kill(os.getpid(), signal.SIGTERM)


def _work(verb: str, drill: Drill) -> Json:
    def tell(text: str) -> None:
        print(f"{drill.name}: {printable(text)}", file=sys.stderr)

    try:
        return {"drill": _drill, "verify": _verify}[verb](drill, tell)
    except RunbookError as error:
        return make_result(error)
    except Exception as error:  # a traceback could quote the snapshot
        report_path = crash_log.write_report(error)
        message = f"internal error: {type(error).__name__}" + (f"; details are in {report_path}" if report_path else "")
        return make_result(RunbookError(message, reference="internal-error"))


if __name__ == "__main__":
    process.prepare_streams()
    with contextlib.suppress(KeyboardInterrupt), process.interrupt_on_signals():
        task = pickle.load(sys.stdin.buffer)  # noqa: S301 - only the parent process can write to this pipe
        run_in_thread(_stop_at_end_of_input)
        print(json.dumps(_work(*task)))
        process.exit_now(0)
    process.exit_now(Interrupted.code)
