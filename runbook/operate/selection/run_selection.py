"""Select the run for a command: by ID, by an unambiguous prefix, by its plan, or the only one that fits."""

import contextlib
import os
import re
import sys
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from runbook.base import invocation
from runbook.base.errors import NextStep, RepeatCommand, RunbookError, UsageError
from runbook.base.pasting import format_command, format_word
from runbook.base.state_directory import state_path, usual_state_path
from runbook.base.text import columns, format_timestamp, visible
from runbook.engine.runs import directory as runs
from runbook.engine.runs.directory import Run
from runbook.engine.runs.journal import ends_with_closing
from runbook.engine.runs.local_checks import local_plan_files
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice import run_commands
from runbook.operate.advice.explanation import describe_unreadable
from runbook.operate.advice.repairs import needs_no_finish
from runbook.operate.approved_plan import try_load_plan
from runbook.operate.replay import replay_run
from runbook.operate.selection import plan_handle
from runbook.plan.host_lock import plan_name_in
from runbook.plan.plan import Plan
from runbook.plan.run_status import ENDED_STATES

_FULL_RUN_ID = re.compile(r".+-\d{8}t\d{6}z-[0-9a-f]{4}")
"""A complete run ID."""
_PER_USER_NOTE = (
    "runs are stored per user, on the machine that started them; a run that was started with sudo belongs to root"
)
MAX_LISTED_RUNS = 5
"""Maximum candidates to list, newest first: at three in the morning, a responder means one of these."""


class LocalRun(NamedTuple):
    """A run on this machine, and its replayed journal; None if it cannot be read, with an ``error_reference``."""

    run: Run
    history: RunHistory | None
    error_reference: str = ""

    @property
    def is_closed(self) -> bool:
        """True if the run is over for good. A damaged journal does not count: the responder must see it."""
        return self.history is not None and (self.history.closed or not self.history.header)

    @property
    def was_refused(self) -> bool:
        """True if the journal says so."""
        return self.history is not None and self.history.was_refused

    @property
    def is_left_for_snapshot(self) -> bool:
        """True if the journal says that the rollback is done everywhere, and has kept the snapshot."""
        return self.history is not None and self.history.is_left_for_snapshot

    @property
    def needs_no_finish(self) -> bool:
        """True for a complete revert or undelete."""
        return self.history is not None and needs_no_finish(self.history)

    @property
    def is_unfinished(self) -> bool:
        """True if the run can be resumed, or if its journal is damaged, so that it may be the one."""
        return not self.is_closed and (
            self.history is None or not (self.history.status in ENDED_STATES or self.history.finishing)
        )

    @property
    def status_text(self) -> str:
        """The state as ``runbook runs`` shows it."""
        if self.history is None:
            return describe_unreadable(self.error_reference)
        return self.history.display_status

    def document(self) -> dict[str, str]:
        """Return the run's entry in JSON, where the ``state`` of a pause is ``halted``."""
        state = self.history.qualify_status(str(self.history.status)) if self.history else self.status_text
        return {"run": self.run.id, "state": state, "display_state": self.status_text}


def list_unclosed_runs() -> list[LocalRun]:
    """Return the runs on this machine that are not closed, newest first."""
    return _load_unclosed_runs(runs.all_runs())


def _load_unclosed_runs(candidates: Iterable[Run]) -> list[LocalRun]:
    """Return the runs that are not closed. Closed runs pile up over the years, so they are not replayed."""
    local_runs = (_load_local_run(run) for run in candidates if not ends_with_closing(run.journal_path))
    return [local_run for local_run in local_runs if not local_run.is_closed]


def _load_local_run(run: Run) -> LocalRun:
    try:
        return LocalRun(run, replay_run(run))
    except RunbookError as error:
        return LocalRun(run, None, error.reference)


