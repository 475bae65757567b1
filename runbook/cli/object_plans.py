"""What `undelete` and `revert` share: their options, their hosts, and the plan that they write and run."""

import contextlib
import secrets
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cached_property
from pathlib import Path

import click

from runbook.base import process
from runbook.base.background import import_meanwhile, run_in_thread
from runbook.base.errors import NextStep, NotFound, RepeatCommand, format_closing
from runbook.base.pasting import format_command
from runbook.cli.login_options import missing_host_error, with_host_options
from runbook.cli.result import show
from runbook.cli.team_plan import PLAN_VARIABLE, with_team_plan
from runbook.engine.runs.directory import state_dir
from runbook.hosts.connection import sharing_logins
from runbook.plan.file import load as planfile
from runbook.plan.file.builder import naming_timeout_option
from runbook.plan.login_options import LoginOptions
from runbook.plan.plan import RestorePlan, Snapshot
from runbook.plan.repairs import Undelete
from runbook.triage.plan_writing import output_file, repair_writer
from runbook.triage.plan_writing.init import InitRequest, parse_login
from runbook.triage.plan_writing.plan_writer import PLACEHOLDER
lazy from runbook.cli.run import run_plan
lazy from runbook.operate.finish import close_expired_runs
lazy from runbook.revert.preparation.backup_search import Backups
lazy from runbook.revert.preparation.deleted_objects import open_sources
lazy from runbook.revert.preparation.deletion_sources import DeletionSources
lazy from runbook.revert.preparation.found_objects import FoundObjects

RUN_MODULES = (
    "runbook.cli.run",
    "runbook.revert.extension",
    "runbook.revert.check_lists",
    "runbook.operate.finish",
    "structlog",
)
"""A run needs these. They are imported while the search waits for the hosts."""
_FILE = click.Path(path_type=Path)
PLAN = click.option(
    "--plan",
    type=_FILE,
    metavar="FILE",
    help=f"Take the hosts, logins, backups and keys from this restore plan. Default without a host: ${PLAN_VARIABLE}.",
)
HOSTS = with_host_options(
    (
        "A control plane whose API server works. With external etcd, also name the host of an etcd member. "
        "Default: the hosts of --plan."
    ),
    required=False,
    command_timeout=True,
)
ENCRYPTION_CONFIG = click.option(
    "--encryption-config",
    type=_FILE,
    help="An EncryptionConfiguration with old keys, if the host no longer has the key that encrypted the objects.",
)
OUT = click.option("-o", "out", type=_FILE, help="Write the plan to this file, and do not run it.")
FORCE = click.option("--force", is_flag=True, help="With -o: overwrite an existing file.")


def suggest_nearest_name(error: NotFound, entries: Sequence[Undelete]) -> NextStep | None:
    """Return the command with the name that the user may have meant; None if there is none."""
    targets = [entry.target for entry in entries]
    if not (error.nearest and error.wanted in targets):
        return None
    names = [error.nearest[0] if target == error.wanted else target for target in targets]
    return RepeatCommand.changing({"NAMES": names, "--namespace": None}, "if you meant this name")


@dataclass(frozen=True)
class Cluster:
    """The hosts and the backups of one command. ``file`` is where its plan goes."""

    draft: repair_writer.UndeleteDraft
    planned: Snapshot | None
    file: Path

    @cached_property
    def backups(self) -> Backups:
        """The backups of the team's plan and on the hosts."""
        return Backups(self.planned, self.draft.list_backups)

    def open_sources(self, entries: Sequence[Undelete]) -> contextlib.AbstractContextManager[DeletionSources]:
        """Begin the search for these entries, which need not name a source yet."""
        text = self.draft.render(entries).encode()
        plan = planfile.read_unchecked(text, self.file, base=self.file.parent.absolute())
        return open_sources(naming_timeout_option(plan), sys.stderr)

    def run_plan(self, found: FoundObjects, yes: bool, output: str) -> None:
        """Write the plan into the state directory, and run it with the objects that were found."""
        output_file.write(self.file, self.draft.render(found.entries), False)
        run_plan(self.file, yes, None, (), output, objects=found.parcel)
        close_expired_runs()

    def write_plan(self, found: FoundObjects, force: bool, output: str) -> None:
        """Write the plan for ``-o``, and print the command that runs it."""
        text = self.draft.render(found.entries)
        planfile.read(text.encode(), self.file, repairs=True)
        output_file.write(self.file, text, force)
        note = "asks before it changes anything"
        run_step = NextStep(format_command(t"runbook run {self.file}"), note)
        document = {"plan": str(self.file), "next": [run_step.command], "next_notes": [note]}
        lines = [f"Wrote {self.file}. Nothing was changed.", *format_closing("", "", (run_step,))]
        show(document, "\n".join(lines), output)


def build_request(
    verb: str,
    plan: Path | None,
    hosts: tuple[str, ...],
    login: LoginOptions,
    snapshot: str = "",
    out: Path | None = None,
) -> InitRequest:
    """Return the hosts and the logins from the options, and from the team's plan. Raises UsageError and Refused."""
    if not (plan or hosts):
        raise missing_host_error(f"If you have a restore plan, give it as --plan FILE, or set {PLAN_VARIABLE}.")
    request = InitRequest(hosts, parse_login(login), snapshot, out, verb=verb)
    return with_team_plan(request, plan, login) if plan else request


@contextlib.contextmanager
def open_cluster(request: InitRequest, *, runs_plan: bool = False) -> Iterator[Cluster]:
    """Ask the hosts how they are set up. Within the block, the backups of the team's plan can be read."""
    process.outlive_terminal()
    origin = request.origin
    opening_backups = origin.opening_backups() if origin else contextlib.nullcontext()
    with process.interrupt_on_signals(), opening_backups, sharing_logins():
        # in another thread, because no store is reached from a lab's network
        draft = run_in_thread(lambda: repair_writer.draft_undelete(request)).result()
        if runs_plan:
            import_meanwhile(RUN_MODULES)
        planned = origin.plan.snapshot if origin and _names_source(origin.plan) else None
        yield Cluster(draft, planned, request.out or _choose_plan_path(request.verb))


def _names_source(plan: RestorePlan) -> bool:
    """Return False if the plan leaves its source to --snapshot, or still has the placeholder of `init`."""
    return not (plan.snapshot_option or plan.snapshot.source.endswith(PLACEHOLDER))


def _choose_plan_path(verb: str) -> Path:
    """Return a free name in the state directory, for a plan that is run at once."""
    directory = state_dir() / "plans"
    directory.mkdir(mode=0o700, exist_ok=True)
    return directory / f"{verb}-{datetime.now(UTC):%Y%m%dt%H%M%S}z-{secrets.token_hex(2)}.yaml"
