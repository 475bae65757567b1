"""Find procedures by name. Each package in this folder with a ``procedure.py`` is one, and defines ``PROCEDURE``."""

from __future__ import annotations

import importlib
import pkgutil
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING

from runbook import procedures
from runbook.base.errors import UsageError

if TYPE_CHECKING:
    from runbook.model.plan import Plan
    from runbook.model.procedure import Procedure

DEFAULT = "kubeadm"


def names() -> list[str]:
    """The names of all procedures, sorted. An installation over 0.1.0 has another package here, which is none."""
    packages = (found.name for found in pkgutil.iter_modules(procedures.__path__) if found.ispkg)
    return sorted(name for name in packages if _has_procedure(name))


def _has_procedure(package: str) -> bool:
    """Look at the files only: importing a package of 0.1.0 may fail."""
    return any(Path(folder, package, "procedure.py").is_file() for folder in procedures.__path__)


def for_plan(plan: Plan) -> Procedure:
    """Return the procedure for a new run of this plan. An existing run keeps the procedure that its journal names."""
    return next((found for found in map(by_name, names()) if found.claims(plan)), by_name(DEFAULT))


@cache
def by_name(name: str) -> Procedure:
    """Return the procedure with this name. Raises UsageError if this program does not have it."""
    if name not in names():
        raise UsageError(
            f"this version of runbook does not know the procedure {name!r} of the run, only {', '.join(names())}",
            reference="other-version",
            true="this command changed nothing on any host",
            means="another version of runbook started the run",
            next=("runbook runs",),
        )
    found: Procedure = importlib.import_module(f"{procedures.__name__}.{name}.procedure").PROCEDURE
    return found
