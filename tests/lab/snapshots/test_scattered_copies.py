"""Scenes of ``tests/unit/scattered`` on a host, followed to the end. etcd says what has come back."""

import base64
import json
import os
import shlex
import shutil
import subprocess
from datetime import datetime

import pytest

from runbook.base import age_keys
from runbook.lab import Lab
from runbook.triage.depth import SMALL_DISKS_BYTES
from tests.lab.conftest import NAME
from tests.support import seeds
from tests.support.driver.lab import LabDriver
from tests.support.large_cluster import run_on_host, triage_words
from tests.unit.scattered import pool as pools
from tests.unit.scattered.generator import NAMED, scatter
from tests.unit.scattered.judge import Judgement, meant, named_in

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.timeout(900)]
DESTROY = (
    "systemctl stop kubelet; crictl ps -q | xargs -r crictl stop --timeout 0; "
    "find /var/lib/etcd -mindepth 1 -delete; rm -rf /var/lib/etcd-runbook /var/lib/etcd-runbook.lock"
)


def is_only_in(scene, kind):
    best = {one.kind for one in scene.eligible if one.state.writes == scene.best.state.writes}
    return best == {kind} and scene.given not in scene.placed


def has_an_answer(scene):
    """The lab keeps its CA, and between a rebuilt cluster and the former one, a person chooses."""
    return not scene.has_new_ca and all(one.state.history != "rebuilt" for one in scene.placed.values())


STORIES = {
    "any": lambda _: True,
    "log": lambda scene: is_only_in(scene, "log"),
    "set-aside": lambda scene: is_only_in(scene, "set-aside"),
    "stale-disk": lambda scene: (
        is_only_in(scene, "file") and any(one.kind == "member" for one in scene.placed.values())
    ),
    "newer": lambda scene: Judgement(scene, scene.best, []).lacked,
}
"""Which scenes are drawn. In the last story, the responder takes the plan of the newer copy."""


def served(responder, prefix):
    pairs = json.loads(responder.etcdctl("m1", "get", prefix, "--prefix", "-w", "json")).get("kvs", ())
    return {base64.b64decode(one["key"]).decode(): base64.b64decode(one["value"]).decode() for one in pairs}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """A lab, and a pool that begins with its objects. Each database is just too large to be read without a reason."""
    lab, home = Lab.up(NAME, nodes=1), tmp_path_factory.mktemp("pool")
    try:
        objects = {
            key: value for key, value in served(LabDriver(lab, home), "/registry/").items() if "leases/" not in key
        }
        for number in range(10):
            objects[f"/registry/lab.runbook/ballast/{number}"] = base64.b85encode(
                os.urandom(SMALL_DISKS_BYTES // 10)
            ).decode()
        peers, ca = {"m1": f"https://{lab.nodes[0].ip}:2380"}, run_on_host(lab, "m1", "cat /etc/kubernetes/pki/ca.crt")
        yield lab, lab.in_operator(lambda: pools.make(home, peers, ca, objects))
    finally:
        lab.down()
        shutil.rmtree(home)


@pytest.fixture
def scene(site, tmp_path, monkeypatch, story, number):
    lab, pool = site
    monkeypatch.setenv(age_keys.IDENTITY_VARIABLE, str(pool.key))
    drawn = seeds.random_for((story, number)).sample(range(10**6), 1000)
    scenes = filter(has_an_answer, (scatter(pool, seed) for seed in drawn))
    made = next(filter(STORIES[story], scenes))
    print(made)
    for name in (NAMED, "m1"):
        (tmp_path / name).mkdir()
    for one in made.placed.values():
        one.write(tmp_path)
    run_on_host(lab, "m1", DESTROY)
    if paths := [one.path.removeprefix("m1/") for one in made.placed.values() if one.host == "m1"]:
        packed = subprocess.check_output(["tar", "cS", "-C", tmp_path / "m1", *paths])
        lab.exec_bytes("m1", ["tar", "x", "-C", "/"], packed, timeout=600).check_returncode()
    yield made
    run_on_host(lab, "m1", f"{DESTROY}; cd /; rm -rf {shlex.join(paths)}")
    for name in (NAMED, "m1"):
        shutil.rmtree(tmp_path / name)


@pytest.mark.parametrize("story", STORIES)
@pytest.mark.parametrize("number", range(4))
def test_no_loss_goes_unstated(site, scene, tmp_path, story):
    lab, _ = site
    responder, given = LabDriver(lab, tmp_path), [f"--snapshot={tmp_path / scene.given}"] if scene.given else []
    report = json.loads(responder.runbook(*triage_words(lab, "-o", tmp_path / "ways", *given)).stdout)
    print(text := responder.runbook("triage", "--facts", report["facts"]).stdout)
    way = report["ways"][0]
    explained = responder.runbook("triage", "--facts", report["facts"], "--explain").stdout
    assert not Judgement.of(scene, way["source"], text, explained).faults()
    taken = next(
        one for one in report["copies"] if ("steps" in one if story == "newer" else one.get("plan") == way["plan"])
    )

    print(result := responder.runbook("run", taken["plan"], "--yes").stdout)
    restored = meant(scene, taken["source"])
    assert served(responder, pools.OBJECTS) == restored.state.objects
    assert taken["revision"] == restored.state.revision
    assert datetime.fromisoformat(taken["last_write"]).timestamp() == pytest.approx(restored.state.at, abs=5)
    older = tuple(one for one in scene.usable if one.state.at < restored.state.at)
    assert not Judgement(scene, restored, named_in(scene, result), older=older).hidden
