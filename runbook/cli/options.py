"""Arguments and options that several commands share."""

import re
import time
from collections.abc import Callable
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, BinaryIO

import click

from runbook.plan.custom_step import STEP_POINTS
from runbook.plan.durations import parse_age
from runbook.plan.times import TIME_EXAMPLES, NotATime, parse_time
lazy from runbook.cli import name_completion
lazy from runbook.plan.file import snapshot_option
lazy from runbook.plan.object_name import ObjectName, parse_objects

ENDPOINT = click.option(
    "--endpoint",
    default="",
    metavar="URL",
    help="Endpoint of the object store. Default: the cloud provider's endpoint.",
)
REGION = click.option("--region", default="", help="Region of the bucket.")
IDENTITY = click.option(
    "--identity-file",
    type=click.Path(path_type=Path),
    help="The age identity or SSH key that decrypts the snapshot. Default: $RUNBOOK_AGE_IDENTITY.",
)
FROM_PLAN = click.option(
    "--plan",
    type=click.Path(path_type=Path),
    help="Take the store's settings from this backup plan. Required for a host:// URL.",
)
ALLOW_UNENCRYPTED = click.option(
    "--allow-unencrypted",
    is_flag=True,
    help="Store the snapshot without encryption if there is no recipient, as spec.store.allowUnencrypted does.",
)
NEW_CLUSTER = click.option(
    "--new-cluster",
    is_flag=True,
    help="Accept the cluster as it is now. Use this if you have emptied, replaced or reset the cluster on purpose.",
)
BACKUP_PLAN = click.argument("plan")
STORE = click.argument("plan_or_url", metavar="PLAN|URL")


def _complete_run_or_node(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    """Complete the ID of a run, or the name of a node."""
    if param.name == "run":
        return name_completion.complete_run_ids(incomplete)
    return name_completion.complete_node_names(ctx, incomplete)


def _parse_namespace(_ctx: click.Context, _param: click.Parameter, text: str) -> str:
    text = text.removeprefix("=")  # kubectl takes -n=shop
    if not re.fullmatch(r"[a-z0-9-]*", text):
        raise click.BadParameter(f"found {text!r}; allowed are a-z, 0-9 and -")
    return text


def namespace_option(help_text: str) -> Callable[[Any], Any]:
    """Return kubectl's ``-n``, with this help text."""
    return click.option("--namespace", "-n", default="", callback=_parse_namespace, metavar="NAME", help=help_text)


def parse_object_names(names: tuple[str, ...], namespace: str) -> list[ObjectName]:
    """Return each named object once. Without names, ``-n`` means the namespace itself."""
    try:
        return list(dict.fromkeys(parse_objects(names or (f"namespace/{namespace}",), namespace)))
    except ValueError as error:
        raise click.UsageError(str(error)) from None


def _parse_snapshot_source(_ctx: click.Context, _param: click.Parameter, text: str | None) -> str:
    """Return the option's source with its path and its times made absolute; "" if the option was not given.

    An empty value is refused, because it comes from an unset variable, and must not fall back on the plan's source.
    """
    try:
        return "" if text is None else snapshot_option.make_absolute(text)
    except ValueError as error:
        raise click.BadParameter(f"this source {error}") from None


SNAPSHOT = click.option(
    "--snapshot",
    metavar="SOURCE",
    callback=_parse_snapshot_source,
    help="Restore this file or URL instead of spec.snapshot.from. A relative path starts at the current directory.",
)
PLAN = click.argument("plan", type=click.Path(path_type=Path))
RUN = click.argument("run", required=False, metavar="[RUN|PLAN]", shell_complete=_complete_run_or_node)
YES = click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
WITHOUT = click.option(
    "--without",
    multiple=True,
    metavar="NODE",
    shell_complete=_complete_run_or_node,
    help="Continue without this unreachable node. Can be repeated, but more than half of the nodes must remain.",
)
PAUSE_AT = click.option(
    "--pause-at",
    multiple=True,
    type=click.Choice(STEP_POINTS),
    metavar="POINT",
    help=(
        "Pause the run at this point until you resume it: before-outage, before-controllers or after-verify. Can "
        "be repeated."
    ),
)
SKIP_STEP = click.option(
    "--skip-step", "skip", multiple=True, metavar="NAME", help="Skip this custom step of spec.steps. Can be repeated."
)
IGNORE_CHECK = click.option(
    "--ignore-check",
    "ignored_checks",
    multiple=True,
    metavar="ID",
    help="Turn this check into a warning, so that it does not block the run. Can be repeated.",
)
APPROVE_LOCAL = click.option(
    "--approve-local",
    default="",
    metavar="DIGEST",
    help=(
        "After `runbook adopt`: allow the plan's local steps and checks to run on your machine. `adopt` prints "
        "their commands and this digest."
    ),
)
ACCEPT_MANIFEST = click.option(
    "--accept-manifest",
    "accepting",
    multiple=True,
    metavar="NODE",
    shell_complete=_complete_run_or_node,
    help="Accept the manifests that somebody has changed on this node during the run. Can be repeated.",
)
OUTPUT = click.option(
    "--output", type=click.Choice(["text", "json"]), default="text", show_default=True, help="Output format."
)


def _read_signers(_context: click.Context, _option: click.Parameter, file: BinaryIO | None) -> bytes | None:
    """Read the file once, because it may be a pipe. A line of a .pub file gets the principal that it lacks."""
    return re.sub(rb"(?m)^(?=ssh-ed25519 )", b"allowed-key ", file.read()) if file else None


SIGNERS = partial(
    click.option,
    "--allowed-signers",
    type=click.File("rb"),
    callback=_read_signers,
    help="The keys that you trust: an allowed-signers file, or a .pub file.",
)


def parse_age_option(_ctx: click.Context, _param: click.Parameter, text: str | None) -> float | None:
    """Return a duration in seconds. Raises BadParameter."""
    try:
        return None if text is None else parse_age(text)
    except ValueError as error:
        raise click.BadParameter(f"found {text!r}, which {error}; allowed: a duration such as 90m or 7d") from None


def parse_since(_ctx: click.Context, _param: click.Parameter, text: str | None) -> float:
    """Return an age or a time as seconds since 1970; 0 for none. Raises BadParameter."""
    try:
        return time.time() - parse_age(text) if text else 0.0
    except ValueError as error:
        age_error = error
    try:
        return parse_time(text or "", datetime.now(UTC)).timestamp()
    except NotATime:
        allowed = f"an age such as 30m or 7d, or a time such as {TIME_EXAMPLES}"
        raise click.BadParameter(f"found {text!r}, which {age_error}; allowed: {allowed}") from None
    except ValueError as error:
        raise click.BadParameter(f"found {text!r}, which {error}") from None
