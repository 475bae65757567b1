"""Print objects of a snapshot as YAML."""

from __future__ import annotations

from typing import Any

import click

from runbook.base.text import as_json
from runbook.cli.log_options import with_log_options
from runbook.cli.snapshot.object_options import ObjectRequest, shared_options
from runbook.cli.snapshot.output import print_notice
from runbook.etcd_files.objects.extraction import extract as extract_objects
from runbook.view import objects as view


@click.command(epilog="Example: runbook snapshot extract etcd.db deployment/shop/web -o web.yaml")
@click.argument("source")
@click.option(
    "--raw",
    is_flag=True,
    help="Keep the fields and objects that are normally left out, such as UIDs, status and events.",
)
@click.option("--skip-unreadable", is_flag=True, help="Leave out objects that cannot be decrypted or decoded.")
@shared_options
@with_log_options
def extract(source: str, raw: bool, skip_unreadable: bool, **options: Any) -> None:
    """Print objects of a snapshot as YAML for `kubectl apply --server-side`. No cluster is changed.

    SOURCE is a snapshot file, STORE/NAME, STORE?latest=verified, or a copy that `undelete` has saved (*.sealed). A plan
    (*.yaml) stands for the current data of its cluster.

    With --plan, SOURCE can also be member://freshest, and you can select a point in time by adding ?until=REVISION,
    ?until=TIME or ?until=before-delete:OBJECT.

    OBJECT is KIND/NAMESPACE/NAME, KIND/NAME with -n, a whole KIND, or an etcd /KEY.
    """
    request = ObjectRequest(**options)
    if not (request.names or request.namespace):
        raise click.UsageError("give objects, such as deployment/shop/web, or --namespace")
    with request.open_sources(source) as (index,):
        extracted = extract_objects(
            index, raw=raw, show_secrets=request.reveals_secrets, skip_unreadable=skip_unreadable
        )
        document = view.as_list(extracted) | {"source": index.name, "revision": index.revision}
        request.write_result([f"{as_json(document, 2)}\n" if request.output == "json" else view.as_yaml(extracted)])
    for note in view.list_notes(extracted):
        print_notice(note)
