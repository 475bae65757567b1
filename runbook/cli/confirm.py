"""Ask the responder for confirmation."""

import sys
from collections.abc import Callable
from typing import Any

import click

from runbook.base import process, terminal
from runbook.base.errors import Interrupted, RepeatCommand, TerminalClosed, UsageError
from runbook.base.layout import Screen
from runbook.base.text import visible
from runbook.cli.colour import colourise

_NOTHING_DONE: dict[str, Any] = {"facts": "nothing was changed", "meaning": "no step was started"}


def build_confirmer(
    yes: bool,
    approve_note: str = "",
    expected_answer: str = "yes",
    *,
    require_terminal_now: bool = False,
) -> Callable[[str], None]:
    """Return a function that asks a person. It raises UsageError without a terminal, or if the answer is no.

    ``approve_note``: the effect of a digest, if the command takes one.
    ``expected_answer``: what has to be typed; `run` asks for the plan's name, so that nobody restores the wrong
    cluster. ``require_terminal_now``: without a terminal, raise now, because the question is certain.
    """

    def require_terminal() -> None:
        if process.is_terminal_lost():
            raise _closed_error()
        if not sys.stdin.isatty():
            next_steps = [RepeatCommand.changing({"--yes": True})]
            if approve_note:
                next_steps.append(RepeatCommand.changing({"--approve": "DIGEST"}, approve_note))
            raise UsageError(
                "this command asks for confirmation, but there is no terminal",
                reference="no-terminal",
                **_NOTHING_DONE,
                next=next_steps,
            )

    def ask(question: str) -> None:
        if yes:
            return
        require_terminal()
        answer = _read_answer(f"{colourise(question, sys.stderr)}\n\nType {visible(expected_answer)} to continue: ")
        if answer.strip().lower() != expected_answer.lower():
            raise UsageError(
                f'not confirmed: the answer was not "{expected_answer}"',
                reference="not-confirmed",
                **_NOTHING_DONE,
                next=(RepeatCommand.unchanged(),),
            )

    if require_terminal_now and not yes:
        require_terminal()
    return ask


def build_optional_prompt() -> Callable[[str], bool] | None:
    """Return a function that asks about something optional; None without a terminal. No answer means no."""
    if not (sys.stdin.isatty() and terminal.has_keyboard()):
        return None

    def ask(question: str) -> bool:
        rows = Screen.current().wrap(f"{question} [y/N]")
        return terminal.ask(visible("\n".join(rows)) + " ", 120.0).lower() in ("y", "yes")

    return ask


def ask_yes_or_no(question: str) -> bool:
    """Ask on the terminal until the answer is yes or no. There is no default. Raises Interrupted and TerminalClosed."""
    while True:
        answer = _read_answer(f"{visible(question)} Type yes or no: ").strip().lower()
        if answer in ("y", "yes", "n", "no"):
            return answer.startswith("y")


def _read_answer(prompt: str) -> str:
    click.echo(prompt, nl=False, err=True)
    try:
        answer = process.read_answer()
    except KeyboardInterrupt:
        click.echo(err=True)
        raise Interrupted(
            "interrupted, not confirmed", reference="interrupted", **_NOTHING_DONE, next=(RepeatCommand.unchanged(),)
        ) from None
    if answer is None:
        raise _closed_error()
    return answer


def _closed_error() -> TerminalClosed:
    message = "this command has to ask for confirmation, but its terminal was closed"
    return TerminalClosed(message, reference="terminal-closed", **_NOTHING_DONE, next=(RepeatCommand.unchanged(),))
