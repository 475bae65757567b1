"""Remove the old data and all files of a run."""

from __future__ import annotations

import click

from runbook.base import process
from runbook.base.errors import RunbookError
from runbook.cli.confirm import confirm
from runbook.cli.log_options import logged
from runbook.cli.options import OUTPUT, RUN, YES
from runbook.cli.output import ended, listener_for
from runbook.guidance import explanation, run_selection
from runbook.restore import finish as use_case
from runbook.snapshots.copying import shared_copy


@click.command(epilog="Example: runbook finish")
@RUN
@click.option("--accept", is_flag=True, help="Close the run although a host is gone or not verified.")
@YES
@OUTPUT
@logged
def finish(run: str | None, accept: bool, yes: bool, output: str) -> None:
    """Remove the old data and all other files of a run from the hosts.

    Asks you first. Then asks every host whether the cluster serves the data of this run, and removes nothing if not.
    A rollback is impossible afterwards.
    """
    process.hurry()
    try:
        found = run_selection.find(run, "finish")
    except RunbookError:
        if not run:  # triage leaves a copy without any run
            _remove_copies()
        raise
    agreed = confirm(yes, f"runbook finish {found.id}{' --accept' if accept else ''}")
    past, word = use_case.finish(found, accept, agreed, listener_for(output))
    _remove_copies()
    ended(past, word, output, explanation.closed(past))


def _remove_copies() -> None:
    if shared_copy.remove_fetched():
        click.echo(f"The encrypted copies of the hosts' data in {shared_copy.place()} are removed.", err=True)
