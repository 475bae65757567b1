"""List the commands and parameters of the runbook that this Python has: `python -I options.py`, with any release."""

import re
from importlib.metadata import entry_points

import click


def lines(command, words="runbook"):
    """Yield one line for each thing that a script may rely on."""
    yield words
    for position, argument in enumerate(p for p in command.params if isinstance(p, click.Argument)):
        yield from _traits(f"{words} <argument {position + 1}>", argument)
    for option in (p for p in command.params if isinstance(p, click.Option)):
        for name in (*option.opts, *option.secondary_opts):
            yield from _traits(f"{words} {name}", option)
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in sorted(command.list_commands(context)):
            yield from lines(command.get_command(context, name), f"{words} {name}")


def _traits(name, parameter):
    yield f"{name}: {'is a flag' if getattr(parameter, 'is_flag', False) else 'takes a value'}"
    if parameter.required:
        yield f"{name}: is required"
    if parameter.multiple or parameter.nargs == -1:
        yield f"{name}: may be repeated"
    if isinstance(parameter.default, str | int | float) and parameter.default:
        yield f"{name}: is {parameter.default} by default"
    if parameter.envvar:
        yield f"{name}: reads ${parameter.envvar}"
    for choice in getattr(parameter.type, "choices", ()):
        yield f"{name}: may be {choice}"


def broken(released, today):
    """Return what a released program's lines promise and today's lack, and what an old command newly requires."""
    released, today = set(released), set(today)
    required = {line for line in released | today if line.endswith(": is required")}
    anew = {line for line in required - released if re.split(" [-<]", line)[0] in released}
    return sorted((released - today - required) | anew)


if __name__ == "__main__":
    print(*lines(entry_points(group="console_scripts")["runbook"].load().__globals__["cli"]), sep="\n")
