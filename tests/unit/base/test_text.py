"""Plain text for people: one way to write a duration and a moment, everywhere."""

import pytest

from runbook.base.errors import NextStep, RunbookError
from runbook.base.text import duration, format_timestamp
from tests.support.golden import golden


@pytest.mark.parametrize(
    ("seconds", "told"),
    [
        (0, "0 s"),
        (0.04, "0 s"),
        (3.94, "3.9 s"),
        (42.0, "42 s"),
        (59.94, "59.9 s"),
        (59.96, "1 min"),
        (90, "1 min 30 s"),
        (180.0, "3 min"),
        (3599.6, "1 h"),
        (7500, "2 h 5 min"),
        (71 * 3600, "71 h"),
        (72 * 3600, "3 d"),
        (6364 * 3600, "265 d 4 h"),
    ],
)
def test_a_duration_is_formatted_with_its_units(seconds: float, told: str) -> None:
    assert duration(seconds) == told


def test_a_timestamp_is_formatted_in_utc_and_other_text_is_kept() -> None:
    assert format_timestamp("2026-04-09T14:02:00.123456Z") == "2026-04-09 14:02:00 UTC"
    assert format_timestamp("2026-04-09T16:02:00+02:00") == "2026-04-09 14:02:00 UTC"
    assert format_timestamp("some time ago") == "some time ago"
    assert format_timestamp("") == ""


def test_an_error_ends_with_its_sentences_below_each_other() -> None:
    error = RunbookError(
        "no",
        reference="internal-error",
        facts="m1: a\nm2: b",
        meaning="c",
        next=(NextStep("runbook x", "why"), NextStep("runbook longer", "how"), "ask them"),
    )
    golden(error)
    assert error.document()["next"] == ["runbook x", "runbook longer", "ask them"]
