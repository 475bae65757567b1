"""Build the scripts that run on the hosts from constant texts (``scripts``) and quoted arguments.

A script is sent through the shell's standard input, never in a command line: login shells differ in their quoting, and
sudo writes command lines to the host's log, secrets included. The script is one compound command, so that a truncated
script is a syntax error and never a shorter command. It runs in a subshell, which confines its settings and open files,
and cannot read the data that follows; so one shell can run several scripts in turn. If the subshell dies, the shell
exits too, because the failure would otherwise go unnoticed.
"""

# ruff: noqa: TID251 - what is quoted here is executed, not printed

import base64
import math
import re
import shlex
from collections.abc import Sequence
from dataclasses import replace

from runbook.base import formats
from runbook.base.waits import WAITS
from runbook.hosts.address import Address
from runbook.hosts.scripts import (
    CIPHER,
    GUARD,
    KEEP,
    PARALLEL,
    PRELUDE,
    READ,
    RECEIVE,
    RUN,
    RUNNER,
    SAME_NODE,
    SETTLE,
    STEP_GROUP,
    STEP_HEARTBEAT,
    STEP_RUNNER,
)
from runbook.hosts.stream_cipher import public_key
from runbook.plan.step import Command
from runbook.plan.step_output import GAP, KEPT_BYTES, RECENT_BYTES
from runbook.plan.transport import HOST_LOCK_PATH, Claim, FileChunk

TAIL_BYTES = 64 * 1024
"""Bytes of a changing command's output and errors that are sent back. The full output stays on the host."""
QUERY_KILL_GRACE = 2
"""Seconds after its time limit at which a read-only command is killed."""
FLOCK_WAIT = 3
"""Seconds that a start waits for the flock, which another waiting script may hold for a moment."""

SUDO_PREFIX = "exec sudo -n "
"""The beginning of a command line that needs root. :mod:`runbook.hosts.sudo` replaces it if a person can answer."""

LIGHT_GO = {"GOMAXPROCS": "1", "GOGC": "200"}
"""Go's settings for questions. kubectl, crictl and etcdctl then start with a fifth less CPU time, and use one core."""

_KEY = re.compile(r"[A-Za-z0-9][A-Za-z0-9._:@+=-]{0,199}")
_COMMENTS = re.compile(r"^[ \t]*#.*\n", re.MULTILINE)


def require_valid_key(key: str) -> str:
    """Return the key of a command, which names its files. Raises ValueError if it is not a plain file name."""
    if not _KEY.fullmatch(key) or key.endswith((".intent", ".out", ".err", ".rc", ".new")):
        raise ValueError(f"{key!r} cannot be part of a file name")
    return key


def quote(arguments: Sequence[str]) -> bytes:
    """Quote arguments for a shell. Raises ValueError for a NUL byte, which cannot be passed to any program."""
    if any("\0" in argument for argument in arguments):
        raise ValueError("an argument contains a NUL byte")
    return b" ".join(shlex.quote(argument).encode("utf-8", "surrogateescape") for argument in arguments)


CLEAN_SHELL = (
    'exec /usr/bin/env -i PATH="$PATH" HOME="${HOME:-/}" LC_ALL=C KUBERC=off KUBECTL_KUBERC=false '
    '${SUDO_UID:+"LOGIN_UID=$SUDO_UID"} /bin/sh "$@"'
)
"""Start a shell with a clean environment, so that no variable of the login reaches a tool.

bash reads ~/.bashrc for every command that sshd starts, PAM reads /etc/environment, and sudo may keep variables. PATH
is kept, because the tools may be in directories that only the login knows; ``PRELUDE`` removes relative directories.
HOME is kept for the plan's own checks. The two KUBERC variables keep kubectl from reading ~/.kube/kuberc, which may add
flags to every command. LOGIN_UID tells whose files count as privileged.
"""


def shell_command(uses_sudo: bool) -> str:
    """Return the command line for a login shell of any kind: start a clean shell that reads its script from stdin."""
    return f"{_shell_prefix(uses_sudo)} -s"


def streaming_shell_command(uses_sudo: bool, size: int) -> str:
    """Return the command line of a clean shell that reads exactly ``size`` bytes as its script. Data follows them.

    If ``dd`` does not support ``fullblock``, it reads byte by byte.
    """
    read_block = (
        "if dd if=/dev/null count=0 iflag=fullblock 2>/dev/null; then dd bs=%d count=1 iflag=fullblock 2>/dev/null"
    )
    read_script = f"{read_block % size}; else dd bs=1 count={size} 2>/dev/null; fi"
    return f"{_shell_prefix(uses_sudo)} -c 'eval \"$({read_script})\"'"


def with_sudo(command: str) -> str:
    """Return the command line of one of these shells with sudo."""
    return command.replace(_shell_prefix(uses_sudo=False), _shell_prefix(uses_sudo=True), 1)


def _shell_prefix(uses_sudo: bool) -> str:
    return f"{SUDO_PREFIX if uses_sudo else 'exec '}/bin/sh -c '{CLEAN_SHELL}' sh"


