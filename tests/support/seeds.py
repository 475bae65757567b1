"""The seed of the tests that draw their cases. The gate and the soak set ``RUNBOOK_SEED``; CI always has the same."""

import os
import random

SEED = int(os.environ.get("RUNBOOK_SEED", "1"))


def random_for(subject: object, seed: int = SEED) -> random.Random:
    """Return random numbers for one subject, so that one draw does not change another."""
    return random.Random(f"{seed} {subject}")  # noqa: S311 - which cases are tried, nothing secret
