"""List recent changes from etcd's log."""

from __future__ import annotations

import contextlib
import time
from pathlib import Path

import click

from runbook.base.errors import Refused
from runbook.base.layout import Screen
from runbook.cli.explained import explain
from runbook.cli.login_options import logs_in
from runbook.cli.options import OUTPUT
from runbook.discovery.init import Request, login, make
from runbook.hosts.connecting import enter_lab
from runbook.model.durations import parse_age
from runbook.model.login_options import LoginOptions
from runbook.model.plan import Plan
from runbook.model.recovery_url import OBJECT
from runbook.model.snapshot_url import moment
from runbook.model.step import Binding, Target
from runbook.planfile import load as planfile
from runbook.snapshots.recovery.disks import host_disks
from runbook.snapshots.recovery.history import events, newest_log
from runbook.view import history as view

WINDOW = 1 << 18
"""Bytes in flight. SSH's buffers take several times as much memory."""
HINT = """Times are those of the Lease renewal before a change. ~ marks an estimate.
To go back, add ?until=before-delete:OBJECT or ?until=REVISION to spec.snapshot.from.
REVISION is the last one to keep."""


def parse_since(_ctx: click.Context, _param: click.Parameter, text: str | None) -> float:
    """Return an age or a time as seconds since 1970; 0 for none. Raises BadParameter."""
    try:
        return 0.0 if not text else moment(text).timestamp() if ":" in text else time.time() - parse_age(text)
    except ValueError:
        raise click.BadParameter(f"found {text!r}; allowed: an age such as 30m, or 2026-04-09T14:00:00Z") from None


@click.command(epilog="Example: runbook history plan.yaml --deleted --since 2h")
@click.argument("plan", type=click.Path(path_type=Path), required=False)
@click.option("--host", "hosts", multiple=True, metavar="[USER@]HOST[:PORT]", help="A host, instead of a plan.")
@click.option("--object", "name", default="", metavar="OBJECT", help="KIND/[NAMESPACE/]NAME, /KEY or /PREFIX/.")
@click.option("--since", callback=parse_since, metavar="AGE|TIME", help="Only changes with a later time.")
@click.option("--deleted", is_flag=True, help="Only deletions.")
@click.option("--all", "everything", is_flag=True, help="Also Leases, events, and each object of a deleted namespace.")
@logs_in
@OUTPUT
def history(
    plan: Path | None,
    hosts: tuple[str, ...],
    name: str,
    since: float,
    deleted: bool,
    everything: bool,
    login_options: LoginOptions,
    output: str,
) -> None:
    """List recent changes from a member's write-ahead log, oldest first. etcd need not run.

    Use it to find the moment before an accident. Values are never shown, and nothing is changed on any host.
    """
    if bool(plan) == bool(hosts):
        raise click.UsageError("give either a restore plan or --host")
    if name and not OBJECT.fullmatch(name):
        raise click.UsageError(f"--object {name!r}: allowed are KIND/[NAMESPACE/]NAME, /KEY and /PREFIX/")
    if plan:
        loaded = planfile.load(plan)
    else:
        made = make(Request(hosts, login(login_options)))
        loaded, _ = planfile.read(made.text.encode(), Path("plan.yaml"))
    try:
        _print(loaded, view.Selection(name, since, deleted, everything), output)
    except Refused as error:
        explain(error, "runbook history --help")
        raise


def _print(plan: Plan, wanted: view.Selection, output: str) -> None:
    enter_lab(plan)
    with contextlib.ExitStack() as held:
        try:
            disk = newest_log(
                held.enter_context(host_disks([Target(plan, Binding(), node) for node in plan.nodes], WINDOW))
            )
        except OSError as error:
            raise Refused(f"cannot copy the log: {error}", reference="member-data-unreadable") from error
        found = filter(wanted, events(disk))
        for line in (
            view.document(disk.name, found)
            if output == "json"
            else view.text(found, folded=not (wanted.everything or wanted.name))
        ):
            click.echo(line)
        ends = f" It ends early: {disk.log.why}." if disk.log and disk.log.why else ""
        click.echo("\n".join(Screen.current().wrapped(f"From the log of {disk.name}.{ends} {HINT}")), err=True)
