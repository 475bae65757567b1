"""Replace a name of the program in every module that has imported it."""

import functools
import importlib
import pkgutil
import sys
from dataclasses import dataclass
from types import LazyImportType, ModuleType
from typing import Any

import pytest

import runbook


@dataclass(frozen=True)
class _Search:
    """The modules that may have a value, each with its name for it, when so many modules were loaded."""

    value: object
    module_count: int
    users: list[tuple[ModuleType, str]]


_LAST_SEARCHES: dict[str, _Search] = {}


def everywhere(patch: pytest.MonkeyPatch, path: str, new: Any) -> None:
    """``path`` is ``package.module.name``, or ``package.module.Class.name``."""
    _load()
    where, _, name = path.rpartition(".")
    try:
        owner: Any = importlib.import_module(where)
    except ImportError:
        module, _, kind = where.rpartition(".")
        patch.setattr(getattr(importlib.import_module(module), kind), name, new)
        return
    old = getattr(owner, name)
    if old is new:
        return
    for user, alias in _find_users(path, old):
        patch.setattr(user, alias, new)
    patch.setattr(owner, name, new)


def _find_users(path: str, value: object) -> list[tuple[ModuleType, str]]:
    """A search reads all names of the program, so it is repeated only for another value, or after an import."""
    last = _LAST_SEARCHES.get(path)
    if last is None or last.value is not value or last.module_count != len(sys.modules):
        loaded = [module for name, module in sys.modules.items() if name.startswith("runbook.")]
        aliases = {alias for user in loaded for alias, known in list(vars(user).items()) if known is value}
        # A module that has another value under such a name may get this one back when a test ends.
        users = [(user, alias) for alias in aliases for user in loaded if alias in vars(user)]
        last = _LAST_SEARCHES[path] = _Search(value, len(sys.modules), users)
    return [(user, alias) for user, alias in last.users if vars(user).get(alias) is value]


@functools.cache
def _load() -> None:
    """Import the whole program: a module that came later would keep the replaced name for all further tests."""
    for module in pkgutil.walk_packages(runbook.__path__, "runbook."):
        if not module.name.startswith("runbook.lab") and not module.name.endswith("__main__"):
            _resolve_lazy_imports(importlib.import_module(module.name))


def _resolve_lazy_imports(module: ModuleType) -> None:
    """A lazy name that is first used during a test would also keep the replacement."""
    for name, value in list(vars(module).items()):
        if isinstance(value, LazyImportType):
            getattr(module, name)
