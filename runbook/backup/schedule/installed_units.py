"""Units of systemd: the values for their files, and which plan the installed ones belong to."""

import contextlib
import os
import re
import shlex
from collections.abc import Sequence
from pathlib import Path

from runbook.base.errors import NextStep, Refused
from runbook.base.pasting import format_command
from runbook.plan.cron import WEEKDAYS, Cron


def to_calendar_lines(cron: Cron) -> list[str]:
    """Convert a cron schedule to systemd calendar lines: two lines if either a day or a weekday is enough.

    A systemd line with both requires both, while cron accepts either. A timer combines all its lines.
    """
    time = f"{_format_field(cron.hours, 24)}:{_format_field(cron.minutes, 60)}:00 UTC"
    months = _format_field(cron.months, 12)
    days = _format_field(cron.days, 31)
    names = ",".join(WEEKDAYS[number].capitalize() for number in cron.weekdays)
    weekdays = "" if len(cron.weekdays) == 7 else f"{names} "
    if cron.matches_day_or_weekday:
        return list(dict.fromkeys([f"*-{months}-{days} {time}", f"{weekdays}*-{months}-* {time}"]))
    return [f"{weekdays}*-{months}-{days} {time}"]


def _format_field(numbers: Sequence[int], total: int) -> str:
    return "*" if len(numbers) == total else ",".join(f"{number:02}" for number in numbers)


def quote(value: object, line: str) -> str:
    """Return a value as it is written on this line of a template."""
    text = str(value)
    return text if line.startswith("OnCalendar=") else quote_word(text, command=line.startswith("ExecStart="))


def quote_word(text: str, *, command: bool = False) -> str:
    """Quote a text as one word of a unit file, and escape everything that systemd would expand.

    In a command line that includes ``$``, which begins a variable.
    """
    if re.fullmatch(r"[A-Za-z0-9/._+:@=,-]+", text):
        return text
    text = text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n").replace("%", "%%")
    return f'"{text.replace("$", "$$") if command else text}"'


# Keep one plan's systemd units from replacing those of another plan with the same name.
SYSTEM_UNIT_DIRECTORY = Path("/etc/systemd/system")
_NAMES_A_PLAN = re.compile(r"^# Written by runbook \S+ from (.+); change that plan|^ExecStart=(.+)", re.MULTILINE)
"""A backup plan's drill runs a generated plan, so only its first line has the backup plan."""


def require_no_other_plan(plan: Path, services: Sequence[str], directory: Path | None = None) -> None:
    """Raise Refused if another plan has one of these services, installed or in ``directory``."""
    for place in filter(None, (SYSTEM_UNIT_DIRECTORY, directory)):
        others = {place / name: other for name in services if (other := _find_other_plan(place / name, plan))}
        if not others:
            continue
        unit, other = next(iter(others.items()))
        raise Refused(
            f"{unit} belongs to another plan of the same name, {other}",
            reference="units-of-another-plan",
            facts="no unit was written or installed",
            meaning=f"the units of {plan} would replace it, and that plan would no longer run",
            next=(
                NextStep(format_command(t"$EDITOR {plan}"), "for another cluster: change metadata.name"),
                NextStep(
                    _removal_command(list(others), place), "only if this plan replaces that one; then schedule it again"
                ),
            ),
        )


def _removal_command(services: Sequence[Path], place: Path) -> str:
    timers = [service.with_suffix(".timer") for service in services]
    timers = [timer for timer in timers if timer.exists()]
    remove = format_command(t"rm -- {[*timers, *services]}")
    if place != SYSTEM_UNIT_DIRECTORY:
        return remove
    sudo = "" if os.geteuid() == 0 and "SUDO_USER" not in os.environ else "sudo "
    return f"{sudo}systemctl disable --now {' '.join(unit.name for unit in (*timers, *services))}; {sudo}{remove}"


def _find_other_plan(service: Path, plan: Path) -> str:
    """Return the plan that a service runs; "" if it is this one, or if there is no such service."""
    try:
        text = service.read_text(errors="replace")
    except OSError as error:
        return f"or cannot be read: {error.strerror}" if os.path.isfile(service) else ""
    lines = [[head] if head else _split_command(start) for head, start in _NAMES_A_PLAN.findall(text.replace("\0", ""))]
    paths = (word for words in lines for word in words if word.startswith("/"))
    if not lines or any(os.path.realpath(path) == os.path.realpath(plan) for path in paths):
        return ""
    return lines[0][-1]


def _split_command(line: str) -> list[str]:
    with contextlib.suppress(ValueError):
        return shlex.split(line.replace("%%", "%").replace("$$", "$")) or [line]
    return [line]
