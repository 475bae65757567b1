"""An inventory, and the manifests that are rendered from it."""

from pathlib import Path
from typing import Any

import jsonschema
import pytest
import yaml

from runbook.drill.record import Json
from runbook.plan.file.load import load_fleet, validate
from runbook.plan.plan import StoreLocation
from tests.support.backup_plan import schema_violations
from tests.support.drills import Drills
from tests.support.fleets import EXAMPLE, inventory

ONE = {"name": "a", "store": {"url": "s3://backups/a"}}


def rendered(drills: Drills, *words: object) -> Json:
    return {one["kind"]: one for one in yaml.safe_load_all(drills.type("fleet", "schedule", *words))}


def test_a_cluster_overrides_single_keys_but_not_the_evidence_store(drills: Drills) -> None:
    jsonschema.Draft202012Validator(drills.json("schema", "fleet")).validate(yaml.safe_load(EXAMPLE.read_text()))
    eu, us, _ = (one.drill for one in load_fleet(EXAMPLE)[0].clusters)
    assert [(one.level, one.rpo, one.rto) for one in (eu, us)] == [("api", 5400, 600), ("data", 21600, 600)]
    assert (eu.store.region, us.store.region) == ("eu-central-1", "us-east-1")
    assert us.evidence_store == StoreLocation("s3://backups/evidence", eu.store.endpoint, eu.store.region)


@pytest.mark.parametrize(
    ("clusters", "spec", "path"),
    [
        ([], {}, "clusters"),
        (["a"], {}, "clusters[0]"),
        ([ONE, ONE], {}, "clusters[1].name"),
        ([{"name": "a"}], {}, "clusters[0]"),
        ([ONE | {"store": "s3://backups/a"}], {}, "clusters[0].store"),
        ([ONE | {"store": {"url": "host://m1/srv/backups"}}], {}, "clusters[0].store.url"),
        ([ONE | {"labels": ["x"]}], {}, "clusters[0].labels"),
        ([ONE | {"labels": {"env": None}}], {}, "clusters[0].labels.env"),
        ([ONE | {"snapshot": {"require": "signed"}}], {}, "clusters[0].snapshot.require"),
        ([ONE, ONE | {"name": "b"}], {"snapshot": {"require": "signed"}}, "snapshot.require"),
        ([ONE], {"evidence": {"url": "host://m1/srv/backups"}}, "evidence.url"),
        ([ONE], {"schedule": {"memory": "2 GB"}}, "schedule.memory"),
        ([ONE], {"schedule": {"networks": ["10.0.0.1"]}}, "schedule.networks[0]"),
    ],
)
def test_an_error_is_named_once_at_its_place(tmp_path: Path, clusters: list[Any], spec: Json, path: str) -> None:
    problems = validate(inventory(tmp_path, clusters, **spec))
    assert [(one.path, one.warning) for one in problems] == [(f"spec.{path}", False)]


def test_the_objects_fit_the_schemas_of_kubernetes_and_each_other(drills: Drills) -> None:
    made = rendered(drills, EXAMPLE)
    assert list(made) == ["ServiceAccount", "NetworkPolicy", "ConfigMap", "CronJob"]
    assert [
        fault for one in made.values() for version in ("1.29.0", "1.37.0") for fault in schema_violations(one, version)
    ] == []
    assert schema_violations(made["CronJob"], "1.27.0")  # that version has no retries by index
    job, policy = made["CronJob"]["spec"]["jobTemplate"]["spec"], made["NetworkPolicy"]["spec"]
    assert (job["completionMode"], job["completions"], job["maxFailedIndexes"]) == ("Indexed", 3, 3)
    assert policy["podSelector"]["matchLabels"] == job["template"]["metadata"]["labels"]
    assert policy["egress"][1] == {
        "ports": [{"protocol": "TCP", "port": 9000}],
        "to": [{"ipBlock": {"cidr": "10.0.8.0/24"}}],
    }
    pod = job["template"]["spec"]
    assert pod["serviceAccountName"] == made["ServiceAccount"]["metadata"]["name"]
    assert pod["automountServiceAccountToken"] is False
    assert pod["volumes"][0]["configMap"]["name"] == made["ConfigMap"]["metadata"]["name"]


def test_verification_needs_no_keys_and_zero_is_a_value(drills: Drills) -> None:
    file = inventory(drills.home, [ONE], schedule={"image": "runbook:1", "retries": 0, "maxFailed": 0})
    job = rendered(drills, file, "--verify")["CronJob"]["spec"]["jobTemplate"]["spec"]
    assert (job["backoffLimitPerIndex"], job["maxFailedIndexes"]) == (0, 0)
    pod = job["template"]["spec"]
    assert pod["containers"][0]["command"][:3] == ["runbook", "fleet", "verify"]
    for volumes in (pod["volumes"], pod["containers"][0]["volumeMounts"]):
        assert [one["name"] for one in volumes] == ["plan", "work"]


def test_all_that_a_pod_cannot_do_is_named_once(drills: Drills) -> None:
    spec: Json = {
        "store": {"url": drills.shelf.url},
        "level": "cluster",
        "metrics": ".",
        "schedule": {"deadline": "24h"},
    }
    ended = drills.json("fleet", "schedule", inventory(drills.home, [{"name": "a"}, {"name": "b"}], **spec), code=2)
    assert (ended["reference"], len(ended["error"].splitlines())) == ("schedule-invalid", 8)


@pytest.mark.parametrize("option", ["--index=3", "--index=-1", "--selector=env=none", "--selector=env"])
def test_selecting_nothing_is_no_success(drills: Drills, option: str) -> None:
    assert drills.json("fleet", "drill", EXAMPLE, option, code=2)["reference"] == "fleet-no-cluster"
