"""What the survey has left out, and what the checks had against the plans of a triage."""

from dataclasses import dataclass


@dataclass(frozen=True)
class NotChecked:
    """Something that could not be looked at. ``host`` is "" for the cluster."""

    id: str
    host: str
    why: str


@dataclass(frozen=True)
class Blocker:
    """A blocking finding of the check ``id``. Without ``do``, it doubts triage's own judgement."""

    way: str
    """The name of the way's plan."""
    id: str
    host: str
    saw: str
    do: str
    commands: tuple[str, ...] = ()
    if_ignored: str | None = None
    """What happens if it is right, and is ignored. None for a guard."""

    def __str__(self) -> str:
        return f"on {self.host}, {self.saw} [{self.id}]" if self.host else f"{self.saw} [{self.id}]"
