"""Compare snapshots, or one with its cluster."""

from __future__ import annotations

from typing import Any

import click

from runbook.cli.log_options import logged
from runbook.cli.snapshot.object_options import Request, shared_options
from runbook.etcd_files.objects.comparison import Comparison
from runbook.view.objects import differences, differences_as_json


@click.command(epilog="Example: runbook snapshot diff etcd.db plan.yaml --namespace shop")
@click.argument("a")
@click.argument("b")
@click.option("--all", "everything", is_flag=True, help="Also Leases, events, status and managedFields.")
@shared_options
@logged
def diff(a: str, b: str, everything: bool, **options: Any) -> None:
    """List the objects that were removed, added or changed from A to B. Differences do not affect the exit code.

    A and B are each a file, STORE/NAME, STORE?latest=verified, or a plan (*.yaml) for its cluster's current data.
    Each may also be member://freshest, and may end with ?until=REVISION, TIME or before-delete:OBJECT.
    OBJECT is KIND/NAMESPACE/NAME, KIND/NAME with -n, a whole KIND, or /KEY. No cluster is changed.
    """
    request = Request(**options)
    with request.opened(a, b) as (before, after):
        found = Comparison(before, after, everything=everything, show_secrets=request.unmasked)
        sides = {side: {"source": one.name, "revision": one.revision} for side, one in (("a", before), ("b", after))}
        request.deliver(differences_as_json(sides, found) if request.output == "json" else differences(found))
