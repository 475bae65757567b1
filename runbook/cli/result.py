"""Print a command's result as text or as JSON."""

from typing import Any

import click

from runbook.base.text import as_json, visible


def show(document: dict[str, Any], text: str, output: str) -> None:
    """Print the result. Text is printed without control characters, because it may come from hosts."""
    click.echo(as_json(document, 2) if output == "json" else visible(text))
