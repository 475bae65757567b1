"""Find the cause, and recommend a recovery."""

import contextlib
import sys
import time
from functools import partial
from pathlib import Path

import click

from runbook.base.errors import Refused
from runbook.base.layout import Screen
from runbook.base.text import as_json
from runbook.cli.confirm import build_optional_prompt
from runbook.cli.error_advice import add_advice
from runbook.cli.log_options import with_log_options
from runbook.cli.login_options import hosts_or_this_machine, with_host_options
from runbook.cli.options import OUTPUT, parse_since
from runbook.cli.team_plan import find_team_plan, with_team_plan
from runbook.control_plane.facts import saved
from runbook.operate.view.progress import waiting
from runbook.plan.file import load as planfile
from runbook.plan.login_options import LoginOptions
from runbook.snapshots.stores.copying import shared_copy
from runbook.triage.examine import TriageOptions
from runbook.triage.other_hosts import HostFinder
from runbook.triage.plan_writing.init import InitRequest, parse_login, resolve_tools_directory
from runbook.triage.report import TriageReport
from runbook.triage.run import replay, run_triage
lazy from runbook.operate.planning.prepare import prepare_preview


def _plan_digest(plan: Path) -> str:
    return prepare_preview(planfile.load(plan, repairs=True)).digest


@click.command(epilog="Example: runbook triage plan.yaml")
@click.argument("plan", required=False, type=click.Path(path_type=Path))
@with_host_options(
    (
        "A control-plane host. Repeat the option for every control plane that you know. Default: the hosts of "
        "PLAN, or this machine if it is a control plane."
    ),
    required=False,
    command_timeout=True,
)
@click.option("--discover", is_flag=True, help="Also log in to the hosts in etcd's member list and in the manifests.")
@click.option(
    "--snapshot",
    default="",
    metavar="FILE|URL",
    help=(
        "Your newest backup, or the directory that contains it. Default: the backups that PLAN names, and those "
        "on the hosts."
    ),
)
@click.option(
    "--since",
    default="2h",
    show_default=True,
    callback=parse_since,
    metavar="AGE|TIME",
    help="Ignore namespaces that were deleted before this time.",
)
@click.option(
    "--tools",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="Directory with etcdctl, etcdutl or crictl, for a restore on hosts that lack them.",
)
@click.option(
    "-o",
    "out",
    type=click.Path(path_type=Path, file_okay=False, writable=True),
    metavar="DIR",
    help=(
        "Write the plans into this directory. Default: the state directory. Without this option, a restore plan "
        "is written only if you give PLAN or --local."
    ),
)
@click.option(
    "--explain", is_flag=True, help="Also show all evidence, the other recovery options, and what was ruled out."
)
@click.option(
    "--deep", is_flag=True, help="Read all of every member's data on disk, even if the verdict does not depend on it."
)
@click.option(
    "--exit-code",
    is_flag=True,
    help="For monitoring: exit with code 9 if there is a fault, and with 10 if there are only risks.",
)
@click.option(
    "--facts",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help=(
        "Use the facts that an earlier triage saved in this file, and do not connect to any host. No plan is written."
    ),
)
@OUTPUT
@with_log_options
def triage(
    plan: Path | None,
    hosts: tuple[str, ...],
    discover: bool,
    snapshot: str,
    since: float,
    tools: Path | None,
    login_options: LoginOptions,
    out: Path | None,
    explain: bool,
    deep: bool,
    exit_code: bool,
    facts: Path | None,
    output: str,
) -> None:
    """Find out why kubectl fails, and recommend how to recover.

    Start here, because most incidents need no restore. Triage recommends a fix by hand, a repair or a restore. It says
    what you would lose, and writes the plan for a repair or a restore. Nothing is changed on any host.

    PLAN is your team's restore plan. Triage takes the hosts, logins and backups from it. If triage writes a new restore
    plan, that plan keeps the name, custom steps, checks and webhooks of PLAN. Options on the command line override
    PLAN, and --host adds a host. If you give neither PLAN nor a host, $RUNBOOK_PLAN names the plan.
    """
    if facts and (plan or hosts or snapshot or deep):
        raise click.UsageError("--facts uses only that file, so leave out PLAN, hosts, --snapshot and --deep")
    if facts:
        report = replay(saved.read(facts), facts)
    else:
        plan = find_team_plan(plan, hosts)
        request = InitRequest(
            hosts if plan else hosts_or_this_machine(hosts, "If you have a restore plan, type `runbook triage PLAN`."),
            parse_login(login_options),
            snapshot,
            tools=resolve_tools_directory(tools),
            verb="triage",
        )
        if plan:
            request = with_team_plan(request, plan, login_options)
        finder = HostFinder(discover=discover, agrees=None if exit_code else build_optional_prompt())
        report = _triage_hosts(request, finder, TriageOptions(since, deep, exit_code), out)
    code = report.monitoring_code if exit_code else 0
    click.echo(
        as_json(report.document(code), 2) if output == "json" else report.text(Screen.current(), explain=explain)
    )
    if code:
        sys.exit(code)


def _triage_hosts(request: InitRequest, finder: HostFinder, options: TriageOptions, out: Path | None) -> TriageReport:
    try:
        if out:
            out.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise click.UsageError(f"-o {out}: {error.strerror}; name a directory that you can write to") from error
    stages = ["the hosts"]
    started_at = time.monotonic()
    try:
        with (
            request.origin.opening_backups() if request.origin else contextlib.nullcontext(),
            shared_copy.keeping(partial(waiting.say, sys.stderr)) as copies,
            waiting.printing_notices(
                sys.stderr, lambda: f"waiting for {stages[-1]}, {time.monotonic() - started_at:.0f} s"
            ),
        ):
            report = run_triage(request, options, out, _plan_digest, stages.append, finder)
            if not any(way.downloads for way in (*report.ways, *(history.way for history in report.histories))):
                copies.discard()
    except Refused as error:
        if not error.facts:
            add_advice(error, "runbook init --help", "writes a plan for a source that you choose")
        raise
    return report
