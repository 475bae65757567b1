"""Turn frozen dataclasses into JSON's values and back, guided by their type hints."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Callable, Mapping
from dataclasses import MISSING, dataclass, field, fields, is_dataclass
from datetime import datetime
from enum import Enum
from pathlib import Path
from types import NoneType, UnionType
from typing import Any, Literal, Union, get_args, get_origin, get_type_hints

from runbook.base.untrusted import ParseError, shown

_hints: Callable[[Any], dict[str, Any]] = functools.cache(get_type_hints)
_LARGEST = 2**64


@dataclass(frozen=True)
class Form:
    """The keys under which a class is stored, separated by spaces. They stay when its fields change."""

    always: str
    when_set: str = ""
    """Keys that are written only if the value is not the field's default."""
    left_out: str = ""
    """Fields that are not stored."""
    renamed: Mapping[str, str] = field(default_factory=dict)
    """The field of each key whose field has another name."""

    @functools.cached_property
    def names(self) -> dict[str, str]:
        """The name of the field, by key."""
        return {key: self.renamed.get(key, key) for key in f"{self.always} {self.when_set}".split()}

    def values(self, instance: Any) -> dict[str, Any]:
        """Return what is stored of an instance, by key."""
        found = {key: getattr(instance, name) for key, name in self.names.items()}
        for key in self.when_set.split():
            if found[key] == getattr(type(instance), self.names[key]):
                del found[key]
        return found


Forms = Mapping[type, Form]
"""Data that outlasts the process needs a form for each class. Without any, the keys are the fields' names."""


def _form(kind: Any, forms: Forms | None) -> Form:
    if not forms:
        return _mirror(kind)
    return forms[next((base for base in kind.__mro__ if base in forms), kind)]


@functools.cache
def _mirror(kind: Any) -> Form:
    return Form(" ".join(one.name for one in fields(kind)))


def to_plain(value: Any, text: Callable[[str], str] = str, forms: Forms | None = None) -> Any:
    """Return the value as maps, lists and scalars. Every string passes through ``text``."""
    if isinstance(value, Enum):
        return value.value
    if is_dataclass(value):
        value = _form(type(value), forms).values(value)
    if isinstance(value, Mapping):
        return {str(key): to_plain(item, text, forms) for key, item in value.items()}
    if isinstance(value, tuple | list | frozenset):
        items = sorted(value, key=str) if isinstance(value, frozenset) else value
        return [to_plain(item, text, forms) for item in items]
    if isinstance(value, datetime):
        return value.isoformat()
    return text(str(value)) if isinstance(value, str | Path) else value


def from_plain(kind: Any, value: Any, unknown: list[str], path: str = "", forms: Forms | None = None) -> Any:
    """Return the value as that type, and add the paths of keys that it lacks to ``unknown``. Raises ParseError."""
    origin = get_origin(kind)
    inner = get_args(kind)
    if origin in (Union, UnionType):
        return _one_of(inner, value, unknown, path, forms)
    if is_dataclass(kind) and isinstance(value, dict):
        return _instance(kind, value, unknown, path, forms)
    if origin in (Mapping, dict) and isinstance(value, dict):
        return {key: from_plain(inner[1], item, unknown, f"{path}.{key}", forms) for key, item in value.items()}
    if origin in (tuple, frozenset) and isinstance(value, list):
        has_fixed_length = origin is tuple and inner[-1] is not ...
        kinds = inner if has_fixed_length else inner[:1] * len(value)
        if len(kinds) == len(value):
            return origin(from_plain(kinds[at], item, unknown, f"{path}[{at}]", forms) for at, item in enumerate(value))
    with contextlib.suppress(ValueError):
        return _scalar(kind, value)
    raise ParseError(f"{path or 'the document'} cannot be {shown(value)}")


def _one_of(kinds: tuple[Any, ...], value: Any, unknown: list[str], path: str, forms: Forms | None) -> Any:
    """Return the value as the type of a union that knows most of its keys."""
    if value is None and NoneType in kinds:
        return None
    errors = []
    fitting = []
    for kind in kinds:
        left: list[str] = []
        try:
            fitting.append((from_plain(kind, value, left, path, forms), left))
        except ParseError as error:
            errors.append(error)
    if not fitting:
        raise errors[0]
    found, left = min(fitting, key=lambda one: len(one[1]))
    unknown += left
    return found


def _instance(kind: Any, value: dict[str, Any], unknown: list[str], path: str, forms: Forms | None) -> Any:
    hints = _hints(kind)
    names = _form(kind, forms).names
    known = {}
    required = {one.name for one in fields(kind) if one.default is MISSING and one.default_factory is MISSING}
    for key, name in names.items():
        if key in value:
            known[name] = from_plain(hints[name], value[key], unknown, f"{path}.{key}", forms)
        elif name in required:
            raise ParseError(f"{path}.{key} is missing")
    unknown += [f"{path}.{key}" for key in value if key not in names]
    return kind(**known)


def _scalar(kind: Any, value: Any) -> Any:
    """Return the value as that type. Raises ValueError."""
    if get_origin(kind) is Literal and value in get_args(kind):
        return value
    if isinstance(kind, type) and issubclass(kind, Enum):
        return kind(value)
    if kind in (Path, datetime) and isinstance(value, str):
        return Path(value) if kind is Path else datetime.fromisoformat(value)
    if kind in (int, float) and type(value) in (int, kind) and abs(value) <= _LARGEST:
        return value
    if kind in (str, bool, datetime) and type(value) is kind:
        return value
    raise ValueError(value)
