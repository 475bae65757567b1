"""Options of both verbs."""

from __future__ import annotations

from functools import partial

import click

SIGNERS = partial(
    click.option,
    "--allowed-signers",
    type=click.File("rb"),
    callback=lambda _context, _option, file: file and file.read(),
    help="The keys that you trust, in the format of ssh-keygen(1).",
)
