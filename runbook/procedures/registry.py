"""Find procedures by name. Each package in this folder with a ``procedure.py`` is one, and defines ``PROCEDURE``."""

from __future__ import annotations

import importlib
import pkgutil
from collections.abc import Collection, Mapping
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any

from runbook import procedures
from runbook.base.errors import UsageError
from runbook.model import repair

if TYPE_CHECKING:
    from runbook.model.plan import Plan
    from runbook.model.procedure import Procedure

DEFAULT = "kubeadm"
REPAIR = "-repair"
"""Ends the procedure's name in the journal of a repair, so that a release without repairs refuses to continue it."""


def names() -> list[str]:
    """The names of all procedures, sorted. An installation over 0.1.0 has another package here, which is none."""
    packages = (found.name for found in pkgutil.iter_modules(procedures.__path__) if found.ispkg)
    return sorted(name for name in packages if _has_procedure(name))


def _has_procedure(package: str) -> bool:
    """Look at the files only: importing a package of 0.1.0 may fail."""
    return any(Path(folder, package, "procedure.py").is_file() for folder in procedures.__path__)


def for_plan(plan: Plan, absent: Collection[str] = ()) -> Procedure:
    """Return the procedure for a new run of this plan. An existing run keeps the procedure that its journal names."""
    own = next((found for found in map(by_name, names()) if found.claims(plan)), by_name(DEFAULT))
    return _repairing(own.name, plan.repair, tuple(node.name for node in plan.nodes if node.name not in absent))


def of_run(header: Mapping[str, Any]) -> Procedure:
    """Return the procedure that the first line of a journal names; kubeadm's if it names none. Raises UsageError."""
    name, repairs = str(header.get("procedure", DEFAULT)), repair.of_header(header)
    return _repairing(name.removesuffix(REPAIR) if repairs else name, repairs, tuple(header.get("nodes", ())))


@cache
def _repairing(name: str, repairs: tuple[repair.Repair, ...], nodes: tuple[str, ...]) -> Procedure:
    own = by_name(name)
    if not repairs:
        return own
    return replace(own.repairing(repairs, nodes), name=name + REPAIR) if own.repairing else by_name(name + REPAIR)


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
