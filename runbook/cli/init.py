"""Write a plan from the hosts' configuration."""

import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

import click
import yaml

from runbook.backup.arguments import load_backup_plan
from runbook.backup.signing import list_signers
from runbook.base import invocation
from runbook.base.errors import NextStep, RepeatCommand, UsageError, format_closing
from runbook.base.pasting import format_command
from runbook.base.text import as_json, plural, visible
from runbook.cli.log_options import with_log_options
from runbook.cli.login_options import missing_host_error, with_host_options
from runbook.cli.options import OUTPUT
from runbook.cli.snapshot.output import print_notice
from runbook.drill import plan as drill_plan
from runbook.operate.view.progress import waiting
from runbook.plan.backup_plan import Backup
from runbook.plan.file import load as planfile
from runbook.plan.file.value_formats import check_plan_name
from runbook.plan.login_options import LoginOptions
from runbook.plan.plan import Ssh, StoreLocation
from runbook.triage.plan_writing import protection, shared_plan
from runbook.triage.plan_writing.fresh_hosts import can_read
from runbook.triage.plan_writing.init import GeneratedPlan, InitRequest, make_plan, parse_login, resolve_tools_directory
from runbook.triage.plan_writing.origin import OriginPlan
from runbook.triage.plan_writing.output_file import require_writable, write
from runbook.triage.plan_writing.plan_hosts import list_plan_hosts, login_for_other_hosts


