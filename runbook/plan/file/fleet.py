"""Inventories (``kind: Fleet``). Each cluster becomes a drill plan, and the rules for drill plans apply to it."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

from runbook.plan.cron import longest_gap
from runbook.plan.durations import parse_age
from runbook.plan.file import drill
from runbook.plan.file.backup import build_store_location
from runbook.plan.file.builder import Values
from runbook.plan.file.problems import KeyPath, format_key_path, quote_value
from runbook.plan.file.rules import SPEC, PathAndMessage, PlanView, signer_errors
from runbook.plan.fleet_plan import FleetCluster, FleetSchedule, Inventory

CLUSTERS: KeyPath = (*SPEC, "clusters")

_UNSET = sentinel("_UNSET")


class _ClusterDrillView(PlanView):
    """One cluster of an inventory, seen as a drill plan."""

    def __init__(self, inventory: PlanView, cluster: KeyPath) -> None:
        self._inventory = inventory
        self._cluster = cluster

    def origin(self, where: KeyPath) -> KeyPath:
        """Return the cluster's own key if the cluster sets it, or else the common key."""
        cluster_key = (*self._cluster, *where[1:])
        return where if self._inventory.get(cluster_key, _UNSET) is _UNSET else cluster_key

    def get(self, where: KeyPath, default: Any = None) -> Any:
        return self._inventory.get(self.origin(where), default)


def errors(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield the errors of an inventory that its schema cannot express."""
    first_by_name: dict[str, KeyPath] = {}
    for cluster in plan.entries(CLUSTERS):
        name = plan.get((*cluster, "name"))
        if name and first_by_name.setdefault(name, cluster) != cluster:
            yield (
                (*cluster, "name"),
                f"found {quote_value(name)}, as in {format_key_path(first_by_name[name])}; list each cluster once",
            )
        if _ClusterDrillView(plan, cluster).get((*SPEC, "store", "url"), "") == "":
            yield cluster, "this cluster has no store; set store.url"
    yield from _check_each_cluster(plan, drill.errors)
    yield from _check_each_cluster(plan, signer_errors)


def warnings(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield warnings about settings that are allowed but rarely intended."""
    return _check_each_cluster(plan, drill.warnings)


def _check_each_cluster(
    plan: PlanView, rule: Callable[[PlanView], Iterator[PathAndMessage]]
) -> Iterator[PathAndMessage]:
    for cluster in plan.entries(CLUSTERS):
        drill_view = _ClusterDrillView(plan, cluster)
        yield from ((drill_view.origin(where), message) for where, message in rule(drill_view))


def build(data: Values, file: Path, text: bytes) -> Inventory:
    """Build the inventory from checked values; this cannot fail. Relative paths start from the file's directory."""
    spec = dict(data["spec"])
    schedule_values = spec.pop("schedule", {})
    schedule = _build_schedule(schedule_values)
    interval = longest_gap(schedule.cron) if schedule_values else 0.0
    store = spec.get("store", {})
    evidence = build_store_location(store | {"url": spec["evidence"]["url"]})
    clusters = []
    for index, cluster in enumerate(spec["clusters"]):
        cluster_values = {
            key: spec.get(key, {}) | value if isinstance(value, dict) else value for key, value in cluster.items()
        }
        plan = drill.build({"metadata": {"name": cluster["name"]}, "spec": spec | cluster_values}, file, text)
        plan = replace(plan, evidence_store=evidence, interval=interval)
        clusters.append(FleetCluster(index, plan, cluster.get("labels", {})))
    timeout = parse_age(spec.get("timeout", "30m"))
    return Inventory(data["metadata"]["name"], tuple(clusters), evidence, timeout, schedule, file, text)


def _build_schedule(values: Values) -> FleetSchedule:
    fields = {"max_failed" if key == "maxFailed" else key: value for key, value in values.items() if value != ""}
    fields |= {key: parse_age(fields[key]) for key in ("deadline", "overdue") if key in fields}
    fields |= {key: tuple(fields.get(key, ())) for key in ("networks", "ports")}
    return FleetSchedule(**fields)