def select_run(name: str | None, verb: str) -> Run:
    """Return the run for ``runbook VERB``. Raises UsageError if none fits, or more than one.

    Without a name, this is the only open run. If several are open: for ``resume``, ``rollback`` and ``diagnose`` the
    only unfinished one. For ``status`` and ``serve`` it is the newest unfinished run, else the newest open one, else
    the newest of all: asking for the status is never a mistake. For ``report`` it is the newest run with an outage.
    A complete revert or undelete counts as open only while it is the newest run.
    """
    if plan := load_named_plan(name):
        return select_by_plan(plan, verb)
    if name is not None:
        return _select_by_name(name, verb)
    all_runs = _drop_invalid_runs(runs.all_runs())
    if verb == "report" and (run_with_outage := next(filter(_had_outage, all_runs), None)):
        return run_with_outage
    unclosed = _load_unclosed_runs(all_runs)
    newest = max(all_runs, key=lambda run: plan_handle.start_time_in(run.id), default=None)
    meant = [local_run for local_run in unclosed if not local_run.needs_no_finish or local_run.run == newest]
    open_runs = _keep_open_runs(meant)
    unfinished = [local_run for local_run in open_runs if local_run.is_unfinished]
    if len(open_runs) == 1:
        return open_runs[0].run
    if verb in ("resume", "rollback", "diagnose") and len(unfinished) == 1:
        return unfinished[0].run
    if verb in ("status", "serve") and all_runs:
        return (unfinished or open_runs)[0].run if open_runs else all_runs[0]
    if not open_runs:
        _require_no_run_of_sudo_user("", verb)
    if not all_runs:
        raise _no_run_error(verb)
    keepers = [local_run for local_run in unclosed if local_run.is_left_for_snapshot]
    if not open_runs and keepers and verb == "finish":
        raise _ambiguous_run_error(
            "no run is open; to remove the snapshot that a run has kept, give that run's ID", keepers, verb
        )
    if not open_runs:
        prefix = f"there is nothing to {verb}: " if verb in ("resume", "finish") else ""
        reason = "no run is open" if unclosed else "all runs are closed"
        raise _known_runs_error(f"{prefix}{reason}; name the run that you mean", all_runs, "report")
    candidates = unfinished if verb in ("resume", "rollback") and unfinished else _runs_accepting(open_runs, verb)
    if not candidates:
        raise _ambiguous_run_error(f"`runbook {verb}` is not possible for any open run", open_runs, "status")
    if verb == "resume" and len(candidates) == 1:  # the others have nothing to resume; removing or undoing needs a name
        return candidates[0].run
    raise _ambiguous_run_error(f"more than one run is open; name one of these for `runbook {verb}`", candidates, verb)


def _had_outage(run: Run) -> bool:
    history = _load_local_run(run).history
    return bool(history and history.outages)


def _drop_invalid_runs(all_runs: Iterable[Run]) -> list[Run]:
    """Return the runs that are valid. Warn about anything else in their directory, but continue."""
    valid_runs = []
    for run in all_runs:
        if reason := run.why_not_a_run:
            sys.stderr.write(visible(f"warning: {run.path} is ignored: {reason}\n"))
        else:
            valid_runs.append(run)
    return valid_runs


def list_other_open_runs(selected_run: Run) -> list[dict[str, str]]:
    """The other open runs, with their states."""
    others = (local_run for local_run in list_unclosed_runs() if local_run.run != selected_run)
    return [local_run.document() for local_run in others if not local_run.needs_no_finish]


def load_named_plan(name: str | None) -> Plan | None:
    """Return the plan whose file stands in the place of RUN; None if the argument is a run's. Raises PlanErrors."""
    if not name or not plan_handle.is_plan_file(name):
        return None
    if any(run.id.startswith(name) for run in _list_run_directories()):
        return None
    return plan_handle.load_handle(Path(name))


def _list_run_directories() -> list[Run]:
    """Return the runs on this machine.

    Unlike ``all_runs``, this creates no directory, so that a look at a colleague's run leaves nothing on this machine.
    """
    return runs.all_runs() if os.path.exists(state_path() / "runs") else []


def list_runs_if_any() -> Iterator[LocalRun]:
    """Yield all runs on this machine, newest first, or none if they cannot be listed. Creates no directory."""
    with contextlib.suppress(OSError, RunbookError):
        yield from map(_load_local_run, _list_run_directories())


def find_local_run(run_id: str) -> LocalRun | None:
    """Return the run with exactly this ID, if this machine has it."""
    return next((_load_local_run(run) for run in _list_run_directories() if run.id == run_id), None)


def list_runs_of_plan(plan: Plan, *, with_refused: bool = False) -> Iterator[LocalRun]:
    """Yield the plan's runs on this machine, newest first."""
    return _keep_runs_of_plan(map(_load_local_run, _list_namesakes(plan)), plan, with_refused=with_refused)


def list_open_runs_of_plan(plan: Plan) -> list[LocalRun]:
    """Return the plan's open runs on this machine, newest first."""
    unclosed = _load_unclosed_runs(_list_namesakes(plan))
    return _keep_open_runs(list(_keep_runs_of_plan(unclosed, plan)))


def _list_namesakes(plan: Plan) -> list[Run]:
    """Return the runs whose ID has the plan's name, newest first."""
    return _drop_invalid_runs(run for run in _list_run_directories() if plan_name_in(run.id) == plan.name)


def _keep_runs_of_plan(local_runs: Iterable[LocalRun], plan: Plan, *, with_refused: bool = False) -> Iterator[LocalRun]:
    wanted_runs = (local_run for local_run in local_runs if with_refused or not local_run.was_refused)
    return (local_run for local_run in wanted_runs if _counts_for_plan(local_run, plan))


