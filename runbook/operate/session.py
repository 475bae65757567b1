"""Open the engine on a run, for `run`, `resume`, `rollback` and `finish`: epoch, connections, view, interrupts."""

import contextlib
import secrets
from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from runbook import __version__
from runbook.base import debug_log, full_disk, invocation
from runbook.base.clock import RealClock
from runbook.base.errors import (
    Halted,
    Interrupted,
    NextStep,
    Refused,
    RepeatCommand,
    RunbookError,
    Unverified,
    with_typed_options,
)
from runbook.base.process import interrupt_on_signals, set_parting_line
from runbook.base.redaction import redact
from runbook.engine.context import RunContext
from runbook.engine.engine import Engine
from runbook.engine.interruption import record_interruption
from runbook.engine.runs import crash_log, program_source, silent_hosts
from runbook.engine.runs import directory as runs
from runbook.engine.runs.directory import Run
from runbook.engine.runs.entries import CheckResult
from runbook.engine.runs.journal import Journal, Line
from runbook.engine.runs.replicas import HostCopies
from runbook.engine.runs.run_history import IGNORED_CHECKS, RunHistory
from runbook.hosts import traffic
from runbook.hosts.connecting import find_missing_login_files, host_connector
from runbook.hosts.parallel import SshHosts
from runbook.operate.advice import findings, next_steps
from runbook.operate.advice.engine_advice import EngineAdvice
from runbook.operate.advice.past_checks import add_ways_past_checks
from runbook.operate.advice.run_commands import new_run_command
from runbook.operate.custom_steps.step_runner import report_custom_step_undos
from runbook.operate.nodes.absent_hosts import declare_absent
from runbook.operate.operation import EtcdOperation, ResponderChoices
from runbook.operate.registry import extension_of, procedure_of_run
from runbook.operate.replay import replay
from runbook.operate.run_header import describe_this_build
from runbook.operate.snapshots import point_in_time_copy
from runbook.operate.snapshots.run_supply import SnapshotSupply
from runbook.operate.view.notify.notifier import Notifier
from runbook.operate.view.progress.listener import ProgressView, RunStart, WatchedHosts
from runbook.operate.view.progress.relay import Relay
from runbook.operate.view.report import aftercare
from runbook.operate.wrap_up import regrow_plan
from runbook.operate.wrap_up.updated_plans import write_updated_copies
from runbook.plan.command_lines import run_command
from runbook.plan.events import Event
from runbook.plan.file import load as planfile
from runbook.plan.plan import Plan
from runbook.plan.procedure import Procedure
from runbook.plan.run_status import RunStatus
from runbook.plan.step import RunInputs
from runbook.plan.transport import Claim


@dataclass(frozen=True)
class Session:
    """One command on one run, with the plan and the inputs that were approved."""

    command: str
    run: Run
    journal: Journal
    plan: Plan
    inputs: RunInputs


@contextlib.contextmanager
def open_engine(
    session: Session, progress: ProgressView, choices: ResponderChoices, supply: SnapshotSupply | None = None
) -> Iterator[Engine]:
    """Raise the run's epoch, connect to its hosts, and yield its engine. Whatever fails inside becomes a RunbookError.

    The caller holds the journal's lock, and has checked the run's state under the same lock. ``supply`` fetches the
    snapshot for an absent node that is back.
    """
    run = session.run
    journal = session.journal
    plan = session.plan
    procedure = procedure_of_run(replay(journal.lines).header)
    with _report_session(session, procedure, progress) as view:
        owner = secrets.token_hex(8)
        claim = Claim(journal.epoch, owner, replay(journal.lines).owners, journal.public_key)
        connect = host_connector(plan, claim)
        _require_login_files(plan, run, journal)
        _record_engine_start(session, owner)
        if session.command != "run":
            _record_changed_steps(run, journal, procedure)
        declare_absent(plan, journal, choices.without, is_resume=session.command == "resume")

        connections = connect(session.inputs)
        with (
            contextlib.closing(WatchedHosts(connections, view.answered)) as hosts,
            silent_hosts.keep_updated(run.path, traffic.silent_hosts),
        ):
            away = replay(journal.lines).non_participants
            present = [node.name for node in plan.nodes if node.name not in away]
            copies = HostCopies(hosts, present, journal, run.read_plan_files)
            context = RunContext(
                run.id, procedure, hosts, journal, copies, RealClock(), EngineAdvice(), choices.without
            )
            directory = run.path if isinstance(connections, SshHosts) else None
            make_operation = partial(EtcdOperation, choices=choices, supply=supply, directory=directory)
            engine = Engine(context, plan, session.inputs, make_operation)
            with report_custom_step_undos(engine, session.command):
                yield engine