@click.command(epilog="Example: runbook init --host root@10.0.1.10 --snapshot etcd.db -o plan.yaml")
@with_host_options(
    (
        "A control-plane host. Repeat the option for every control plane, including those that are down. A drill "
        "plan needs no hosts."
    ),
    required=False,
    command_timeout=True,
)
@click.option(
    "--kind",
    type=click.Choice(["restore", "backup", "drill"]),
    default="restore",
    show_default=True,
    help=(
        "The kind of plan to write. A restore plan restores a snapshot, a backup plan takes snapshots, and a "
        "drill plan tests them."
    ),
)
@click.option(
    "--name",
    metavar="NAME",
    help=(
        "The plan's name. Default: the cluster's name. For a backup plan, runbook adds a suffix, so that two "
        "clusters do not share a name."
    ),
)
@click.option(
    "--snapshot",
    metavar="FILE|URL",
    help=(
        "The data to restore: a file, a directory, host://NODE/PATH, or a store's URL. If you give a backup plan, "
        "the new plan uses its hosts and the newest data in its store, so you can keep the new plan in Git. With "
        "--fresh-hosts, you can give your restore plan, and the new plan keeps its source, custom steps, checks "
        "and webhooks."
    ),
)
@click.option(
    "--fresh-hosts",
    is_flag=True,
    help=(
        "The hosts are new machines. The restore sets them up from the snapshot's bundle, which contains the "
        "cluster's CAs, keys and manifests."
    ),
)
@click.option("--start-kubelet", is_flag=True, help="Let the restore start the kubelets that are stopped.")
@click.option(
    "--tools",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help=(
        "A directory with etcdctl, etcdutl or crictl, which the plan copies to the hosts. You need it only if "
        "init warns about one of these programs."
    ),
)
@click.option(
    "--store",
    default="",
    metavar="DIR|URL",
    help=(
        "With --kind backup: the store in which to keep the snapshots. With this option, the plan is ready to use "
        "without editing."
    ),
)
@click.option(
    "--endpoint",
    default="",
    metavar="URL",
    help="With --store: the endpoint of the object store. Default: from this shell's environment.",
)
@click.option(
    "--region", default="", help="With --store: the region of the bucket. Default: from this shell's environment."
)
@click.option(
    "--key",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help=(
        "With --kind backup: the file with the private age key. runbook creates it if it is missing, and creates the "
        f"signing key beside it. Default: {protection.DEFAULT_KEY_FILE} beside the plan."
    ),
)
@click.option(
    "--recipient",
    "recipients",
    multiple=True,
    metavar="KEY",
    help="With --kind backup: encrypt the snapshots with this public key. Can be repeated.",
)
@click.option(
    "--metrics",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="With --store: write metrics into this directory, for node_exporter's textfile collector.",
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

    If a host is down, runbook infers its settings from the other hosts. Nothing is changed on any host.
    """
    _require_valid_name(name)
    _require_restore_options_fit(kind, fresh_hosts=fresh_hosts, start_kubelet=start_kubelet)
    _require_backup_options_fit(
        kind, store, has_keys=bool(key or recipients), has_store_settings=any((endpoint, region, metrics))
    )
    if kind == "drill":
        _init_drill_plan(snapshot, name or "", tools, out, force, output)
        return
    named_plan = Path(snapshot) if kind == "restore" and snapshot and shared_plan.names_a_plan(snapshot) else None
    origin = _load_origin(named_plan, login_options) if named_plan and fresh_hosts else None
    backup = _load_backup(named_plan) if named_plan and not fresh_hosts else None
    hosts, ssh = _choose_hosts(hosts, login_options, backup)
    request = InitRequest(
        hosts,
        ssh,
        origin.source if origin else snapshot or "",
        out,
        resolve_tools_directory(tools),
        kind,
        fresh_hosts=fresh_hosts,
        start_kubelet=start_kubelet,
        name=name or "",
        backup=backup,
        origin=origin,
    )
    if kind == "backup":
        location = StoreLocation(store, endpoint, region) if store else None
        plan_directory = out.parent if out else Path()
        protected = protection.from_options(location, key, recipients, metrics, plan_directory)
        request = replace(request, protection=protected)
    _require_no_snapshot_for_backup(request)
    _init_from_hosts(request, force, output)


def _require_valid_name(name: str | None) -> None:
    if name is not None and (fault := check_plan_name(name)):
        raise click.UsageError(f"--name {name!r} {fault}; use at most 40 of a-z, 0-9 and -, as in prod-eu1")


def _require_restore_options_fit(kind: str, *, fresh_hosts: bool, start_kubelet: bool) -> None:
    if fresh_hosts and kind != "restore":
        raise click.UsageError(f"--fresh-hosts is for restore plans only, not for --kind {kind}")
    if start_kubelet and (fresh_hosts or kind != "restore"):
        raise click.UsageError("--start-kubelet is only for a restore on the cluster's own hosts")


def _require_backup_options_fit(kind: str, store: str, *, has_keys: bool, has_store_settings: bool) -> None:
    if store and kind != "backup":
        raise click.UsageError("--store is for --kind backup; other plans take their store from --snapshot")
    if has_keys and kind != "backup":
        raise click.UsageError("--key and --recipient need --kind backup")
    if has_store_settings and not store:
        raise click.UsageError("--endpoint, --region and --metrics need --kind backup and --store")


def _require_no_snapshot_for_backup(request: InitRequest) -> None:
    if request.kind == "backup" and request.snapshot:
        raise UsageError(
            "--snapshot is for restore plans only: a backup plan takes snapshots",
            reference="options-exclude-each-other",
            facts="no plan was written",
            next=(RepeatCommand.changing({"--snapshot": None}),),
        )


def _load_backup(file: Path) -> Backup:
    """Load the backup plan that the new plan is derived from, with the keys whose signature that plan requires."""
    backup = load_backup_plan(file, print_notice)
    signers = list_signers(backup)
    if backup.sign and not signers:
        print_notice(
            f"warning: the new plan requires no signature, because {backup.sign} cannot be read here; add its public "
            f"key to spec.signedBy in {file}, and type this command again"
        )
    return replace(backup, signed_by=signers)


def _load_origin(file: Path, login_options: LoginOptions) -> OriginPlan:
    """Load the restore plan that new machines take their source and steps from."""
    if planfile.is_backup(file):
        raise click.UsageError("with --fresh-hosts, give --snapshot your restore plan or the store's URL")
    origin = OriginPlan.from_plan(planfile.load(file).as_restore, login_options)
    if not can_read(origin.source):
        raise click.UsageError(
            f"new machines cannot restore {origin.plan.snapshot.source}; in a copy of {file}, set spec.snapshot.from "
            "to a backup on this machine or in a store, and give --snapshot that copy"
        )
    return origin


def _choose_hosts(
    typed_hosts: tuple[str, ...], login_options: LoginOptions, backup: Backup | None
) -> tuple[tuple[str, ...], Ssh]:
    """Return the hosts to ask, and the login for those that bring none."""
    if not (typed_hosts or backup):
        raise missing_host_error()
    typed_login = parse_login(login_options)  # also refuses a file that cannot be read
    if not backup:
        return typed_hosts, typed_login
    nodes = backup.hosts.nodes
    return list_plan_hosts(nodes, typed_hosts, login_options), login_for_other_hosts(nodes, login_options)


def _init_from_hosts(request: InitRequest, force: bool, output: str) -> None:
    """Write a restore or backup plan."""
    require_writable(request.out, force)
    generated = _generate(request)
    if request.out:
        _write_or_print(generated, request.out, force, output)
    for warning in generated.warnings:
        click.echo(visible(f"warning: {invocation.adapt_commands_in_prose(warning)}"), err=True)
    _show_result(generated, request.out, output)


def _generate(request: InitRequest) -> GeneratedPlan:
    """Make the plan from the hosts' answers, and only then the keys that it names."""
    with waiting.showing_activity(sys.stderr, "reading the hosts' configuration"):
        generated = make_plan(request)
    if not request.protection:
        return generated
    key_warnings = request.protection.create()
    return replace(generated, warnings=(*generated.warnings, *key_warnings))


def _show_result(generated: GeneratedPlan, out: Path | None, output: str) -> None:
    if output == "json":
        document: dict[str, Any] = {
            "plan": generated.document,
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
        raise click.UsageError("a drill plan needs --snapshot, with a backup plan, a store or a snapshot")
    source = _load_backup(Path(snapshot)) if shared_plan.names_a_plan(snapshot) else snapshot
    text = drill_plan.render_plan(source, out, tools and tools.absolute(), name)

    if out:
        require_writable(out, force)
        write(out, text, force)
    if output == "json":
        document = {"plan": yaml.safe_load(text), "text": text, "file": out and str(out), "warnings": []}
        click.echo(as_json({**document, "exit_code": 0}, 2))
    elif out:
        step = NextStep(format_command(t"runbook drill {out}"), "after checking metadata.name and the targets")
        click.echo(visible("\n".join([f"{out}: a drill plan", *format_closing("", "", [step])])))
    else:
        click.echo(text, nl=False)


def _write_or_print(generated: GeneratedPlan, out: Path, force: bool, output: str) -> None:
    """Write the plan. If that fails, print it: the hosts may not answer a second time."""
    try:
        write(out, generated.text, force)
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
