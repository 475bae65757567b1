"""Tell what people have deployed in a custom resource from what a controller has recorded there. Pure."""

from collections.abc import Iterator
from typing import NamedTuple

from runbook.plan.deployment_tools import KUBERNETES_MANAGERS, find_tool
from runbook.revert.merge.content import content_of
from runbook.revert.merge.field_sets import Authors, find_shape
from runbook.revert.merge.merging import ABSENT, ValuePath, list_changes, value_at
from runbook.snapshots.etcd_files.objects.decoding import Json


class Authorship(NamedTuple):
    """Who has changed a custom resource."""

    is_deployed: bool
    """A known deployment tool has written a part of the change."""
    records: list[ValuePath]
    """The changed fields that only other managers have written."""


def find_authorship(old: Json, new: Json) -> Authorship:
    """Return who has made the change. Nobody records who removes a field, so its last manager counts."""
    old_authors, new_authors = Authors(old), Authors(new)
    new_content = content_of(new)
    is_deployed = False
    records = []
    for path in list_changes(content_of(old), new_content, find_shape(old, new)):
        authors = old_authors if value_at(new_content, path) is ABSENT else new_authors
        managers = authors.find(path)
        if any(map(find_tool, managers)):
            is_deployed = True
        elif managers:
            records.append(path)
    if not (is_deployed or records):
        old_entries = list(_list_entries_of_tools(old))
        is_deployed = any(entry not in old_entries for entry in _list_entries_of_tools(new))
    return Authorship(is_deployed, records)


def is_edited(old: Json, new: Json) -> bool:
    """Return True if anybody but Kubernetes has changed an object's content. An injected CA certificate is no edit."""
    old_authors, new_authors = Authors(old), Authors(new)
    new_content = content_of(new)
    for path in list_changes(content_of(old), new_content, find_shape(old, new)):
        managers = (old_authors if value_at(new_content, path) is ABSENT else new_authors).find(path)
        is_automatic = bool(managers) and managers.issubset(KUBERNETES_MANAGERS)
        if not (is_automatic or path[-1:] == ("caBundle",)):
            return True
    return False


def was_deployed(body: Json) -> bool:
    """Return True if a known deployment tool manages a part of this object."""
    return any(_list_entries_of_tools(body))


def _list_entries_of_tools(body: Json) -> Iterator[Json]:
    for entry in body["metadata"].get("managedFields") or ():
        if entry.get("subresource") != "status" and find_tool(str(entry.get("manager"))):
            yield entry
