"""What has become of each object that etcd has acknowledged. This is the judge of a life, and it asks no host."""

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from enum import StrEnum


class Fate(StrEnum):
    SERVED = "served"
    LISTED = "listed"
    """A run listed the object as a loss before its outage."""
    KEPT = "kept"
    """The object is in a file that runbook names as kept."""
    DESTROYED = "destroyed"
    """The life's own damage has destroyed every copy on the hosts."""
    LEFT_ASIDE = "left aside"
    """The life has moved the data aside, a person has then chosen other data, and the object is still there."""
    LOST = "LOST"


@dataclass
class Ledger:
    acknowledged: list[str] = field(default_factory=list)
    excused: dict[str, Fate] = field(default_factory=dict)

    def excuse(self, names: Iterable[str], fate: Fate) -> None:
        for name in names:
            self.excused.setdefault(name, fate)

    def note_served(self, names: Iterable[str]) -> None:
        """An object that has come back needs a new excuse if it is lost again."""
        for name in names:
            self.excused.pop(name, None)

    def judge(self, *, served: set[str], kept: set[str], aside: set[str]) -> dict[str, Fate]:
        """Return each object's fate, from the objects that are served, in kept files, and in the life's own copies."""

        def fate_of(name: str) -> Fate:
            if name in served:
                return Fate.SERVED
            if name in kept:
                return Fate.KEPT
            excuse = self.excused.get(name, Fate.LOST)
            if excuse is Fate.LEFT_ASIDE and name not in aside:
                return Fate.LOST
            return excuse

        return {name: fate_of(name) for name in self.acknowledged}


@dataclass(frozen=True)
class Verdict:
    story: list[str]
    fates: dict[str, Fate]
    other_faults: list[str]

    @property
    def faults(self) -> list[str]:
        lost = [name for name, fate in self.fates.items() if fate is Fate.LOST]
        return [*(f"{name} is neither served, nor listed as a loss, nor kept" for name in lost), *self.other_faults]

    def __str__(self) -> str:
        counts = ", ".join(f"{count} {fate}" for fate, count in Counter(self.fates.values()).items())
        return f"{'; '.join(self.story)} [{counts}]"
