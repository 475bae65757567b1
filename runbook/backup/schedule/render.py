"""``runbook snapshot schedule``: render a schedule for snapshots from a backup plan, without any connection.

For a cluster: a ConfigMap, a CronJob and a PrometheusRule. For a machine outside it: a systemd timer and service.
"""

from dataclasses import replace
from pathlib import Path
from typing import Literal

from runbook.backup.schedule.cronjob import render_alerts, render_cronjob
from runbook.backup.schedule.naming import validate_schedule
from runbook.backup.schedule.unit_files import render_as_one_text
from runbook.plan.backup_plan import Backup

ScheduleKind = Literal["kubernetes", "cronjob", "rules", "systemd"]
"""``kubernetes`` combines ``cronjob`` and ``rules``."""


def render(
    backup: Backup, kind: ScheduleKind, etcd_image: str = "", program: Path = Path("/usr/local/bin/runbook")
) -> str:
    """Return the text to apply or to install, with comments that explain it.

    ``etcd_image`` overrides the plan's, if the hosts were asked for it; ``program`` is the executable that the systemd
    service starts. Raises UsageError that lists everything missing or invalid.
    """
    if etcd_image:
        backup = replace(backup, schedule=replace(backup.schedule, etcd_image=etcd_image))
    schedule = validate_schedule(backup)
    if kind == "systemd":
        return render_as_one_text(schedule, program)
    renderers = {
        "kubernetes": (render_cronjob, render_alerts),
        "cronjob": (render_cronjob,),
        "rules": (render_alerts,),
    }[kind]
    return "---\n".join(renderer(schedule) for renderer in renderers)
