"""How many examples the property tests try. ``RUNBOOK_EXAMPLES`` chooses the profile.

``dev``, the default, tries a few, for quick answers. ``ci`` tries more, and always the same ones, so that CI
has the same result for the same commit. ``all`` tries all of them, drawn anew: ``make sweep`` looks for new cases.
"""

import os

PROFILE = os.environ.get("RUNBOOK_EXAMPLES", "dev")
SHARES = {"dev": (20, 5), "ci": (4, 10), "all": (1, 1)}
"""Of each profile: one example in how many is tried, and how many at least."""


def examples(number: int) -> int:
    """How many of a test's ``number`` examples the profile tries."""
    share, least = SHARES[PROFILE]
    return max(least, number // share)