def _subshell_script(nonce: str, arguments: Sequence[str], *texts: str, lines: bytes = b"") -> bytes:
    """Return a script that runs in a subshell without input, and ends the outer shell if it fails.

    ``texts`` are runbook's own scripts, and lose their comments. ``lines`` contain quoted arguments, and stay
    unchanged.
    """
    return b"{\n" + _prelude(nonce, arguments) + b"(\n" + _body(texts, lines) + b") </dev/null || exit\n}\n"


def _data_reading_script(nonce: str, arguments: Sequence[str], *texts: str) -> bytes:
    """Return a script that asks for data, and fails unless it has read all of it: the rest would run as commands."""
    return b"{\n" + _prelude(nonce, arguments) + b"(\n" + _body(texts) + b") || exit\n}\n"


def streaming_script(nonce: str, arguments: Sequence[str], *texts: str) -> bytes:
    """Return a script that reads the data after it. It has its own shell, which ends with it."""
    return b"{\n" + _prelude(nonce, arguments) + _body(texts) + b"}\n"


def _prelude(nonce: str, arguments: Sequence[str]) -> bytes:
    return b"set -- " + quote([nonce, public_key(), *arguments]) + _COMMENTS.sub("", CIPHER + PRELUDE).encode()


def _body(texts: Sequence[str], lines: bytes = b"") -> bytes:
    return _COMMENTS.sub("", "".join(texts)).encode() + lines + b"exit 0\n"


def with_node_check(address: Address, nonce: str, script: bytes) -> bytes:
    """Return the script so that it runs on no other node of its run. There, the only frame is ``other-node``.

    The host key does not tell the nodes apart: clones share one, and known_hosts may have several for an address.
    """
    if not address.node_file:
        return script
    return b"{ set -- " + quote([nonce, address.node_file, address.name]) + SAME_NODE.encode() + b"}\n" + script


def query_script(nonce: str, commands: Sequence[Command]) -> bytes:
    """Return a script with all read-only commands for a host. Frames have their numbers and exit codes, in order.

    The parallel commands at the end of the list run at the same time as the others, which run in turn.
    """
    lines = list(enumerate(map(_with_usual_go_if_needed, commands)))
    settings = f"export {' '.join(f'{name}={value}' for name, value in LIGHT_GO.items())}\n"
    serial_count = max((index + 1 for index, command in enumerate(commands) if not command.parallel), default=0)
    if serial_count == len(commands) or len(commands) == 1:
        serial = b"".join(b"%s; frame %d $?\n" % (_serial_query(command), index) for index, command in lines)
        return _subshell_script(nonce, (), settings, lines=serial)
    serial = b"".join(
        b"%s 5>&- 6>&-; frame %d $?\n" % (_serial_query(command), index) for index, command in lines[:serial_count]
    )
    parallel = b"".join(
        b"parallel %d %s |\n" % (index, _with_timeout(command, QUERY_KILL_GRACE))
        for index, command in lines[serial_count:]
    )
    pipeline = b"{ %secho >&6; } 6>&1 >&5 |\n%sread -r _ || exit\n" % (serial, parallel)
    return _subshell_script(nonce, (), settings, PARALLEL, lines=pipeline)


def _with_usual_go_if_needed(command: Command) -> Command:
    """Unset :data:`LIGHT_GO` for a plan's own script, and for a large answer, which would need more memory with it."""
    if not (command.large_output or command.may_leave_processes):
        return command
    unset = (word for name in LIGHT_GO for word in ("-u", name))
    return replace(command, argv=("env", *unset, *command.argv))


def has_encrypted_answer(command: Command) -> bool:
    """Return True if a host whose sudo records encrypts this question's output.

    Encryption waits for the end of the output, which a process that a plan's script has left behind may keep open.
    """
    return command.parallel or not command.may_leave_processes


def _serial_query(command: Command) -> bytes:
    line = _with_timeout(command, QUERY_KILL_GRACE)
    if has_encrypted_answer(command):
        line = b"encrypted %d %s" % (whole_seconds(command.timeout) + 2 * QUERY_KILL_GRACE, line)
    if not command.input:
        return line
    # printf is built into the shell, so the input is in no process's arguments, and has no limit on its length.
    return b"printf %%s %s | decrypted base64 -d | %s" % (base64.b64encode(command.input), line)


def bare_script(nonce: str, command: Command) -> bytes:
    """Return a script with one changing command without the wrapper. The frame's name is ``end``."""
    return _subshell_script(
        nonce, (), lines=b"%s; frame end $?\n" % _with_timeout(command, kill_after=WAITS.kill_grace)
    )


def _with_timeout(command: Command, kill_after: int) -> bytes:
    return quote(["timeout", "-k", str(kill_after), str(whole_seconds(command.timeout)), *_program_words(command)])


def _program_words(command: Command) -> tuple[str, ...]:
    """Return the command's real arguments, after the words that set its variables."""
    set_variables = ("env", *command.environment) if command.environment else ()
    return (*set_variables, *command.unmasked_argv())


