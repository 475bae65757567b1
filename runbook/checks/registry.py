"""Find all checks in ``preflight``, ``verify`` and ``repair``."""

from __future__ import annotations

import importlib
import inspect
import pkgutil

from runbook.checks import preflight, repair, static_pods, verify
from runbook.checks.base import REPAIR, REPAIRED, RETURN, Check


def all_checks(group: str) -> tuple[Check, ...]:
    """Return all checks of a group in table order. The group ``return`` consists of checks from the other groups."""
    for package in (preflight, static_pods, verify, repair):
        for module in pkgutil.iter_modules(package.__path__):
            importlib.import_module(f"{package.__name__}.{module.name}")
    kinds: list[type[Check]] = _subclasses(Check)  # type: ignore[type-abstract]  # only its subclasses are used
    mine = [cls for cls in kinds if cls.__module__.startswith(f"{__package__}.") and not inspect.isabstract(cls)]
    found = [cls() for cls in mine if _belongs(cls, group)]
    return tuple(sorted(found, key=lambda c: (c.order, c.id())))


def _belongs(check: type[Check], group: str) -> bool:
    if group == RETURN:
        return check.returns
    return check.group == group or (
        check.repairs and (check.group, group) in (("preflight", REPAIR), ("verify", REPAIRED))
    )


def _subclasses(cls: type[Check]) -> list[type[Check]]:
    direct = cls.__subclasses__()
    return direct + [sub for one in direct for sub in _subclasses(one)]
