"""A backup plan (``kind: EtcdBackup``) as frozen data: only the file's content, no I/O.

``runbook.plan.file.load`` reads the file and builds these objects. :attr:`Backup.hosts` describes the hosts as a
restore plan does, so everything that queries hosts accepts it.
"""

from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

from runbook.plan.plan import Plan, StoreLocation
from runbook.plan.retention import RetentionCounts

Pace = Literal["busy", "production", "staging"]
CRON_BY_PACE = {"busy": "0 * * * *", "production": "0 */6 * * *", "staging": "0 2 * * *"}
"""Cron schedule by kind of cluster: every hour, every six hours, every day."""

DEFAULT_KEEP = RetentionCounts(last=28, daily=14, weekly=8, monthly=6)
"""A week of six-hourly snapshots, then gradually fewer for half a year."""


@dataclass(frozen=True)
class Schedule:
    """Settings for ``runbook snapshot schedule``. ``cron`` is a cron schedule; "" selects the default for ``pace``.

    ``deadline`` is the time limit for a job, in seconds. ``image`` contains runbook. ``etcd_image`` is the image of the
    cluster's own etcd; "" means that the hosts are asked for it.
    """

    pace: Pace = "production"
    cron: str = ""
    deadline: float = 1800.0
    namespace: str = "kube-system"
    image: str = ""
    etcd_image: str = ""
    secret: str = ""
    pull_secret: str = ""
    service_account: str = ""

    @property
    def effective_cron(self) -> str:
        """The schedule as five cron fields."""
        return self.cron or CRON_BY_PACE[self.pace]


@dataclass(frozen=True)
class LogShipping:
    """Settings for ``runbook snapshot follow``, in seconds. ``wanted``: the plan has ``spec.follow``."""

    every: float = 5.0
    base: float = 6 * 3600.0
    keep: float = 48 * 3600.0
    wanted: bool = False


@dataclass(frozen=True)
class WeeklyDrill:
    """The drill among the units of ``snapshot schedule -o``. ``identity_file`` decrypts the snapshots."""

    identity_file: Path | None = None


@dataclass(frozen=True)
class Backup:
    """A valid backup plan. ``name`` is the cluster's, used in snapshot names; ``recipients`` are age public keys.

    ``metrics`` is a directory on this machine for Prometheus' textfile collector. ``sign`` is the key for sidecars.
    ``signed_by`` are the public keys of which a reader of the store requires one.
    """

    name: str
    store: StoreLocation
    hosts: Plan
    compress: bool = True
    bundle: bool = False
    external_ca: bool = field(default=False, kw_only=True)
    recipients: tuple[str, ...] = ()
    allow_unencrypted: bool = field(default=False, kw_only=True)
    keep: RetentionCounts = DEFAULT_KEEP
    schedule: Schedule = Schedule()
    follow: LogShipping = LogShipping()
    metrics: Path | None = None
    sign: Path | None = None
    signed_by: tuple[str, ...] = field(default=(), kw_only=True)
    drill: WeeklyDrill | None = field(default=None, kw_only=True)
    ticket: str = ""
    file: Path = field(default=Path("backup.yaml"), compare=False)
    text: bytes = field(default=b"", compare=False, repr=False)
