"""Build the scripts that run on the hosts from constant texts (``scripts``) and quoted arguments.

A script is sent through the shell's standard input, never in a command line: login shells differ in their quoting, and
sudo writes command lines to the host's log, secrets included. The script is one compound command, so that a truncated
script is a syntax error and never a shorter command. It runs in a subshell, which confines its settings and open files,
and cannot read the data that follows; so one shell can run several scripts in turn. If the subshell dies, the shell
exits too, because the failure would otherwise go unnoticed.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Sequence

from runbook.base import formats
from runbook.base.waits import WAITS
from runbook.hosts.address import Address
from runbook.hosts.scripts import GUARD, KEEP, PARALLEL, PRELUDE, READ, RECEIVE, RUN, RUNNER, SAME_NODE, SETTLE
from runbook.model.step import Command
from runbook.model.transport import LOCK, Claim, Copy

TAIL = 64 * 1024
"""Bytes of a changing command's output and errors that are sent back. The full output stays on the host."""
WAIT = 3
"""Seconds that a start waits for the flock, which another waiting script may hold for a moment."""

SUDO = "exec sudo -n "
"""The beginning of a command line that needs root. :mod:`runbook.hosts.sudo` replaces it if a person can answer."""

_KEY = re.compile(r"[A-Za-z0-9][A-Za-z0-9._:@+=-]{0,199}")
_COMMENTS = re.compile(r"^[ \t]*#.*\n", re.MULTILINE)


def checked_key(key: str) -> str:
    """Return the key of a command, which names its files. Raises ValueError if it is not a plain file name."""
    if not _KEY.fullmatch(key) or key.endswith((".intent", ".out", ".err", ".rc", ".new")):
        raise ValueError(f"{key!r} cannot be part of a file name")
    return key


def quote(words: Sequence[str]) -> bytes:
    """Quote arguments for a shell. Raises ValueError for a NUL byte, which cannot be passed to any program."""
    if any("\0" in word for word in words):
        raise ValueError("an argument contains a NUL byte")
    return b" ".join(shlex.quote(word).encode("utf-8", "surrogateescape") for word in words)


CLEAN = (
    'exec /usr/bin/env -i PATH="$PATH" HOME="${HOME:-/}" LC_ALL=C KUBERC=off KUBECTL_KUBERC=false '
    '${SUDO_UID:+"LOGIN_UID=$SUDO_UID"} /bin/sh "$@"'
)
"""Start a shell with a clean environment, so that no variable of the login reaches a tool.

bash reads ~/.bashrc for every command that sshd starts, PAM reads /etc/environment, and sudo may keep variables. PATH
is kept, because the tools may be in directories that only the login knows; ``PRELUDE`` removes relative directories.
HOME is kept for the plan's own checks. The two KUBERC variables keep kubectl from reading ~/.kube/kuberc, which may add
flags to every command. LOGIN_UID tells whose files count as privileged.
"""


def shell(elevates: bool) -> str:
    """Return the command line for a login shell of any kind: start a clean shell that reads its script from stdin."""
    return f"{_start(elevates)} -s"


def streaming_shell(elevates: bool, size: int) -> str:
    """Return the same for a script that is followed by data: the shell reads exactly ``size`` bytes as its script.

    If ``dd`` does not support ``fullblock``, it reads byte by byte.
    """
    whole = "if dd if=/dev/null count=0 iflag=fullblock 2>/dev/null; then dd bs=%d count=1 iflag=fullblock 2>/dev/null"
    read = f"{whole % size}; else dd bs=1 count={size} 2>/dev/null; fi"
    return f"{_start(elevates)} -c 'eval \"$({read})\"'"


def elevated(command: str) -> str:
    """Return the command line of one of these shells with sudo."""
    return command.replace(_start(elevates=False), _start(elevates=True), 1)


def _start(elevates: bool) -> str:
    return f"{SUDO if elevates else 'exec '}/bin/sh -c '{CLEAN}' sh"


def _script(nonce: str, words: Sequence[str], *texts: str, lines: bytes = b"") -> bytes:
    """``texts`` are our own, and lose their comments. ``lines`` contain quoted arguments, and stay unchanged."""
    return b"{ (\n" + _body(nonce, words, texts, lines) + b") </dev/null || exit\n}\n"


def _reading(nonce: str, words: Sequence[str], *texts: str) -> bytes:
    """Return a script that asks for data, and fails unless it has read all of it: the rest would run as commands."""
    return b"{ (\n" + _body(nonce, words, texts) + b") || exit\n}\n"


def streaming(nonce: str, words: Sequence[str], *texts: str) -> bytes:
    """Return a script that reads the data after it. It has its own shell, which ends with it."""
    return b"{\n" + _body(nonce, words, texts) + b"}\n"


def _body(nonce: str, words: Sequence[str], texts: Sequence[str], lines: bytes = b"") -> bytes:
    own = _COMMENTS.sub("", PRELUDE + "".join(texts)).encode()
    return b"set -- " + quote([nonce, *words]) + own + lines + b"exit 0\n"


