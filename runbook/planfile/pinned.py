"""Find differences between two plans that a resume may not change, by the keys of the plan file."""

from __future__ import annotations

import re
from typing import Any

from runbook.model.plan import Plan
from runbook.planfile.builder import FIELDS

_KEYS = {field: key for key, field in FIELDS.items()}
_PLACES = {
    "name": "metadata.name",
    "ticket": "metadata.ticket",
    "fresh_hosts": "spec.restore.freshHosts",
    "readdress": "spec.restore.readdress",
    "newer_copies": "spec.snapshot.newerCopies",
    "owner": "spec.restore.owner",
    "strategy": "spec.restore.strategy",
}
_RUNS_AS = {
    "spec.runs_as.etcd": "spec.etcd.runsAs",
    "spec.runs_as.etcd_unit": "spec.etcd.unit",
    "spec.runs_as.control_plane": "spec.controlPlane.runsAs",
}


def pinned_differences(old: Plan, new: Plan) -> list[str]:
    """Return the pinned keys in which two plans differ, as in a plan file: ``spec.nodes[1].peerURLs``.

    The list is empty if ``new`` only changes connection settings (``nodes[].host``, every ``ssh``), timeouts,
    ``verify`` or ``notify``: everything that ``resume --plan`` may change.
    """
    if type(old) is not type(new):
        return ["kind"]
    before, after = old.pinned(), new.pinned()
    found: list[str] = []
    for field in before:
        place = _PLACES.get(field, f"spec.{_KEYS.get(field, field)}")
        found += _differences(before[field], after[field], place)
    found = [_RUNS_AS.get(place, place) for place in _common(found, len(old.nodes))]
    found = ["spec.controlPlane.hosts" if place.endswith("].services") else place for place in found]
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
    if isinstance(old, dict) and isinstance(new, dict):
        keys = [key for key in old if key in new]  # repairs with different verbs have different options
        return [found for key in keys for found in _differences(old[key], new[key], _below(place, key))]
    records = isinstance(old, list) and isinstance(new, list) and all(isinstance(x, dict) for x in old + new)
    if records and len(old) == len(new):
        pairs = enumerate(zip(old, new, strict=True))
        return [found for index, (a, b) in pairs for found in _differences(a, b, f"{place}[{index}]")]
    return [place]


def _below(place: str, field: str) -> str:
    """Return the plan key of a field. The fields derived from a snapshot's source belong to ``from``."""
    if place == "spec.snapshot" and field in ("path", "node", "name", "trouble"):
        return "spec.snapshot.from"
    return f"{place}.{_KEYS.get(field, field)}"
