"""Bring deleted objects back, with no outage."""

import contextlib
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial as bind  # `partial` is an option
from pathlib import Path

import click

from runbook.base import process
from runbook.base.background import run_in_thread
from runbook.base.errors import NextStep, NotFound, Refused, RepeatCommand, UsageError
from runbook.base.text import listed, visible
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
from runbook.plan.repairs import Undelete
from runbook.revert.preparation import backup_search
from runbook.revert.preparation.backup_search import BackupPlace
from runbook.triage.plan_writing import output_file, repair_writer
from runbook.triage.plan_writing.init import InitRequest, parse_login
from runbook.triage.plan_writing.surveying import describe_missed_backups


@click.command(epilog="Example: runbook undelete namespace/shop --plan restore.yaml")
@click.argument("names", nargs=-1, metavar="OBJECT...")
@namespace_option(
    "The namespace of the objects that you name. If you name none, this selects the namespace and all objects in it."
)
@object_plans.PLAN
@object_plans.HOSTS
@click.option(
    "--snapshot",
    default="",
    metavar="URL",
    help=(
        "Take the objects from this source, in any form that `snapshot extract` accepts. Default: the old "
        "revisions that etcd still has, then the backups that --plan names, the backups on the hosts, and the data "
        "that restores have replaced."
    ),
)
@object_plans.ENCRYPTION_CONFIG
@ENDPOINT
@REGION
@click.option("--partial", is_flag=True, help="Go on without the objects that cannot be read or created.")
@object_plans.OUT
@object_plans.FORCE
@YES
@OUTPUT
@with_log_options
def undelete(
    names: tuple[str, ...],
    namespace: str,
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
    """Create deleted objects again, through the API. There is no outage, and no other write is lost.

    OBJECT is namespace/NAME, crd/NAME, KIND/NAMESPACE/NAME, or KIND/NAME with -n. Everything that was deleted together
    with the object comes back too.

    You need no backup until etcd's next compaction, which comes five to ten minutes after the deletion. After that,
    runbook searches the backups that --plan names, the backups on the hosts, and the data that restores have replaced.
    It uses the newest one that contains the objects.
    """
    if not (plan or hosts):
        raise missing_host_error("If you have a restore plan, give it as --plan FILE.")
    encryption_path = str(encryption_config.absolute()) if encryption_config else ""
    template = Undelete(
        "",
        source=snapshot,
        encryption_config=encryption_path,
        store_endpoint=endpoint,
        store_region=region,
        partial=partial,
    )
    entries = _build_entries(names, namespace, template)
    request = InitRequest(hosts, parse_login(login_options), snapshot, out, verb="undelete")
    if plan:
        request = with_team_plan(request, plan, login_options)
    output_file.require_writable(out, force)
    process.outlive_terminal()
    opening_backups = request.origin.opening_backups() if request.origin else contextlib.nullcontext()
    with process.interrupt_on_signals(), opening_backups:
        # in another thread, because no store is reached from a lab's network
        draft = run_in_thread(lambda: repair_writer.draft_undelete(request)).result()
        if not out:
            _Undeletion(request, draft, yes, output).carry_out(entries)
            return
        output_file.write(out, draft.render(entries), force)
    note = (
        "asks before it changes anything"
        if snapshot
        else "do this at once, because etcd's next compaction removes the deleted objects"
    )
    object_plans.show_written_plan(out, note, output)


@dataclass(frozen=True)
class _Undeletion:
    """Writes the plan and runs it. If etcd has forgotten some objects, it finds a backup and tries once more."""

    request: InitRequest
    draft: repair_writer.UndeleteDraft
    yes: bool
    output: str

    def carry_out(self, entries: Sequence[Undelete]) -> None:
        try:
            self._run(entries)
        except NotFound as error:
            sources = self._search_backups(entries, error) if self._may_search(error) else {}
            if not sources or sources.keys() != set(error.forgotten):
                error.next = tuple(self._suggest_corrections(error, entries))
                raise
            for target, source in sources.items():
                click.echo(visible(f"{target} is taken from {source}"), err=True)
            self._run([replace(entry, source=sources.get(entry.target, entry.source)) for entry in entries])

    def _run(self, entries: Sequence[Undelete]) -> None:
        file = choose_plan_path(Undelete.verb)
        output_file.write(file, self.draft.render(entries), False)
        try:
            run_plan(file, self.yes, None, (), self.output, has_timeout_option=True)
        except NotFound:
            file.unlink(missing_ok=True)
            raise

    @property
    def _planned_backups(self) -> BackupPlace | None:
        origin = self.request.origin
        return backup_search.place_of_plan(origin.plan.snapshot) if origin and origin.backups else None

    @property
    def _backups(self) -> list[BackupPlace]:
        planned = [self._planned_backups] if self._planned_backups else []
        return list(dict.fromkeys([*planned, *backup_search.places_on_hosts(self.draft.hosts)]))

    def _may_search(self, error: NotFound) -> bool:
        """Return True if the backups may be searched for objects that etcd's history no longer has.

        After a likely typo there is no search: the user must hear of the typo at once, because etcd may compact its
        history during a search.
        """
        return bool(error.forgotten) and not error.nearest

    def _search_backups(self, entries: Sequence[Undelete], error: NotFound) -> dict[str, str]:
        """Return the source for each forgotten object that a backup has. Raises Refused and UsageError."""
        for warning in describe_missed_backups(self.draft.hosts):
            click.echo(visible(f"warning: {warning}"), err=True)
        plan, _ = planfile.read(self.draft.render(entries).encode(), choose_plan_path(Undelete.verb), repairs=True)
        plan = naming_timeout_option(plan)
        team_source = self.request.origin.plan.snapshot if self.request.origin else None
        replaced = run_in_thread(bind(backup_search.places_of_replaced_data, plan, team_source, sys.stderr)).result()
        if not (self._backups or replaced):
            return {}
        searched = "the backups, and the data that restores have replaced" if replaced else "the backups"
        click.echo(visible(f"etcd's history does not have {listed(error.forgotten)}; searching {searched}"), err=True)
        planned = self._planned_backups
        on_hosts = [place for place in self._backups if place != planned]
        forgotten = [
            self.draft.with_access(replace(entry, source=planned.newest if planned else ""))
            for entry in entries
            if entry.target in error.forgotten
        ]
        search = bind(backup_search.find_sources, plan, forgotten, planned, on_hosts, replaced, sys.stderr)
        try:
            sources = run_in_thread(search).result()
        except (Refused, UsageError) as trouble:
            raise Refused(
                f"etcd's history does not have {listed(error.forgotten)}, "
                f"and the backups could not be searched: {trouble.message}",
                reference=trouble.reference,
                facts="nothing was changed",
                meaning="the backups that could not be read may have the newest state, so no other backup was taken",
                next=(
                    RepeatCommand.unchanged("after fixing the problem"),
                    *(self._step_with(place) for place in (*replaced[:1], *on_hosts[:1])),
                ),
            ) from trouble
        if missing := [target for target in error.forgotten if target not in sources]:
            error.message += f"; {listed(missing)} was not found in the backups that were searched either"
        return sources

    def _suggest_corrections(self, error: NotFound, entries: Sequence[Undelete]) -> Iterator[NextStep]:
        """Yield the command with the nearest name, and with another source. A guess never gets ``--yes``."""
        request = self.request
        if error.instead:
            yield error.instead
        elif nearest := object_plans.suggest_nearest_name(error, entries):
            yield nearest
        if self._backups and not request.snapshot and not self._may_search(error):
            yield self._step_with(self._backups[0])
        else:
            yield RepeatCommand.changing(
                {"--snapshot": "URL"},
                "if the name is right: replace URL with a backup that has the object",
            )

    def _step_with(self, place: BackupPlace) -> NextStep:
        note = "if the name is right: looks for the object in this backup"
        return RepeatCommand.changing({"--snapshot": place.newest}, note)


def _build_entries(names: tuple[str, ...], namespace: str, template: Undelete) -> list[Undelete]:
    if not (names or namespace):
        raise click.UsageError("give the deleted objects, such as namespace/shop or deployment/shop/web")
    try:
        parsed = parse_objects(names or (f"namespace/{namespace}",), namespace)
    except ValueError as error:
        raise click.UsageError(str(error)) from None
    entries = [replace(template, target=str(name)) for name in dict.fromkeys(parsed)]
    if fault := next(filter(None, (entry.find_fault() for entry in entries)), ""):
        raise click.UsageError(fault)
    return entries
