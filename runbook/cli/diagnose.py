"""Collect a support archive, secrets masked."""

from __future__ import annotations

from pathlib import Path

import click

from runbook.base.text import as_json, visible
from runbook.cli.log_options import logged
from runbook.diagnose.collect import default_path
from runbook.diagnose.collect import diagnose as gather
from runbook.diagnose.subject import find


@click.command(epilog="Example: runbook diagnose plan.yaml")
@click.argument("what", required=False, metavar="[PLAN|RUN]")
@click.option(
    "-o",
    "file",
    type=click.Path(path_type=Path, dir_okay=False),
    help="The archive to write; never overwrites a file. Default: NAME-diagnose-TIME.tar.zst.",
)
@click.option("--output", type=click.Choice(["text", "json"]), default="text", show_default=True, help="Output format.")
@logged
def diagnose(what: str | None, file: Path | None, output: str) -> None:
    """Collect logs and settings for somebody who helps you, in one archive.

    Name a run, or a plan to include its open run. Default: the open run. Nothing is changed. Hosts that do not answer
    are listed and left out. Secrets are masked by their form, so read the archive before you send it.
    """
    subject = find(what)
    click.echo(f"Asking the hosts of {subject.what}; nothing is changed on them.", err=True)
    done = gather(subject, file or default_path(subject.name), lambda text: click.echo(visible(text), err=True))
    if output == "json":
        click.echo(as_json(done.contents.result(done.path, done.octets), 2))
    else:
        click.echo(visible(done.contents.summary(done.path, done.octets)))
