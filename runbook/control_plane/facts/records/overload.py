"""A host that is too busy to answer in time."""

from dataclasses import dataclass

from runbook.base.text import plural

HIGH_LOAD_PER_CORE = 2.0
HIGH_PRESSURE = 50.0
"""Percent of the last ten seconds in which some process had to wait for a resource."""


@dataclass(frozen=True)
class Load:
    """The load average of the last minute, and the figures of /proc/pressure. A figure that is unknown is 0."""

    cores: int = 0
    average: float = 0.0
    cpu_pressure: float = 0.0
    memory_pressure: float = 0.0
    io_pressure: float = 0.0

    @property
    def is_high(self) -> bool:
        """Whether the load can account for a timeout."""
        has_high_average = 0 < HIGH_LOAD_PER_CORE * self.cores <= self.average
        return has_high_average or bool(self._describe_high_pressures())

    @property
    def description(self) -> str:
        """The figures, for a message."""
        average = f"the load average is {self.average:.1f} on {plural(self.cores, 'core')}"
        return ", and ".join((average, *self._describe_high_pressures()))

    def _describe_high_pressures(self) -> list[str]:
        pressures = {"CPU": self.cpu_pressure, "memory": self.memory_pressure, "I/O": self.io_pressure}
        return [
            f"{resource} pressure is {percent:.0f}%"
            for resource, percent in pressures.items()
            if percent >= HIGH_PRESSURE
        ]


@dataclass(frozen=True)
class Overload:
    """The high load of the host at this address, on which a command was ended at its time limit."""

    address: str
    load: Load
    first_timeout: str
    """What timed out first, and after how long."""
    lasting_timeouts: tuple[str, ...] = ()
    """The errors of the requests that also timed out when they were sent one at a time, as other facts quote them."""
    patient_triage: str = ""
    """The command line of the same triage with longer timeouts."""
