"""Look up an object in the manifest that a record of a Helm release has."""

import contextlib
import re
from collections.abc import Iterable
from functools import cached_property, lru_cache

lazy import yaml

from runbook.plan.kinds import is_name_of_kind
from runbook.revert.changes.values import ReadValue, read_object
from runbook.revert.parcel.helm import Record, RecordError
from runbook.revert.parcel.item import ObjectId, id_of
from runbook.snapshots.etcd_files.format.object_names import parts_of
from runbook.snapshots.members.recovery.history import LogEvent

_KIND = re.compile(r"""(?m)^kind:\s*["']?(\w+)""")
_MALFORMED = (LookupError, TypeError, AttributeError, RecursionError)


class Manifest:
    """The objects and the hooks of one revision. It has none if the record is encrypted, or is not Helm's."""

    def __init__(self, write: LogEvent, read_value: ReadValue) -> None:
        self._write = write
        self._read_value = read_value

    @property
    def is_readable(self) -> bool:
        """False if the record could not be decoded."""
        return bool(self._documents[0])

    def find_object(self, key: bytes) -> str:
        """Return the text of the chart's object with this key; "" if the chart has none."""
        return self._find(key, self._documents[0])

    def has_hook(self, key: bytes) -> bool:
        """Return True if the object with this key is one of the chart's hooks."""
        return bool(self._find(key, self._documents[1]))

    @cached_property
    def _documents(self) -> tuple[list[str], list[str]]:
        if body := read_object(self._read_value, self._write.entry, self._write.key):
            with contextlib.suppress(RecordError, *_MALFORMED):
                content = Record(self._write.key, body).decode()
                objects = [text.strip() for text in re.split(r"(?m)^---\s*$", content["manifest"])]
                return objects, [str(hook["manifest"]) for hook in content.get("hooks") or ()]
        return [], []

    def _find(self, key: bytes, documents: Iterable[str]) -> str:
        kind, namespace, name = parts_of(key)
        plural, _, group = kind.partition(".")
        own_namespace = parts_of(self._write.key)[1]

        def is_wanted(found: ObjectId) -> bool:
            found_kind, _, found_group = found.kind.lower().partition(".")
            is_same_kind = is_name_of_kind(found_kind, plural) and group in ("", found_group)
            return is_same_kind and found.name == name and namespace in ("", found.namespace or own_namespace)

        candidates = (text for text in documents if name in text and _may_have_kind(text, plural))
        return next((text for text in candidates if any(map(is_wanted, _list_objects(text)))), "")


def _may_have_kind(document: str, plural: str) -> bool:
    """Return False if a document has another kind. This spares parsing it, which takes seconds for a large chart."""
    match = _KIND.search(document)
    return not match or match[1].endswith("List") or is_name_of_kind(match[1].lower(), plural)


@lru_cache(maxsize=256)
def _list_objects(document: str) -> list[ObjectId]:
    with contextlib.suppress(yaml.YAMLError, *_MALFORMED):
        body = yaml.load(document, yaml.BaseLoader)  # noqa: S506 - it builds only text
        return [id_of(item) for item in body.get("items", [body])]
    return []
