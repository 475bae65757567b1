"""The keys and types of JSON output, to compare two programs."""

import json

DATA = ("kinds", "scripts", "data")
"""Objects whose keys are data, not interface."""
BY_CHANCE = (".changed_nodes",)
"""Keys that are there only if a Node happened to send a heartbeat. Their types are still compared."""
TYPES = {dict: "object", list: "array", str: "string", int: "number", float: "number", bool: "boolean"}


def of_output(text):
    """Return the types at each path of one document, or of a stream. The paths of an event begin with its name."""
    found = {}
    try:
        documents = [json.loads(text)]
    except json.JSONDecodeError:
        documents = [{"event": "format", **json.loads(line)} for line in text.splitlines()]
    for document in documents:
        _add(found, document.get("event", ""), document)
    return found


def _add(found, path, value):
    types = found.setdefault(path, set())
    types |= {TYPES[type(value)]} if value is not None else set()
    if isinstance(value, list):
        for item in value:
            _add(found, f"{path}[]", item)
    elif isinstance(value, dict) and path.rpartition(".")[2] not in DATA:
        for key, item in value.items():
            _add(found, f"{path}.{key}", item)


def broken(released, today):
    """Return the released paths that are gone, or have another type. An empty list says nothing about its items."""
    found = []
    for path, types in released.items():
        lists = (path[: at + 2] for at in range(len(path)) if path.startswith("[]", at))
        if any(items not in today and "array" in today.get(items[:-2], ()) for items in lists):
            continue
        if path not in today and path.endswith(BY_CHANCE):
            continue
        if path not in today:
            found.append(f"{path} is gone")
        elif types and today[path] - types:
            found.append(f"{path} was {'/'.join(sorted(types))}, and is {'/'.join(sorted(today[path]))}")
    return found
