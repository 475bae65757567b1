"""A refusal never suggests a point after the requested moment."""

import pytest

from runbook.snapshots.members.recovery import moment

TAKEN = 1_800_000_000
WINDOW = moment.RevisionWindow(100, 120, ((100, TAKEN + 1), (110, TAKEN + 3)))


@pytest.mark.parametrize(
    ("until", "revision"),
    [(moment.rfc3339(TAKEN + 1), None), (moment.rfc3339(TAKEN + 4), 110), ("99", None), ("121", 120)],
)
def test_the_nearest_revision_within_the_window_is_found(until: str, revision: int | None) -> None:
    assert moment.find_nearest_revision(WINDOW, until) == revision
