"""Find the `runbook` commands in a command's output, and check that the real command line can parse each of them."""

import functools
import json
import re
import shlex
from collections import Counter
from collections.abc import Iterator
from itertools import takewhile

import click

from runbook.cli.main import cli
from tests.support.errors import next_steps

_ROOT = click.Context(cli, info_name="runbook")
_VERBS = "|".join(cli.list_commands(_ROOT))
_ON_ITS_OWN_LINE = re.compile(rf"^ +(runbook (?:{_VERBS})(?: .*)?)$", re.MULTILINE)
_IN_A_SENTENCE = re.compile(r"`(runbook\s[^`]+)`")
_PLACEHOLDER = re.compile(r"[A-Z_]+")
_QUOTED = re.compile(r"""'[^']*'|"[^"]*\"""")


def require_typable(output: str) -> None:
    """Fail if the output has a `runbook` command that would not work as printed."""
    for command, is_whole in _find_commands(output):
        fault = find_fault(command, is_whole=is_whole)
        assert not fault, f"this printed command cannot be typed, because {fault}: {command}\n\n{output}"


def _find_commands(output: str) -> Iterator[tuple[str, bool]]:
    """Yield each command, and whether it is whole. A sentence may mention a verb without its arguments."""
    if "runbook" not in output:
        return
    if documents := _read_json(output):
        yield from ((command, True) for command in _find_in_json(documents))
    else:
        yield from ((step.command, True) for step in next_steps(output) if step.verb)
        yield from ((command, True) for command in _ON_ITS_OWN_LINE.findall(output))
        mentions = _IN_A_SENTENCE.findall(output.replace("\\", ""))  # Markdown escapes its backticks
        yield from ((" ".join(mention.split()), False) for mention in mentions)


def _read_json(output: str) -> list[object]:
    try:
        return [json.loads(text) for text in (output.splitlines() if output.startswith('{"') else [output])]
    except ValueError:
        return []


def _find_in_json(value: object) -> Iterator[str]:
    if isinstance(value, dict | list):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _find_in_json(item)
    elif isinstance(value, str) and re.match(rf"runbook ({_VERBS})( |$)", value):
        yield value


@functools.cache
def find_fault(command: str, *, is_whole: bool = True) -> str:
    """Return why a shell or the command line would refuse the command; "" if both take it. Nothing is run."""
    if is_whole and "?" in _QUOTED.sub("", command):
        return "zsh takes its question mark for a pattern"
    try:
        lexer = shlex.shlex(command, posix=True, punctuation_chars=True)
        lexer.whitespace_split = True
        _, *words = takewhile(lambda word: word not in ("|", "&&", "||", ";", ">", ">>"), lexer)
        _parse(words, is_whole=is_whole)
    except ValueError as error:
        return str(error)
    except click.UsageError as error:
        return error.format_message()
    return ""


def _parse(words: list[str], *, is_whole: bool) -> None:
    """Use click's parser, but none of the verbs' callbacks, which look at files and note refusals."""
    command: click.Command = cli
    context = _ROOT
    while isinstance(command, click.Group):
        default_verb = getattr(command, "default_verb", "")
        if default_verb and words and words[0] not in (*command.list_commands(context), "--help"):
            words = [default_verb, *words]
        _, words, _ = command.make_parser(context).parse_args(words)
        if not words or _PLACEHOLDER.fullmatch(words[0]):
            return
        verb = command.get_command(context, words.pop(0))
        if verb is None:
            raise click.UsageError("there is no such verb")
        command, context = verb, click.Context(verb, parent=context, **verb.context_settings)
    if not is_whole:
        known = {name for option in command.get_params(context) for name in (*option.opts, *option.secondary_opts)}
        if unknown := {word.partition("=")[0] for word in words if word.startswith("--")} - {*known, "--"}:
            raise click.NoSuchOption(min(unknown))
        return
    values, surplus, order = command.make_parser(context).parse_args(list(words))
    if surplus:
        raise click.UsageError(f"it has words too many: {surplus}")
    if "--help" not in words:
        for parameter, count in Counter(order).items():
            _check_value(parameter, values[parameter.name], count, context)


def _check_value(parameter: click.Parameter, value: object, count: int, context: click.Context) -> None:
    if count > 1 and not parameter.multiple:
        raise click.UsageError(f"it has {parameter.opts[0]} twice")
    given = [item for item in (value if isinstance(value, list | tuple) else [value]) if isinstance(item, str)]
    if parameter.required and not given:
        raise click.MissingParameter(ctx=context, param=parameter)
    for item in given:
        if not (isinstance(parameter.type, click.Path | click.File) or _PLACEHOLDER.fullmatch(item)):
            parameter.type.convert(item, parameter, context)
