"""What a test's markers say about its place in the release gate."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import pytest

from tests.support import targets

SAMPLES = {"costly": 2, "sampled": 4}
"""How many tests with each of these markers the part `samples` draws from a file."""
MARKERS = ("gate", *SAMPLES)


@dataclass(frozen=True, order=True)
class Draw:
    """The tests of one file that have equal markers. The seed chooses among them."""

    file: str
    part: str
    most: int = 0
    """The seed draws so many of the tests. With 0, all of them run."""
    group: str = ""
    """The draws of one group compete, so that only some of them run."""
    only: str = ""
    """The parameters that the marker names, as text. They tell two draws of one test function apart."""


def draws_of(item: pytest.Item) -> list[Draw]:
    return [draw for draw, applies in _read_markers(item) if applies]


def find_empty_draws(items: Sequence[pytest.Item]) -> list[Draw]:
    """Return the draws that have no long test, for example because their marker names parameters that no case has."""
    named = {draw for item in items for draw, _ in _read_markers(item)}
    long_items = [item for item in items if targets.target_of(item) in (targets.LONG, targets.REAL)]
    filled = {draw for item in long_items for draw in draws_of(item)}
    return sorted(named - filled)


def _read_markers(item: pytest.Item) -> Iterator[tuple[Draw, bool]]:
    """Yield the draw of each marker, and whether this case has the parameters that the marker names."""
    file = item.nodeid.partition("::")[0]
    for name, most in SAMPLES.items():
        if item.get_closest_marker(name):
            yield Draw(file, "samples", most, only=name), True
    for marker in item.iter_markers("gate"):
        options = dict(marker.kwargs)
        parameters = options.pop("only", {})
        yield Draw(file, *marker.args, **options, only=str(parameters)), targets.has_parameters(item, parameters)
