"""Turn a request into a JSON patch (RFC 6902), for an object that is written too often to be replaced. Pure.

A replacement fails after any write to the object. The patch fails only if one of its own fields has changed.
"""

from collections.abc import Iterator
from typing import Any

from runbook.revert.merge import marks
from runbook.revert.merge.field_sets import find_shape
from runbook.revert.merge.merging import ABSENT, Shape, is_same
from runbook.snapshots.etcd_files.objects.decoding import Json

_MANAGERS = ("metadata", "managedFields")
_WRITTEN_BY_OTHERS = (("status",), _MANAGERS)


def build_patch(live: Json, request: Json) -> list[Json]:
    """Return the operations that make ``request`` out of ``live``. They fail on another object of the same name."""
    operations = [{"op": "test", "path": "/metadata/uid", "value": live["metadata"].get("uid")}]
    operations += _list_operations(live, request, (), find_shape(live, request))
    if marks.is_pending(request) and not marks.is_pending(live):
        mark = request["metadata"]["managedFields"][-1]
        if live["metadata"].get("managedFields"):
            operations.append({"op": "add", "path": _format_pointer((*_MANAGERS, "-")), "value": mark})
        else:
            operations.append({"op": "add", "path": _format_pointer(_MANAGERS), "value": [mark]})
    return operations


def _list_operations(old: Any, new: Any, path: tuple[str, ...], shape: Shape) -> Iterator[Json]:
    """Yield a test and a write for each field that differs. A list is one field, because its indexes may shift."""
    if is_same(old, new) or path in _WRITTEN_BY_OTHERS:
        return
    if isinstance(old, dict) and isinstance(new, dict) and path not in shape.atomic:
        for name in old | new:
            yield from _list_operations(old.get(name, ABSENT), new.get(name, ABSENT), (*path, name), shape)
        return
    pointer = _format_pointer(path)
    # For the API server, a missing field passes the test for null.
    yield {"op": "test", "path": pointer, "value": None if old is ABSENT else old}
    yield {"op": "remove", "path": pointer} if new is ABSENT else {"op": "add", "path": pointer, "value": new}


def _format_pointer(path: tuple[str, ...]) -> str:
    return "".join(f"/{name.replace('~', '~0').replace('/', '~1')}" for name in path)
