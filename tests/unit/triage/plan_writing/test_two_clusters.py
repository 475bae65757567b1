"""Two clusters that are both called kubernetes: their plans' names, their units, and a store that they share."""

import re
import shlex
from pathlib import Path

import pytest
import yaml

from runbook.backup.schedule import installed_units
from runbook.hosts.programs import certificates
from runbook.snapshots.stores.cluster_names import distinct_name
from tests.support.driver.discovery import ALL, DiscoveryDriver
from tests.support.driver.in_process import invoke
from tests.support.healthy_cluster import certificate
from tests.support.objects import run_for_json
from tests.support.store import FilledStore

pytestmark = pytest.mark.slow


@pytest.fixture
def responder(tmp_path, monkeypatch):
    monkeypatch.setattr("runbook.triage.plan_writing.protection._COLLECTORS", ())
    monkeypatch.setattr(installed_units, "SYSTEM_UNIT_DIRECTORY", tmp_path / "system")
    installed_units.SYSTEM_UNIT_DIRECTORY.mkdir()
    return DiscoveryDriver(tmp_path, monkeypatch)


def with_ca(responder, name):
    pem = certificate(by=name)
    for machine in responder.machines:
        machine.pki = {"etcd/ca.crt": pem}
    return certificates.parse_certificate(pem).fingerprint


def name(responder, *words):
    return yaml.safe_load(responder.init(*words, "--output=json").stdout)["plan"]["metadata"]["name"]


def code(*words):
    return invoke(*words).exit_code


def test_a_backup_plans_name_is_distinct_and_stable(responder):
    with_ca(responder, "one")
    first = name(responder, *ALL, "--kind=backup")
    assert name(responder, *ALL[2:4], "--kind=backup") == first
    with_ca(responder, "two")
    assert name(responder, *ALL, "--kind=backup") != first
    assert re.fullmatch(name(responder, *ALL) + "-[0-9a-f]{6}", first)


def test_a_plan_that_is_written_again_keeps_its_name(responder):
    words = (*ALL, "--kind=backup", "--store=store", "-o", "b.yaml", "--force")
    assert name(responder, *words, "--name=kubernetes") == name(responder, *words) == "kubernetes"


@pytest.mark.parametrize("kind", ["--kind=restore", "--kind=backup", "--kind=drill --snapshot=etcd.db"])
def test_every_kind_takes_a_name(responder, kind):
    assert name(responder, *ALL, *kind.split(), "--name=123") == "123"
    for bad in ("", "Prod", "a" * 41, "$(id)"):
        assert "--name" in responder.init(*ALL, *kind.split(), "--name", bad, code=2).stderr


@pytest.mark.parametrize("query", ["", "?latest", "?latest=verified", "?until=60"])
def test_the_hosts_cas_find_the_cluster_in_a_shared_store(responder, query):
    shelf, ours = FilledStore(responder.home / "store"), with_ca(responder, "ours")
    shelf.put(cluster=distinct_name("kubernetes", ours), hours=5, fingerprints={"etcd/ca.crt": ours})
    shelf.put(cluster="kubernetes", fingerprints={"etcd/ca.crt": "0" * 64})
    for machine in responder.machines:
        machine.etcd = machine.api = machine.db = False
    assert name(responder, *ALL, "--snapshot", shelf.url + query) == distinct_name("kubernetes", ours)


@pytest.mark.parametrize("first", ["a.yaml", 'a 100% "$x".yaml'])
def test_another_plans_units_are_refused(responder, first):
    for file in (first, "b.yaml"):
        responder.init(*ALL, "--kind=backup", "--store=store", "--name=prod", "-o", file)
    run_for_json("schedule", first, "-o", "a")
    assert code("snapshot", "schedule", "b.yaml", "-o", "a") == 3
    script = Path(run_for_json("schedule", "b.yaml", "-o", "b")["script"]).read_text()
    (guard,) = (shlex.split(line)[2:] for line in script.splitlines() if line.endswith("--check"))
    assert code(*guard) == 0
    for unit in Path("a").glob("*.service"):
        (installed_units.SYSTEM_UNIT_DIRECTORY / unit.name).write_text(unit.read_text())
    assert code(*guard) == 3
    Path("link.yaml").symlink_to(first)
    for options in (["--systemd"], ["-o", "new"]):
        assert [code("snapshot", "schedule", file, *options) for file in ("b.yaml", first, "link.yaml")] == [3, 0, 0]
    assert [code("drill", "schedule", f"{one}/etcd-drill-prod.yaml", "--systemd") for one in "ab"] == [0, 3]
