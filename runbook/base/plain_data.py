"""Turn frozen dataclasses into JSON's values and back, guided by their type hints."""

import contextlib
import functools
from collections.abc import Callable, Mapping
from dataclasses import MISSING, dataclass, field, fields, is_dataclass
from datetime import datetime
from enum import Enum
from pathlib import Path
from types import NoneType, UnionType
from typing import Any, Literal, Union, get_args, get_origin, get_type_hints

from runbook.base.untrusted import ParseError, short_repr

_hints: Callable[[Any], dict[str, Any]] = functools.cache(get_type_hints)
_MAX_NUMBER = 2**64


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
    zero_if_unknown: str = ""
    """Keys that are stored as 0 where their field is None."""

    @classmethod
    def of_fields(cls, kind: Any, left_out: str = "") -> Form:
        """Return the form whose keys are the names of a dataclass's fields."""
        names = [class_field.name for class_field in fields(kind) if class_field.name not in left_out.split()]
        return cls(" ".join(names), left_out=left_out)

    @functools.cached_property
    def names(self) -> dict[str, str]:
        """The name of the field, by key."""
        return {key: self.renamed.get(key, key) for key in f"{self.always} {self.when_set}".split()}

    def values(self, instance: Any) -> dict[str, Any]:
        """Return what is stored of an instance, by key."""
        stored = {key: getattr(instance, name) for key, name in self.names.items()}
        for key in self.zero_if_unknown.split():
            stored[key] = stored[key] or 0
        for key in self.when_set.split():
            if stored[key] == getattr(type(instance), self.names[key]):
                del stored[key]
        return stored


Forms = Mapping[type, Form]
"""Data that outlasts the process needs a form for each class. Without one, the keys are the fields' names."""
_default_form: Callable[[Any], Form] = functools.cache(Form.of_fields)


def _form_of(kind: Any, forms: Forms | None) -> Form:
    if forms:
        for base in kind.__mro__:
            if base in forms:
                return forms[base]
    return _default_form(kind)


def to_plain(value: Any, text: Callable[[str], str] = str, forms: Forms | None = None) -> Any:
    """Return the value as maps, lists and scalars. Every string passes through ``text``."""
    if value is None or type(value) in (bool, int, float):
        return value
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, str | Path):
        return text(str(value))
    if is_dataclass(value):
        value = _form_of(type(value), forms).values(value)
    if isinstance(value, Mapping):
        return {str(key): to_plain(item, text, forms) for key, item in value.items()}
    if isinstance(value, tuple | list | frozenset):
        items = sorted(value, key=str) if isinstance(value, frozenset) else value
        return [to_plain(item, text, forms) for item in items]
    return value.isoformat() if isinstance(value, datetime) else value


def from_plain(kind: Any, value: Any, unknown: list[str], path: str = "", forms: Forms | None = None) -> Any:
    """Return the value as that type, and add the paths of keys that it lacks to ``unknown``. Raises ParseError."""
    if type(value) is kind and kind in (str, bool):  # most values are these
        return value
    origin = get_origin(kind)
    arguments = get_args(kind)
    if origin in (Union, UnionType):
        return _parse_union(arguments, value, unknown, path, forms)
    if is_dataclass(kind) and isinstance(value, dict):
        return _parse_dataclass(kind, value, unknown, path, forms)
    if origin in (Mapping, dict) and isinstance(value, dict):
        return {key: from_plain(arguments[1], item, unknown, f"{path}.{key}", forms) for key, item in value.items()}
    if origin in (tuple, frozenset) and isinstance(value, list):
        has_fixed_length = origin is tuple and arguments[-1] is not ...
        kinds = arguments if has_fixed_length else arguments[:1] * len(value)
        if len(kinds) == len(value):
            return origin(
                from_plain(kinds[index], item, unknown, f"{path}[{index}]", forms) for index, item in enumerate(value)
            )
    with contextlib.suppress(ValueError):
        return _parse_scalar(kind, value)
    raise ParseError(f"{path or 'the document'} cannot be {short_repr(value)}")


def _parse_union(kinds: tuple[Any, ...], value: Any, unknown: list[str], path: str, forms: Forms | None) -> Any:
    """Return the value as the type of a union that knows most of its keys."""
    if value is None and NoneType in kinds:
        return None
    errors = []
    fitting = []
    for kind in kinds:
        if kind is NoneType:
            continue
        unknown_keys: list[str] = []
        try:
            fitting.append((from_plain(kind, value, unknown_keys, path, forms), unknown_keys))
        except ParseError as error:
            errors.append(error)
    if not fitting:
        raise errors[0]
    parsed, unknown_keys = min(fitting, key=lambda candidate: len(candidate[1]))
    unknown += unknown_keys
    return parsed


def _parse_dataclass(kind: Any, value: dict[str, Any], unknown: list[str], path: str, forms: Forms | None) -> Any:
    hints = _hints(kind)
    form = _form_of(kind, forms)
    names = form.names
    arguments = {}
    for key, name in names.items():
        if key in value:
            arguments[name] = from_plain(hints[name], value[key], unknown, f"{path}.{key}", forms)
        elif name in _list_required_fields(kind):
            raise ParseError(f"{path}.{key} is missing")
    for key in form.zero_if_unknown.split():
        arguments[names[key]] = arguments.get(names[key]) or None
    unknown += [f"{path}.{key}" for key in value if key not in names]
    return kind(**arguments)


@functools.cache
def _list_required_fields(kind: Any) -> frozenset[str]:
    return frozenset(
        class_field.name
        for class_field in fields(kind)
        if class_field.default is MISSING and class_field.default_factory is MISSING
    )


def _parse_scalar(kind: Any, value: Any) -> Any:
    """Return the value as that type. Raises ValueError."""
    if get_origin(kind) is Literal and value in get_args(kind):
        return value
    if isinstance(kind, type) and issubclass(kind, Enum):
        return kind(value)
    if kind in (Path, datetime) and isinstance(value, str):
        return Path(value) if kind is Path else datetime.fromisoformat(value)
    if kind in (int, float) and type(value) in (int, kind) and abs(value) <= _MAX_NUMBER:
        return value
    if kind is datetime and type(value) is datetime:
        return value
    raise ValueError(value)
