"""The result of a drill as an in-toto Statement v1, with the predicate test-result and further fields of our own."""

import hashlib
import platform
import secrets
from datetime import UTC, datetime

from runbook import __version__
from runbook.base import formats
from runbook.base.errors import RunbookError, Unverified
from runbook.base.text import rfc3339
from runbook.drill.record import DrillRecord, Json
from runbook.engine.runs.directory import user_at_machine
from runbook.plan.drill_plan import Drill

TYPE = "https://in-toto.io/Statement/v1"
PREDICATE = "https://in-toto.io/attestation/test-result/v0.1"
SUFFIX = ".drill.json"
UNNAMED = "unnamed"
"""The cluster of a drill that was given no name, and has found none."""


def build_statement(drill: Drill, record: DrillRecord, error: RunbookError | None) -> Json:
    """Return the statement. It names its own file, so that old evidence cannot pass as new under another name."""
    cluster = record.cluster or UNNAMED
    now = datetime.now(UTC)
    failure = None if isinstance(error, Unverified) else error
    warned = record.checks_with("warned")
    operator, _, host = user_at_machine().rpartition("@")
    predicate = {
        formats.KEY: str(formats.EVIDENCE),
        "result": _overall_result(failure, warned),
        "configuration": [_resource(drill.file.name, drill.text)] if drill.file else [],
        "passedTests": record.checks_with("passed"),
        "warnedTests": warned,
        "failedTests": record.checks_with("failed") or ([failure.reference] if failure else []),
        "file": f"{cluster}-{now:%Y%m%dt%H%M%Sz}-{secrets.token_hex(2)}{SUFFIX}",
        "cluster": cluster,
        "level": drill.level,
        "started": rfc3339(record.began),
        "finished": rfc3339(now),
        "interval_seconds": drill.interval or None,
        "rpo_seconds": record.rpo,
        "rto_seconds": record.rto,
        "targets": {"rpo_seconds": drill.rpo or None, "rto_seconds": drill.rto or None},
        "missed_targets": [name for name in ("rto", "rpo") if name in warned],
        "failure": failure and {"reference": failure.reference, "exit_code": failure.code, "error": failure.message},
        "store": drill.store.url,
        "snapshot": record.snapshot,
        "phases": record.phases,
        "checks": record.checks,
        "run": record.run or None,
        "versions": {"runbook": __version__, "python": platform.python_version(), **record.versions},
        "host": host,
        "operator": operator,
    }
    # A subject needs a digest. Without a snapshot, the statement is about the store's URL.
    subject = _resource(drill.store.url, drill.store.url.encode())
    if sha256 := record.snapshot.get("sha256"):
        subject = {"name": record.snapshot["name"], "digest": {"sha256": sha256}}
    return {"_type": TYPE, "subject": [subject], "predicateType": PREDICATE, "predicate": predicate}


def _overall_result(failure: RunbookError | None, warned: list[str]) -> str:
    if failure:
        return "FAILED"
    return "WARNED" if warned else "PASSED"


def _resource(name: str, content: bytes) -> Json:
    return {"name": name, "digest": {"sha256": hashlib.sha256(content).hexdigest()}}
