"""Write a plan from the hosts' configuration."""

from __future__ import annotations

import copy
import shlex
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

import click
import yaml

from runbook.backup.arguments import load_backup_plan
from runbook.base import invocation
from runbook.base.errors import NextStep, UsageError, command, format_closing
from runbook.base.text import as_json, plural, visible
from runbook.cli.log_options import with_log_options
from runbook.cli.login_options import missing_host_error, with_host_options
from runbook.cli.options import OUTPUT
from runbook.cli.snapshot.output import print_notice
from runbook.discovery import protection, shared_plan
from runbook.discovery.init import GeneratedPlan, InitRequest, make_plan, parse_login, resolve_tools_directory
from runbook.discovery.output_file import RetypeWithFile, require_writable, write
from runbook.discovery.plan_hosts import list_plan_hosts, login_for_other_hosts
from runbook.drill import plan as drill_plan
from runbook.model.login_options import LoginOptions
from runbook.model.plan import Cluster, StoreLocation
from runbook.planfile.formats import check_plan_name
from runbook.view.progress import waiting


@click.command(epilog="Example: runbook init --host root@10.0.1.10 --snapshot etcd.db -o plan.yaml")
@with_host_options(
    "A control-plane host (repeatable). Name all, the dead ones too. A drill needs none.", required=False
)
@click.option(
    "--kind",
    type=click.Choice(["restore", "backup", "drill"]),
    default="restore",
    show_default=True,
    help="Kind of plan: to restore a snapshot, to take snapshots, or to test them.",
)
@click.option(
    "--name", metavar="NAME", help="The plan's name. Default: the cluster's; for backups, with an ending of its own."
)
@click.option(
    "--snapshot",
    metavar="FILE|URL",
    help=(
        "The snapshot: a file, a directory, host://NODE/PATH, or a store's URL. "
        "A backup plan gives its hosts and its store's newest data, for a plan to keep in Git."
    ),
)
@click.option("--fresh-hosts", is_flag=True, help="The hosts are new machines, to be built from the snapshot's bundle.")
@click.option("--start-kubelet", is_flag=True, help="Let the restore start the kubelets that are stopped.")
@click.option(
    "--tools",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="Directory with etcdctl, etcdutl or crictl, to be copied to the hosts. Only needed if init warns of one.",
)
@click.option(
    "--store", default="", metavar="DIR|URL", help="For a backup plan that needs no edit: where snapshots go."
)
@click.option("--endpoint", default="", metavar="URL", help="With --store: its endpoint. Default: this shell's.")
@click.option("--region", default="", help="With --store: its region. Default: this shell's.")
@click.option(
    "--key",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help=(
        "With --store: the private age key, created if missing. Default: "
        f"{protection.DEFAULT_KEY_FILE} beside the plan."
    ),
)
@click.option(
    "--recipient",
    "recipients",
    multiple=True,
    metavar="KEY",
    help="With --store: a public key to encrypt to (repeatable).",
)
@click.option(
    "--metrics",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="With --store: node_exporter's directory of text files.",
)
@click.option("-o", "out", type=click.Path(path_type=Path), help="Write the plan to this file. Default: print it.")
@click.option("--force", is_flag=True, help="Overwrite an existing file.")
@OUTPUT
@with_log_options
def init(
    hosts: tuple[str, ...],
    kind: str,
    name: str | None,
    snapshot: str | None,
    fresh_hosts: bool,
    start_kubelet: bool,
    tools: Path | None,
    store: str,
    endpoint: str,
    region: str,
    key: Path | None,
    recipients: tuple[str, ...],
    metrics: Path | None,
    login_options: LoginOptions,
    out: Path | None,
    force: bool,
    output: str,
) -> None:
    """Write a plan from the configuration of the hosts, whether the cluster works or not.

    Hosts that are down are filled in from the others. Nothing is changed on any host.
    """
    if name is not None and (fault := check_plan_name(name)):
        raise click.UsageError(f"--name {name!r} {fault}; use at most 40 of a-z, 0-9 and -, as in prod-eu1")
    if fresh_hosts and kind != "restore":
        raise click.UsageError(f"--fresh-hosts is for restore plans only, not for --kind {kind}")
    if start_kubelet and (fresh_hosts or kind != "restore"):
        raise click.UsageError("--start-kubelet is only for a restore on the cluster's own hosts")
    if store and kind != "backup":
        raise click.UsageError("--store is for --kind backup; other plans take their store from --snapshot")
    if not store and (endpoint or region or key or recipients or metrics):
        raise click.UsageError("--endpoint, --region, --key, --recipient and --metrics need --kind backup and --store")
    if kind == "drill":
        _init_drill_plan(snapshot, name or "", tools, out, force, output)
        return
    backup = None
    if kind == "restore" and snapshot and shared_plan.names_a_plan(snapshot):
        if fresh_hosts:
            raise click.UsageError("with --fresh-hosts, give --snapshot the store's URL, not the backup plan")
        backup = load_backup_plan(Path(snapshot), print_notice)
        hosts = list_plan_hosts(backup.hosts.nodes, hosts, login_options)
    if not hosts:
        raise missing_host_error()
    ssh, tools_to_upload = parse_login(login_options), resolve_tools_directory(tools)
    if backup:
        ssh = login_for_other_hosts(backup.hosts.nodes, login_options)
    request = InitRequest(
        hosts, ssh, snapshot or "", out, tools_to_upload, kind, fresh_hosts=fresh_hosts, start_kubelet=start_kubelet
    )
    request = replace(request, name=name or "", backup=backup)
    if store:
        store_location, plan_directory = StoreLocation(store, endpoint, region), out.parent if out else Path()
        request = replace(
            request, protection=protection.from_options(store_location, key, recipients, metrics, plan_directory)
        )
    if kind == "backup" and snapshot:
        raise UsageError(
            "--snapshot is for restore plans only: a backup plan takes snapshots",
            reference="options-exclude-each-other",
            facts="no plan was written",
            next=(replace(request, snapshot="").command_line(),),
        )

    def retry_command(file: Path) -> str:
        return replace(request, out=file).command_line().removesuffix(" --force")

    require_writable(out, force, retry_command)
    with waiting.showing_activity(sys.stderr, "reading the hosts' configuration"):
        generated = make_plan(request)
    if request.protection:
        key_warnings = request.protection.create()
        generated = replace(generated, warnings=(*generated.warnings, *key_warnings))
    if out:
        _write_or_print(generated, out, force, retry_command, output)
    for warning in generated.warnings:
        click.echo(visible(f"warning: {invocation.adapt_commands_in_prose(warning)}"), err=True)
    _show_result(generated, out, output)


