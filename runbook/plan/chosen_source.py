"""Which checks judge a source because runbook has chosen it. No I/O.

A refusal often offers one file in place of a selector. A file that a person names is obeyed, so that offer would lift
these checks too. It therefore keeps them, with the option ``check=``.
"""

from collections.abc import Iterable

from runbook.plan.plan import Snapshot
from runbook.plan.recovery_url import is_choice_left_open, snapshot_part, with_option
from runbook.plan.snapshot_url import is_store_reference, parse_reference

NEWER_DISK = "newer-disk"
BACKUPS_CLUSTER = "backups-cluster"
_OPTIONS = {f"check={check}": check for check in (NEWER_DISK, BACKUPS_CLUSTER)}


def list_choice_checks(snapshot: Snapshot) -> tuple[str, ...]:
    """Return the references of the checks that judge this source as runbook's choice.

    A moment is a person's choice of data, but not of a cluster. A name or a checksum is a choice of both.
    """
    checks = set(snapshot.kept_checks)
    backup = snapshot_part(snapshot.source)
    is_pinned = bool((snapshot.base or snapshot).sha256)
    if is_store_reference(backup) and not parse_reference(backup).name and not is_pinned:
        checks.add(BACKUPS_CLUSTER)
        if is_choice_left_open(snapshot.source):
            checks.add(NEWER_DISK)
    return tuple(check for check in _OPTIONS.values() if check in checks)


def keeping_checks(source: str, checks: Iterable[str]) -> str:
    """Return the source that these checks still judge, although it names a file."""
    for check in checks:
        source = with_option(source, f"check={check}")
    return source


def split_off_checks(source: str) -> tuple[str, tuple[str, ...]]:
    """Return a source without the options of :func:`keeping_checks`, and the checks that they name."""
    location, _, query = source.partition("?")
    options = query.split("&")
    checks = tuple(check for option, check in _OPTIONS.items() if option in options)
    if not checks:
        return source, ()
    others = "&".join(option for option in options if option not in _OPTIONS)
    return f"{location}?{others}" if others else location, checks
