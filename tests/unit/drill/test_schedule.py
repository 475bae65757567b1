"""The rendered schedules of a drill."""

import pytest
import yaml

from tests.support.backup_plan import VERSIONS, schema_violations
from tests.support.drill_schedules import POD
from tests.support.drills import Drills


@pytest.mark.slow
def test_kubernetes_accepts_the_objects_and_the_pod_gets_the_plan(drills: Drills) -> None:
    plan = drills.plan(**POD, level="api", verify={"checks": [{"name": "odd", "run": "echo '${x}'\t# ü\n\nexit 0"}]})
    plan.write_text(f"   # an indented first line\n{plan.read_text()}")
    documents = list(yaml.safe_load_all(drills.type("drill", "schedule", plan)))
    assert [document["kind"] for document in documents] == ["ConfigMap", "CronJob", "PrometheusRule"]
    assert [
        fault for document in documents for version in VERSIONS for fault in schema_violations(document, version)
    ] == []
    assert documents[0]["data"]["drill.yaml"] == plan.read_text()


def test_all_that_a_pod_cannot_do_is_named_at_once(drills: Drills) -> None:
    plan = drills.plan(level="cluster", metrics=".", schedule={"cron": "0 3 * * 1"})
    ended = drills.json("drill", "schedule", plan, code=2)
    for key in (
        "level",
        "metrics",
        "store.url",
        "evidence.sign",
        "schedule.image",
        "schedule.keys",
        "schedule.overdue",
    ):
        assert f"spec.{key}:" in ended["error"]


@pytest.mark.parametrize("level", ["api", "cluster"])
def test_only_a_lab_gets_root(drills: Drills, level: str) -> None:
    lines = drills.type("drill", "schedule", drills.plan(level=level), "--systemd").splitlines()
    assert "OnCalendar=*-*-* 03:30:00 UTC" in lines
    confined = {"User=runbook", "ProtectSystem=strict", f"ReadWritePaths={drills.shelf.path}"}
    assert confined & set(lines) == (confined if level == "api" else set())
