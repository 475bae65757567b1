"""`runbook history --change`: show one change, as `revert` would see it."""

from collections.abc import Iterator
from pathlib import Path

from runbook.base.errors import Refused, RepeatCommand
from runbook.base.layout import Screen
from runbook.base.text import visible
from runbook.cli import object_plans
from runbook.cli.result import show
from runbook.plan.login_options import LoginOptions
from runbook.plan.recovery_url import MEMBERS_URL
from runbook.plan.repairs import ALL_OBJECTS, Revert
from runbook.revert.preparation.change_search import ChangeSearch, InspectedChanges
from runbook.revert.view import reverted_fields
from runbook.revert.view.change_details import document_change, format_change, format_related


def show_change(
    number: int, namespace: str, plan: Path | None, hosts: tuple[str, ...], login: LoginOptions, output: str
) -> None:
    """Print a change's objects, its fields and its related changes. Its objects are saved for a later revert."""
    request = object_plans.build_request("revert", plan, hosts, login)
    listing = RepeatCommand.changing({"--change": None}, "lists the changes")
    entry = Revert(
        f"namespace/{namespace}" if namespace else ALL_OBJECTS, source=MEMBERS_URL, partial=True, delete_new=True
    )
    with object_plans.open_cluster(request) as cluster, cluster.open_sources([entry]) as sources:
        inspected = ChangeSearch(sources, cluster.backups, [number], listing).inspect([number])
    objects = inspected.objects
    command = RepeatCommand.with_verb("revert", {"--plan": None if hosts else plan})
    document = {
        **document_change(inspected.changes[0]),
        "related": [{**document_change(one.change), "reason": one.reason} for one in inspected.related],
        "changed": None
        if isinstance(objects, Refused)
        else list(map(vars, reverted_fields.list_updates(objects.parcel))),
        "why_no_fields": objects.message if isinstance(objects, Refused) else None,
        "next": [command.command],
    }
    lines = [*_format_details(inspected), "To undo this change, type:", *Screen.current().commands([command])]
    show(document, visible("\n".join(lines)), output)


def _format_details(inspected: InspectedChanges) -> Iterator[str]:
    yield from format_change(inspected.changes[0])
    yield ""
    if isinstance(inspected.objects, Refused):
        yield from (*Screen.current().wrap(f"The changed fields are not shown: {inspected.objects.message}"), "")
    else:
        yield from reverted_fields.format_parcel(inspected.objects.parcel)
    for related in inspected.related:
        yield from (*format_related(related), "")
