"""Names, times and faults that all renderings of a schedule share, derived from the backup plan."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from dataclasses import dataclass
from urllib.parse import unquote

from runbook import __version__
from runbook.base.errors import NextStep, UsageError
from runbook.model.backup_plan import Backup
from runbook.model.cron import longest_gap, parse_cron, shortest_gap
from runbook.model.durations import format_duration


@dataclass(frozen=True)
class Facts:
    """A valid schedule. ``longest`` and ``shortest`` are its intervals in seconds."""

    backup: Backup
    longest: float
    shortest: float

    @property
    def name(self) -> str:
        """The name of every object. With the longest plan name, 40 characters, it has 52: the maximum for a CronJob."""
        return f"etcd-backup-{self.backup.name}"

    @property
    def stale(self) -> int:
        """Age in seconds from which the newest snapshot is too old: twice the longest interval."""
        return int(2 * self.longest)

    @property
    def deadline(self) -> int:
        """Maximum seconds for one run."""
        return max(1, int(self.backup.schedule.deadline))

    @property
    def directory(self) -> str:
        """The directory of a ``file://`` store, "" for any other."""
        url = self.backup.store.url
        return unquote(url.removeprefix("file://")) if url.startswith("file://") else ""

    @property
    def values(self) -> dict[str, object]:
        """The values that all templates share."""
        return {
            "cluster": self.backup.name,
            "version": __version__,
            "file": self.backup.file.name,
            "name": self.name,
            "namespace": self.backup.schedule.namespace,
            "unit": f"runbook-snapshot-{self.backup.name}",
            "cron": self.backup.schedule.effective_cron,
            "longest": format_duration(self.longest),
            "deadline": self.deadline,
        }


def facts(backup: Backup) -> Facts:
    """Derive the schedule from the plan. Raises UsageError if it is invalid or a run may last until the next."""
    cron = backup.schedule.effective_cron
    deadline = backup.schedule.deadline
    try:
        parse_cron(cron)
    except ValueError as error:
        fault = f"spec.schedule.cron: {cron!r} {error}"
    else:
        schedule = Facts(backup, longest_gap(cron), shortest_gap(cron))
        if deadline < schedule.shortest:
            return schedule
        fault = (
            f"spec.schedule.deadline: found {format_duration(deadline)}, but {cron!r} starts the next run after "
            f"{format_duration(schedule.shortest)}; set a shorter time, "
            "so that a hanging run does not block the next one"
        )
    validate = NextStep(f"runbook validate {shlex.quote(str(backup.file))}", "after correcting the plan")
    raise refused(backup, [fault], "the plan has no valid schedule", validate)


def refused(backup: Backup, faults: Sequence[str], means: str, *next_steps: str) -> UsageError:
    """Return the error for a plan that has no schedule, or none for a CronJob."""
    return UsageError(
        "\n".join(f"{backup.file}: {fault}" for fault in faults),
        reference="schedule-invalid",
        true="no schedule was printed, and nothing was changed",
        means=means,
        next=next_steps,
    )
