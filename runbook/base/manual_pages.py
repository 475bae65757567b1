"""Find the manual on this machine, for a person who has no clone and no network."""

import sys
from pathlib import Path

_INSTALLED_MANUAL = "share/doc/etcd-runbook/docs"


def find_page(name: str) -> Path | None:
    """Return the page in the clone that runs, or below the prefix of the installation; None if it is missing."""
    above_package = Path(__file__).parents[2]
    # With --user or --prefix, or in /usr/local, the package lies below another prefix than Python's.
    prefixes = (above_package, *above_package.parents[:3], Path(sys.prefix))
    directories = (above_package / "docs", *(prefix / _INSTALLED_MANUAL for prefix in prefixes))
    return next((directory / name for directory in directories if (directory / name).is_file()), None)
