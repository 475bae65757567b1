"""Print a CronJob or a timer for a backup plan."""

import os
from pathlib import Path

import click

from runbook.backup.arguments import load_backup_plan
from runbook.backup.schedule import cronjob, install_script, unit_files
from runbook.backup.schedule.render import ScheduleKind, render
from runbook.base.errors import NextStep, RepeatCommand, UsageError, format_closing
from runbook.base.pasting import format_command
from runbook.base.text import as_json
from runbook.cli.executable import find_service_executable
from runbook.cli.options import BACKUP_PLAN, OUTPUT
from runbook.cli.result import show
from runbook.cli.snapshot.output import print_notice
from runbook.plan.backup_plan import Backup
from runbook.plan.snapshot_url import OBJECT_STORE_SCHEMES

NO_BUNDLE_WARNING = (
    "warning: the CronJob has no access to the CAs' keys, so it stores no bundle. To store one, type `{}` now, "
    "and after each "
    "upgrade or change of the control plane's files. A restore on new machines takes the bundle that is nearest in time"
)
SHARED_CREDENTIALS_WARNING = (
    "warning: the job saves and prunes with the same credentials. Anyone who steals them from the cluster can "
    "write any snapshot and delete all. Turn on the bucket's object lock, or do not allow these credentials to "
    "delete, and run `runbook snapshot prune` on another machine with other credentials; see docs/security.md, "
    '"Separate the credentials"'
)


@click.command(epilog="Example: runbook snapshot schedule backup.yaml | kubectl apply -f -")
@BACKUP_PLAN
@click.option("--systemd", is_flag=True, help="Print a timer and a service for a machine outside the cluster.")
@click.option(
    "--only", type=click.Choice(["cronjob", "rules"]), help="Print only the CronJob, or only the PrometheusRule."
)
@click.option(
    "--etcd-image",
    default="",
    metavar="IMAGE",
    help="The container image of the cluster's etcd. Default: spec.schedule.etcdImage.",
)
@click.option(
    "-o",
    "out",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="Write systemd's unit files into this directory, with a script that installs them.",
)
@click.option(
    "--check", is_flag=True, help="Only check that no other plan has installed systemd units with the same names."
)
@OUTPUT
def schedule(
    plan: str, systemd: bool, only: str | None, etcd_image: str, out: Path | None, check: bool, output: str
) -> None:
    """Print a CronJob and alerts for a backup plan, or a systemd timer. This command does not connect to any host."""
    if check:
        if out or only:
            raise click.UsageError("--check writes and prints nothing, so you cannot use it with -o or --only")
        unit_files.require_no_other_plan(load_backup_plan(Path(plan), print_notice))
        show({"kind": "systemd"}, "no other plan has units of this name", output)
        return
    systemd = systemd or out is not None
    if systemd and only:
        raise UsageError(
            "--systemd and --only cannot be used together",
            reference="options-exclude-each-other",
            facts="nothing was changed",
            meaning="--only selects one of the Kubernetes objects, and --systemd prints none",
            next=(RepeatCommand.changing({"--systemd": True}),),
        )
    kind = _choose_kind(systemd, only)
    program = find_service_executable(Path(plan), warn=systemd and not out)
    backup = load_backup_plan(Path(plan), print_notice)
    if out:
        _write_units(backup, program, out, output)
        return
    if systemd:
        unit_files.require_no_other_plan(backup, with_drill=False)
    text = render(backup, kind, etcd_image, program)
    if backup.bundle and kind in ("cronjob", "kubernetes"):
        print_notice(NO_BUNDLE_WARNING.format(format_command(t"runbook snapshot save {plan}")))
    if backup.sign and kind in ("cronjob", "kubernetes"):
        print_notice(
            "The CronJob signs its snapshots. Put the signing key into its Secret once, with this command:\n"
            f"  {cronjob.signing_secret_command(backup)}"
        )
    if only != "rules" and backup.store.url.partition("://")[0] in OBJECT_STORE_SCHEMES:
        print_notice(SHARED_CREDENTIALS_WARNING)
    if output == "json":
        click.echo(as_json({"kind": kind, "text": text}, 2))
    else:
        click.echo(text, nl=not text.endswith("\n"))


def _choose_kind(systemd: bool, only: str | None) -> ScheduleKind:
    if systemd:
        return "systemd"
    if only == "cronjob":
        return "cronjob"
    return "rules" if only else "kubernetes"


def _write_units(backup: Backup, program: Path, directory: Path, output: str) -> None:
    files, script = unit_files.write(backup, program, directory, os.environ)
    step = _make_install_step(backup, script)
    warnings = list(unit_files.warnings(backup, program, os.environ))
    if backup.store.url.partition("://")[0] in OBJECT_STORE_SCHEMES:
        print_notice(SHARED_CREDENTIALS_WARNING)
    for warning in warnings:
        print_notice(f"warning: {warning}")
    meaning = f"do not move {program}, the plan or {directory.absolute()}, because the services use them"
    if backup.recipients:
        meaning += "; keep a copy of the private key elsewhere"
    document = {"kind": "systemd", "files": list(map(str, files)), "script": str(script), "warnings": warnings}
    document |= {"next": [step.command], "next_notes": [step.note]}
    show(document, "\n".join([*map(str, files), *format_closing("nothing runs yet", meaning, [step])]), output)


def _make_install_step(backup: Backup, script: Path) -> NextStep:
    note = "read it first: it installs and starts the units, and tries each job once"
    if install_script.find_credential_prefix(backup, os.environ):
        note += ". The services get this shell's credentials, which must not be temporary ones"
    return NextStep(format_command(t"sh {script.absolute()}"), note)