@contextlib.contextmanager
def _report_session(session: Session, procedure: Procedure, progress: ProgressView) -> Iterator[Relay]:
    """Begin an epoch, show and post each line of its journal, and say at the end what is true."""
    run = session.run
    journal = session.journal
    plan = session.plan
    view = Relay(progress)  # a view may block or fail; the run must not
    notifier = Notifier(plan, procedure, run.id, journal.lines)

    def publish(line: Line) -> None:
        view(line)
        notifier(line)

    failure: RunbookError | None = None
    set_parting_line(_format_parting_line(session))
    with interrupt_on_signals():
        journal.epoch += 1
        journal.listener = publish
        view.start(RunStart(plan, procedure, run.id, journal.lines, session.inputs))
        with contextlib.suppress(OSError):  # restore even if the debug log cannot be written
            debug_log.open_log(run.path / debug_log.NAME)
        try:
            yield view
        except RunbookError as error:
            failure = error
        except KeyboardInterrupt:
            record_interruption(journal, replay(journal.lines).status)
            failure = _interrupted_error(run, journal)
        except Exception as error:
            debug_log.logger().error("internal error", exc_info=True)
            failure = _unexpected_error(error, run, journal)
        finally:
            notifier.close(journal)
            journal.listener = lambda _: None
            debug_log.close_log()

        history = replay(journal.lines)
        if session.command != "finish":
            extension_of(plan).record_outcome(plan, history)
        point_in_time_copy.release_if_unneeded(history)
        regrow_plan.write_rejoin_plan(run, history, plan)
        write_updated_copies(history, plan)
        if failure and session.command in ("rollback", "finish"):  # the journal lacks their options
            failure.next = with_typed_options(failure.next)
        if isinstance(failure, Refused | Halted):
            _advise_past_checks(failure, session, history)
        view.stop(failure, history)
    if failure:
        failure.is_reported = True
        with contextlib.suppress(Exception):  # a bug in a text must not change the exit code
            _add_aftercare(failure, history, plan)
        raise failure


def _advise_past_checks(failure: RunbookError, session: Session, history: RunHistory) -> None:
    """Add the commands that pass the checks which have stopped this command."""
    results = [result for result in history.entries(CheckResult) if result.epoch == session.journal.epoch]
    if history.was_refused:
        command = run_command(session.plan) if session.command == "run" else new_run_command(history)
    elif session.command == "run":
        command = NextStep(f"runbook resume {session.run.id}")
    else:
        command = RepeatCommand.unchanged()
    if not history.is_undoing_generation and session.command != "finish":
        failure.next = add_ways_past_checks(failure.next, [result.finding for result in results], command)


def _add_aftercare(failure: RunbookError, history: RunHistory, plan: Plan) -> None:
    """Add the work that is left for a person after a refusal, or after a restore that is not verified."""
    if history.was_refused:
        failure.aftercare = (
            aftercare.format_tasks_and_warnings(history, plan) if aftercare.list_manual_tasks(history, plan) else ()
        )
    elif isinstance(failure, Unverified):
        failure.aftercare = aftercare.format_tasks_and_warnings(history, plan)
        failure.essentials = aftercare.format_loss(history, plan)
        failure.above = aftercare.count_tasks_and_warnings(history, plan)
        if result := extension_of(plan).state_result(history):
            failure.message = f"{result}\n{failure.message}"


