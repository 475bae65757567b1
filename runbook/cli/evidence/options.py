"""Options of both verbs."""

from __future__ import annotations

import re
from functools import partial
from typing import BinaryIO

import click


def _signers(_context: click.Context, _option: click.Parameter, file: BinaryIO | None) -> bytes | None:
    """Read the file once, because it may be a pipe. A line of a .pub file gets the principal that it lacks."""
    return re.sub(rb"(?m)^(?=ssh-ed25519 )", b"allowed-key ", file.read()) if file else None


SIGNERS = partial(
    click.option,
    "--allowed-signers",
    type=click.File("rb"),
    callback=_signers,
    help="The keys that you trust: an allowed-signers file, or a .pub file.",
)