def find_running_run(plan: Plan) -> Run | None:
    """Return the plan's run that an engine on this machine is running. Of two, the later one is being refused."""
    oldest_first = reversed(list_open_runs_of_plan(plan))
    return next((local_run.run for local_run in oldest_first if local_run.run.find_engine_process()), None)


def _keep_open_runs(unclosed: Sequence[LocalRun]) -> list[LocalRun]:
    """Return the runs that count as open.

    A run that is left only for its snapshot must usually be named by its ID. If such a run had begun to replace data,
    it also has data for a plain `finish` to remove, so it counts if no other run is open.
    """
    open_runs = [local_run for local_run in unclosed if not local_run.is_left_for_snapshot]
    return open_runs or [local_run for local_run in unclosed if local_run.history and not local_run.history.is_over]


def _counts_for_plan(local_run: LocalRun, plan: Plan) -> bool:
    """Return True if the run belongs to this plan.

    A run with damaged files counts too, so that the responder hears of the damage.
    """
    history = local_run.history
    if history is None:
        return True
    if not history.header:
        return False
    run_plan = try_load_plan(local_run.run, history)
    if run_plan is None:
        return True
    is_same_file = os.path.realpath(plan.file) in map(os.path.realpath, local_plan_files(history))
    return plan_handle.is_same_operation(plan, run_plan) and (is_same_file or plan_handle.shares_a_host(plan, run_plan))


def select_by_plan(plan: Plan, verb: str) -> Run:
    """Return the plan's one open run, by this machine's journals. Raises UsageError."""
    open_runs = list_open_runs_of_plan(plan)
    if len(open_runs) > 1:
        raise _ambiguous_run_error(f"{plan.file} has more than one open run; name one of these", open_runs, verb)
    if open_runs:
        return open_runs[0].run
    newest = next(list_runs_of_plan(plan), None)
    if newest and _has_work_after_closing(newest, verb):
        return newest.run
    raise no_open_run_error(plan)


def no_open_run_error(plan: Plan) -> UsageError:
    """Return the error for a command that needs an open run of the plan on this machine."""
    file = format_word(plan.file)
    other_runs = [
        NextStep(
            format_command(t"runbook status {run.id}"),
            "shows another open run on these hosts, such as a revert. If you mean that run, give its ID",
        )
        for run in _list_open_runs_on_hosts(plan)[:MAX_LISTED_RUNS]
    ]
    return UsageError(
        f"{plan.file} has no open run on this machine",
        reference="no-run-known",
        facts="nothing was changed",
        meaning=_PER_USER_NOTE,
        next=(
            *other_runs,
            NextStep(f"runbook status {file}", "asks the hosts for a run, and changes nothing"),
            NextStep(f"runbook adopt {file}", "takes over a run that was started on another machine"),
            NextStep("runbook runs", "lists the runs on this machine"),
        ),
    )


def _list_open_runs_on_hosts(plan: Plan) -> list[Run]:
    """Return the open runs that have the plan's name and one of its hosts, whatever they do. The newest is first."""
    found = []
    for local_run in _keep_open_runs(_load_unclosed_runs(_list_namesakes(plan))):
        run_plan = local_run.history and try_load_plan(local_run.run, local_run.history)
        if run_plan and plan_handle.shares_a_host(plan, run_plan) and not local_run.needs_no_finish:
            found.append(local_run.run)
    return found


def _has_work_after_closing(closed_run: LocalRun, verb: str) -> bool:
    """Return True if this verb still has something to do for a closed run.

    A closed run still has a report, and `finish` may have files to remove: kept ones, or those of an absent host.
    """
    history = closed_run.history
    if history and verb == "finish":
        return bool(history.closed_without or history.kept)
    return verb == "report"


def _select_by_name(name: str, verb: str) -> Run:
    if not name:
        raise UsageError(
            "the argument RUN is empty",
            reference="run-unknown",
            facts="nothing was changed",
            meaning="perhaps a shell variable in your command is not set",
            next=("runbook runs",),
        )
    all_runs = runs.all_runs()
    matches = [run for run in all_runs if run.id == name] or [run for run in all_runs if run.id.startswith(name)]
    if len(matches) == 1:
        return matches[0]
    if not matches:
        _require_no_run_of_sudo_user(name, verb)
    if not all_runs:
        raise _no_run_error(verb)
    if matches:
        candidates = [_load_local_run(run) for run in matches]
        eligible = _runs_accepting(candidates, verb)
        if not eligible:
            raise _ambiguous_run_error(
                f"`runbook {verb}` is not possible for any run that begins with {name!r}", candidates, "status"
            )
        raise _ambiguous_run_error(f"more than one run begins with {name!r}", eligible, verb)
    if _FULL_RUN_ID.fullmatch(name):  # a complete ID: suggesting another run instead would be dangerous
        raise UsageError(
            f"run {name} not found on this machine, in {runs.state_dir()}",
            reference="run-unknown",
            facts="nothing was changed",
            meaning=_PER_USER_NOTE,
            next=(
                NextStep(
                    format_command(t"runbook adopt --host HOST --run {name}"),
                    "HOST: any host of that run, or USER@HOST",
                ),
                NextStep("runbook runs", "lists the runs on this machine"),
            ),
        )
    accepting = [local_run.run for local_run in _runs_accepting(map(_load_local_run, all_runs), verb)]
    headline = f"no run begins with {name!r}; these runs are known"
    raise _known_runs_error(headline, accepting or all_runs, verb if accepting else "status")


