"""The options of all commands that talk to hosts: --verbose and --log-file."""

import contextlib
import functools
import json
import os
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, TextIO, cast

import click

from runbook import __version__
from runbook.base import debug_log
from runbook.base.errors import RunbookError
from runbook.base.text import printable
lazy from runbook.operate.view.progress.relay import NonBlockingStream

VERBOSE_KEY = "runbook.verbose"
"""Key in click's context: the log is printed, so the view must not redraw the terminal."""


def with_log_options[Verb: Callable[..., object]](verb: Verb) -> Verb:
    """Add ``--verbose`` and ``--log-file`` to a command."""

    @functools.wraps(verb)
    def with_log(*args: Any, verbose: bool, log_file: Path | None, **kwargs: Any) -> object:
        click.get_current_context().meta[VERBOSE_KEY] = verbose
        with contextlib.ExitStack() as stack:
            if log_file:
                stack.enter_context(_log_to_file(log_file))
            if verbose:
                stack.enter_context(_log_to_stream(sys.stderr, format_log_line))
            with _log_start_and_failure():
                return verb(*args, **kwargs)

    file_type = click.Path(path_type=Path, dir_okay=False)
    log_file_option = click.option(
        "--log-file",
        type=file_type,
        metavar="FILE",
        help="Append each command that runs on a host to this file, as JSON lines.",
    )
    verbose_option = click.option("--verbose", is_flag=True, help="Print each command that runs on a host.")
    return cast("Verb", verbose_option(log_file_option(with_log)))


def is_verbose() -> bool:
    """Return True if the current command prints its log."""
    context = click.get_current_context(silent=True)
    return bool(context and context.meta.get(VERBOSE_KEY))


def format_log_line(line: str) -> str:
    """Return a line of the log for people."""
    fields: dict[str, Any] = json.loads(line)
    timestamp, event, _ = (str(fields.pop(key, "")) for key in ("at", "event", "level"))
    host, command, code = (fields.pop(key, None) for key in ("host", "command", "code"))
    head = f"{host}: {command or event} [{'no answer' if code is None else code}]" if host else event
    return f"{timestamp[11:19]} {printable(' '.join([head, *(f'{key}={value}' for key, value in fields.items())]))}\n"


@contextlib.contextmanager
def _log_to_file(path: Path) -> Iterator[None]:
    """Append the log to a file. If that fails, the command runs without it."""
    try:
        file = open(path, "a", encoding="utf-8", errors="backslashreplace", opener=_open_private)  # noqa: SIM115
    except OSError as error:
        click.echo(f"warning: cannot write the log to {path}: {error.strerror}", err=True)
        yield
        return
    try:
        with _log_to_stream(file, str):
            yield
    finally:
        with contextlib.suppress(OSError):
            file.close()


def _open_private(path: str, flags: int) -> int:
    """Open a file, and create it so that only the responder can read it.

    This is an opener for :func:`open`. It does not wait for the reader of a pipe.
    """
    return os.open(path, flags | os.O_NONBLOCK, 0o600)


@contextlib.contextmanager
def _log_to_stream(stream: TextIO, format_line: Callable[[str], str]) -> Iterator[None]:
    """Write the log to a stream. A full disk or a slow reader never stops the command."""
    outlet = NonBlockingStream(
        stream, lambda count: format_line(json.dumps({"event": "dropped", "lines": count}) + "\n")
    )
    with debug_log.also_logging_to(lambda line: outlet.write(format_line(line))):
        try:
            yield
        finally:
            outlet.drain()


@contextlib.contextmanager
def _log_start_and_failure() -> Iterator[None]:
    """Log the command line, and the error that ends the command."""
    log = debug_log.logger()
    log.info("started", typed=["runbook", *sys.argv[1:]], version=__version__)
    try:
        yield
    except RunbookError as error:
        log.error("ended", error=error.reference, exit_code=error.code, said=error.message)
        raise
    except Exception:
        log.error("internal error", exc_info=True)
        raise