def _require_login_files(plan: Plan, run: Run, journal: Journal) -> None:
    """Raise Halted, with the run unchanged, if this machine lacks a file that it needs to log in to a host."""
    history = replay(journal.lines)
    is_stored_plan = plan.file.parent == run.path  # not a file from `resume --plan`
    suggested_copy = ""
    # With a copy, `resume --plan` would approve local commands that nobody has read.
    may_be_copied = is_stored_plan and not history.unapproved_digest
    if may_be_copied and history.status not in (RunStatus.COMPLETE, RunStatus.ROLLED_BACK):
        # The plan's relative paths are valid only in this directory.
        base = Path(history.settings_base if plan.file == run.settings_path else history.header["plan_base"])
        suggested_copy = str((base if base.is_dir() else Path()) / f"{plan.name}-resumed.yaml")
    missing = find_missing_login_files(plan, run.id if is_stored_plan else "", suggested_copy)
    if missing:
        message = findings.format_refusal("this machine cannot log in to the hosts", findings.group_problems(missing))
        raise Halted(message, reference="login-files-missing", **next_steps.describe_from_journal(history, run.id))


def _record_engine_start(session: Session, owner: str) -> None:
    fields: dict[str, object] = {
        "command": session.command,
        "holder": runs.user_at_machine(),
        "version": __version__,
        "owner": owner,
        "installed": program_source.origin(),
    }
    if session.inputs.ignored_checks:
        fields[IGNORED_CHECKS] = list(session.inputs.ignored_checks)
    session.journal.append(Event.ENGINE, fields)


def _record_changed_steps(run: Run, journal: Journal, procedure: Procedure) -> None:
    """Journal both builds if this one has other steps for the approved plan than the one that started the run.

    A journal without the digest is from a build with other steps: they differ at least in the lock that they write.
    """
    history = replay(journal.lines)
    approved_plan = planfile.load(run.plan_path, base=Path(history.header["plan_base"]))
    this_build = describe_this_build(approved_plan, procedure)
    if this_build["steps_digest"] != history.build["steps_digest"]:
        journal.append(Event.BUILD, {"previewed": history.build, "running": this_build})


def _format_parting_line(session: Session) -> str:
    """Return the line that is printed when the command is interrupted twice.

    The line must be true at any moment. It does not advise `resume` for a rollback, because `resume` would go forward
    if the rollback has not begun.
    """
    if session.command in ("run", "resume"):
        advice = f"the cluster may be down. To continue the run, type: runbook resume {session.run.id}"
    else:
        advice = f"the {session.command} may be half done. To see what is left, type: runbook status {session.run.id}"
    return invocation.adapt_commands_in_prose(f"Interrupted twice; {advice}")


def _interrupted_error(run: Run, journal: Journal) -> Interrupted:
    return Interrupted(
        "interrupted; commands already started on the hosts keep running",
        reference="interrupted",
        **next_steps.describe_situation(replay(journal.lines), run.id),
    )


def _unexpected_error(error: Exception, run: Run, journal: Journal) -> RunbookError:
    """Return the error for a full disk or a bug during a run; the journal has the run's state."""
    sentences = next_steps.describe_situation(replay(journal.lines), run.id)
    if full_disk.is_full_disk(error):
        message, look = full_disk.describe(error)
        sentences["next"] = (look, *sentences["next"])
        return Halted(message, reference="local-disk-full", **sentences)
    report = crash_log.write_report(error) or run.path / "debug.log"
    return RunbookError(
        f"internal error: {type(error).__name__}: {redact(str(error))}; details are in {report}",
        reference="internal-error",
        **sentences,
    )
