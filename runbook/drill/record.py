"""What a drill has measured and checked so far. The evidence is made from this record."""

import contextlib
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, Literal

from runbook.base.text import duration

Json = dict[str, Any]
Verdict = Literal["passed", "warned", "failed"]
MARKS = {"passed": "✓", "warned": "!", "failed": "✗"}
PHASES = {
    "select": "choose the snapshot",
    "fetch": "download and unpack the snapshot",
    "verify": "verify the snapshot",
    "restore": "restore the snapshot",
    "etcd": "start a throwaway etcd",
    "compare": "compare etcd's data with the file",
    "apiserver": "start kube-apiserver",
    "read": "read the objects through the API",
    "lab": "boot a lab",
    "procedure": "run the restore on the lab, kill it, and resume it",
    "load": "put the cluster's data on the lab",
    "play": "the game day begins",
}
RECOVERY_PHASES = {
    "data": ("select", "fetch", "verify", "restore", "etcd"),
    "api": ("select", "fetch", "verify", "restore", "etcd", "apiserver"),
    "cluster": ("select", "fetch", "procedure"),
}
"""By level, the phases that a real restore needs too. Their sum is the recovery time."""


@dataclass
class DrillRecord:
    """``emit`` gets an event for each phase and check. ``phases`` are seconds by name."""

    emit: Callable[[Json], None]
    cluster: str = ""
    began: datetime = field(default_factory=lambda: datetime.now(UTC))
    snapshot: Json = field(default_factory=dict)
    rpo: float | None = None
    rto: float | None = None
    phases: dict[str, float] = field(default_factory=dict)
    checks: list[Json] = field(default_factory=list)
    versions: dict[str, str] = field(default_factory=dict)
    run: Json = field(default_factory=dict)

    @contextlib.contextmanager
    def phase(self, name: str) -> Iterator[None]:
        """Announce and time a phase, even if it fails."""
        self.emit({"event": "phase", "phase": name, "message": PHASES[name]})
        began = time.monotonic()
        try:
            yield
        finally:
            self.phases[name] = round(time.monotonic() - began, 3)

    def note(self, check: str, verdict: Verdict, saw: str) -> None:
        """Record a check's verdict. ``saw`` goes into the evidence, so it must not contain a value from the cluster."""
        result = {"check": check, "verdict": verdict, "saw": saw}
        self.checks.append(result)
        self.emit({"event": "verdict", **result, "message": f"{MARKS[verdict]} {saw} [{check}]"})

    def judge(self, check: str, holds: bool, saw: str) -> None:
        """Record a check that either passes or fails."""
        self.note(check, "passed" if holds else "failed", saw)

    def check_target(self, name: str, seconds: float | None, limit: float) -> bool:
        """Compare a figure with its target, if there is one. Return False if the target is missed."""
        if not limit:
            return True
        is_met = seconds is not None and seconds <= limit
        measured = "unknown" if seconds is None else duration(seconds)
        self.note(name, "passed" if is_met else "warned", f"{name.upper()} {measured}, target {duration(limit)}")
        return is_met

    def checks_with(self, verdict: Verdict) -> list[str]:
        """Return the checks with this verdict."""
        return [result["check"] for result in self.checks if result["verdict"] == verdict]
