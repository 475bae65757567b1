"""``runbook finish PLAN --discard-kept``: remove what the plan's closed runs have kept, on any machine.

The markers on the hosts say what that is. A closed run has no directory on a host, and so there is no engine to start.
"""

import sys
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass

from runbook.base.errors import Halted, RepeatCommand
from runbook.base.plain_data import to_plain
from runbook.base.text import group_hosts_by_message, listed, visible
from runbook.base.untrusted import ParseError
from runbook.hosts.programs import kept_data
from runbook.operate.adopt import meant_run, plan_runs
from runbook.operate.replay import replay
from runbook.operate.selection import run_selection
from runbook.plan.events import Event
from runbook.plan.host_lock import plan_name_in
from runbook.plan.kept_files import KeptDirectory
from runbook.plan.plan import Plan
from runbook.plan.states import describe_command_failure
from runbook.plan.step import Action, Result
from runbook.plan.transport import Hosts

QUESTION = "Remove these files, although they may be the only copy? This cannot be undone."


@dataclass(frozen=True)
class _Listing:
    """What the plan's closed runs have kept on each host that has answered, and why the others have not."""

    kept: Mapping[str, list[KeptDirectory]]
    failures: Mapping[str, str]
    has_open_run: bool


class _NoRecord:
    """The recorder of commands that belong to no run, and so to no journal."""

    def record_start(self, host: str, key: str, action: Action) -> None:
        pass

    def record_end(self, host: str, key: str, action: Action, result: Result) -> None:
        pass

    def record_lost_connection(self, host: str, key: str, why: str) -> None:
        pass


def has_only_kept_data_here(plan: Plan) -> bool:
    """Return True if this machine knows of no run of the plan with other files than the kept ones."""
    if run_selection.list_open_runs_of_plan(plan):
        return False
    newest = next(run_selection.list_runs_of_plan(plan), None)
    return not (newest and newest.history and newest.history.closed_without)


def discard_kept_data(plan: Plan, confirm: Callable[[str], None]) -> dict[str, list[KeptDirectory]]:
    """List the kept data, ask, and remove it. Return what was removed from each host.

    Raises HostLocked, UsageError, and Halted if a host may still have some.
    """
    with meant_run.connect(plan) as hosts:
        shown = _list_kept_data(hosts, plan)
        lines = describe(shown.kept, "is kept on")
        if lines:
            print(visible("\n".join(lines)), file=sys.stderr)  # not a part of the question, because --yes skips that
            confirm(QUESTION)
            _list_kept_data(hosts, plan)  # a run may have locked the hosts while the question was open
        elif shown.has_open_run:
            raise run_selection.no_open_run_error(plan)
        commands = {host: [kept_data.remove(kept, plan.timeouts.restore)] for host, kept in shown.kept.items() if kept}
        failures = dict(shown.failures)
        for host, result in hosts.act(commands, "discard", _NoRecord()).items():
            if not result.ok:
                failures[host] = describe_command_failure(result)

    removed = {host: kept for host, kept in shown.kept.items() if host not in failures}
    _update_journals(plan, removed)
    if failures:
        raise Halted(
            f"kept data may be left on {listed(failures)}: {'; '.join(group_hosts_by_message(failures.items()))}",
            reference="removal-incomplete",
            facts="\n".join(describe(removed, "was removed from")) or "no other host had kept data",
            meaning="kept data contains the cluster's Secrets",
            next=(RepeatCommand.unchanged("once that is fixed; if a host is gone for good, nothing more is needed"),),
        )
    return removed


def describe(kept_by_host: Mapping[str, Iterable[KeptDirectory]], verb: str) -> list[str]:
    """Return one line for each path, with the hosts that follow the ``verb``."""
    hosts_by_path: dict[str, list[str]] = {}
    for host, directories in kept_by_host.items():
        for directory in directories:
            hosts_by_path.setdefault(directory.path, []).append(host)
    return [f"{path} {verb} {', '.join(hosts)}" for path, hosts in hosts_by_path.items()]


def _list_kept_data(hosts: Hosts, plan: Plan) -> _Listing:
    """Raises HostLocked, because a run that has locked the hosts may be restoring from kept data."""
    runs = plan_runs.list_runs(hosts, plan)
    for known in runs.known_runs.values():
        if known.locked_run_id:
            raise meant_run.lock_error(hosts, runs, known.locked_run_id)
    failures = {host: str(answer) for host, answer in runs.answers.items() if host not in runs.known_runs}
    kept = {}
    for host, (result,) in hosts.ask({host: [kept_data.question(plan.node(host))] for host in runs.known_runs}).items():
        try:
            of_plan = [found for found in kept_data.parse_answer(result) if plan_name_in(found.run) == plan.name]
        except ParseError as error:
            failures[host] = str(error)
            continue
        # A run that still has its directory is not closed there, and its own `finish` decides.
        kept[host] = [found for found in of_plan if host not in runs.run_dirs(found.run)]
    return _Listing(kept, failures, has_open_run=bool(runs.list_candidates()))


def _update_journals(plan: Plan, cleaned_hosts: Collection[str]) -> None:
    """Let this machine's closed runs forget what is gone, so that `runs` and their reports no longer name it."""
    for local in run_selection.list_runs_of_plan(plan, with_refused=True):
        if not (local.history and any(kept.host in cleaned_hosts for kept in local.history.kept)):
            continue
        with local.run.locked() as journal:
            history = replay(journal.lines)
            still_kept = [kept for kept in history.kept if kept.host not in cleaned_hosts]
            fields = {"without": history.closed_without, "kept": to_plain(still_kept)}
            journal.append(Event.CLOSED, {key: value for key, value in fields.items() if value})
