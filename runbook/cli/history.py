"""List recent changes from etcd's log."""

import contextlib
import itertools
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import click

from runbook.base.errors import Refused, RepeatCommand
from runbook.base.layout import Screen
from runbook.cli.error_advice import add_advice
from runbook.cli.login_options import with_host_options
from runbook.cli.options import OUTPUT, namespace_option, parse_since
from runbook.cli.team_plan import PLAN_VARIABLE, find_team_plan
from runbook.operate.forks.earlier_logs import LogSearch
from runbook.plan.file import load as planfile
from runbook.plan.login_options import LoginOptions
from runbook.plan.object_name import ObjectName, parse_object
from runbook.plan.plan import RestorePlan
from runbook.revert.changes.values import use_keys_of_hosts
from runbook.revert.view import history as view
from runbook.revert.view.history_changes import format_changes, list_changes, needs_whole_log
from runbook.revert.view.history_search import ChangeFilter, ChangeSearch
from runbook.snapshots.members.recovery.change_log import Restore
lazy from runbook.cli.history_change import show_change
lazy from runbook.triage.plan_writing.init import InitRequest, make_plan, parse_login

HINT = "Times are in UTC, and can be some seconds early. ~ marks an estimated revision."
RESTORE_HINT = "To restore the whole cluster instead, use ?until= with the number minus 1."
REVERT_HINT = "`runbook revert --change NUMBER` undoes a change without an outage."


@click.command(epilog="Example: runbook history plan.yaml --deleted --since 2h")
@click.argument("plan", type=click.Path(path_type=Path), required=False)
@with_host_options("The host to read the log from, if you give no plan.", required=False)
@click.option(
    "--object",
    "name",
    default="",
    metavar="OBJECT",
    help="Show each write to this object: KIND/[NAMESPACE/]NAME, a whole KIND, or an etcd /KEY or /PREFIX/.",
)
@namespace_option("The namespace of --object. Without --object, this selects the namespace and all objects in it.")
@click.option(
    "--since",
    callback=parse_since,
    metavar="AGE|TIME",
    help="Show only the changes since this time, such as 2h for the last two hours.",
)
@click.option(
    "--change",
    "number",
    type=click.IntRange(min=1),
    metavar="NUMBER",
    help="Show this change in full: its objects, the changed fields with Secrets masked, and its related changes.",
)
@click.option("--deleted", is_flag=True, help="Show only the changes that have deleted an object.")
@click.option(
    "--all",
    "everything",
    is_flag=True,
    help="Show each write on a line of its own, including status updates, Leases and what controllers write.",
)
@OUTPUT
def history(
    plan: Path | None,
    hosts: tuple[str, ...],
    name: str,
    namespace: str,
    since: float,
    number: int | None,
    deleted: bool,
    everything: bool,
    login_options: LoginOptions,
    output: str,
) -> None:
    """List who has changed what, oldest first. This reads a member's write-ahead log, and works even if etcd is down.

    A change is what one tool has written at about one time, such as a Helm upgrade or a `kubectl apply`. Its number is
    its first revision, and `runbook revert --change NUMBER` undoes it. Status updates and the work of Kubernetes'
    controllers are left out.

    Only --change shows the contents of objects. Nothing is changed on any host. Changes from before the member's log
    come from a run's old data, or from the shipped log in the plan's store. If you give neither PLAN nor a host,
    $RUNBOOK_PLAN names the plan.
    """
    plan = find_team_plan(plan, hosts)
    if bool(plan) == bool(hosts):
        raise click.UsageError(f"give either a restore plan or --host; without both, set {PLAN_VARIABLE}")
    if number and (name or deleted or everything):
        raise click.UsageError("--change shows one change, so remove --object, --deleted and --all")
    if number:
        show_change(number, namespace, plan, hosts, login_options, output)
        return
    selection = ChangeFilter(
        _parse_object_option(name, namespace), since, deleted, everything, "" if name else namespace
    )
    if plan:
        loaded_plan = planfile.load(plan)
    else:
        generated = make_plan(InitRequest(hosts, parse_login(login_options)))
        loaded_plan, _ = planfile.read(generated.text.encode(), Path("plan.yaml"))
    try:
        _print_changes(loaded_plan.as_restore, selection, plan, output)
    except Refused as error:
        add_advice(error, "runbook history --help")
        raise


def _parse_object_option(name: str, namespace: str) -> ObjectName | None:
    try:
        return parse_object(name, namespace) if name else None
    except ValueError as error:
        raise click.UsageError(f"--object {name!r} {error}") from None


def _print_changes(
    plan: RestorePlan, selection: ChangeFilter, plan_file: Path | None, output: str, *, allows_window: bool = True
) -> None:
    lists_writes = output == "json" or selection.everything or bool(selection.name)
    with contextlib.ExitStack() as stack:
        log_search = LogSearch(plan, selection.since, stack)
        logs = log_search.open_logs(allows_window=allows_window and not lists_writes)
        search = ChangeSearch(replace(selection, since=log_search.since))
        read_keys = use_keys_of_hosts(plan)
        hints = [HINT]
        if output == "json":
            rows = _require_possible_name(view.list_writes(logs, search, read_keys), search, selection)
            lines = view.format_json(log_search.member, rows, search, logs, log_search.problems)
        elif lists_writes:
            rows = _require_possible_name(view.list_writes(logs, search, read_keys), search, selection)
            lines = view.format_writes(rows, search)
            hints.insert(0, REVERT_HINT)
        else:
            found = list_changes(logs, search, read_keys)
            if logs[-1].is_window and needs_whole_log(found, search):
                _print_changes(plan, selection, plan_file, output, allows_window=False)
                return
            command = _format_revert_command(plan_file, selection.namespace) if found.changes else []
            lines = itertools.chain(format_changes(found, search), command)
        for line in lines:
            click.echo(line)
        remarks = " ".join([*view.describe_reach(logs, selection.since), *log_search.problems, *hints])
        screen = Screen.current()
        footer = [*screen.wrap(remarks), *screen.wrap(RESTORE_HINT), *view.describe_earlier_sources(logs)]
        click.echo("\n".join(footer), err=True)


def _format_revert_command(plan_file: Path | None, namespace: str) -> list[str]:
    """Return the command that undoes a change, with a placeholder. It keeps the typed hosts and logins."""
    command = RepeatCommand.with_verb("revert", {"--plan": plan_file, "-n": namespace, "--change": "NUMBER"})
    heading = "Add --change NUMBER to look at a change. To undo it without an outage, type:"
    return [*Screen.current().wrap(heading), *Screen.current().commands([command])]


def _require_possible_name(
    rows: Iterator[view.Row], search: ChangeSearch, selection: ChangeFilter
) -> Iterator[view.Row]:
    """Return the rows. Raises UsageError if no change matches, and no object can have the wanted name."""
    first_rows = []
    for row in rows:
        first_rows.append(row)
        if not isinstance(row, Restore):
            return itertools.chain(first_rows, rows)
    if selection.name and selection.name.fault and not search.left_out:
        raise click.UsageError(" ".join([f"--object {selection.name} {selection.name.fault}.", *search.hints()]))
    return iter(first_rows)
