"""Values for systemd's unit files."""

from __future__ import annotations

import re
from collections.abc import Sequence

from runbook.model.cron import WEEKDAYS, Cron


def calendar(cron: Cron) -> list[str]:
    """Convert a cron schedule to systemd calendar lines: two lines if either a day or a weekday is enough.

    A systemd line with both requires both, while cron accepts either. A timer combines all its lines.
    """
    time = f"{_listed(cron.hours, 24)}:{_listed(cron.minutes, 60)}:00 UTC"
    months, days = _listed(cron.months, 12), _listed(cron.days, 31)
    names = ",".join(WEEKDAYS[number].capitalize() for number in cron.weekdays)
    weekdays = "" if len(cron.weekdays) == 7 else f"{names} "
    if cron.either:
        return list(dict.fromkeys([f"*-{months}-{days} {time}", f"{weekdays}*-{months}-* {time}"]))
    return [f"{weekdays}*-{months}-{days} {time}"]


def _listed(numbers: Sequence[int], all_: int) -> str:
    return "*" if len(numbers) == all_ else ",".join(f"{n:02}" for n in numbers)


def quote(value: object, line: str) -> str:
    """Return a value as it is written on this line of a template."""
    text = str(value)
    return text if line.startswith("OnCalendar=") else word(text, command=line.startswith("ExecStart="))


def word(text: str, *, command: bool = False) -> str:
    """Quote a text as one word of a unit file, and escape everything that systemd would expand.

    In a command line that includes ``$``, which begins a variable.
    """
    if re.fullmatch(r"[A-Za-z0-9/._+:@=,-]+", text):
        return text
    text = text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n").replace("%", "%%")
    return f'"{text.replace("$", "$$") if command else text}"'
