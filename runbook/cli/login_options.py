"""The options of all commands that log in to hosts without a plan."""

from __future__ import annotations

import functools
from collections.abc import Callable
from dataclasses import fields
from pathlib import Path
from typing import Any, TypeVar, cast, get_args

import click

from runbook.model.durations import parse_duration
from runbook.model.login_options import LoginOptions
from runbook.model.plan import Transport

Verb = TypeVar("Verb", bound=Callable[..., object])


def _seconds(_ctx: click.Context, _param: click.Parameter, text: str | None) -> float | None:
    try:
        return None if text is None else parse_duration(text)
    except ValueError as error:
        raise click.BadParameter(f"{text!r} {error}; allowed: a duration such as 30s") from None


_OPTIONS = (
    click.option("--identity-file", type=click.Path(path_type=Path), help="SSH key."),
    click.option("--known-hosts-file", type=click.Path(path_type=Path), help="Known host keys."),
    click.option("--jump", metavar="[USER@]HOST[:PORT]", help="Jump host."),
    click.option("--connect-timeout", callback=_seconds, metavar="DURATION", help="For each login. Default: 10s."),
    click.option(
        "--ssh-transport",
        "transport",
        type=click.Choice(get_args(Transport)),
        help="SSH client. Default: auto.",
    ),
)


def logs_in(verb: Verb) -> Verb:
    """Add the options to a command, which gets them as ``login_options``."""

    @functools.wraps(verb)
    def with_login(*args: Any, **more: Any) -> object:
        given = LoginOptions(**{field.name: more.pop(field.name) for field in fields(LoginOptions)})
        return verb(*args, login_options=given, **more)

    for option in reversed(_OPTIONS):
        option(with_login)
    return cast("Verb", with_login)
