"""Inventories, and signed statements of drills that never ran."""

from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import yaml

from runbook.base.sshsig import Key
from runbook.base.text import rfc3339
from runbook.drill.evidence import archive
from runbook.drill.evidence.statement import SUFFIX, build_statement
from runbook.drill.record import DrillRecord, Json
from runbook.plan.drill_plan import Drill
from runbook.plan.plan import StoreLocation

EXAMPLE = Path(__file__).parents[2] / "plans/fleet.yaml"


def inventory(folder: Path, clusters: list[Any], **spec: Any) -> Path:
    """Write an inventory. By default, the evidence goes to the directory ``evidence`` next to it."""
    (folder / "evidence").mkdir(exist_ok=True)
    spec = {"clusters": clusters, "evidence": {"url": (folder / "evidence").as_uri()}, **spec}
    file = folder / "fleet.yaml"
    file.write_text(
        yaml.safe_dump({"apiVersion": "runbook/v1", "kind": "Fleet", "metadata": {"name": "all"}, "spec": spec})
    )
    return file


def drill_statement(name: str, hours: float, **facts: Any) -> Json:
    """Return the statement of a drill of this cluster, so many hours ago."""
    at = datetime.now(UTC) - timedelta(hours=hours)
    made = build_statement(
        Drill(StoreLocation(f"s3://backups/{name}")), DrillRecord(print, name, rpo=3600, rto=4), None
    )
    made["predicate"] |= {"file": f"{name}-{at:%Y%m%dt%H%M%Sz}-0000{SUFFIX}", "finished": rfc3339(at), **facts}
    return made


def write_statement(folder: Path, key: Key, name: str, hours: float, **facts: Any) -> Path:
    """Write such a statement with its signature and pages, and return its path."""
    files = archive.render_files(drill_statement(name, hours, **facts), key)
    for file, content in files.items():
        (folder / file).write_bytes(content)
    return folder / [*files][-1]
