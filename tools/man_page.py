"""The manual page, ``man runbook``, from the help texts; ``tools/docs.py`` writes it."""

import inspect
from collections.abc import Callable, Iterator, Sequence

import click

from runbook import __version__

HEAD = f"""\
.\\" Generated from the help texts by `make docs`; a test keeps it in step.
.TH RUNBOOK 1 "" "runbook {__version__}" "User Commands"
.SH NAME
runbook \\- restore etcd on self\\-managed Kubernetes control planes
.SH SYNOPSIS
.B runbook
.I COMMAND
.RI [ OPTIONS ]
.RI [ ARGUMENTS ]
.SH DESCRIPTION"""
KEEP_LINES = "\b"
"""click's mark for a paragraph that must not be wrapped."""
FILES = {
    "~/.local/state/runbook/runs/": (
        "The journal, plan and debug log of each run. Set RUNBOOK_STATE_DIR to keep them elsewhere."
    ),
    "~/.local/state/runbook/crash-*.log": (
        "The reports that runbook writes when it crashes. Secrets are masked in them."
    ),
    "/var/lib/etcd-runbook/": "The files of each run. `runbook finish` removes all that it does not name as kept.",
}


def page(contexts: Sequence[click.Context], summary: Callable[[click.Context], str]) -> str:
    """The whole page. ``contexts``: those of all commands, in their order."""
    lines = [HEAD, *_paragraphs(contexts[0].find_root().command), ".SH COMMANDS"]
    for context in contexts:
        lines += [".TP", f".B {_plain(context.command_path)}", _plain(summary(context))]
    lines.append(".SH OPTIONS")
    for context in contexts:
        lines += _command(context)
    lines.append(".SH FILES")
    for path, meaning in FILES.items():
        lines += [".TP", f".I {_plain(path)}", _plain(meaning)]
    return "\n".join(lines) + "\n"


def _command(context: click.Context) -> Iterator[str]:
    command = context.command
    yield f".SS {_plain(' '.join([context.command_path, *command.collect_usage_pieces(context)]))}"
    yield from _paragraphs(command)
    for option in command.params:
        if isinstance(option, click.Option) and (record := option.get_help_record(context)):
            yield from (".TP", f".B {_plain(record[0])}", _plain(record[1]))
    if command.epilog:
        yield from (".P", "Example:", ".P", ".EX", _plain(command.epilog.removeprefix("Example: ")), ".EE")


def _paragraphs(command: click.Command) -> Iterator[str]:
    for paragraph in inspect.cleandoc(command.help or "").split("\n\n"):
        first_line, *other_lines = paragraph.splitlines() or [""]
        if first_line == KEEP_LINES:
            yield from (".P", ".nf", *map(_escaped, other_lines), ".fi")
        else:
            yield from (".P", _plain(paragraph))


def _plain(text: str) -> str:
    """Text on one line, without anything that troff would take for a request."""
    return _escaped(" ".join(text.split()))


def _escaped(text: str) -> str:
    """One line with its spaces kept, without anything that troff would take for a request."""
    line = text.replace("\\", "\\e").replace("-", "\\-").replace("'", "\\(aq").replace("`", "\\(ga")
    return f"\\&{line}" if line.startswith(".") else line
