"""Find differences between two plans that a resume may not change, by the keys of the plan file."""

import re
from dataclasses import fields, is_dataclass
from typing import Any

from runbook.plan.plan import Plan
from runbook.plan.plan_keys import key_of
from runbook.plan.repair import Repair


def pinned_differences(old: Plan, new: Plan) -> list[str]:
    """Return the pinned keys in which two plans differ, as in a plan file: ``spec.nodes[1].peerURLs``.

    The list is empty if ``new`` only changes connection settings (``nodes[].host``, every ``ssh``), timeouts,
    ``verify`` or ``notify``: everything that ``resume --plan`` may change.
    """
    if type(old) is not type(new):
        return ["kind"]
    keys = _merge_common_paths(_find_differing_keys(old.pinned(), new.pinned(), "spec"), len(old.nodes))
    for index, node in enumerate(old.nodes):
        keys = [key.replace(f"spec.nodes[{index}]", f"spec.{old.key_of(node)}") for key in keys]
    if len(old.api_only_hosts) != len(new.api_only_hosts):
        keys = [key for key in keys if key != "spec.nodes" or len(old.members) != len(new.members)]
        keys.append("spec.controlPlane.hosts")
    return list(dict.fromkeys(keys))


def _merge_common_paths(keys: list[str], node_count: int) -> list[str]:
    """Replace paths that differ on every host with the key in ``spec.paths``, which caused the difference."""
    common_keys = [re.sub(r"^spec\.(nodes|workers)\[\d+\]\.paths\.", "spec.paths.", key) for key in keys]
    on_all_nodes = {key for key in common_keys if common_keys.count(key) >= node_count}
    worker_path = re.compile(r"spec\.workers\[\d+\]\.paths\.")  # workers always use the common paths
    pairs = zip(common_keys, keys, strict=True)
    return [
        common_key if common_key in on_all_nodes or worker_path.match(host_key) else host_key
        for common_key, host_key in pairs
    ]


def _find_differing_keys(old: Any, new: Any, parent_key: str) -> list[str]:
    if old == new:
        return []
    if isinstance(new, Repair) and (old.verb, old.target) != (new.verb, new.target):
        return [f"{parent_key}.{new.verb}"]
    differing_keys = []
    if is_dataclass(old) and is_dataclass(new):
        for field in fields(new):
            key = key_of(field)
            full_key = key if "." in key else f"{parent_key}.{key}"
            if field.compare:
                differing_keys += _find_differing_keys(getattr(old, field.name), getattr(new, field.name), full_key)
    elif isinstance(new, tuple) and len(old) == len(new) and all(map(is_dataclass, new)):
        for index, entry in enumerate(new):
            differing_keys += _find_differing_keys(old[index], entry, f"{parent_key}[{index}]")
    return differing_keys or [parent_key]
