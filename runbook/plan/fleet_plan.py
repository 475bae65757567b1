"""An inventory (``kind: Fleet``) as frozen data. ``schemas/fleet.schema.json`` describes each setting."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from runbook.plan.drill_plan import Drill, DrillSchedule
from runbook.plan.plan import StoreLocation


@dataclass(frozen=True)
class FleetSchedule(DrillSchedule):
    """Settings for ``runbook fleet schedule``."""

    deadline: float = 6 * 3600.0
    parallelism: int = 2
    retries: int = 3
    max_failed: int = 10_000
    cpu: str = "500m"
    memory: str = "2Gi"
    disk: str = "8Gi"
    networks: tuple[str, ...] = ()
    ports: tuple[int, ...] = ()


@dataclass(frozen=True)
class FleetCluster:
    """One cluster. ``index`` is its position in the file, from 0."""

    index: int
    drill: Drill
    labels: Mapping[str, str]


@dataclass(frozen=True)
class Inventory:
    """The clusters, and the one store for their evidence. ``timeout`` is in seconds, for each cluster."""

    name: str
    clusters: tuple[FleetCluster, ...]
    evidence: StoreLocation
    timeout: float
    schedule: FleetSchedule
    file: Path
    text: bytes = field(compare=False, repr=False)
