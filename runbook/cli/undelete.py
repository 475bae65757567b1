"""Bring deleted objects back, with no outage."""

import sys
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import click

from runbook.base.errors import NotFound
from runbook.base.layout import Screen
from runbook.base.text import visible
from runbook.cli import object_plans
from runbook.cli.log_options import with_log_options
from runbook.cli.options import ENDPOINT, OUTPUT, REGION, YES, namespace_option, parse_object_names
from runbook.cli.team_plan import find_team_plan
from runbook.plan.login_options import LoginOptions
from runbook.plan.repairs import Undelete
from runbook.triage.plan_writing import output_file
lazy from runbook.revert.preparation.backup_search import suggest_backup, suggest_other_backup
lazy from runbook.revert.preparation.found_objects import FoundObjects
lazy from runbook.revert.preparation.recent_deletions import NamespaceExists
lazy from runbook.revert.preparation.search import find_objects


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
    It brings each backup forward with etcd's log, and uses the newest state that contains the objects.
    """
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
    request = object_plans.build_request("undelete", find_team_plan(plan, hosts), hosts, login_options, snapshot, out)
    output_file.require_writable(out, force)
    with object_plans.open_cluster(request, runs_plan=not out) as cluster:
        entries = [replace(entry, source=cluster.draft.typed_source) for entry in entries]
        try:
            found = _find(cluster, entries)
        except NamespaceExists as refusal:
            if yes or not (sys.stdin.isatty() and refusal.copy and len(entries) == 1):
                raise
            sentences = f"{refusal.message[0].upper()}{refusal.message[1:]}. Confirm only if all of them shall return."
            click.echo(visible("\n".join(Screen.current().wrap(sentences))), err=True)
            found = _find(cluster, [replace(entries[0], source=str(refusal.copy.path))])
        if out:
            cluster.write_plan(found, force, output)
        else:
            cluster.run_plan(found, yes, output)


def _find(cluster: object_plans.Cluster, entries: Sequence[Undelete]) -> FoundObjects:
    """Return the entries' objects. If a name is not found, the error has the command with a likelier name or source."""
    backups = None if entries[0].source else cluster.backups
    try:
        with cluster.open_sources(entries) as sources:
            return find_objects(sources, backups)
    except NotFound as error:
        places = [*backups.planned_places, *backups.list_host_places()] if backups else []
        other_source = suggest_backup(places[0]) if places else suggest_other_backup()
        error.next = tuple(filter(None, (object_plans.suggest_nearest_name(error, entries), other_source)))
        raise


def _build_entries(names: tuple[str, ...], namespace: str, template: Undelete) -> list[Undelete]:
    if not (names or namespace):
        raise click.UsageError("give the deleted objects, such as namespace/shop or deployment/shop/web")
    entries = [replace(template, target=str(name)) for name in parse_object_names(names, namespace)]
    if fault := next(filter(None, (entry.find_fault() for entry in entries)), ""):
        raise click.UsageError(fault)
    return entries
