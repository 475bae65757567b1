"""A large cluster behind a VPN: little travels, and nothing twice. RUNBOOK_LINE_MB sets the size of the database."""

import json
import os
import re
import shlex
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.lab.real_api import kubectl
from tests.support import production_data
from tests.support.driver.lab import LabDriver
from tests.support.large_cluster import content_hash, triage, triage_words, wipe_two
from tests.support.slow_line import bytes_moved, slow_line

pytestmark = [pytest.mark.lab, pytest.mark.long]
MB = int(os.environ.get("RUNBOOK_LINE_MB", "500"))


@pytest.mark.timeout(3600)
def test_the_third_disk_comes_back_although_the_line_is_cut(fresh_lab, tmp_path):
    responder = LabDriver(lab := fresh_lab(nodes=3), tmp_path)
    packed = production_data.gzipped(lab, production_data.fill(lab, MB))
    before, copies = content_hash(responder, "m3"), tmp_path / "state/copies"
    responder.etcdctl("m3", "put", "last", "acknowledged")
    wipe_two(lab)
    with slow_line(lab) as line, ThreadPoolExecutor() as pool:
        began = bytes_moved(lab)
        running = pool.submit(responder.runbook, *triage_words(lab), "-o", tmp_path, timeout=1800)
        while not running.done() and bytes_moved(lab) < began + packed / 2:
            time.sleep(0.1)
        assert not running.done(), running.result()
        line.cut(5)
        report = json.loads(running.result().stdout)
        assert report["recommended"] == "survivor"
        assert [m["verified_by"] for m in report["members"] if m["data"] == "intact"] == ["disk"]
        assert any(copies.iterdir())
        assert bytes_moved(lab) - began < 5e6 + 1.3 * packed
        for words in (shlex.split(step["command"]) for step in report["ways"][0]["steps"] if step["command"]):
            typed = words[words.index("runbook") + 1 :]
            responder.runbook(*typed, *(["--yes"] if typed[0] == "run" else []), timeout=1800)
        spent = bytes_moved(lab) - began
    for host in lab.nodes:
        assert (content_hash(responder, host.name), responder.get(host.name, "last")) == (before, "acknowledged")
    assert any(copies.iterdir())
    responder.runbook("finish", responder.lines()[0]["run"], "--yes")
    assert not copies.exists()
    assert spent < 5e6 + 1.2 * 4 * packed


@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    ("cure", "name", "warns"),
    [
        pytest.param("undelete", "ns/shop ns/blog", False, id="two namespaces"),
        pytest.param("undelete", "configmap/kubeadm-config", True, id="one object"),
        pytest.param("point-in-time", "namespace/shop", True, id="a point in time"),
    ],
)
def test_a_compaction_during_the_first_copy_loses_nothing(fresh_lab, tmp_path, cure, name, warns):
    """For namespaces, triage's plan takes one copy that all members have confirmed, so nothing is in doubt.

    The other plans name a moment with `until=`. They compare the members after the compaction, and warn of that.
    """
    responder = LabDriver(lab := fresh_lab(nodes=3), tmp_path)
    packed = production_data.gzipped(lab, production_data.fill(lab, 40))
    before = content_hash(responder, "m1")
    kubectl(lab, "create", "namespace", "shop")
    kubectl(lab, "create", "namespace", "blog")
    kubectl(lab, "delete", "-nkube-system", *name.split())
    report, spent = triage(responder, "-o", tmp_path)
    assert spent < 5e6
    (way,) = (way for way in report["ways"] if way["id"] == cure)
    assert not any("preview" in shlex.split(step["command"]) for step in way["steps"])
    with slow_line(lab), ThreadPoolExecutor() as pool:
        began = bytes_moved(lab)
        running = pool.submit(responder.runbook, "run", way["plan"], "--yes", timeout=600)
        while not running.done() and bytes_moved(lab) < began + packed / 4:
            time.sleep(0.1)
        responder.etcdctl("m1", "compact", "--physical", str(responder.revision("m1")))
        assert ("has just compacted" in running.result().stderr) == warns
    assert kubectl(lab, "get", "-nkube-system", *name.split())
    assert content_hash(responder, "m1") == before
    if cure == "undelete":
        assert not (tmp_path / "state/copies").exists()


def test_a_point_in_time_resumes_after_a_compaction(fresh_lab, tmp_path):
    responder = LabDriver(fresh_lab(nodes=1), tmp_path)
    responder.put("era", "the wanted one")
    plan = responder.write_plan(snapshot={"from": f"member://m1?until={responder.revision('m1')}"})
    responder.put("era", "lost")
    responder.kill_at(("run", plan, "--yes"), lambda line: line.get("step") == "SaveManifests")
    responder.etcdctl("m1", "compact", "--physical", str(responder.revision("m1")))
    responder.runbook("resume", "--yes")
    assert responder.get("m1", "era") == "the wanted one"
    responder.runbook("finish", "--yes")
    assert not (tmp_path / "state/copies").exists()


@pytest.mark.parametrize("first", [("run", "--yes"), ("preview", "--check")], ids=lambda words: words[0])
def test_a_point_in_time_outlasts_a_refusal(fresh_lab, tmp_path, first):
    responder = LabDriver(lab := fresh_lab(nodes=1), tmp_path)
    responder.put("era", "the wanted one")
    kubectl(lab, "create", "namespace", "shop")
    kubectl(lab, "delete", "namespace", "shop")
    plan = responder.write_plan(snapshot={"from": "member://m1?until=before-delete:namespace/shop"})
    responder.put("era", "lost")
    stray = "/etc/kubernetes/manifests/kube-scheduler.yaml.bak"
    lab.exec("m1", ["cp", stray.removesuffix(".bak"), stray], check=True)
    assert str(tmp_path / "state/copies") in responder.runbook(*first, plan, code=3).stderr
    lab.exec("m1", ["rm", stray], check=True)
    kubectl(lab, "create", "namespace", "made-since")
    responder.etcdctl("m1", "compact", "--physical", str(responder.revision("m1")))
    (offered,) = set(re.findall(r"member://freshest\?until=\d+", responder.runbook(*first, plan, code=3).stderr))
    assert responder.get("m1", "era") == "lost", "the name may mean a later deletion by now"
    responder.write_plan(snapshot={"from": offered})
    assert "shop" in responder.runbook("snapshot", "extract", offered, "namespace/shop", "--plan", plan).stdout
    shown = responder.runbook("preview", "--check", plan, "--output", "json").stdout
    assert "cannot give revision" in shown
    assert "made-since" in shown
    responder.runbook("run", plan, "--yes")
    assert responder.get("m1", "era") == "the wanted one"
    responder.runbook("finish", "--yes")
    assert not (tmp_path / "state/copies").exists()
