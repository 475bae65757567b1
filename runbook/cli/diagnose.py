"""Collect logs for somebody who helps you."""

import time
from pathlib import Path

import click

from runbook.base.text import as_json, visible
from runbook.cli.log_options import with_log_options
from runbook.cli.login_options import with_host_options
from runbook.cli.options import OUTPUT
from runbook.plan.login_options import LoginOptions
from runbook.triage.bug_report.archive import require_new_path
from runbook.triage.bug_report.collect import default_path
from runbook.triage.bug_report.collect import diagnose as collect_archive
from runbook.triage.bug_report.subject import Subject, find_subject, subject_of_hosts
from runbook.triage.examine import TriageOptions
from runbook.triage.plan_writing.init import InitRequest, parse_login
from runbook.triage.run import survey


@click.command(epilog="Example: runbook diagnose plan.yaml")
@click.argument("plan_or_run", required=False, metavar="[PLAN|RUN]")
@with_host_options("A control plane or a worker, if you give no plan or run. Can be repeated.", required=False)
@click.option(
    "-o",
    "file",
    type=click.Path(path_type=Path, dir_okay=False),
    help="The archive to write. An existing file is never overwritten. Default: NAME-diagnose-TIME.tar.zst.",
)
@OUTPUT
@with_log_options
def diagnose(
    plan_or_run: str | None, hosts: tuple[str, ...], login_options: LoginOptions, file: Path | None, output: str
) -> None:
    """Collect logs and settings for somebody who helps you, in one archive.

    Name a run, a plan, or the hosts. With a plan, the archive also includes the plan's open run. By default, runbook
    uses the open run. Nothing is changed. Hosts that do not answer are skipped, and the archive lists them.

    runbook masks text that looks like a secret, but it can miss one. Read the archive before you send it.
    """
    if plan_or_run and hosts:
        raise click.UsageError(
            f"name either {plan_or_run} or the hosts, not both: a plan and a run have their own hosts"
        )
    if not hosts and login_options != LoginOptions():
        raise click.UsageError("use the login options only with --host: a plan and a run have their own login settings")
    if file and hosts:  # before the survey, which takes a while
        require_new_path(file)
    subject = (
        _survey_hosts(InitRequest(hosts, parse_login(login_options), verb="diagnose"))
        if hosts
        else find_subject(plan_or_run)
    )
    click.echo(f"Asking the hosts of {subject.description}; nothing is changed on them.", err=True)
    archive = collect_archive(
        subject, file or default_path(subject.name), lambda text: click.echo(visible(text), err=True)
    )
    if output == "json":
        click.echo(as_json(archive.contents.result(archive.path, archive.octets), 2))
    else:
        click.echo(visible(archive.contents.summary(archive.path, archive.octets)))


def _survey_hosts(request: InitRequest) -> Subject:
    click.echo("Looking at the hosts as triage does.", err=True)
    facts, _, surveyed = survey(request, TriageOptions(since=time.time() - 2 * 3600, despite_locks=True), str)
    return subject_of_hosts(facts, {host.name: host.why_silent for host in surveyed if host.why_silent})
