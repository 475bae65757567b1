"""Close a run, and remove its old data."""

import click

from runbook.base import process, typed_command
from runbook.base.errors import RunbookError
from runbook.cli.confirm import build_confirmer
from runbook.cli.log_options import with_log_options
from runbook.cli.options import OUTPUT, RUN, YES
from runbook.cli.output import listener_for, show_result_without_run, show_run_result
from runbook.operate.advice import explanation
from runbook.operate.finish import FinishOptions, close_expired_runs
from runbook.operate.finish import finish as finish_run
from runbook.operate.selection import run_selection
from runbook.operate.wrap_up import discarding
from runbook.snapshots.stores.copying import shared_copy

_COPIES_REMOVED = "this machine's encrypted copies of the hosts' data were removed"


@click.command(epilog="Example: runbook finish")
@RUN
@click.option("--accept", is_flag=True, help="Close the run even if a host is gone, or the run is not verified.")
@click.option(
    "--discard-kept", is_flag=True, help="Also remove the files that may be the only copy, which are otherwise kept."
)
@YES
@OUTPUT
@with_log_options
def finish(run: str | None, accept: bool, discard_kept: bool, yes: bool, output: str) -> None:
    """Close a run, and remove the old data and the run's other files from the hosts.

    You cannot roll back afterwards, so runbook asks you to confirm. It then checks that every host is serving the data
    that this run left in place. If a host fails that check, nothing is removed.

    Files that may be the only copy of something that nobody has agreed to lose are kept on their hosts, and the result
    names them. One example is old data that is too damaged to be compared with the snapshot. If a plan has no
    open run, `runbook finish PLAN --discard-kept` removes what its closed runs have kept, from any machine.

    A complete revert or undelete needs no finish. After a week, a later revert, undelete or finish closes it.
    """
    process.outlive_terminal()
    plan = run_selection.load_named_plan(run) if discard_kept else None
    if plan and discarding.has_only_kept_data_here(plan):
        removed = discarding.discard_kept_data(plan, build_confirmer(yes))
        lines = discarding.describe(removed, "was removed from") or [f"the closed runs of {plan.name} keep no data"]
        paths = [{"host": host, "path": kept.path} for host, directories in removed.items() for kept in directories]
        show_result_without_run("\n".join(lines), output, kept=[], removed=paths)
        return
    try:
        selected_run = run_selection.select_run(run, "finish")
    except RunbookError as error:
        closed = [] if run else close_expired_runs()
        if closed and all(other.needs_no_finish for other in run_selection.list_unclosed_runs()):
            show_result_without_run("\n".join(f"{run_id}: {explanation.CLOSED}" for run_id in closed), output)
            return
        # Triage leaves a copy without any run.
        if not run and not run_selection.list_unclosed_runs() and shared_copy.remove_fetched():
            error.facts = f"no host was changed; {_COPIES_REMOVED}"
        raise
    typed_command.name_run(selected_run.id)
    options = FinishOptions(accept, discard_kept)
    ask_to_confirm = build_confirmer(yes)
    outcome = finish_run(selected_run, options, ask_to_confirm, listener_for(output))
    if shared_copy.remove_fetched():
        click.echo(_COPIES_REMOVED, err=True)
    show_run_result(outcome, output, explanation.describe_closed(outcome.history))
    close_expired_runs()
