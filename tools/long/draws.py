"""What a test's markers and its folder say about its place in the release gate."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import pytest

from tests.support import targets

SAMPLES = {"costly": 2, "sampled": 4}
"""How many tests with each of these markers the part `samples` draws from a file."""
MARKERS = ("gate", *SAMPLES)
OPTIONS = ("most", "only", "group")
BY_FOLDER = "folders"
"""This part needs no marker. From each folder, it draws one file, and one of that file's long tests."""
FOLDERS = ("tests/lab/", "tests/integration/compat/")
"""That part draws from these folders, and from each one below them. It leaves out sweeps, and what has a draw."""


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
    """Return the draws that have this case. Its markers must be well-formed."""
    file = item.nodeid.partition("::")[0]
    draws = [Draw(file, "samples", most, only=name) for name, most in SAMPLES.items() if item.get_closest_marker(name)]
    for marker in item.iter_markers("gate"):
        if _has_parameters_of(marker, item):
            options = {**marker.kwargs, "only": str(marker.kwargs.get("only", ""))}
            draws.append(Draw(file, *marker.args, **options))
    if not draws and _is_drawn_by_folder(item):
        return [Draw(file, BY_FOLDER, most=1, group=file.rpartition("/")[0])]
    return draws


def _is_drawn_by_folder(item: pytest.Item) -> bool:
    is_long = targets.target_of(item) == targets.LONG
    return is_long and item.nodeid.startswith(FOLDERS) and not item.get_closest_marker("sweep")


def find_mistakes(items: Sequence[pytest.Item]) -> Iterator[str]:
    """Yield a sentence for each marker ``gate`` that is malformed, or that would put no test into the gate."""
    markers: dict[tuple[str, str], pytest.Mark] = {}
    cases = defaultdict(list)
    for item in items:
        for node, marker in item.iter_markers_with_node("gate"):
            key = node.nodeid.partition("[")[0], repr(marker)
            markers[key] = marker
            cases[key].append(item)
    for key, marker in markers.items():
        if mistake := _describe_mistake(marker, cases[key]):
            yield f"{key[0]}: {mistake}"


def _describe_mistake(marker: pytest.Mark, items: Sequence[pytest.Item]) -> str:
    if len(marker.args) != 1 or marker.kwargs.keys() - set(OPTIONS):
        return f"the marker `gate` takes the name of a part, and the options {', '.join(OPTIONS)}"
    if marker.kwargs.get("most", 1) < 1:
        return "the option `most` of the marker `gate` must be at least 1"
    matching = [item for item in items if _has_parameters_of(marker, item)]
    if not matching:
        return f"the marker `gate` names the parameters {marker.kwargs['only']}, but no case has exactly these values"
    if not any(targets.target_of(item) in (targets.LONG, targets.REAL) for item in matching):
        return "the marker `gate` is only for long tests, so add the marker `long`, or remove `in_ci`"
    return ""


def _has_parameters_of(marker: pytest.Mark, item: pytest.Item) -> bool:
    return targets.has_parameters(item, marker.kwargs.get("only", {}))
