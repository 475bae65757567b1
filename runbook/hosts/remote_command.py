"""Run commands on one host, from the connection to the result. Failures of a host are results, never exceptions."""

import secrets
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import replace

from runbook.base.debug_log import is_wanted, logger
from runbook.base.redaction import Secret
from runbook.base.untrusted import CUT_MARK, parse_digits
from runbook.base.waits import WAITS
from runbook.hosts import remote_script
from runbook.hosts.connection import Link
from runbook.hosts.login_errors import Retry, Unreachable
from runbook.hosts.session import ExitedEarly, Frame, HostLost, HostSilent, Session, SessionFactory
from runbook.plan.step import Action, Command, LocatedProgram, Result, format_for_journal
from runbook.plan.step_output import decode_recent, make_safe
from runbook.plan.time_limit import TIMED_OUT, describe_timeout
from runbook.plan.timeouts import scale_limit, with_scaled_limit
from runbook.plan.trouble import HostFailure, HostFailureCause, sudo_remedy

MAX_OUTPUT_BYTES = 4 * 1024 * 1024
"""Bytes kept of a read-only command's output, and of its errors."""
MAX_LARGE_OUTPUT_BYTES = 64 * 1024 * 1024
"""The same for a question with a large answer (``Command.large_output``): all nodes or pods of a large cluster."""
MAX_SILENCE = 30.0
"""Seconds without a heartbeat after which a host is considered lost, and asked again."""
TIMEOUT_CODES = (124, 137, 143)
"""Exit codes of a command that exceeded its time limit and was ended."""
NO_SHELL = 127
"""The code for commands that never ran, if the program started instead of a shell exited with 0."""
LOGGED_LINES = 20
"""Lines of a failed command's output in the log."""
NO_EXIT_CODE_MESSAGE = "the command was killed before its exit code was recorded"
REBOOTED_MESSAGE = "the host has rebooted, which ended the command before its exit code was recorded"
UNKNOWN_OUTCOME_NOTE = "the command may have run, or may still be running on the host"

_LAST_LOCATIONS: dict[tuple[str, Command], str] = {}
"""Where an earlier connection to a host has found a program. A new search looks there first."""

_CLOCK_TOLERANCE = 1.0
"""Seconds by which the measured time of a command may fall short, because its start is seen late."""
DataSender = Callable[[Session, str], None]
"""Sends the data that a script has asked for, with these words."""


def new_nonce() -> str:
    """Return a word that output cannot contain by accident or by design."""
    return secrets.token_hex(16)


def ask(link: Link, commands: Sequence[Command]) -> tuple[Result, ...]:
    """Run read-only commands in one exec, and log them."""
    if failure := _locate_programs(link, commands):
        return (failure,) * len(commands)
    order = sorted(range(len(commands)), key=lambda index: commands[index].parallel)
    scaled = [with_scaled_limit(commands[index], link.address.command_timeout) for index in order]
    answers = dict(zip(order, _ask_with_retry(link, scaled), strict=True))
    results = tuple(answers[index] for index in range(len(commands)))
    for command, result in zip(commands, results, strict=True):
        log_result(link.address.name, command, result)
    return results


def _locate_programs(link: Link, commands: Sequence[Command]) -> Result | None:
    """Find the programs that this connection has not looked for yet. Return the result of a search that had trouble."""
    searches = {word.locate_command for query in commands for word in query.argv if isinstance(word, LocatedProgram)}
    for search in searches - set(link.program_locations):
        *search_argv, name = search.argv
        last_location = _LAST_LOCATIONS.get((link.address.host, search), "")
        (location,) = ask(link, [replace(search, argv=(*search_argv, f"{name}\n{last_location}"))])
        if location.trouble:
            return location
        link.program_locations[search] = location.out if location.ok and location.out.isprintable() else ""
        _LAST_LOCATIONS[link.address.host, search] = link.program_locations[search]
    return None


def log_result(host: str, action: Action, result: Result) -> None:
    """Log a command and its result, if somebody wants that; a failed change always, with the end of its output."""
    if not is_wanted() and (result.ok or (isinstance(action, Command) and not action.changes)):
        return
    if not result.ok and isinstance(action, Command) and action.on_output:  # a custom step may print anything
        result = replace(result, err=make_safe(result.err))
    if isinstance(action, Command) and action.secret_output:
        result = replace(result, out="")
    output_field = {} if result.ok else {"said": result.tail(LOGGED_LINES, raw=True)}
    logger().debug(
        "command",
        host=host,
        command=format_for_journal(action),
        code=result.code,
        seconds=round(result.seconds, 3),
        **output_field,
    )


