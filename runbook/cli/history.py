"""List recent changes from etcd's log."""

from __future__ import annotations

import contextlib
import itertools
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
from runbook.members.recovery.history import read_events, read_newest_log
from runbook.model.login_options import LoginOptions
from runbook.model.object_name import ObjectName, parse_object
from runbook.model.plan import Plan
from runbook.model.step import RunInputs, Target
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
    "--all", "everything", is_flag=True, help="Also show Leases, events, and each object of a deleted namespace."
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
    shown, and nothing is changed on any host.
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
    try:
        _print_changes(loaded_plan, selection, output)
    except Refused as error:
        add_advice(error, "runbook history --help")
        raise


def _parse_object_option(name: str, namespace: str) -> ObjectName | None:
    try:
        return parse_object(name, namespace) if name else None
    except ValueError as error:
        raise click.UsageError(f"--object {name!r} {error}") from None


def _print_changes(plan: Plan, selection: view.ChangeFilter, output: str) -> None:
    enter_lab(plan)
    with contextlib.ExitStack() as stack:
        try:
            members = [Target(plan, RunInputs(), node) for node in plan.members]
            disk = read_newest_log(stack.enter_context(open_host_disks(members, SSH_WINDOW_SIZE)))
        except OSError as error:
            raise Refused(f"cannot copy the log: {error}", reference="member-data-unreadable") from error
        search = view.ChangeSearch(selection)
        matches = filter(search, read_events(disk))
        first_match = list(itertools.islice(matches, 1))
        if not first_match and selection.name and selection.name.fault and not search.left_out:
            raise click.UsageError(" ".join([f"--object {selection.name} {selection.name.fault}.", *search.hints()]))
        changes = itertools.chain(first_match, matches)
        if output == "json":
            lines = view.format_json(disk.name, changes, search)
        else:
            lines = view.format_table(changes, search, folded=not (selection.everything or selection.name))
        for line in lines:
            click.echo(line)
        early_end_note = f" It ends early: {disk.log.why}." if disk.log and disk.log.why else ""
        click.echo("\n".join(Screen.current().wrap(f"From the log of {disk.name}.{early_end_note} {HINT}")), err=True)
