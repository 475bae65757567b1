"""The diff of two texts is correct for any lines, and short for the edits that people make."""

import difflib
import random
import re
from collections.abc import Iterable
from unittest import mock

import pytest
from hypothesis import given
from hypothesis import strategies as st

from runbook.operate.view import line_diff
from runbook.operate.view.line_diff import format_line_diff

LINES = st.lists(st.sampled_from(["", "a", "b", "-a", "@@", *"cdefgh"]), max_size=40)
NUMBERS = [str(number) for number in range(2000)]
BITS = random.Random(1).choices("01", k=4000)  # noqa: S311 - test data


def apply_diff(old: list[str], diff: Iterable[str]) -> list[str]:
    """Apply a unified diff. Raises ValueError unless its ranges and its old lines are exact."""
    new: list[str] = []
    position = 0
    for hunk in re.split(r"^(?=@@)", "".join(f"{line}\n" for line in diff), flags=re.MULTILINE)[1:]:
        header, *lines = hunk.splitlines()
        (old_start, old_end), (new_start, new_end) = map(parse_range, header.split()[1:3])
        new += old[position:old_start]
        before = [line[1:] for line in lines if line[0] in " -"]
        after = [line[1:] for line in lines if line[0] in " +"]
        if old_start < position or old[old_start:old_end] != before:
            raise ValueError(f"the old lines do not fit {header}")
        if (new_start, new_end) != (len(new), len(new) + len(after)):
            raise ValueError(f"the new lines do not fit {header}")
        new += after
        position = old_end
    return new + old[position:]


def parse_range(text: str) -> tuple[int, int]:
    first, _, count = text[1:].partition(",")
    start = int(first) if count == "0" else int(first) - 1
    return start, start + int(count or 1)


def count_edits(old: list[str], new: list[str]) -> int:
    return sum(line[0] in "+-" for line in format_line_diff(old, new))


def count_fewest_edits(old: list[str], new: list[str]) -> int:
    common = [0] * (len(new) + 1)
    for line in old:
        above = list(common)
        for number, other in enumerate(new):
            common[number + 1] = above[number] + 1 if line == other else max(above[number + 1], common[number])
    return len(old) + len(new) - 2 * common[-1]


@given(old=LINES, new=LINES, max_edits=st.sampled_from([1, 2, 5, 64]))
def test_the_diff_turns_the_old_text_into_the_new_one(old: list[str], new: list[str], max_edits: int) -> None:
    with mock.patch.multiple(line_diff, _MAX_EDITS=max_edits, _RUN_LENGTHS=(3, 1)):  # short texts reach every stage
        assert apply_diff(old, format_line_diff(old, new)) == new


@given(old=LINES, new=LINES)
def test_a_text_with_few_edits_gets_a_shortest_diff(old: list[str], new: list[str]) -> None:
    assert count_edits(old[:30], new[:30]) == count_fewest_edits(old[:30], new[:30])


@given(kept=st.lists(st.sampled_from(["old", "new", "both", "both"]), max_size=20))
def test_the_hunks_have_the_usual_form(kept: list[str]) -> None:
    old = [str(number) for number, side in enumerate(kept) if side != "new"]
    new = [str(number) for number, side in enumerate(kept) if side != "old"]
    assert list(format_line_diff(old, new)) == list(difflib.unified_diff(old, new, n=1, lineterm=""))[2:]


@pytest.mark.parametrize(
    ("old", "new", "edits"),
    [
        pytest.param(NUMBERS, NUMBERS[300:] + NUMBERS[:300], 600, id="a moved block"),
        pytest.param(["x", *"ab" * 1000], [*"ab" * 1000, "x"], 2, id="a line moved across repeated lines"),
        pytest.param(BITS, BITS[:500] + BITS[800:3000] + BITS[3300:], 600, id="gaps in a text without unique lines"),
        pytest.param([*"aab" * 500], [*"ab" * 500], 500, id="many edits in a text without unique runs"),
    ],
)
def test_a_long_text_gets_a_short_diff(old: list[str], new: list[str], edits: int) -> None:
    assert apply_diff(old, format_line_diff(old, new)) == new
    assert count_edits(old, new) <= 1.1 * edits
