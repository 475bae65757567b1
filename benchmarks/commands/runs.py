"""The rows about plans and runs: `preview`, `status` and `report`."""

import json
import shutil
from collections.abc import Iterator
from datetime import date, timedelta
from functools import partial
from pathlib import Path

from benchmarks.commands.costs import Cost, Shell
from benchmarks.commands.rows import OURS, Bench, Goal, Row, Trial
from benchmarks.commands.snapshots import write_cluster
from benchmarks.commands.storing import write_plan
from runbook.engine.runs.signing import INTEGRITY_FIELDS, PUBLIC_KEY_FIELD
from tests.integration.compat.releases import LAST
from tests.support.journal_chain import append_chained, make_key

CHAIN_FIELDS = ("seq", PUBLIC_KEY_FIELD, *INTEGRITY_FIELDS)


def write_closed_runs(bench: Bench, count: int) -> Path:
    """Return a directory with one closed restore for each day. Each is a stored run with a new ID, date and key."""
    (stored,) = (LAST.stored / "closed/runs").iterdir()
    journal = (stored / "journal.jsonl").read_text()
    last_day = date.fromisoformat(json.loads(journal.splitlines()[0])["at"][:10])
    directory = bench.make_directory()
    for age in range(count):
        day = last_day - timedelta(days=age)
        name = stored.name.replace(f"{last_day:%Y%m%d}", f"{day:%Y%m%d}")
        moved = journal.replace(stored.name, name).replace(last_day.isoformat(), day.isoformat())
        lines = [json.loads(line) for line in moved.splitlines()]
        unchained = [{field: value for field, value in line.items() if field not in CHAIN_FIELDS} for line in lines]
        shutil.copytree(stored, directory / name)
        (directory / name / "journal.jsonl").write_bytes(append_chained(make_key(age + 1), *unchained))
    return directory


def prepare_reader(verb: str, bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    runs = shutil.copytree(bench.once(write_closed_runs, size), shell.state / "runs")
    newest = max(run.name for run in runs.iterdir())

    def read(*words: str) -> Cost:
        cost = shell.runbook(verb, *words)
        assert newest.encode() in shell.read_output(), f"{verb} did not show the newest run"
        return cost

    yield Trial({OURS: read, "naming the run": partial(read, newest)})


def prepare_preview(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    snapshot = {"from": str(bench.once(write_cluster, 100))}
    workers = [f"node-{number}.pool-{number % 12}.invalid" for number in range(size)]
    large = write_plan(shell.home / "large.yaml", "EtcdRestore", snapshot=snapshot, workers=workers)
    small = write_plan(shell.home / "small.yaml", "EtcdRestore", snapshot=snapshot)
    preview = partial(shell.runbook, "preview")
    yield Trial({OURS: partial(preview, large), "no workers": partial(preview, small)})


ROWS = (
    Row("status", partial(prepare_reader, "status"), 1000, "closed runs", [Goal("seconds", 2, "naming the run")]),
    Row("report", partial(prepare_reader, "report"), 1000, "closed runs"),
    Row(
        "preview", prepare_preview, 5000, "workers", [Goal("bytes", 1.5, "no workers"), Goal("memory", 2, "no workers")]
    ),
)
