"""A clock for code that waits."""

from dataclasses import dataclass


@dataclass
class FakeClock:
    """Time that passes only while somebody sleeps. ``slept`` counts the sleeps."""

    now: float = 0.0
    slept: int = 0

    def monotonic(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += seconds
        self.slept += 1
