"""Read the options that take a duration or a time."""

from __future__ import annotations

import time
from datetime import UTC, datetime

import click

from runbook.model.durations import parse_age
from runbook.model.times import EXAMPLES, NotATime, parse_time


def age(_ctx: click.Context, _param: click.Parameter, text: str | None) -> float | None:
    """Return a duration in seconds. Raises BadParameter."""
    try:
        return None if text is None else parse_age(text)
    except ValueError as error:
        raise click.BadParameter(f"found {text!r}, which {error}; allowed: a duration such as 90m or 7d") from None


def parse_since(_ctx: click.Context, _param: click.Parameter, text: str | None) -> float:
    """Return an age or a time as seconds since 1970; 0 for none. Raises BadParameter."""
    try:
        return time.time() - parse_age(text) if text else 0.0
    except ValueError as error:
        as_age = error
    try:
        return parse_time(text or "", datetime.now(UTC)).timestamp()
    except NotATime:
        allowed = f"an age such as 30m or 7d, or a time such as {EXAMPLES}"
        raise click.BadParameter(f"found {text!r}, which {as_age}; allowed: {allowed}") from None
    except ValueError as error:
        raise click.BadParameter(f"found {text!r}, which {error}") from None
