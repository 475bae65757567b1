"""Print objects of a snapshot as YAML."""

from typing import Any

import click

from runbook.cli.log_options import with_log_options
from runbook.cli.snapshot.object_options import ObjectRequest, shared_options
from runbook.cli.snapshot.output import print_notice
from runbook.operate.view import objects as view
from runbook.snapshots.etcd_files.objects.extraction import ExtractionNotes
from runbook.snapshots.etcd_files.objects.extraction import extract as extract_objects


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
    notes = ExtractionNotes()
    with request.open_sources(source) as (index,):
        objects = extract_objects(
            index, notes, raw=raw, show_secrets=request.reveals_secrets, skip_unreadable=skip_unreadable
        )
        if request.output == "json":
            pieces = view.as_list(objects, notes, {"source": index.name, "revision": index.revision})
        else:
            pieces = view.as_yaml(objects, notes)
        request.write_whole_result(pieces)
    for note in view.list_notes(notes):
        print_notice(note)