def _ask_with_retry(link: Link, commands: Sequence[Command]) -> tuple[Result, ...]:
    """Keep the answers that came before a connection died, and send the remaining commands once more."""
    results: list[Result] = []
    trouble = HostFailure("no answer")
    for _ in (1, 2):
        try:
            _ask_once(link, commands[len(results) :], results)
            break
        except Unreachable as error:
            trouble = error.trouble
            break
        except ExitedEarly as error:
            if not results:
                return tuple(no_shell_result(link, error) for _ in commands)
            trouble = HostFailure(
                f"the shell on the host exited with code {error.code}: {error.output}", HostFailureCause.LOST
            )
            break
        except HostLost as error:
            link.drop()
            trouble = HostFailure(str(error), HostFailureCause.LOST)
            if isinstance(error, HostSilent):
                break
    return (*results, *(unanswered_result(trouble) for _ in commands[len(results) :]))


def _ask_once(link: Link, commands: Sequence[Command], results: list[Result]) -> None:
    """Append each answer to ``results`` as it comes, so that the caller has it even if the connection then dies."""
    script_nonce = new_nonce()
    max_bytes = MAX_LARGE_OUTPUT_BYTES if any(command.large_output for command in commands) else MAX_OUTPUT_BYTES
    with Session(link, remote_script.shell_command(link.address.uses_sudo), script_nonce, max_bytes) as session:
        if any(command.input for command in commands):
            # Only the answer to a first script says whether sudo records the input, and with which key to encrypt it.
            session.send_script(remote_script.query_script(script_nonce, []))
            session.next_frame(_shell_start_limit(link))
            commands = [_with_encrypted_input(session, command) for command in commands]
        script = remote_script.query_script(script_nonce, [_with_locations(link, query) for query in commands])
        session.send_script(remote_script.with_node_check(link.address, script_nonce, script))
        session.next_frame(_shell_start_limit(link))
        batch_started_at = time.monotonic()
        for command in commands:
            started_at = batch_started_at if command.parallel else time.monotonic()
            frame = session.next_frame(command.timeout + WAITS.command_margin)
            if remote_script.has_encrypted_answer(command):
                frame = replace(frame, out=b"".join(session.decrypt([frame.out])))
            result = _result_from_frame(frame, time.monotonic() - started_at, command.timeout)
            # the text of an answer without an exit code must not look like a message from this machine
            results.append(replace(result, out="", err="the host reported no exit code") if result.unknown else result)
        # a command that had to be ended, or a script from the plan, may have left a process that still prints
        may_leave_processes = any(command.may_leave_processes for command in commands)
        has_timed_out = any(result.code in TIMEOUT_CODES for result in results)
        if not (may_leave_processes or has_timed_out):
            session.keep_shell_open()


def _with_encrypted_input(session: Session, command: Command) -> Command:
    if not command.input:
        return command
    header, encrypt = session.start_encrypting()
    return replace(command, input=header + encrypt(command.input))


def _shell_start_limit(link: Link) -> float:
    return scale_limit(WAITS.shell_start, link.address.command_timeout)


def _with_locations(link: Link, command: Command) -> Command:
    argv = (
        f"{word}\n{link.program_locations.get(word.locate_command, '')}" if isinstance(word, LocatedProgram) else word
        for word in command.argv
    )
    return replace(command, argv=tuple(argv))


def _result_from_frame(frame: Frame, seconds: float, timeout: float) -> Result:
    """Return a frame's result. A program that did not end in time after SIGTERM also gives 124."""
    code = parse_digits(frame.code, 3)
    # GNU timeout then gives 137, BusyBox's always gives 143
    if code in (137, 143) and seconds >= remote_script.whole_seconds(timeout):
        code = 124
    out = _decode_output(frame.out, frame.out_dropped)
    err = _decode_output(frame.err, frame.err_dropped)
    was_ended = code == TIMED_OUT and seconds >= timeout - _CLOCK_TOLERANCE
    timeout_text = describe_timeout("the command", timeout) if was_ended else ""
    return Result(code, out, err, seconds, timeout_text=timeout_text)


def _decode_output(body: bytes, dropped_bytes: int) -> str:
    text = body.decode(errors="replace")
    return f"{text}\n{CUT_MARK} {dropped_bytes} bytes more]" if dropped_bytes else text


