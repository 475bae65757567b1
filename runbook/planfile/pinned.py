"""Find differences between two plans that a resume may not change, by the keys of the plan file."""

from __future__ import annotations

import re
from dataclasses import fields, is_dataclass
from typing import Any

from runbook.model.plan import Plan
from runbook.model.plan_keys import key_of
from runbook.model.repair import Repair


def pinned_differences(old: Plan, new: Plan) -> list[str]:
    """Return the pinned keys in which two plans differ, as in a plan file: ``spec.nodes[1].peerURLs``.

    The list is empty if ``new`` only changes connection settings (``nodes[].host``, every ``ssh``), timeouts,
    ``verify`` or ``notify``: everything that ``resume --plan`` may change.
    """
    if type(old) is not type(new):
        return ["kind"]
    found = _common(_differences(old.pinned(), new.pinned(), "spec"), len(old.nodes))
    for index, node in enumerate(old.nodes):
        found = [place.replace(f"spec.nodes[{index}]", f"spec.{old.key_of(node)}") for place in found]
    if len(old.api_only) != len(new.api_only):
        found = [place for place in found if place != "spec.nodes" or len(old.members) != len(new.members)]
        found.append("spec.controlPlane.hosts")
    return list(dict.fromkeys(found))


def _common(found: list[str], nodes: int) -> list[str]:
    """Replace paths that differ on every host with the key in ``spec.paths``, which caused the difference."""
    below = [re.sub(r"^spec\.(nodes|workers)\[\d+\]\.paths\.", "spec.paths.", place) for place in found]
    everywhere = {place for place in below if below.count(place) >= nodes}
    workers = re.compile(r"spec\.workers\[\d+\]\.paths\.")  # workers always use the common paths
    pairs = zip(below, found, strict=True)
    return [common if common in everywhere or workers.match(own) else own for common, own in pairs]


def _differences(old: Any, new: Any, place: str) -> list[str]:
    if old == new:
        return []
    if isinstance(new, Repair) and (old.verb, old.target) != (new.verb, new.target):
        return [f"{place}.{new.verb}"]
    places = []
    if is_dataclass(old) and is_dataclass(new):
        for field in fields(new):
            key = key_of(field)
            below = key if "." in key else f"{place}.{key}"
            if field.compare:
                places += _differences(getattr(old, field.name), getattr(new, field.name), below)
    elif isinstance(new, tuple) and len(old) == len(new) and all(map(is_dataclass, new)):
        for index, entry in enumerate(new):
            places += _differences(old[index], entry, f"{place}[{index}]")
    return places or [place]
