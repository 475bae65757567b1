"""The seeds of the long tests. The release gate draws three of them."""

from pathlib import Path

from tests.lab.broken.generator import incident
from tests.lab.broken.judge import End
from tests.lab.broken.trial import trial


def assert_ends_healthy(seed: int, home: Path) -> None:
    verdict, more = trial(seed, home)
    assert (verdict.end, verdict.passed) == (End.HEALTHY, True), f"{incident(seed)}\n{verdict}\n{more}"