def only_on(address: Address, nonce: str, script: bytes) -> bytes:
    """Return the script so that it runs on no other node of its run. There, the only frame is ``other-node``.

    The host key does not tell the nodes apart: clones share one, and known_hosts may have several for an address.
    """
    if not address.node_file:
        return script
    return b"{ set -- " + quote([nonce, address.node_file, address.name]) + SAME_NODE.encode() + b"}\n" + script


def ask(nonce: str, commands: Sequence[Command]) -> bytes:
    """Return a script with all read-only commands for a host. Frames have their numbers and exit codes, in order.

    The parallel commands at the end of the list run at the same time as the others, which run in turn.
    """
    lines = [(n, _limited(c, kill=2)) for n, c in enumerate(commands)]
    count = max((n + 1 for n, c in enumerate(commands) if not c.parallel), default=0)
    if count == len(commands) or len(commands) == 1:
        return _script(nonce, (), lines=b"".join(b"%s; frame %d $?\n" % (line, n) for n, line in lines))
    in_turn = b"".join(b"%s 5>&- 6>&-; frame %d $?\n" % (line, n) for n, line in lines[:count])
    at_once = b"".join(b"parallel %d %s |\n" % stage for stage in lines[count:])
    pipeline = b"{ %secho >&6; } 6>&1 >&5 |\n%sread -r _ || exit\n" % (in_turn, at_once)
    return _script(nonce, (), PARALLEL, lines=pipeline)


def bare(nonce: str, command: Command) -> bytes:
    """Return a script with one changing command without the wrapper. The frame's name is ``end``."""
    return _script(nonce, (), lines=b"%s; frame end $?\n" % _limited(command, kill=WAITS.kill_grace))


def _limited(command: Command, kill: int) -> bytes:
    return quote(["timeout", "-k", str(kill), str(limit(command.timeout)), *command.words()])


def limit(timeout: float) -> int:
    """Round up to whole seconds, which every version of ``timeout`` accepts; at least 1, because 0 means no limit."""
    return max(1, -int(-timeout // 1))


def _guard(run_dir: str, run: str, claim: Claim, void: Sequence[str]) -> list[str]:
    known = " ".join(claim.known)
    return [
        run_dir,
        run,
        str(claim.epoch),
        claim.owner,
        known,
        claim.public,
        LOCK,
        " ".join(checked_key(key) for key in void),
    ]


def _numbers(wait: int) -> str:
    return f"beat={WAITS.heartbeat} wait={wait} tail={TAIL} format={formats.HOST_DIRECTORY}\n"


class Guarded:
    """Scripts that respect the run's flock, its epoch and the host's lock, for one host of one run."""

    def __init__(self, run_dir: str, run: str, claim: Claim, void: Sequence[str] = ()) -> None:
        self._guard = _guard(run_dir, run, claim, void)

    def run(self, nonce: str, key: str, intent: str, command: Command) -> bytes:
        """Start a changing command detached, or find it again, and wait for its end; frame ``end`` with its code."""
        words = [checked_key(key), intent, RUNNER, str(limit(command.timeout)), str(WAITS.kill_grace), *command.words()]
        return _script(nonce, [*self._guard, *words], _numbers(WAIT), GUARD, RUN)

    def settle(self, nonce: str, wait: float) -> bytes:
        """Wait for the flock, then claim the run."""
        return _script(nonce, self._guard, _numbers(max(0, -int(-wait // 1))), GUARD, SETTLE)

    def keep(self, nonce: str, copies: Sequence[Copy]) -> bytes:
        """Write pieces of files into the run's directory; frame ``end`` with 0, 94 (wrong length), 95, 96 or 97."""
        pieces = [(c.name, str(c.offset), c.data.decode("utf-8", "surrogateescape")) for c in copies]
        words = [word for piece in pieces for word in piece]
        return _script(nonce, [*self._guard, *words], _numbers(WAIT), GUARD, KEEP)

    def receive(
        self,
        nonce: str,
        key: str,
        intent: str,
        dest: str,
        size: int,
        sha256: str,
        mode: int,
        origin: str,
        timeout: float,
        inline: str | None = None,
        *,
        counted: bool = False,
        continues: bool = False,
        unpackers: Sequence[str] = (),
    ) -> bytes:
        """Receive a file of ``size`` bytes after the frame ``go``.

        ``origin`` is a file on this host to copy instead. ``inline`` is the content of a small file, sent inside the
        script. ``counted``: the data ends after ``size`` bytes and not with the input, so an open shell can take it.
        Otherwise, the frame has the bytes that the host has kept if it ``continues``, and its choice of ``unpackers``.
        """
        words = [
            checked_key(key),
            intent,
            dest,
            str(size),
            sha256,
            f"{mode:04o}",
            origin,
            str(limit(timeout)),
            str(WAITS.stalled_upload),
            *([] if inline is None else [inline]),
        ]
        kind = _script if origin or inline is not None else _reading if counted else streaming
        numbers = f"counted={'yes' if counted else ''} {_numbers(WAIT)}"
        numbers = f"continues={'yes' if continues else ''} unpackers={shlex.quote(' '.join(unpackers))} {numbers}"
        return kind(nonce, [*self._guard, *words], numbers, GUARD, RECEIVE)


def read(nonce: str, path: str) -> bytes:
    """Send a file from this host: a frame ``size`` with its length, then its bytes on standard output."""
    return streaming(nonce, [path], READ)
