"""The command of each index of the rendered Job, against a real S3 server. The test stands in for the kubelet."""

import subprocess
from pathlib import Path

import pytest
import yaml

from benchmarks.tampering import Signed
from runbook.drill import programs
from runbook.drill.record import Json
from runbook.drill.sandbox import RUNBOOK, environment
from tests.integration.stores.conftest import Site
from tests.support.drills import DATA, Drills
from tests.support.fleets import inventory
from tests.unit.drill.conftest import drills as drills

pytestmark = pytest.mark.stores


def run_pod(job: Json, index: int, home: Path, secret: dict[str, str]) -> tuple[int, str | None]:
    """Run an index, with its mounts below ``home``. Return its exit code, and what the Job's policy does then."""
    (container,) = job["template"]["spec"]["containers"]
    words = [w.replace("$(JOB_COMPLETION_INDEX)", str(index)) for w in container["command"][1:]]
    env = {one["name"]: f"{home}{one['value']}-{index}" for one in container["env"]}
    Path(env["HOME"]).mkdir()
    argv = [*RUNBOOK, *(word.replace("/etc/runbook", str(home)) for word in words)]
    code = subprocess.run(argv, env=environment() | secret | env, check=False).returncode
    rules = job["podFailurePolicy"]["rules"]
    return code, next((rule["action"] for rule in rules if code in rule["onExitCodes"]["values"]), None)


def test_the_fleet_report_has_the_result_of_every_clusters_drill(aws: Site, drills: Drills, nobody: str) -> None:
    assert aws.server
    for name, data, hours in (("good", DATA, 1), ("bad", DATA[:-1] + b"?", 1), ("old", DATA, 3)):
        store = aws.open(f"/{name}")
        made = drills.put(data, cluster=name, hours=hours)
        for file in made.parent.glob(f"{made.name}*"):
            store.write(file.name, [file.read_bytes()])
    clusters: list[Json] = [
        {"name": n, "store": {"url": aws.place(f"/{n}").url}} for n in ("good", "bad", "old", "down")
    ]
    clusters[-1]["store"]["endpoint"] = nobody
    place, signed = aws.place("/evidence"), Signed(drills.home / "keys")
    file = inventory(
        drills.home,
        clusters,
        store={"endpoint": place.endpoint, "region": place.region},
        targets={"rpo": "2h"},
        tools={"etcd": str(programs.find_etcd(None, "3.5").path.parent)},
        evidence={"url": place.url, "sign": "/etc/runbook/keys/key"},
        schedule={"image": "runbook:1", "secret": "store", "keys": "keys"},
    )
    *_, config, cronjob = yaml.safe_load_all(drills.type("fleet", "schedule", file))
    (drills.home / "plan").mkdir()
    for name, text in config["data"].items():
        (drills.home / "plan" / name).write_text(text.replace("/etc/runbook", str(drills.home)))
    job = cronjob["spec"]["jobTemplate"]["spec"]
    ended = [
        run_pod(job, index, drills.home, aws.server.env | aws.server.no_metadata) for index in range(job["completions"])
    ]
    assert ended == [(0, None), (3, "FailIndex"), (7, "FailIndex"), (8, "Count")]
    options = ("--endpoint", place.endpoint, "--region", place.region, "--allowed-signers", signed.allowed)
    rows = drills.json("fleet", "report", place.url, *options)["clusters"]
    assert {row["cluster"]: (row["state"], row["newest"]["failed"]) for row in rows} == {
        "good": ("proven", []),
        "bad": ("failed", ["snapshot-invalid"]),
        "old": ("missed-target", []),
        "down": ("failed", ["store-failed"]),
    }
