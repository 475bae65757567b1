"""Arguments and options that several commands share."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import click


def _names(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    """Complete the ID of a run, or the name of a node."""
    from runbook.cli import known_names

    return known_names.runs(incomplete) if param.name == "run" else known_names.nodes(ctx, incomplete)


def _namespace(_ctx: click.Context, _param: click.Parameter, text: str) -> str:
    text = text.removeprefix("=")  # kubectl takes -n=shop
    if not re.fullmatch(r"[a-z0-9-]*", text):
        raise click.BadParameter(f"found {text!r}; allowed are a-z, 0-9 and -")
    return text


def namespace_option(says: str) -> Callable[[Any], Any]:
    """Return kubectl's ``-n``, with this help text."""
    return click.option("--namespace", "-n", default="", callback=_namespace, metavar="NAME", help=says)


PLAN = click.argument("plan", type=click.Path(path_type=Path))
RUN = click.argument("run", required=False, shell_complete=_names)
YES = click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
WITHOUT = click.option(
    "--without",
    multiple=True,
    metavar="NODE",
    shell_complete=_names,
    help="Continue without an unreachable node (minority only; repeatable).",
)
ACCEPT_MANIFEST = click.option(
    "--accept-manifest",
    "accepting",
    multiple=True,
    metavar="NODE",
    shell_complete=_names,
    help="Accept manifests changed on this node (repeatable).",
)
OUTPUT = click.option(
    "--output", type=click.Choice(["text", "json"]), default="text", show_default=True, help="Output format."
)
