"""Undo a bad change, with no outage."""

import sys
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import click

from runbook.base.errors import NextStep, NotFound, RepeatCommand, UsageError
from runbook.base.text import visible
from runbook.cli import object_plans
from runbook.cli.confirm import ask_yes_or_no
from runbook.cli.log_options import with_log_options
from runbook.cli.options import ENDPOINT, OUTPUT, REGION, YES, namespace_option, parse_object_names
from runbook.cli.team_plan import find_team_plan
from runbook.plan.login_options import LoginOptions
from runbook.plan.recovery_url import (
    BEFORE_DELETE,
    MEMBERS_URL,
    is_before,
    normalize_moment,
    normalize_until,
    with_until,
)
from runbook.plan.repairs import ALL_OBJECTS, Revert
from runbook.triage.plan_writing import output_file
lazy from runbook.revert.changes.related import RelatedChange
lazy from runbook.revert.preparation.change_search import ChangeSearch
lazy from runbook.revert.preparation.lost_work_sources import list_candidates
lazy from runbook.revert.preparation.search import find_objects, take_first
lazy from runbook.revert.view.change_details import format_related


def _parse_moment(_context: click.Context, option: click.Parameter, text: str | None) -> str:
    """Return a revision, or a time that no longer moves; "" if the option was not given."""
    if text is None:
        return ""
    try:
        if option.name == "to" and text.startswith(BEFORE_DELETE):
            return normalize_until(text)
        return normalize_moment(text, datetime.now(UTC))
    except ValueError as error:
        raise click.BadParameter(f"{text!r} {error}") from None


@click.command(epilog="Example: runbook revert --plan restore.yaml --change 5188")
@click.argument("names", nargs=-1, metavar="[OBJECT]...")
@namespace_option(
    "The namespace of the objects that you name. If you name none, this selects the namespace and all objects in it."
)
@click.option(
    "--change",
    "changes",
    type=click.IntRange(min=1),
    multiple=True,
    metavar="NUMBER",
    help="Undo the writes of this change, and no others. `runbook history` lists the changes. You can give several.",
)
@click.option(
    "--keep",
    "kept",
    type=click.IntRange(min=1),
    multiple=True,
    metavar="NUMBER",
    help="With --change: this related change is not a part of the mistake, so it stays in force. You can give several.",
)
@click.option("--keep-new", is_flag=True, help="With --change: do not delete the objects that the change has created.")
@click.option(
    "--to",
    metavar="MOMENT",
    callback=_parse_moment,
    help="The state to go back to: a revision, or a time before the mistake. A time is rounded down.",
)
@click.option(
    "--through",
    metavar="MOMENT",
    callback=_parse_moment,
    help=(
        "The end of the mistake. A time is rounded up. runbook undoes the mistake, and keeps later work. With --run, "
        "it brings that later work back without the mistake."
    ),
)
@click.option("--run", "run_id", metavar="RUN", help="Bring back the work that this restore has lost.")
@object_plans.PLAN
@object_plans.HOSTS
@click.option(
    "--snapshot",
    default="",
    metavar="URL",
    help=(
        "Take the earlier state from this source, in any form that `snapshot extract` accepts. Default: the old "
        "revisions that etcd still has, then the backups and the log that --plan names, and then the backups on "
        "the hosts."
    ),
)
@object_plans.ENCRYPTION_CONFIG
@ENDPOINT
@REGION
@click.option("--partial", is_flag=True, help="Go on without the objects that cannot be read, created or updated.")
@object_plans.OUT
@object_plans.FORCE
@YES
@OUTPUT
@with_log_options
def revert(
    names: tuple[str, ...],
    namespace: str,
    changes: tuple[int, ...],
    kept: tuple[int, ...],
    keep_new: bool,
    to: str,
    through: str,
    run_id: str | None,
    plan: Path | None,
    hosts: tuple[str, ...],
    login_options: LoginOptions,
    snapshot: str,
    encryption_config: Path | None,
    endpoint: str,
    region: str,
    partial: bool,
    out: Path | None,
    force: bool,
    yes: bool,
    output: str,
) -> None:
    """Put objects back into an earlier state, through the API. There is no outage, and later work is kept.

    runbook puts back the fields that the mistake has changed, and creates the objects that it has deleted. It then
    waits until the workloads have recovered. With --change, it also deletes the objects that the change has created,
    unless they may have data. The result names whatever is left for you to do.

    If another change may be a part of the same mistake, runbook asks whether to revert it too. With --yes or without a
    terminal, it refuses until you have given that change's number to --change or to --keep.

    With --change or --through, an object is a conflict if one of the mistake's fields has changed again. It is left
    alone, and the command ends with 7. Otherwise, every difference is reverted, so you must give OBJECT or -n.

    OBJECT is namespace/NAME, crd/NAME, KIND/NAMESPACE/NAME, KIND/NAME with -n, or a whole KIND.
    """
    if not changes:
        _require_fitting_options(to, through, run_id, snapshot, has_objects=bool(names or namespace))
    _require_fitting_changes(changes, kept, has_other_selection=bool(to or through) or run_id is not None)
    template = Revert(
        "",
        through=through,
        encryption_config=str(encryption_config.absolute()) if encryption_config else "",
        store_endpoint=endpoint,
        store_region=region,
        partial=partial,
        delete_new=bool(changes) and not keep_new,
    )
    entries = [replace(template, target=target) for target in _parse_targets(names, namespace)]
    plan = find_team_plan(plan, hosts)
    request = object_plans.build_request("revert", plan, hosts, login_options, snapshot, out)
    output_file.require_writable(out, force)
    listing = _list_changes_command(plan)
    with object_plans.open_cluster(request, runs_plan=not out) as cluster:
        source = cluster.draft.typed_source or MEMBERS_URL
        entries = [replace(entry, source=with_until(source, to) if to else source) for entry in entries]
        try:
            with cluster.open_sources(entries) as sources:
                if changes:
                    search = ChangeSearch(sources, cluster.backups, changes, listing)
                    found = search.find(kept, _ask_to_include if sys.stdin.isatty() and not yes else None)
                elif run_id:
                    found = take_first(sources, list_candidates(run_id, sources.plan, cluster.backups, listing))
                else:
                    found = find_objects(sources, None if request.snapshot else cluster.backups)
        except NotFound as error:
            nearest = object_plans.suggest_nearest_name(error, entries)
            error.next = (nearest or RepeatCommand.changing({}, "after correcting the name"),)
            raise
        if out:
            cluster.write_plan(found, force, output)
        else:
            cluster.run_plan(found, yes, output)


