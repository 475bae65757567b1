"""Names, times and faults that all renderings of a schedule share, derived from the backup plan."""

from collections.abc import Sequence
from dataclasses import dataclass
from urllib.parse import unquote

from runbook import __version__
from runbook.base.errors import NextStep, UsageError
from runbook.base.pasting import format_command
from runbook.plan.backup_plan import Backup
from runbook.plan.cron import longest_gap, parse_cron, shortest_gap
from runbook.plan.durations import format_duration


@dataclass(frozen=True)
class ValidSchedule:
    """A valid schedule. ``longest_interval`` and ``shortest_interval`` are its intervals in seconds."""

    backup: Backup
    longest_interval: float
    shortest_interval: float

    @property
    def name(self) -> str:
        """The name of every object. With the longest plan name, 40 characters, it has 52: the maximum for a CronJob."""
        return f"etcd-backup-{self.backup.name}"

    @property
    def stale_after(self) -> int:
        """Age in seconds from which the newest snapshot is too old: twice the longest interval."""
        return int(2 * self.longest_interval)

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
    def template_values(self) -> dict[str, object]:
        """The values that all templates share."""
        return {
            "cluster": self.backup.name,
            "version": __version__,
            "file": self.backup.file.name,
            "name": self.name,
            "namespace": self.backup.schedule.namespace,
            "unit": f"runbook-snapshot-{self.backup.name}",
            "cron": self.backup.schedule.effective_cron,
            "longest": format_duration(self.longest_interval),
            "deadline": self.deadline,
        }


def validate_schedule(backup: Backup) -> ValidSchedule:
    """Derive the schedule from the plan. Raises UsageError if it is invalid or a run may last until the next."""
    cron = backup.schedule.effective_cron
    deadline = backup.schedule.deadline
    try:
        parse_cron(cron)
    except ValueError as error:
        fault = f"spec.schedule.cron: {cron!r} {error}"
    else:
        schedule = ValidSchedule(backup, longest_gap(cron), shortest_gap(cron))
        if deadline < schedule.shortest_interval:
            return schedule
        fault = (
            f"spec.schedule.deadline: found {format_duration(deadline)}, but {cron!r} starts the next run after "
            f"{format_duration(schedule.shortest_interval)}; set a shorter time, "
            "so that a hanging run does not block the next one"
        )
    validate = NextStep(format_command(t"runbook validate {backup.file}"), "after correcting the plan")
    raise schedule_error(backup, [fault], "the plan has no valid schedule", validate)


def schedule_error(backup: Backup, faults: Sequence[str], meaning: str, *next_steps: str) -> UsageError:
    """Return the error for a plan that has no schedule, or none for a CronJob."""
    return UsageError(
        "\n".join(f"{backup.file}: {fault}" for fault in faults),
        reference="schedule-invalid",
        facts="no schedule was printed, and nothing was changed",
        meaning=meaning,
        next=next_steps,
    )
