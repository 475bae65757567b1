"""Replace a name of the program in every module that has imported it."""

import functools
import importlib
import pkgutil
import sys
from types import LazyImportType, ModuleType
from typing import Any

import pytest

import runbook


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
    loaded = [module for called, module in sys.modules.items() if called.startswith("runbook.")]
    for user, known in [(m, known) for m in loaded for known, value in list(vars(m).items()) if value is old]:
        patch.setattr(user, known, new)
    patch.setattr(owner, name, new)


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
