"""Undo a bad change, with no outage."""

import contextlib
import sys
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial as bind  # `partial` is an option
from pathlib import Path

import click

from runbook.base import process
from runbook.base.background import run_in_thread
from runbook.base.errors import NextStep, NoSuchState, NotFound, RepeatCommand, UsageError
from runbook.cli import object_plans
from runbook.cli.log_options import with_log_options
from runbook.cli.login_options import missing_host_error
from runbook.cli.object_plans import choose_plan_path
from runbook.cli.options import ENDPOINT, OUTPUT, REGION, YES, namespace_option
from runbook.cli.run import run_plan
from runbook.cli.team_plan import with_team_plan
from runbook.plan.file import load as planfile
from runbook.plan.file.builder import naming_timeout_option
from runbook.plan.login_options import LoginOptions
from runbook.plan.object_name import parse_objects
from runbook.plan.plan import Plan
from runbook.plan.recovery_url import BEFORE_DELETE, is_before, normalize_moment, normalize_until
from runbook.plan.repairs import ALL_OBJECTS, Revert
from runbook.revert.preparation import revert_sources
from runbook.revert.preparation.deleted_objects import capture_deleted_objects
from runbook.revert.preparation.revert_search import RevertSearch
from runbook.triage.plan_writing import output_file, repair_writer
from runbook.triage.plan_writing.init import InitRequest, parse_login
from runbook.triage.plan_writing.surveying import describe_missed_backups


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
    waits until the workloads have recovered. It deletes nothing but a StatefulSet's stuck pods. It lists the objects
    that are new, with a command that deletes those without data.

    With --change or --through, an object is a conflict if one of the mistake's fields has changed again. It is left
    alone, and the command ends with 7. Otherwise, every difference is reverted, so you must give OBJECT or -n.

    OBJECT is namespace/NAME, crd/NAME, KIND/NAMESPACE/NAME, KIND/NAME with -n, or a whole KIND.
    """
    if not changes:
        _require_fitting_options(to, through, run_id, snapshot, has_objects=bool(names or namespace))
    elif to or through or run_id is not None:
        raise click.UsageError("--change says which writes to undo, so remove --to, --through and --run")
    if not (plan or hosts):
        raise missing_host_error("If you have a restore plan, give it as --plan FILE.")
    template = Revert(
        "",
        through=through,
        encryption_config=str(encryption_config.absolute()) if encryption_config else "",
        store_endpoint=endpoint,
        store_region=region,
        partial=partial,
    )
    entries = [replace(template, target=target) for target in _parse_targets(names, namespace)]
    request = InitRequest(hosts, parse_login(login_options), snapshot, out, verb="revert")
    if plan:
        request = with_team_plan(request, plan, login_options)
    output_file.require_writable(out, force)
    process.outlive_terminal()
    opening_backups = request.origin.opening_backups() if request.origin else contextlib.nullcontext()
    with process.interrupt_on_signals(), opening_backups:
        # in another thread, because no store is reached from a lab's network
        draft = run_in_thread(lambda: repair_writer.draft_undelete(request)).result()
        reversion = _Reversion(request, replace(draft, typed_source=""))
        backups = request.origin.plan.snapshot if request.origin else None
        gaps = describe_missed_backups(draft.hosts)
        search = RevertSearch(entries, reversion.read_plan, backups, draft.hosts, gaps, sys.stderr)
        if changes:
            listing = RepeatCommand.with_verb(
                "history", {"PLAN": plan, "--host": None} if plan else {}, "lists the changes"
            )
            search, found = search.for_changes(set(changes), listing)
            sources = search.list_for_changes(found, draft.typed_source)
        else:
            sources = search.list_for_run(run_id) if run_id else search.list_for_moment(to, draft.typed_source)
        use = bind(reversion.write, out, force, output) if out else bind(reversion.run, yes, output)
        try:
            search.try_each(sources, use, reversion.suggest_source(has_moment=bool(to or changes)))
        except NotFound as error:
            nearest = object_plans.suggest_nearest_name(error, entries)
            error.next = (nearest or RepeatCommand.changing({}, "after correcting the name"),)
            raise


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
    try:
        parsed = parse_objects(names or (f"namespace/{namespace}",), namespace)
    except ValueError as error:
        raise click.UsageError(str(error)) from None
    for name in parsed:
        if name.lacks_namespace:
            raise click.UsageError(f"{name} {name.fault}")
    return [str(name) for name in dict.fromkeys(parsed)]


@dataclass(frozen=True)
class _Reversion:
    """Turns the entries for one source into a plan, and runs or writes that plan."""

    request: InitRequest
    draft: repair_writer.UndeleteDraft

    def run(self, yes: bool, output: str, entries: Sequence[Revert]) -> None:
        """Run the plan."""
        file = choose_plan_path(Revert.verb)
        output_file.write(file, self.draft.render(entries), False)
        try:
            run_plan(file, yes, None, (), output, has_timeout_option=True)
        except NoSuchState, NotFound:
            file.unlink(missing_ok=True)
            raise

    def write(self, file: Path, force: bool, output: str, entries: Sequence[Revert]) -> None:
        """Write the plan to a file, once its source has proved to have the objects."""
        plan = self.read_plan(entries)
        capture_deleted_objects(plan, sys.stderr, save_copies=False)
        output_file.write(file, self.draft.render(entries), force)
        note = "asks before it changes anything"
        if revert_sources.needs_own_history(plan):
            note = "do this at once, because etcd's next compaction removes the earlier state"
        object_plans.show_written_plan(file, note, output)

    def read_plan(self, entries: Sequence[Revert]) -> Plan:
        """Return the plan with these entries."""
        plan, _ = planfile.read(self.draft.render(entries).encode(), choose_plan_path(Revert.verb), repairs=True)
        return naming_timeout_option(plan)

    def suggest_source(self, *, has_moment: bool) -> NextStep:
        """Return the next step if no source has the state. It keeps the moments, so that it selects no more."""
        if has_moment and not self.request.snapshot:
            return RepeatCommand.changing({"--snapshot": "URL"}, "replace URL with a backup from before the mistake")
        return RepeatCommand.changing({}, "after correcting the moments or the source")
