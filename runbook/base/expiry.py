"""Decide which saved copies have expired, without trusting the date alone.

A clock that is days ahead makes every copy look old. So the date only makes a copy *overdue*. The copy expires once it
has stayed overdue for a further seventh of its life, measured by the machine's uptime, which nobody can set.
"""

import contextlib
import json
import time
from collections.abc import Mapping
from pathlib import Path

from runbook.base.files import replace_file

_SHARE_OF_GRACE = 1 / 7
_UPTIME_CLOCK = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)
"""The clock that also counts a laptop's sleep. On a Mac, that is the monotonic one."""


def read_uptime() -> float:
    """Return the seconds since this machine has started."""
    return time.clock_gettime(_UPTIME_CLOCK)


def find_expired(lifetimes: Mapping[Path, float], ledger: Path) -> list[Path]:
    """Return the expired ones among these paths, each of which has its life in seconds since its last change.

    The file ``ledger`` remembers how long each path has been overdue. If it is lost, the copies only stay longer.
    """
    uptime = read_uptime()
    earlier = _read_ledger(ledger)
    overdue = {}
    expired = []
    for path, lifetime in lifetimes.items():
        with contextlib.suppress(OSError):
            changed_at = path.stat().st_mtime
            if time.time() - changed_at <= lifetime:
                continue
            key = f"{path.name} {changed_at}"
            seen_at, waited = earlier.get(key, (uptime, 0.0))
            waited += uptime - seen_at if uptime >= seen_at else uptime  # after a reboot, at least this has passed
            if waited >= lifetime * _SHARE_OF_GRACE:
                expired.append(path)
            else:
                overdue[key] = (uptime, waited)
    with contextlib.suppress(OSError):
        if overdue:
            replace_file(ledger, json.dumps(overdue).encode(), 0o600)
        elif earlier:
            ledger.unlink()
    return expired


def _read_ledger(ledger: Path) -> dict[str, tuple[float, float]]:
    with contextlib.suppress(OSError, ValueError, TypeError, AttributeError):
        entries = json.loads(ledger.read_bytes()).items()
        return {key: (float(seen_at), float(waited)) for key, (seen_at, waited) in entries}
    return {}
