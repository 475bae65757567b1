"""Bring deleted objects back, with no outage."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import click

from runbook.base import process
from runbook.base.background import run_in_thread
from runbook.base.errors import NextStep, NotFound, format_closing
from runbook.cli.log_options import with_log_options
from runbook.cli.login_options import with_host_options
from runbook.cli.options import ENDPOINT, OUTPUT, REGION, YES, namespace_option
from runbook.cli.result import show
from runbook.cli.run import run_plan
from runbook.discovery import output_file, repair_writer
from runbook.discovery.init import InitRequest, parse_login
from runbook.model.login_options import LoginOptions
from runbook.model.object_name import parse_objects
from runbook.model.repairs import Undelete
from runbook.runs.directory import state_dir

_FILE = click.Path(path_type=Path)


@click.command(epilog="Example: runbook undelete namespace/shop --host cp1")
@click.argument("names", nargs=-1, metavar="OBJECT...")
@namespace_option("The namespace of the named objects. Alone: this namespace and its objects.")
@with_host_options("A control plane whose API server works. With external etcd, also a member.", command_timeout=True)
@click.option(
    "--snapshot", default="", metavar="URL", help="Any source of `snapshot extract`. Default: etcd's history."
)
@click.option("--encryption-config", type=_FILE, help="An EncryptionConfiguration with keys that the host lacks.")
@ENDPOINT
@REGION
@click.option("--partial", is_flag=True, help="Go on without the objects that cannot be read or created.")
@click.option("-o", "out", type=_FILE, help="Only write the plan, to this file.")
@click.option("--force", is_flag=True, help="Overwrite that file.")
@YES
@OUTPUT
@with_log_options
def undelete(
    names: tuple[str, ...],
    namespace: str,
    hosts: tuple[str, ...],
    login_options: LoginOptions,
    snapshot: str,
    encryption_config: Path | None,
    endpoint: str,
    region: str,
    partial: bool,
    out: Path | None,
    force: bool,
    yes: bool,
    output: str,
) -> None:
    """Create deleted objects again, through the API. There is no outage, and no other write is lost.

    OBJECT is namespace/NAME, crd/NAME, KIND/NAMESPACE/NAME, or KIND/NAME with -n. What was deleted with it comes back
    too. Until etcd's next compaction, five to ten minutes after the deletion, no backup is needed.
    """
    encryption_path = str(encryption_config.absolute()) if encryption_config else ""
    template = Undelete(
        "",
        source=snapshot,
        encryption_config=encryption_path,
        store_endpoint=endpoint,
        store_region=region,
        partial=partial,
    )
    entries = _build_entries(names, namespace, template)
    value_options = {"--encryption-config": encryption_path, "--endpoint": endpoint, "--region": region}
    arguments = [
        *(entry.target for entry in entries),
        *(f"{option}={value}" for option, value in value_options.items() if value),
    ]
    if partial:
        arguments.append("--partial")
    request = InitRequest(hosts, parse_login(login_options), snapshot, out, verb="undelete", arguments=tuple(arguments))

    def retry_command(file: Path | None) -> str:
        return replace(request, out=file).command_line().removesuffix(" --force")

    output_file.require_writable(out, force, retry_command)
    process.outlive_terminal()
    with process.interrupt_on_signals():
        # in another thread, because no store is reached from a lab's network
        plan_text = run_in_thread(lambda: repair_writer.make_undelete_plan(request, entries)).result()
        file = out or _default_plan_path()
        output_file.write(file, plan_text, force, retry_command)
        if not out:
            try:
                run_plan(file, yes, None, (), output, retry_command(None))
            except NotFound as error:
                file.unlink(missing_ok=True)
                error.next = tuple(_suggest_corrections(request, error))
                raise
            return
    note = "asks before it changes anything" if snapshot else "at once: etcd's next compaction drops the objects"
    run_step = NextStep(f"runbook run {shlex.quote(str(out))}", note)
    document = {"plan": str(out), "next": [run_step.command], "next_notes": [note]}
    show(document, "\n".join([f"Wrote {out}. Nothing was changed.", *format_closing("", "", (run_step,))]), output)


def _suggest_corrections(request: InitRequest, error: NotFound) -> Iterator[NextStep]:
    """Yield the command with the nearest name, and with another source. A guess never gets ``--yes``."""
    if error.instead:
        yield error.instead
    elif error.nearest and error.wanted in request.arguments:
        arguments = tuple(error.nearest[0] if argument == error.wanted else argument for argument in request.arguments)
        yield NextStep(replace(request, arguments=arguments).command_line(), "if you meant this name")
    yield NextStep(
        replace(request, snapshot="URL").command_line(),
        "if the name is right: replace URL with a backup that has the object",
    )


def _build_entries(names: tuple[str, ...], namespace: str, template: Undelete) -> list[Undelete]:
    if not (names or namespace):
        raise click.UsageError("give the deleted objects, such as namespace/shop or deployment/shop/web")
    try:
        parsed = parse_objects(names or (f"namespace/{namespace}",), namespace)
    except ValueError as error:
        raise click.UsageError(str(error)) from None
    entries = [replace(template, target=str(name)) for name in dict.fromkeys(parsed)]
    if fault := next(filter(None, (entry.find_fault() for entry in entries)), ""):
        raise click.UsageError(fault)
    return entries


def _default_plan_path() -> Path:
    directory = state_dir() / "plans"
    directory.mkdir(mode=0o700, exist_ok=True)
    file = directory / f"undelete-{datetime.now(UTC):%Y%m%dt%H%M%S}z.yaml"
    return output_file.find_free_name(file) if file.exists() else file
