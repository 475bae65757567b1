"""What a row of the table is, and what the rows share."""

import compileall
import contextlib
import functools
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal, NamedTuple

from benchmarks.commands.costs import Cost, Shell
from tests.integration.compat.releases import LAST

Way = Callable[[], Cost]
OURS = "runbook"
RELEASE = LAST.version
USUAL = "the usual size"
"""Stands for a peer in a goal that compares runbook with itself."""


class Goal(NamedTuple):
    """The highest value of a figure at the large size: as a ratio to a peer's, or by itself if no peer is named."""

    figure: Literal["seconds", "cpu", "memory", "lines", "bytes"]
    most: float
    peer: str = ""
    added: bool = False
    """Subtract the peer's figure, instead of dividing by it."""


@dataclass
class Bench:
    """The options of one run of the benchmark, and the inputs that several rows use."""

    home: Path
    held: contextlib.ExitStack
    seed: int = 1
    with_release: bool = True
    real: bool = False
    silent_host: bool = False
    _shared: dict[object, Any] = field(default_factory=dict)

    def once[T](self, make: Callable[..., T], *arguments: object) -> T:
        """Return ``make(self, *arguments)``, which is called only for the first row that asks."""
        key = (make, arguments)
        if key not in self._shared:
            self._shared[key] = make(self, *arguments)
        return self._shared[key]

    def make_directory(self) -> Path:
        """Return a new directory that lasts until the benchmark ends."""
        return Path(tempfile.mkdtemp(dir=self.home))

    def with_both_programs(self, way: Callable[..., Cost]) -> dict[str, Way]:
        """Return the way with today's program, and with the latest release as its argument ``python``."""
        if not self.with_release:
            return {OURS: way}
        return {OURS: way, RELEASE: functools.partial(way, python=self.once(_install_release))}


def _install_release(_: Bench) -> Path:
    python = LAST.python()
    compileall.compile_dir(python.parents[1] / "lib", quiet=2)  # or its first command would have to do that
    return python


class Trial(NamedTuple):
    """A row whose input is ready."""

    ways: Mapping[str, Way]
    """runbook's command under the name ``OURS``, and its peers."""
    in_order: bool = False
    """Each way needs the one before it. Otherwise, who goes first rotates."""
    afterwards: Callable[[], bool] = lambda: True
    """Prints further figures after the rounds, and returns True if they meet their goals."""
    goals: Sequence[Goal] = ()
    """Replace the row's goals, if an option has changed what is measured."""


class Row(NamedTuple):
    name: str
    prepare: Callable[[Bench, Shell, int], Iterator[Trial]]
    """Makes the input of a size, yields once, and cleans up."""
    large: int
    """The large size, or 0 if the input has only one size."""
    unit: str
    goals: Sequence[Goal] = ()
