"""Describe the options of a verb to the code that derives commands from the typed one."""

from collections.abc import Sequence

import click

from runbook.base.typed_command import Option, Syntax


def find_verb(root: click.Group, words: Sequence[str]) -> tuple[tuple[str, ...], Syntax]:
    """Return the first words, which name a verb, and the syntax of that verb."""
    context = click.Context(root)
    command: click.Command = root
    verb: list[str] = []
    while isinstance(command, click.Group):
        word = "".join(words[len(verb) : len(verb) + 1])
        if named := command.get_command(context, word):
            verb.append(word)
            command = named
        elif default := command.get_command(context, getattr(command, "default_verb", "")):
            command = default
        else:
            break
    return tuple(verb), _describe(command)


def _describe(command: click.Command) -> Syntax:
    arguments = [parameter for parameter in command.params if isinstance(parameter, click.Argument)]
    options = {
        spelling: Option(option.opts[0], 0 if option.is_flag else option.nargs, option.multiple)
        for option in command.params
        if isinstance(option, click.Option)
        for spelling in (*option.opts, *option.secondary_opts)
    }
    return Syntax(tuple(str(argument.name).upper() for argument in arguments), options)
