"""The key under which a field of a plan stands in the file.

It is the field's name in camelCase, unless the field declares another with ``metadata=key(…)``.
"""

import functools
from collections.abc import Mapping
from dataclasses import Field, fields
from typing import Any


def key(name: str) -> dict[str, str]:
    """Declare a field's key. One that is not below its parent's key is written in full: ``spec.restore.owner``."""
    return {"key": name}


def derived_from(name: str) -> dict[str, str]:
    """Declare that a field has no key, but is worked out from this one, which an error then names."""
    return {"follows": name}


def key_of(field: Field[Any]) -> str:
    """Return the key that sets a field, as the field declares it."""
    first_word, *other_words = field.name.split("_")
    camel_case = first_word + "".join(word.capitalize() for word in other_words)
    return str(field.metadata.get("key") or field.metadata.get("follows") or camel_case)


@functools.cache
def keys_by_field(kind: Any) -> Mapping[str, str]:
    """Return, by field, the last part of each key of a dataclass."""
    keyed_fields = (field for field in fields(kind) if "follows" not in field.metadata)
    return {field.name: key_of(field).rpartition(".")[2] for field in keyed_fields}


def values_by_field(kind: Any, values: Mapping[str, Any]) -> dict[str, Any]:
    """Return a plan's values under the names of a dataclass's fields. A key without a field keeps its name."""
    field_by_key = {name: field for field, name in keys_by_field(kind).items()}
    return {field_by_key.get(name, name): value for name, value in values.items()}


def values_by_key(instance: Any) -> dict[str, Any]:
    """Return the values of a dataclass under their keys."""
    kind: type = type(instance)
    return {name: getattr(instance, field) for field, name in keys_by_field(kind).items()}
