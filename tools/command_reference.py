"""The list of all commands and their options, from the help texts. ``tools/docs.py`` writes it."""

import inspect
from collections import defaultdict
from collections.abc import Container, Iterator
from typing import NamedTuple

import click

from runbook.cli.lazy_group import LazyGroup
from runbook.cli.main import cli
from tools.markdown import format_codes, format_table

ORDER = (
    *("init", "validate", "preview", "run", "status", "resume", "rollback"),
    *("adopt", "finish", "report", "runs", "diagnose", "snapshot", "lab"),
)
"""The commands in the order of an incident; new ones follow at the end."""
SHARED_OPTIONS = """\
### Shared options

Several commands have these options, and each command below lists the ones that it has. If an option means something
else in some commands, it has another row that names those commands.
"""


class Option(NamedTuple):
    """An option of a command. ``usage`` has its flags and its placeholder, as in ``-n, --namespace NAME``."""

    usage: str
    meaning: str

    @property
    def flag(self) -> str:
        """Return the last flag, which is the long one if there are two."""
        return [word for word in self.usage.split() if word.startswith("-")][-1]


def commands() -> str:
    """Describe every command with its help text and options, from click's own definitions."""
    contexts = ordered()
    shared = _find_shared_options(contexts)
    overview = [(f"[`{c.command_path}`](#{c.command_path.replace(' ', '-')})", summary(c)) for c in contexts]
    parts = [format_table(("command", "what it does"), overview), SHARED_OPTIONS, _format_shared_options(shared)]
    parts += [part for context in contexts for part in _describe_command(context, shared)]
    return "\n".join(parts)


def ordered() -> list[click.Context]:
    """The contexts of all commands, in the order of an incident."""
    return sorted(every_command(), key=lambda context: _place(context.command_path))


def every_command(context: click.Context | None = None) -> Iterator[click.Context]:
    """Yield the context of each command below this one, without groups."""
    context = context or click.Context(cli, info_name="runbook")
    group = context.command
    if not isinstance(group, click.Group):
        yield context
        return
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        assert command, name
        yield from every_command(click.Context(command, parent=context, info_name=name))


def _place(path: str) -> tuple[int, str]:
    verb = path.split()[1]
    return ORDER.index(verb) if verb in ORDER else len(ORDER), path


def summary(context: click.Context) -> str:
    """The line of this command in the list of ``--help``."""
    group = context.parent.command if context.parent else cli
    if isinstance(group, LazyGroup):
        return group.read_summary(str(context.info_name))
    return context.command.get_short_help_str(limit=78).rstrip(".")


def list_options(context: click.Context) -> list[Option]:
    """List the options of a command, as its ``--help`` shows them."""
    options = [option for option in context.command.params if isinstance(option, click.Option)]
    records = [option.get_help_record(context) for option in options]
    return [Option(*(" ".join(part.split()) for part in record)) for record in records if record]


def _find_shared_options(contexts: list[click.Context]) -> dict[Option, list[str]]:
    """Find the options that mean the same in several commands, each with the names of those commands."""
    users: dict[Option, list[str]] = defaultdict(list)
    for context in contexts:
        for option in list_options(context):
            users[option].append(context.command_path.removeprefix("runbook "))
    return {option: names for option, names in users.items() if len(names) > 1}


def _format_shared_options(shared: dict[Option, list[str]]) -> str:
    """Return the table. If a flag has several meanings, each meaning but the most common one names its commands."""
    rows = []
    for option in sorted(shared, key=lambda option: (option.flag.lstrip("-"), -len(shared[option]))):
        rivals = [other for other in shared if other.flag == option.flag and other != option]
        is_most_common = all(len(shared[option]) > len(shared[other]) for other in rivals)
        scope = "" if is_most_common else f"In {format_codes(shared[option])}: "
        rows.append((f"`{option.usage}`", scope + option.meaning))
    return format_table(("option", "meaning"), rows)


def _describe_command(context: click.Context, shared: Container[Option]) -> Iterator[str]:
    command = context.command
    usage = [" ".join([context.command_path, *command.collect_usage_pieces(context)])]
    if command.epilog:
        usage.append(f"$ {command.epilog.removeprefix('Example: ')}")
    yield f"### {context.command_path}\n"
    yield "\n".join(["```console", *usage, "```\n"])
    for paragraph in inspect.cleandoc(command.help or "").split("\n\n"):
        yield " ".join(paragraph.split()) + "\n"
    options = list_options(context)
    if rows := [(f"`{option.usage}`", option.meaning) for option in options if option not in shared]:
        yield format_table(("option", "meaning"), rows)
    if flags := [option.flag for option in options if option in shared]:
        yield f"[Shared options](#shared-options): {format_codes(flags)}.\n"
