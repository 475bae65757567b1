"""Find the causes, collectors and analyzers of all subjects, so that a new one needs no entry in a list."""

import functools
import importlib
import pkgutil
from collections.abc import Iterator, Mapping

from runbook.control_plane.facts.analyzing import Analyzer
from runbook.control_plane.facts.cause import Cause
from runbook.control_plane.facts.collecting import Collector


def _find_instances[Part](package: str, kind: type[Part]) -> Iterator[Part]:
    parent = importlib.import_module(f"runbook.control_plane.facts.{package}")
    for module in pkgutil.iter_modules(parent.__path__, f"{parent.__name__}."):
        yield from (value for value in vars(importlib.import_module(module.name)).values() if isinstance(value, kind))


@functools.cache
def catalogue() -> Mapping[str, Cause]:
    """Return every cause by its ID. Raises ValueError if two have the same."""
    causes: dict[str, Cause] = {}
    for cause in _find_instances("causes", Cause):
        if causes.setdefault(cause.id, cause) is not cause:
            raise ValueError(f"two causes have the ID {cause.id}")
    return causes


def collectors() -> tuple[Collector, ...]:
    """Return every collector."""
    return tuple(dict.fromkeys(_find_instances("collectors", Collector)))


def analyzers() -> tuple[Analyzer, ...]:
    """Return every analyzer."""
    return tuple(dict.fromkeys(_find_instances("analyzers", Analyzer)))