def _require_no_run_of_sudo_user(name: str, verb: str) -> None:
    """Raise UsageError if the user who has typed sudo has such a run. Root does not open that user's files."""
    if not (user := invocation.sudo_user()):
        return
    try:
        user_state_dir = usual_state_path(user)
        has_run = any(path.name.startswith(name) for path in (user_state_dir / "runs").iterdir())
    except KeyError, OSError:
        return
    if has_run and user_state_dir != runs.state_dir():
        retry_command = invocation.without_sudo(RepeatCommand.unchanged())
        raise UsageError(
            f"root has no {'such' if name else 'open'} run, but {user} has runs in {user_state_dir}",
            reference="no-run-known",
            facts="nothing was changed",
            meaning="runs are stored per user, and under sudo you see only root's runs",
            next=(NextStep(retry_command, f"as {user}, without sudo"), NextStep("runbook runs", "lists root's runs")),
        )


def _no_run_error(verb: str) -> UsageError:
    diagnose_advice = []
    if verb == "diagnose":
        diagnose_advice.append(
            NextStep("runbook diagnose PLAN", "collects logs from the hosts of a plan, without a run")
        )
    return UsageError(
        f"no run found on this machine, in {runs.state_dir()}",
        reference="no-run-known",
        facts="nothing was changed",
        meaning=_PER_USER_NOTE,
        next=(
            *diagnose_advice,
            NextStep("runbook status PLAN", "asks the plan's hosts for a run, and changes nothing"),
            NextStep("runbook adopt --host [user@]HOST", "takes over a run that was started on another machine"),
            NextStep("runbook run PLAN", "starts a new run"),
        ),
    )


def _ambiguous_run_error(headline: str, candidates: Sequence[LocalRun], verb: str) -> UsageError:
    """Return :func:`_known_runs_error` for runs that are loaded already."""
    return _known_runs_error(headline, [local_run.run for local_run in candidates], verb)


def _known_runs_error(headline: str, candidates: Sequence[Run], verb: str) -> UsageError:
    """Return the error that lists the newest candidates with their states, and the command for each."""
    newest = [_load_local_run(run) for run in candidates[:MAX_LISTED_RUNS]]
    lines = columns(
        [(local_run.run.id, local_run.status_text, _describe_last_activity(local_run)) for local_run in newest], "  "
    )
    if omitted_count := len(candidates) - len(newest):
        lines.append(f"  and {omitted_count} older runs; `runbook runs` lists all")
    return UsageError(
        "\n".join([f"{headline}:", *lines]),
        reference="run-ambiguous",
        facts="nothing was changed",
        meaning="this command needs exactly one run",
        next=tuple(_command_for_run(local_run, verb) for local_run in newest),
    )


def _describe_last_activity(local_run: LocalRun) -> str:
    if not (local_run.history and local_run.history.lines):
        return ""
    return f"last activity {format_timestamp(local_run.history.lines[-1]['at'])}"


def _is_command_advised(local_run: LocalRun, verb: str) -> bool:
    """True if the command makes sense for the run. Some always do, and for a damaged journal it is unknown."""
    return (
        local_run.history is None
        or verb in ("report", "diagnose", "status", "serve")
        or (verb == "finish" and local_run.needs_no_finish)
        or any(command.startswith(f"runbook {verb} ") for command in _advised_commands(local_run))
    )


def _runs_accepting(local_runs: Iterable[LocalRun], verb: str) -> list[LocalRun]:
    """The runs for which the command can work. Unfinished ones can always be resumed or rolled back."""
    return [
        local_run
        for local_run in local_runs
        if _is_command_advised(local_run, verb) or (local_run.is_unfinished and verb in ("resume", "rollback"))
    ]


def _advised_commands(local_run: LocalRun) -> tuple[str, ...]:
    return run_commands.advised_commands(local_run.history, local_run.run.id) if local_run.history else ()


def _command_for_run(local_run: LocalRun, verb: str) -> str:
    """The command for the run, with the options that its state needs."""
    return next(
        (command for command in _advised_commands(local_run) if command.startswith(f"runbook {verb} ")),
        f"runbook {verb} {local_run.run.id}",
    )
