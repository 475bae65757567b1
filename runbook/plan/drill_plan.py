"""A drill plan (``kind: EtcdDrill``) as frozen data. It names no host, so a drill cannot log in anywhere."""

from dataclasses import dataclass, field
from pathlib import Path

from runbook.plan.plan import CustomCheck, StoreLocation

LEVELS = ("data", "api", "cluster")
"""Each level includes the levels before it."""


@dataclass(frozen=True)
class DrillSchedule:
    """Settings for ``runbook drill schedule``. ``deadline`` and ``overdue`` are in seconds."""

    cron: str = "30 3 * * *"
    deadline: float = 1800.0
    overdue: float = 2 * 86400.0
    namespace: str = "runbook"
    image: str = ""
    secret: str = ""
    keys: str = ""


@dataclass(frozen=True)
class Drill:
    """What to restore, how far, and where the evidence goes. ``schemas/drill.schema.json`` describes each setting.

    ``name`` is the cluster's; "" accepts any cluster. ``snapshot`` is a name in the store; "" lets ``at``,
    ``random_within`` or else the newest verified snapshot decide. Durations are in seconds, and 0 means none.
    """

    store: StoreLocation
    name: str = ""
    snapshot: str = ""
    at: str = ""
    random_within: float = 0.0
    follow: bool = False
    """Restore the followed log: to its end, or to the moment ``until``."""
    require_log: bool = field(default=True, kw_only=True)
    as_latest: bool = field(default=False, kw_only=True)
    """Leave the log out if ``?latest`` would, because a newer snapshot has more."""
    until: str = ""
    identity_file: Path | None = None
    signed_by: tuple[str, ...] = ()
    level: str = "data"
    nodes: int = 0
    etcd: Path | None = None
    apiserver: Path | None = None
    encryption_config: Path | None = None
    secrets: tuple[str, ...] = ()
    rbac: tuple[str, ...] = ()
    checks: tuple[CustomCheck, ...] = ()
    rto: float = 0.0
    rpo: float = 0.0
    evidence: str = ""
    evidence_store: StoreLocation | None = None
    """Instead of ``evidence``: a store with its own endpoint and region."""
    sign: Path | None = None
    metrics: Path | None = None
    schedule: DrillSchedule = DrillSchedule()
    interval: float = field(default=0.0, kw_only=True, compare=False)
    """The longest time between two scheduled drills; 0 if this drill is not known to be scheduled."""
    file: Path | None = None
    text: bytes = field(default=b"", compare=False, repr=False)

    @property
    def required_keys(self) -> dict[str, str]:
        """The etcd key of each Secret and RBAC object that must be readable, by ``kind/name``."""
        names = (name.partition("/") for name in (*(f"secret/{secret}" for secret in self.secrets), *self.rbac))
        return {f"{kind}/{path}": f"/registry/{kind.lower()}s/{path}" for kind, _, path in names}

    def includes_level(self, level: str) -> bool:
        """Return True if the drill goes at least as far as this level."""
        return LEVELS.index(self.level) >= LEVELS.index(level)
