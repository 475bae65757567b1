"""Ask the responder for confirmation."""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Any

import click

from runbook.base import process, terminal
from runbook.base.errors import Interrupted, NextStep, TerminalClosed, UsageError
from runbook.base.text import visible
from runbook.cli.colour import coloured


def confirm(
    yes: bool, again: str, approve: str = "", word: str = "yes", *, at_once: bool = False
) -> Callable[[str], None]:
    """Return a function that asks a person. It raises UsageError without a terminal, or if the answer is no.

    ``again``: the command to type again. ``approve``: the effect of a digest, if the command takes one. ``word``: what
    has to be typed; `run` asks for the plan's name, so that nobody restores the wrong cluster. ``at_once``: without a
    terminal, raise now, because the question is certain.
    """
    sentences: dict[str, Any] = {"true": "nothing was changed", "means": "no step was started"}

    def closed() -> TerminalClosed:
        message = "this command has to ask for confirmation, but its terminal was closed"
        return TerminalClosed(message, reference="terminal-closed", **sentences, next=(again,))

    def require_terminal() -> None:
        if process.terminal_lost():
            raise closed()
        if not sys.stdin.isatty():
            how = [f"{again} --yes", *([NextStep(f"{again} --approve DIGEST", approve)] if approve else [])]
            raise UsageError(
                "this command asks for confirmation, but there is no terminal",
                reference="no-terminal",
                **sentences,
                next=how,
            )

    def ask(question: str) -> None:
        if yes:
            return
        require_terminal()
        click.echo(f"{coloured(question, sys.stderr)}\n\nType {visible(word)} to continue: ", nl=False, err=True)
        try:
            answer = process.read_answer()
        except KeyboardInterrupt:
            click.echo(err=True)
            raise Interrupted(
                "interrupted, not confirmed", reference="interrupted", **sentences, next=(again,)
            ) from None
        if answer is None:
            raise closed()
        if answer.strip().lower() != word.lower():
            raise UsageError(
                f'not confirmed: the answer was not "{word}"', reference="not-confirmed", **sentences, next=(again,)
            )

    if at_once and not yes:
        require_terminal()
    return ask


def offers() -> Callable[[str], bool] | None:
    """Return a function that asks about something optional; None without a terminal. No answer means no."""
    if not (sys.stdin.isatty() and terminal.has_keyboard()):
        return None
    return lambda question: terminal.ask(f"{visible(question)} [y/N] ", 120.0).lower() in ("y", "yes")