def unanswered_result(trouble: HostFailure, note: str = "", seconds: float = 0.0) -> Result:
    """Return the unknown result of a host that gave no answer. ``note`` says what is known of the command."""
    return Result(None, err=f"{trouble}{note}", seconds=seconds, trouble=trouble)


def no_shell_result(link: Link, error: ExitedEarly, seconds: float = 0.0) -> Result:
    """Return the result if there was no shell to run anything in."""
    address = link.address
    cause = HostFailureCause.SHELL_UNUSABLE
    text = f"cannot start a shell on the host, so nothing was run (exit code {error.code}): {error.output}"
    if address.uses_sudo and "sudo" in error.output:
        cause = HostFailureCause.SUDO_REFUSED
        remedy = sudo_remedy(address.user or "USER", error.output)
        text = f"sudo refused, so nothing was run: {error.output}; {remedy}, or log in as root"
    text += address.root_remedy
    return Result(error.code or NO_SHELL, err=text, seconds=seconds, trouble=HostFailure(text, cause))


def run_bare(link: Link, command: Command) -> Result:
    """Run a changing command without the wrapper: only once, and with an unknown result if the connection dies."""
    script_nonce = new_nonce()
    started_at = time.monotonic()
    shell = remote_script.shell_command(link.address.uses_sudo)
    try:
        with Session(link, shell, script_nonce, MAX_OUTPUT_BYTES, can_resend=False) as session:
            script = remote_script.bare_script(script_nonce, command)
            session.send_script(remote_script.with_node_check(link.address, script_nonce, script))
            try:
                session.next_frame(_shell_start_limit(link))
            except ExitedEarly as error:
                return no_shell_result(link, error)
            frame = session.next_frame(_longest_wait(command.timeout))
            return redact_secrets(command, _result_from_frame(frame, time.monotonic() - started_at, command.timeout))
    except Unreachable as error:
        return unanswered_result(error.trouble, "; nothing was started")
    except (HostLost, ExitedEarly) as error:
        link.drop()
        return unanswered_result(
            HostFailure(str(error), HostFailureCause.LOST), "; the command may or may not have run"
        )


def _longest_wait(timeout: float) -> float:
    """Return the seconds within which a changing command with this time limit must have answered."""
    return remote_script.whole_seconds(timeout) + WAITS.kill_grace + WAITS.command_margin


def redact_secrets(command: Command, result: Result) -> Result:
    """Remove the command's secrets from the result, in case the program printed them."""
    out = result.out
    err = result.err
    for word in command.argv:
        if isinstance(word, Secret) and len(word.value) > 3:
            out = out.replace(word.value, str(word))
            err = err.replace(word.value, str(word))
    return replace(result, out=out, err=err)


class UploadStalled(HostLost):
    """The host gave up an upload because no data came."""


