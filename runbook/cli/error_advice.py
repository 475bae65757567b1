"""Add advice to the errors of verbs that never change a cluster."""

import signal
from typing import Any

import click

from runbook.base.errors import Interrupted, NextStep, RepeatCommand, RunbookError
from runbook.base.process import INTERRUPT_SIGNALS, interrupt_on_signals
from runbook.base.references import references
from runbook.cli.lazy_group import LazyGroup

UNCHANGED = "no cluster and no snapshot was changed"


def add_advice(error: RunbookError, command: str, note: str = "") -> None:
    """Give an error the cause and the remedy of its reference, and the next command."""
    cause, remedy = references()[error.reference]
    error.facts = UNCHANGED
    error.meaning = f"{cause}\n{remedy}"
    error.next = (NextStep(command, note),)


class AdvisingGroup(LazyGroup):
    """Completes errors that have only a message. SIGTERM and SIGHUP act like Ctrl-C, so that cleanup runs."""

    def invoke(self, ctx: click.Context) -> Any:
        """Run the verb."""
        try:
            with interrupt_on_signals((*INTERRUPT_SIGNALS, signal.SIGHUP)):
                return super().invoke(ctx)
        except KeyboardInterrupt:
            retry_step = RepeatCommand.unchanged("starts again")
            meaning = "the command has no result, and its temporary files are removed"
            raise Interrupted(
                "interrupted", reference="interrupted", facts=UNCHANGED, meaning=meaning, next=(retry_step,)
            ) from None
        except RunbookError as error:
            if not error.facts:
                add_advice(error, f"{ctx.command_path} {ctx.invoked_subcommand} --help")
            raise