def _ask_to_include(related: RelatedChange) -> bool:
    click.echo(visible("\n".join(format_related(related))), err=True)
    return ask_yes_or_no(f"Revert change {related.change.number} too?")


def _list_changes_command(plan: Path | None) -> NextStep:
    hosts = {"PLAN": plan, "--host": None} if plan else {}
    return RepeatCommand.with_verb("history", {"--change": None, **hosts}, "lists the changes")


def _require_fitting_changes(changes: tuple[int, ...], kept: tuple[int, ...], *, has_other_selection: bool) -> None:
    if changes and has_other_selection:
        raise click.UsageError("--change says which writes to undo, so remove --to, --through and --run")
    if kept and not changes:
        raise click.UsageError("--keep is about the changes that are related to --change, so give --change too")
    if both := set(kept).intersection(changes):
        raise click.UsageError(f"the change {min(both)} cannot be both reverted and kept")


def _require_fitting_options(to: str, through: str, run_id: str | None, snapshot: str, *, has_objects: bool) -> None:
    if run_id is not None and (to or snapshot):
        raise click.UsageError(
            "--run takes the state from the data that the restore has replaced, so remove --to and --snapshot"
        )
    if not (to or run_id or snapshot):
        raise click.UsageError("give what to undo: --change NUMBER, --to MOMENT, --snapshot URL, or --run RUN")
    if run_id and not has_objects:
        raise click.UsageError("--run needs the objects to bring back: give OBJECT or -n NAMESPACE")
    if not (through or has_objects):
        raise click.UsageError(
            "without --through, every later change would be reverted, also those of other teams; "
            "give the end of the mistake as --through MOMENT, or give OBJECT or -n NAMESPACE"
        )
    if to and through and is_before(through, to):
        raise UsageError(
            f"--through {through} is before --to {to}",
            reference="revert-moments",
            facts="nothing was changed",
            meaning="--to is a moment before the mistake, and --through is a moment after it",
            next=(RepeatCommand.changing({"--to": through, "--through": to}, "if you have swapped the two moments"),),
        )


def _parse_targets(names: tuple[str, ...], namespace: str) -> list[str]:
    if not (names or namespace):
        return [ALL_OBJECTS]
    parsed = parse_object_names(names, namespace)
    for name in parsed:
        if name.lacks_namespace:
            raise click.UsageError(f"{name} {name.fault}")
    return [str(name) for name in parsed]
