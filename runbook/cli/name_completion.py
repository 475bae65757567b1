"""Complete the names on a command line: runs, and the nodes of a plan."""

from pathlib import Path

import click

from runbook.engine.runs.directory import all_runs
from runbook.plan.file import load
from runbook.plan.file.problems import PlanErrors


def complete_run_ids(incomplete: str) -> list[str]:
    """Return the IDs of the runs on this machine."""
    return [run.id for run in all_runs() if run.id.startswith(incomplete)]


def complete_node_names(ctx: click.Context, incomplete: str) -> list[str]:
    """Return the nodes of the plan on the command line, or else of the newest run."""
    # An option without its value ends click's parsing, so the plan may still be among the other words.
    file_arguments = [
        argument for argument in (ctx.params.get("plan"), *ctx.args) if argument and Path(argument).is_file()
    ]
    files = [Path(argument) for argument in file_arguments[:1]] or [run.plan_path for run in all_runs()[:1]]
    try:
        return [node.name for file in files for node in load.load(file).nodes if node.name.startswith(incomplete)]
    except PlanErrors:
        return []
