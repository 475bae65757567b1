"""List recent changes from etcd's log."""

from __future__ import annotations

import contextlib
import itertools
from collections.abc import Iterator, Sequence
from pathlib import Path

import click

from runbook.base.errors import Refused
from runbook.base.layout import Screen
from runbook.cli.error_advice import add_advice
from runbook.cli.login_options import with_host_options
from runbook.cli.options import OUTPUT, namespace_option, parse_since
from runbook.discovery.init import InitRequest, make_plan, parse_login
from runbook.hosts.connecting import enter_lab
from runbook.members.recovery.disks import open_host_disks
from runbook.members.recovery.history import read_newest_log
from runbook.model.login_options import LoginOptions, as_options, host_options
from runbook.model.object_name import ObjectName, parse_object
from runbook.model.plan import RestorePlan
from runbook.model.step import RunInputs, Target
from runbook.operate.forks.earlier_logs import LogSearch
from runbook.planfile import load as planfile
from runbook.view import history as view

SSH_WINDOW_SIZE = 1 << 18
"""Bytes in flight. SSH's buffers take several times as much memory."""
HINT = """The log has no timestamps, so TIME is the last Lease renewal before the change.
~ marks an estimate.
To go back, add ?until=before-delete:OBJECT or ?until=REVISION to spec.snapshot.from.
?until=REVISION includes that revision: take the first unwanted revision, and subtract 1."""


@click.command(epilog="Example: runbook history plan.yaml --deleted --since 2h")
@click.argument("plan", type=click.Path(path_type=Path), required=False)
@with_host_options("The host to read the log from, if you give no plan.", required=False)
@click.option(
    "--object",
    "name",
    default="",
    metavar="OBJECT",
    help="Show only the changes to this object: KIND/[NAMESPACE/]NAME, a whole KIND, or an etcd /KEY or /PREFIX/.",
)
@namespace_option("The namespace of --object. Without --object, this selects the namespace and all objects in it.")
@click.option(
    "--since",
    callback=parse_since,
    metavar="AGE|TIME",
    help="Show only the changes since this time, such as 2h for the last two hours.",
)
@click.option("--deleted", is_flag=True, help="Show only deletions.")
@click.option(
    "--all",
    "everything",
    is_flag=True,
    help="Also show Leases, events, and each change of a burst or of a deleted namespace.",
)
@OUTPUT
def history(
    plan: Path | None,
    hosts: tuple[str, ...],
    name: str,
    namespace: str,
    since: float,
    deleted: bool,
    everything: bool,
    login_options: LoginOptions,
    output: str,
) -> None:
    """List recent changes from a member's write-ahead log, oldest first. This works even if etcd is down.

    Use it to find the moment just before somebody deleted or damaged an object. The contents of objects are never
    shown, and nothing is changed on any host. A restore begins a new log, so earlier changes come from the run's old
    data, or from the shipped log in the plan's store.

    A burst of changes, such as a GitOps sync, gets one line, and the `runbook revert` command that undoes it.
    """
    if bool(plan) == bool(hosts):
        raise click.UsageError("give either a restore plan or --host")
    selection = view.ChangeFilter(
        _parse_object_option(name, namespace), since, deleted, everything, "" if name else namespace
    )
    if plan:
        loaded_plan = planfile.load(plan)
    else:
        generated = make_plan(InitRequest(hosts, parse_login(login_options)))
        loaded_plan, _ = planfile.read(generated.text.encode(), Path("plan.yaml"))
    revert_options = _list_revert_options(plan, hosts, login_options, selection.namespace)
    try:
        _print_changes(loaded_plan.as_restore, selection, revert_options, output)
    except Refused as error:
        add_advice(error, "runbook history --help")
        raise


def _parse_object_option(name: str, namespace: str) -> ObjectName | None:
    try:
        return parse_object(name, namespace) if name else None
    except ValueError as error:
        raise click.UsageError(f"--object {name!r} {error}") from None


def _list_revert_options(plan: Path | None, hosts: Sequence[str], login: LoginOptions, namespace: str) -> list[str]:
    """Return the options that give `runbook revert` the cluster and the namespace of this command."""
    words = ["--plan", str(plan)] if plan else host_options(hosts)
    login_values = {} if plan else as_options(login.as_plan_values())
    for option, value in {**login_values, "-n": namespace}.items():
        if value:
            words += [option, value]
    return words


def _print_changes(plan: RestorePlan, selection: view.ChangeFilter, revert_options: Sequence[str], output: str) -> None:
    enter_lab(plan)
    with contextlib.ExitStack() as stack:
        try:
            members = [Target(plan, RunInputs(), node) for node in plan.members]
            disks = stack.enter_context(open_host_disks(members, SSH_WINDOW_SIZE))
            disk = read_newest_log(disks)
        except OSError as error:
            raise Refused(f"cannot copy the log: {error}", reference="member-data-unreadable") from error
        log_search = LogSearch(plan, selection.since, stack)
        logs = log_search.open_logs(disk, disks)
        problems = log_search.problems
        if disk.log and disk.log.why:
            problems.append(f"The log of {disk.name} ends early: {disk.log.why}.")

        search = view.ChangeSearch(selection)
        folded = output != "json" and not (selection.everything or selection.name)
        rows = _require_possible_name(search.select(logs, folded=folded), search, selection)
        if output == "json":
            lines = view.format_json(disk.name, rows, search, logs, problems)
        else:
            lines = view.format_table(rows, search, revert_options, folded=folded)
        for line in lines:
            click.echo(line)
        remarks = " ".join([*view.describe_reach(logs, selection.since), *problems, HINT])
        click.echo("\n".join([*Screen.current().wrap(remarks), *view.describe_earlier_sources(logs)]), err=True)


def _require_possible_name(
    rows: Iterator[view.Row], search: view.ChangeSearch, selection: view.ChangeFilter
) -> Iterator[view.Row]:
    """Return the rows. Raises UsageError if no change matches, and no object can have the wanted name."""
    first_rows = []
    for row in rows:
        first_rows.append(row)
        if not isinstance(row, view.Restore):
            return itertools.chain(first_rows, rows)
    if selection.name and selection.name.fault and not search.left_out:
        raise click.UsageError(" ".join([f"--object {selection.name} {selection.name.fault}.", *search.hints()]))
    return iter(first_rows)
