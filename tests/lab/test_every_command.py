"""Every command is typed once, in one story on one lab. A new command fails this test until it is part of the story."""

import json
import subprocess
import urllib.request
from dataclasses import dataclass, field

import click
import pytest
import yaml

from runbook.cli.main import cli
from runbook.lab import Lab
from tests.lab.conftest import NAME
from tests.lab.kit import BUMP
from tests.support.lab_backups import Keeper

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900)]


def commands(group, above=()):
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        yield from commands(command, (*above, name)) if isinstance(command, click.Group) else [(*above, name)]


@dataclass
class Typist(Keeper):
    typed: set = field(default_factory=set)

    def popen(self, *args, cwd=None):
        self.typed |= {args[:1], args[:2]}
        return super().popen(*args, cwd=cwd or self.home)

    def says(self, *args):
        return self.runbook(*args).stdout

    def data(self, *args):
        return json.loads(self.says(*args, "--output", "json"))

    def at_lab(self, verb, *args):
        return self.says("lab", verb, "--name", self.lab.name, *args)

    def kubectl(self, *args):
        return self.at_lab("exec", "m1", "--", "kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf", *args)

    @property
    def login(self):
        lab = self.lab
        return "--host", lab.nodes[0].ip, "--identity-file", lab.identity, "--known-hosts-file", lab.known_hosts

    def write(self, name, kind, **spec):
        document = {"apiVersion": "runbook/v1", "kind": kind, "metadata": {"name": "test"}, "spec": spec}
        (self.home / name).write_text(yaml.safe_dump(document))
        return name


def kinds(manifests):
    return {document["kind"] for document in yaml.safe_load_all(manifests) if document}


def the_lab(desk):
    desk.at_lab("up", "--nodes", "1")
    desk.lab = Lab(desk.lab.name)
    desk.at_lab("unplug", "m1")
    desk.at_lab("plug", "m1")
    desk.at_lab("crash", "m1")
    assert desk.lab.host_pid("m1") is None
    desk.at_lab("boot", "m1")
    desk.lab.wait_healthy(120)
    desk.at_lab("fill", "--objects", "10")
    assert "m1" in desk.at_lab("status")
    desk.put("era", "kept")
    desk.kubectl("create", "configmap", "prices", "--from-literal=tea=3")
    desk.at_lab("snapshot", desk.snapshot)


def the_backups(desk):
    desk.store.mkdir()
    plan = desk.write_backup(schedule={"image": "registry.example/runbook:1"})
    desk.runbook("snapshot", "verify", desk.snapshot)
    desk.runbook("snapshot", "push", desk.snapshot, plan)
    desk.runbook("snapshot", "save", plan)
    desk.runbook("snapshot", "prune", plan, "--yes")
    assert len(desk.listed()["snapshots"]) == 2
    desk.runbook("snapshot", "follow", plan, "--once")
    desk.runbook("snapshot", "fetch", f"file://{desk.store}?latest=verified", "-o", "fetched.db")
    assert "tea" in desk.says("snapshot", "extract", "fetched.db", "configmap/default/prices")
    assert "CronJob" in kinds(desk.says("snapshot", "schedule", plan, "--etcd-image", "registry.example/etcd:3.5.16"))


def the_drills(desk):
    key, store, evidence = desk.home / "sign", {"url": f"file://{desk.store}"}, desk.home / "evidence"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
    evidence.mkdir()
    kept, trust = {"url": f"file://{evidence}", "sign": str(key)}, ("--allowed-signers", f"{key}.pub")
    drill = desk.write("drill.yaml", "EtcdDrill", store=store, level="data", evidence=kept)
    desk.runbook("drill", "fetch-etcd", *desk.login, "-o", "etcd")
    desk.runbook("drill", "run", drill, "--etcd", "etcd")
    assert "OnCalendar" in desk.says("drill", "schedule", drill, "--systemd")
    desk.runbook("drill", "fetch-apiserver", *desk.login, "-o", "kube-apiserver")
    desk.runbook("evidence", "verify", next(evidence.rglob("*.drill.json")), *trust)
    assert "test" in desk.says("evidence", "list", kept["url"], *trust)
    fleet = desk.write("fleet.yaml", "Fleet", clusters=[{"name": "test", "store": store}], evidence=kept)
    desk.runbook("fleet", "drill", fleet)
    desk.runbook("fleet", "verify", fleet)
    desk.runbook("fleet", "report", fleet, *trust, "--exit-code")
    schedule = {"image": "registry.example/runbook:1", "keys": "keys", "networks": ["10.0.8.0/24"]}
    far = {"url": "s3://backups/evidence", "sign": "/etc/runbook/keys/sign"}
    clusters = [{"name": "test", "store": {"url": "s3://backups/test"}}]
    fleet = desk.write("far.yaml", "Fleet", clusters=clusters, evidence=far, schedule=schedule)
    assert "CronJob" in kinds(desk.says("fleet", "schedule", fleet))


def the_undelete(desk):
    desk.kubectl("delete", "configmap", "prices")
    desk.runbook("undelete", "configmap/default/prices", *desk.login, "--yes")
    assert "tea" in desk.kubectl("get", "configmap", "prices", "-o", "json")
    desk.runbook("finish", "--yes")
    desk.forget_runs()


def the_restore(desk):
    desk.kubectl("delete", "configmap", "prices")
    desk.put("era", "lost")
    desk.put("after", "the snapshot")
    revision = desk.revision("m1")
    assert "prices" in desk.says("history", *desk.login, "--deleted")
    assert desk.data("triage", *desk.login, "-o", "ways")["members"][0]["data"] == "intact"
    desk.runbook("init", *desk.login, "--snapshot", desk.snapshot, "-o", desk.plan)
    desk.runbook("validate", desk.plan)
    assert "prices" in desk.runbook("snapshot", "diff", desk.snapshot, desk.plan, code=None).stdout
    digest = desk.data("preview", desk.plan)["digest"]
    desk.kill_at(("run", desk.plan, "--approve", digest), lambda line: line.get("step") == "SwapData")
    (desk.home / "state").rename(desk.home / "lost laptop")
    desk.runbook("adopt", *desk.login)
    desk.runbook("resume", "--yes")
    desk.assert_restored(BUMP)
    run = desk.status()["run"]
    assert run in desk.says("runs")
    assert run in desk.says("report")
    with desk.popen("serve", "--output", "json") as server:
        try:
            said = ""
            while not said.rstrip().endswith("}"):
                said += server.stdout.readline() or pytest.fail(server.stderr.read())
            direct = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
            with direct.open(json.loads(said)["url"]) as page:
                assert page.status == 200
        finally:
            server.kill()
    desk.runbook("diagnose", run, "-o", "diagnosis.tar.zst")
    assert (desk.home / "diagnosis.tar.zst").stat().st_size
    desk.runbook("rollback", "--discard-writes", "--yes")
    desk.assert_old(revision)
    desk.runbook("finish", "--yes")
    assert not any(run in line for line in desk.tree())


def test_one_story_has_them_all(tmp_path, monkeypatch):
    desk = Typist(Lab(f"{NAME}-all"), tmp_path)
    monkeypatch.setenv("RUNBOOK_AGE_IDENTITY", str(desk.identity))
    try:
        the_lab(desk)
        the_backups(desk)
        the_drills(desk)
        the_undelete(desk)
        the_restore(desk)
    finally:
        desk.at_lab("down")
    assert "properties" in json.loads(desk.says("schema", "restore"))
    assert "runbook" in desk.says("completion", "bash")
    assert set(commands(cli)) - desk.typed == {("demo",)}, "the demo has hosts of its own, and tests/demo types it"
