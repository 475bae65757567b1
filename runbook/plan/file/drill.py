"""Drill plans (``kind: EtcdDrill``): checks beyond the schema, and conversion to dataclasses."""

from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from runbook.plan.cron import longest_gap
from runbook.plan.drill_plan import Drill, DrillSchedule
from runbook.plan.durations import parse_age
from runbook.plan.file.backup import build_store_location, s3_setting_errors
from runbook.plan.file.builder import Values
from runbook.plan.file.point_in_time import deletion_errors
from runbook.plan.file.rules import SPEC, PathAndMessage, PlanView
from runbook.plan.file.sources import absolute_local_path
from runbook.plan.object_name import rbac_path, secret_path
from runbook.plan.plan import CustomCheck
from runbook.plan.recovery_url import normalize_until

NO_HOSTS = "a drill never logs in to a host; use file://, s3://, gs:// or az://"


def errors(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield the errors of a drill plan that its schema cannot express."""
    for where in ((*SPEC, "store", "url"), (*SPEC, "evidence", "url")):
        if str(plan.get(where)).startswith("host://"):
            yield where, f"found host://, but {NO_HOSTS}"
    yield from s3_setting_errors(plan, str(plan.get((*SPEC, "store", "url"))).partition(":")[0])
    name = plan.get((*SPEC, "snapshot", "name"), "")
    if name and plan.get((*SPEC, "snapshot", "choose"), ""):
        yield (*SPEC, "snapshot", "choose"), "name and choose cannot be used together; remove one of them"
    if until := plan.get((*SPEC, "snapshot", "until"), ""):
        if plan.get((*SPEC, "snapshot", "choose"), "") != "follow":
            yield (*SPEC, "snapshot", "until"), "until needs choose: follow; set both, or remove until"
        try:
            yield from deletion_errors((*SPEC, "snapshot", "until"), normalize_until(str(until), datetime.now(UTC)))
        except ValueError as error:
            yield (*SPEC, "snapshot", "until"), f"the plan {error}"
    if "/" in str(name):
        yield (
            (*SPEC, "snapshot", "name"),
            "found a path; give only the file's name here, and put its directory in spec.store.url",
        )


def warnings(plan: PlanView) -> Iterator[PathAndMessage]:
    """Yield warnings about settings that are allowed but rarely intended."""
    for key in ("secrets", "rbac", "checks"):
        if plan.get((*SPEC, "level"), "data") == "data" and plan.get((*SPEC, "verify", key), []):
            yield (
                (*SPEC, "verify", key),
                "this check needs an API server, and a drill at the level data has none; set spec.level to api",
            )


def build(data: Values, file: Path, text: bytes) -> Drill:
    """Build the plan from checked values; this cannot fail. Relative paths start from the plan's directory."""
    spec = data["spec"]
    snapshot = spec.get("snapshot", {})
    tools = spec.get("tools", {})
    verify = spec.get("verify", {})
    evidence = spec.get("evidence", {})
    schedule = DrillSchedule(**_with_parsed_durations(spec.get("schedule", {}), "deadline", "overdue"))

    def optional_path(values: Values, key: str) -> Path | None:
        return absolute_local_path(values[key], file.parent.absolute()) if values.get(key) else None

    return Drill(
        store=build_store_location(spec.get("store", {})),
        name=data["metadata"]["name"],
        snapshot=snapshot.get("name", ""),
        random_within=parse_age(snapshot.get("within", "168h")) if snapshot.get("choose") == "random" else 0.0,
        follow=snapshot.get("choose") == "follow",
        require_log=snapshot.get("requireLog", True),
        until=normalize_until(str(snapshot["until"]), datetime.now(UTC)) if snapshot.get("until") else "",
        identity_file=optional_path(snapshot, "identityFile"),
        signed_by=tuple(snapshot.get("signedBy", ())),
        level=spec.get("level", "data"),
        nodes=spec.get("nodes", 0),
        etcd=optional_path(tools, "etcd"),
        apiserver=optional_path(tools, "apiserver"),
        encryption_config=optional_path(verify, "encryptionConfig"),
        secrets=tuple(map(secret_path, verify.get("secrets", ()))),
        rbac=tuple(map(_normalize_role, verify.get("rbac", ()))),
        checks=tuple(
            CustomCheck(on="local", **_with_parsed_durations(check, "within")) for check in verify.get("checks", ())
        ),
        **_with_parsed_durations(spec.get("targets", {}), "rto", "rpo"),
        evidence=evidence.get("url", ""),
        sign=optional_path(evidence, "sign"),
        metrics=optional_path(spec, "metrics"),
        schedule=schedule,
        interval=longest_gap(schedule.cron) if spec.get("schedule") else 0.0,
        file=file,
        text=text,
    )


def _with_parsed_durations(values: Values, *duration_keys: str) -> dict[str, Any]:
    return {key: parse_age(value) if key in duration_keys else value for key, value in values.items() if value}


def _normalize_role(text: str) -> str:
    """Return the normalized role, but keep the text as typed if only its case differs.

    A role is the ID of its check in the evidence, so its case must not change.
    """
    normalized = rbac_path(text)
    return text if text.lower() == normalized.lower() else normalized
