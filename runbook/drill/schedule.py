"""``runbook drill schedule``: render a CronJob or a systemd timer for a drill plan, and alerts for either."""

from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote

from runbook import __version__
from runbook.backup.schedule import installed_units
from runbook.backup.schedule.templating import fill
from runbook.base.errors import UsageError
from runbook.base.files import decode_text
from runbook.plan.cron import longest_gap, parse_cron, shortest_gap
from runbook.plan.drill_plan import Drill, DrillSchedule
from runbook.plan.file.writer import format_scalar

KEYS_DIRECTORY = Path("/etc/runbook/keys")
"""Where the CronJob mounts the Secret ``spec.schedule.keys``."""


def render(drill: Drill, kind: str, program: Path) -> str:
    """Return the text of ``kind``: cronjob, rules, kubernetes (both) or systemd. Raises UsageError with all faults."""
    faults = list(timing_faults(drill.schedule))
    if kind in ("cronjob", "kubernetes"):
        faults += _pod_faults(drill)
    if faults:
        raise UsageError("\n".join(f"{drill.file}: {fault}" for fault in faults), reference="schedule-invalid")
    schedule = drill.schedule
    values: dict[str, object] = {
        "version": __version__,
        "cluster": drill.name,
        "name": f"etcd-drill-{drill.name}",
        "deadline": max(1, int(schedule.deadline)),
    }
    if kind == "systemd":
        return fill(__package__, "units.txt", values | _service_values(drill, program), installed_units.quote)
    values |= {
        "namespace": schedule.namespace,
        "cron": schedule.cron,
        "image": schedule.image,
        "secret": schedule.secret or None,
        "keys": schedule.keys,
        "plan": decode_text(drill.text),
        "overdue": int(schedule.overdue),
        "rto": drill.rto or "+Inf",
        "rpo": drill.rpo or "+Inf",
    }
    parts = ("cronjob", "rules") if kind == "kubernetes" else (kind,)
    return "---\n".join(
        fill(__package__, f"{part}.yaml", values, lambda value, _: format_scalar(value)) for part in parts
    )


def _service_values(drill: Drill, program: Path) -> dict[str, object]:
    evidence = drill.evidence or drill.store.url
    needs_lab = drill.includes_level("cluster")
    directory = unquote(evidence.removeprefix("file://")) if evidence.startswith("file://") else None
    return {
        "program": program,
        "plan_file": drill.file and drill.file.absolute(),
        "calendar": installed_units.to_calendar_lines(parse_cron(drill.schedule.cron)),
        # A lab needs root, its own mounts, and sudo on its hosts.
        "user": None if needs_lab else "runbook",
        "yes": None if needs_lab else "yes",
        "strict": None if needs_lab else "strict",
        "writable": [path for path in (directory, drill.metrics) if path and not needs_lab],
    }


def timing_faults(schedule: DrillSchedule) -> Iterator[str]:
    """Yield the time limits that do not fit the cron schedule."""
    if schedule.deadline >= shortest_gap(schedule.cron):
        yield "spec.schedule.deadline: a drill could last until the next one starts; set a shorter time"
    if schedule.overdue <= longest_gap(schedule.cron):
        yield "spec.schedule.overdue: the alert would fire between two good drills; set a longer time"


def _pod_faults(drill: Drill) -> Iterator[str]:
    """Yield the settings that cannot work in a pod."""
    if not drill.schedule.image:
        yield "spec.schedule.image: a CronJob needs an image with runbook; set it, or use --systemd"
    if drill.includes_level("cluster"):
        yield "spec.level: a drill at the level cluster needs root, and cannot run in a pod; use --systemd"
    for key, url in (("spec.store.url", drill.store.url), ("spec.evidence.url", drill.evidence)):
        if url.startswith("file://"):
            yield f"{key}: a pod cannot reach this directory; use an object store, or --systemd"
    if drill.metrics:
        yield "spec.metrics: a pod has no textfile collector; remove the key, or use --systemd"
    if not drill.schedule.keys:
        yield f"spec.schedule.keys: name the Secret with the signing key; the pod mounts it at {KEYS_DIRECTORY}"
    files = {
        "spec.evidence.sign": drill.sign or Path(),
        "spec.snapshot.identityFile": drill.identity_file,
        "spec.verify.encryptionConfig": drill.encryption_config,
    }
    for key, path in files.items():
        if path and path.parent != KEYS_DIRECTORY:
            yield f"{key}: set it to {KEYS_DIRECTORY}/NAME, where NAME is a key of the Secret in spec.schedule.keys"
