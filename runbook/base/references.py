"""The cause and the remedy of every error, by its reference."""

import tomllib
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import NamedTuple


class Reference(NamedTuple):
    """What an error means in general, and what to do about it."""

    cause: str
    remedy: str


@cache
def references() -> Mapping[str, Reference]:
    """Return the entries of ``references.toml``."""
    text = Path(__file__).with_suffix(".toml").read_text(encoding="utf-8")
    return {name: Reference(**entry) for name, entry in tomllib.loads(text).items()}