class DetachedCommand:
    """A guarded script on one host, which learns its outcome even if connections die in between.

    The script must be one of :class:`runbook.hosts.remote_script.GuardedScripts`. These can be sent again, because the
    host recognizes a started command by its key.
    """

    def __init__(
        self,
        link: Link,
        timeout: float,
        stop: threading.Event,
        open_session: SessionFactory = Session,
        *,
        has_known_length: bool = False,
        unknown_outcome_note: str = UNKNOWN_OUTCOME_NOTE,
        tail_bytes: int = remote_script.TAIL_BYTES,
        on_output: Callable[[str], object] | None = None,
    ) -> None:
        """Prepare the command, and start its deadline.

        ``has_known_length`` says that the script knows where its data ends, so that the open shell can run it.
        """
        self._has_known_length = has_known_length
        self._unknown_outcome_note = unknown_outcome_note
        self._tail_bytes = tail_bytes
        self._on_output = on_output
        self._link = link
        self._stop = stop
        self._open_session = open_session
        self._timeout = timeout
        self._started_at = time.monotonic()
        self.extend_deadline()
        self.may_have_started = False
        """True once a script was sent, at least in part: a command may be running on the host."""
        self._lost_at = 0.0
        """When the host was lost, after it had answered before; 0 while it answers."""

    def extend_deadline(self) -> None:
        """Let the time limit begin now."""
        self._deadline = time.monotonic() + _longest_wait(self._timeout)

    def run(
        self,
        build_script: Callable[[str], bytes],
        output_path: str,
        send_data: DataSender | None = None,
        max_silence: float = MAX_SILENCE,
    ) -> Result:
        """Send the script until its outcome is known, the time is over, or the host has been away for too long.

        ``output_path`` is the path of the output file on the host. ``max_silence`` is the silence, in seconds, after
        which the script is sent again.
        """
        pause = 0.2
        while True:
            try:
                return self._try_once(build_script, output_path, send_data, max_silence)
            except Unreachable as error:
                trouble = error.trouble
                if not self.may_have_started:
                    return unanswered_result(trouble, "; nothing was started")
                if error.retry is Retry.NEVER:
                    break
            except HostLost as error:
                self._link.drop()
                trouble = HostFailure(str(error), HostFailureCause.LOST)
            now = time.monotonic()
            if not self._lost_at:
                self._lost_at = now
                self._link.on_lost(str(trouble))
            if self._stop.is_set() or now + pause > min(self._deadline, self._lost_at + WAITS.lost_host):
                break
            self._stop.wait(pause)
            pause = min(3.0, pause * 1.6)
        return unanswered_result(trouble, f"; {self._unknown_outcome_note}", self._elapsed)

    @property
    def _elapsed(self) -> float:
        return time.monotonic() - self._started_at

    def _seconds_left(self) -> float:
        return max(0.5, self._deadline - time.monotonic())

    def _try_once(
        self, build_script: Callable[[str], bytes], output_path: str, send_data: DataSender | None, max_silence: float
    ) -> Result:
        script_nonce = new_nonce()
        script_bytes = remote_script.with_node_check(self._link.address, script_nonce, build_script(script_nonce))
        uses_sudo = self._link.address.uses_sudo
        if send_data and not self._has_known_length:
            shell = remote_script.streaming_shell_command(uses_sudo, len(script_bytes))
        else:
            shell = remote_script.shell_command(uses_sudo)
        with self._open_session(self._link, shell, script_nonce, self._tail_bytes * 2) as session:
            if self._stop.is_set():  # a caller that left before this session was open could not cut it
                raise HostLost("interrupted")
            was_started = self.may_have_started
            self.may_have_started = True
            session.send_script(script_bytes)
            try:
                session.next_frame(min(WAITS.shell_start, self._seconds_left()))
            except ExitedEarly as error:
                return no_shell_result(self._link, error, self._elapsed)
            except Unreachable:  # another node has answered, and has not read the script
                self.may_have_started = was_started
                raise
            self._lost_at = 0.0
            try:
                frame = self._skip_heartbeats(session, max_silence)
                if send_data and frame.name == "go":
                    send_data(session, frame.code)
                    frame = self._skip_heartbeats(session, max_silence)
            except ExitedEarly as error:
                trouble = HostFailure(
                    f"the shell on the host exited with code {error.code}: {error.output}", HostFailureCause.LOST
                )
                return unanswered_result(trouble, seconds=self._elapsed)
            if not send_data or (self._has_known_length and frame.code == "0"):
                session.keep_shell_open()
        return self._final_result(frame, output_path)

    def _skip_heartbeats(self, session: Session, max_silence: float) -> Frame:
        """Return the first frame that is not a heartbeat."""
        while True:
            frame = session.next_frame(min(max_silence, self._seconds_left()))
            if frame.name != "beat":
                return frame
            if frame.out and self._on_output:
                self._on_output(decode_recent(frame.out))
            if time.monotonic() > self._deadline:
                raise HostSilent(describe_timeout("the command", self._timeout))

    def _final_result(self, frame: Frame, output_path: str) -> Result:
        if frame.code == "cut":
            raise UploadStalled(frame.err.decode(errors="replace").strip())
        shortened = replace(
            frame,
            out=_tail(frame.out, f"{output_path}.out", self._tail_bytes),
            err=_tail(frame.err, f"{output_path}.err", self._tail_bytes),
        )
        result = _result_from_frame(shortened, self._elapsed, self._timeout)
        if frame.code == "rebooted":  # what the command had printed says nothing about that
            return replace(result, err=REBOOTED_MESSAGE)
        if frame.code == "lost":
            return replace(result, err=f"{NO_EXIT_CODE_MESSAGE}\n{result.err}".rstrip())
        return result


def _tail(body: bytes, output_path: str, tail_bytes: int) -> bytes:
    """Return the end of a long output, with a note on where to find the rest."""
    if len(body) <= tail_bytes:
        return body
    note = f"[the beginning is left out; the full output is on the host, in {output_path}]\n"
    return note.encode() + body[-tail_bytes:]
