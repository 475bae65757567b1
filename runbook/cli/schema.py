"""Print the JSON Schema of a plan or an output."""

import click

from runbook.cli.options import OUTPUT
from runbook.plan.file.schema import BACKUP, DRILL, FLEET, KINDS, REPAIR, RESTORE, path_of

SCHEMA_FILES = {
    "restore": KINDS[RESTORE],
    "repair": KINDS[REPAIR],
    "backup": KINDS[BACKUP],
    "drill": KINDS[DRILL],
    "fleet": KINDS[FLEET],
    "events": "events.schema.json",
    "triage": "triage.schema.json",
}


@click.command(epilog="Example: runbook schema restore > plan.schema.json")
@click.argument("kind", type=click.Choice(list(SCHEMA_FILES)))
@OUTPUT
def schema(kind: str, output: str) -> None:
    """Print the JSON Schema of a kind of plan, of events, or of the result of `triage --output json`.

    Editors and other programs can use the schema to validate such files. Both output formats print the same JSON.
    """
    click.echo(path_of(RESTORE).with_name(SCHEMA_FILES[kind]).read_text("utf-8"), nl=False)