def _plan_as_json(generated: GeneratedPlan) -> dict[str, Any]:
    """Programs rely on the key bumpRevision. The text leaves the default out, because a written number never grows."""
    plan = copy.deepcopy(dict(generated.document))
    if "cluster" in plan["spec"]:
        plan["spec"]["cluster"].setdefault("bumpRevision", Cluster.bump_revision)
    return plan


def _show_result(generated: GeneratedPlan, out: Path | None, output: str) -> None:
    if output == "json":
        document: dict[str, Any] = {
            "plan": _plan_as_json(generated),
            "text": generated.text,
            "file": str(out) if out else None,
        }
        document |= {"warnings": list(generated.warnings), "exit_code": 0}
        click.echo(as_json(document, 2))
        return
    summary = _format_summary(generated, out)
    if not out:
        click.echo(generated.text, nl=False)
    click.echo(visible(summary), err=not out)


def _init_drill_plan(
    snapshot: str | None, name: str, tools: Path | None, out: Path | None, force: bool, output: str
) -> None:
    """Write a drill plan. It names a store and no host."""
    if not snapshot:
        raise click.UsageError("a drill plan needs --snapshot, with a store or a snapshot")
    text = drill_plan.render_plan(snapshot, out, tools and tools.absolute(), name)

    def retry_command(file: Path) -> str:
        return command(
            ["runbook", "init", "--kind", "drill"], {"--name": name, "--snapshot": snapshot, "-o": str(file)}
        )

    if out:
        require_writable(out, force, retry_command)
        write(out, text, force, retry_command)
    if output == "json":
        document = {"plan": yaml.safe_load(text), "text": text, "file": out and str(out), "warnings": []}
        click.echo(as_json({**document, "exit_code": 0}, 2))
    elif out:
        step = NextStep(shlex.join(["runbook", "drill", str(out)]), "after checking metadata.name and the targets")
        click.echo(visible("\n".join([f"{out}: a drill plan", *format_closing("", "", [step])])))
    else:
        click.echo(text, nl=False)


def _write_or_print(
    generated: GeneratedPlan, out: Path, force: bool, retry_command: RetypeWithFile, output: str
) -> None:
    """Write the plan. If that fails, print it: the hosts may not answer a second time."""
    try:
        write(out, generated.text, force, retry_command)
    except UsageError:
        click.echo(generated.text, nl=False, err=output == "json")
        raise


def _format_summary(generated: GeneratedPlan, out: Path | None) -> str:
    """Return a summary of the plan, and the next commands."""
    counts = ((len(generated.draft.nodes), "node"), (len(generated.draft.workers), "worker"))
    host_counts = [plural(count, kind) for count, kind in counts if count]
    origin = "to be built from the backup" if generated.draft.fresh_hosts else "made from the hosts' configuration"
    headline = f"{out or 'the plan'}: a plan for {', '.join(host_counts)}, {origin}"
    return "\n".join([headline, *format_closing("no host was changed", "", generated.next_steps)])
