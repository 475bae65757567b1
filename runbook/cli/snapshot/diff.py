"""Compare snapshots, or one with its cluster."""

from typing import Any

import click

from runbook.cli.log_options import with_log_options
from runbook.cli.snapshot.object_options import ObjectRequest, shared_options
from runbook.operate.view.objects import differences_as_json, format_differences
from runbook.snapshots.etcd_files.objects.comparison import DatabaseComparison


@click.command(epilog="Example: runbook snapshot diff etcd.db plan.yaml --namespace shop")
@click.argument("a")
@click.argument("b")
@click.option("--all", "everything", is_flag=True, help="Also compare Leases, events, status and managedFields.")
@shared_options
@with_log_options
def diff(a: str, b: str, everything: bool, **options: Any) -> None:
    """List the objects that were removed, added or changed from A to B. Differences do not affect the exit code.

    A and B can each be a snapshot file, STORE/NAME, STORE?latest=verified or member://freshest. A plan (*.yaml) stands
    for the current data of its cluster. To select a point in time, add ?until=REVISION, ?until=TIME or
    ?until=before-delete:OBJECT.

    OBJECT is KIND/NAMESPACE/NAME, KIND/NAME with -n, a whole KIND, or an etcd /KEY. No cluster is changed.
    """
    request = ObjectRequest(**options)
    with request.open_sources(a, b) as (before, after):
        comparison = DatabaseComparison(before, after, everything=everything, show_secrets=request.reveals_secrets)
        sides = {
            "a": {"source": before.name, "revision": before.revision},
            "b": {"source": after.name, "revision": after.revision},
        }
        request.write_result(
            differences_as_json(sides, comparison) if request.output == "json" else format_differences(comparison)
        )