def whole_seconds(timeout: float) -> int:
    """Round up to whole seconds, which every version of ``timeout`` accepts; at least 1, because 0 means no limit."""
    return max(1, math.ceil(timeout))


def _guard_arguments(run_dir: str, run_id: str, claim: Claim, abandoned_keys: Sequence[str]) -> list[str]:
    known = " ".join(claim.known_owners)
    return [
        run_dir,
        run_id,
        str(claim.epoch),
        claim.owner,
        known,
        claim.public_key,
        HOST_LOCK_PATH,
        " ".join(require_valid_key(key) for key in abandoned_keys),
    ]


def tail_bytes_of(command: Command) -> int:
    """Return how much of a changing command's output is sent back. A custom step's is bounded, and comes whole."""
    return 3 * KEPT_BYTES if command.on_output else TAIL_BYTES


def _shell_settings(wait: int, tail_bytes: int = TAIL_BYTES) -> str:
    return f"beat={WAITS.heartbeat} wait={wait} tail={tail_bytes} format={formats.HOST_DIRECTORY}\n"


class GuardedScripts:
    """Scripts that respect the run's flock, its epoch and the host's lock, for one host of one run."""

    def __init__(self, run_dir: str, run_id: str, claim: Claim, abandoned_keys: Sequence[str] = ()) -> None:
        self._guard_arguments = _guard_arguments(run_dir, run_id, claim, abandoned_keys)
        self._epoch = claim.epoch

    def run(self, nonce: str, key: str, intent: str, command: Command) -> bytes:
        """Start a changing command detached, or find it again, and wait for its end; frame ``end`` with its code."""
        limits = [str(whole_seconds(command.timeout)), str(WAITS.kill_grace)]
        runner = [RUNNER, *limits]
        texts = [_shell_settings(FLOCK_WAIT, tail_bytes_of(command)), GUARD]
        if command.on_output:
            runner = [STEP_RUNNER, *limits, STEP_GROUP, str(KEPT_BYTES), GAP, command.stop_file or "", str(self._epoch)]
            texts += [f"recent={RECENT_BYTES}\n", STEP_HEARTBEAT]
        arguments = [require_valid_key(key), intent, *runner, *_program_words(command)]
        return _subshell_script(nonce, [*self._guard_arguments, *arguments], *texts, RUN)

    def settle(self, nonce: str, wait: float) -> bytes:
        """Wait for the flock, then claim the run."""
        return _subshell_script(nonce, self._guard_arguments, _shell_settings(max(0, math.ceil(wait))), GUARD, SETTLE)

    def keep(self, nonce: str, copies: Sequence[FileChunk]) -> bytes:
        """Write pieces of files into the run's directory; frame ``end`` with 0, 94 (wrong length), 95, 96 or 97."""
        pieces = [(copy.name, str(copy.offset), copy.data.decode("utf-8", "surrogateescape")) for copy in copies]
        arguments = [argument for piece in pieces for argument in piece]
        return _subshell_script(nonce, [*self._guard_arguments, *arguments], _shell_settings(FLOCK_WAIT), GUARD, KEEP)

    def receive(
        self,
        nonce: str,
        key: str,
        intent: str,
        dest: str,
        size: int,
        sha256: str,
        mode: int,
        source_path: str,
        timeout: float,
        inline: str | None = None,
        *,
        has_known_length: bool = False,
        can_resume: bool = False,
        decompressors: Sequence[str] = (),
    ) -> bytes:
        """Receive a file of ``size`` bytes after the frame ``go``.

        ``source_path`` is a file on this host to copy instead. ``inline`` is the content of a small file, sent inside
        the script. ``has_known_length``: the data ends after ``size`` bytes and not with the input, so an open shell
        can take it. Otherwise, the frame has the bytes that the host has kept if it ``can_resume``, and its choice of
        ``decompressors``.
        """
        arguments = [
            require_valid_key(key),
            intent,
            dest,
            str(size),
            sha256,
            f"{mode:04o}",
            source_path,
            str(whole_seconds(timeout)),
            str(WAITS.stalled_upload),
        ]
        if inline is not None:
            arguments.append(inline)
        all_arguments = [*self._guard_arguments, *arguments]
        settings = (
            f"continues={'yes' if can_resume else ''} "
            f"unpackers={shlex.quote(' '.join(decompressors))} "
            f"counted={'yes' if has_known_length else ''} "
            f"{_shell_settings(FLOCK_WAIT)}"
        )
        if source_path or inline is not None:
            return _subshell_script(nonce, all_arguments, settings, GUARD, RECEIVE)
        if has_known_length:
            return _data_reading_script(nonce, all_arguments, settings, GUARD, RECEIVE)
        return streaming_script(nonce, all_arguments, settings, GUARD, RECEIVE)


def read_file_script(nonce: str, path: str) -> bytes:
    """Send a file from this host: a frame ``size`` with its length, then its bytes on standard output."""
    return streaming_script(nonce, [path], READ)
