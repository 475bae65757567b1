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
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900), pytest.mark.gate("labs")]


def list_commands_below(group, above=()):
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        if isinstance(command, click.Group):
            yield from list_commands_below(command, (*above, name))
        else:
            yield (*above, name)


@dataclass
class Typist(LabDriver):
    typed: set = field(default_factory=set)

    def popen(self, *args, cwd=None):
        self.typed |= {args[:1], args[:2]}
        return super().popen(*args, cwd=cwd or self.home)

    def read_output(self, *args):
        return self.runbook(*args).stdout

    def run_lab_command(self, verb, *args):
        return self.read_output("lab", verb, "--name", self.lab.name, *args)

    def kubectl(self, *args):
        return self.run_lab_command("exec", "m1", "--", "kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf", *args)

    @property
    def login(self):
        lab = self.lab
        return "--host", lab.nodes[0].ip, "--identity-file", lab.identity, "--known-hosts-file", lab.known_hosts

    def write(self, name, kind, **spec):
        document = {"apiVersion": "runbook/v1", "kind": kind, "metadata": {"name": "test"}, "spec": spec}
        (self.home / name).write_text(yaml.safe_dump(document))
        return name


def collect_kinds(manifests):
    return {document["kind"] for document in yaml.safe_load_all(manifests) if document}


def assert_lab_commands_work(responder):
    responder.run_lab_command("up", "--nodes", "1")
    responder.lab = Lab(responder.lab.name)
    responder.run_lab_command("unplug", "m1")
    responder.run_lab_command("plug", "m1")
    responder.run_lab_command("crash", "m1")
    assert responder.lab.host_pid("m1") is None
    responder.run_lab_command("boot", "m1")
    responder.lab.wait_healthy(120)
    responder.run_lab_command("fill", "--objects", "10")
    assert "m1" in responder.run_lab_command("status")
    responder.put("era", "kept")
    responder.kubectl("create", "configmap", "prices", "--from-literal=tea=3")
    responder.run_lab_command("snapshot", responder.snapshot)


def assert_backup_commands_work(responder):
    responder.store.mkdir()
    plan = responder.write_backup(schedule={"image": "registry.example/runbook:1"})
    responder.runbook("snapshot", "verify", responder.snapshot)
    responder.runbook("snapshot", "push", responder.snapshot, plan)
    responder.runbook("snapshot", "save", plan)
    responder.runbook("snapshot", "prune", plan, "--yes")
    assert len(responder.listed()["snapshots"]) == 2
    responder.runbook("snapshot", "follow", plan, "--once")
    responder.runbook("snapshot", "fetch", f"file://{responder.store}?latest=verified", "-o", "fetched.db")
    assert "tea" in responder.read_output("snapshot", "extract", "fetched.db", "configmap/default/prices")
    assert "CronJob" in collect_kinds(
        responder.read_output("snapshot", "schedule", plan, "--etcd-image", "registry.example/etcd:3.5.16")
    )


def assert_drill_commands_work(responder):
    key, store, evidence = responder.home / "sign", {"url": f"file://{responder.store}"}, responder.home / "evidence"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
    evidence.mkdir()
    kept, trust = {"url": f"file://{evidence}", "sign": str(key)}, ("--allowed-signers", f"{key}.pub")
    drill = responder.write("drill.yaml", "EtcdDrill", store=store, level="data", evidence=kept)
    responder.runbook("drill", "fetch-etcd", *responder.login, "-o", "etcd")
    responder.runbook("drill", "run", drill, "--etcd", "etcd")
    assert "OnCalendar" in responder.read_output("drill", "schedule", drill, "--systemd")
    responder.runbook("drill", "fetch-apiserver", *responder.login, "-o", "kube-apiserver")
    responder.runbook("evidence", "verify", next(evidence.rglob("*.drill.json")), *trust)
    assert "test" in responder.read_output("evidence", "list", kept["url"], *trust)
    fleet = responder.write("fleet.yaml", "Fleet", clusters=[{"name": "test", "store": store}], evidence=kept)
    responder.runbook("fleet", "drill", fleet)
    responder.runbook("fleet", "verify", fleet)
    responder.runbook("fleet", "report", fleet, *trust, "--exit-code")
    schedule = {"image": "registry.example/runbook:1", "keys": "keys", "networks": ["10.0.8.0/24"]}
    far = {"url": "s3://backups/evidence", "sign": "/etc/runbook/keys/sign"}
    clusters = [{"name": "test", "store": {"url": "s3://backups/test"}}]
    fleet = responder.write("far.yaml", "Fleet", clusters=clusters, evidence=far, schedule=schedule)
    assert "CronJob" in collect_kinds(responder.read_output("fleet", "schedule", fleet))


def assert_undelete_works(responder):
    responder.kubectl("delete", "configmap", "prices")
    responder.runbook("undelete", "configmap/default/prices", *responder.login, "--yes")
    assert "tea" in responder.kubectl("get", "configmap", "prices", "-o", "json")
    responder.runbook("finish", "--yes")
    responder.forget_runs()


def assert_revert_works(responder):
    before = responder.revision("m1")
    responder.kubectl("patch", "configmap", "prices", "--type=merge", "-p", '{"data":{"mistake":"yes"}}')
    responder.runbook("revert", "configmap/default/prices", "--to", str(before), *responder.login, "--yes")
    assert "mistake" not in responder.kubectl("get", "configmap", "prices", "-o", "json")
    responder.runbook("finish", "--yes")
    responder.forget_runs()


def assert_restore_commands_work(responder):
    responder.kubectl("delete", "configmap", "prices")
    responder.put("era", "lost")
    responder.put("after", "the snapshot")
    revision = responder.revision("m1")
    assert "prices" in responder.read_output("history", *responder.login, "--deleted")
    assert responder.document("triage", *responder.login, "-o", "ways")["members"][0]["data"] == "intact"
    responder.runbook("init", *responder.login, "--snapshot", responder.snapshot, "-o", responder.plan)
    responder.runbook("validate", responder.plan)
    assert "prices" in responder.runbook("snapshot", "diff", responder.snapshot, responder.plan, code=None).stdout
    digest = responder.document("preview", responder.plan)["digest"]
    responder.kill_at(("run", responder.plan, "--approve", digest), lambda line: line.get("step") == "SwapData")
    (responder.home / "state").rename(responder.home / "lost laptop")
    responder.runbook("adopt", *responder.login)
    responder.runbook("resume", "--yes")
    responder.assert_restored(BUMP)
    run = responder.status()["run"]
    assert run in responder.read_output("runs")
    assert run in responder.read_output("report")
    with responder.popen("serve", "--output", "json") as server:
        try:
            said = ""
            while not said.rstrip().endswith("}"):
                said += server.stdout.readline() or pytest.fail(server.stderr.read())
            direct = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
            with direct.open(json.loads(said)["url"]) as page:
                assert page.status == 200
        finally:
            server.kill()
    responder.runbook("diagnose", run, "-o", "diagnosis.tar.zst")
    assert (responder.home / "diagnosis.tar.zst").stat().st_size
    responder.runbook("rollback", "--discard-writes", "--yes")
    responder.assert_old(revision)
    responder.runbook("finish", "--yes")
    assert not any(run in line for line in responder.tree())


def test_every_command_is_typed_once_on_one_lab(tmp_path, monkeypatch):
    responder = Typist(Lab(f"{NAME}-all"), tmp_path)
    monkeypatch.setenv("RUNBOOK_AGE_IDENTITY", str(responder.identity))
    try:
        assert_lab_commands_work(responder)
        assert_backup_commands_work(responder)
        assert_drill_commands_work(responder)
        assert_undelete_works(responder)
        assert_revert_works(responder)
        assert_restore_commands_work(responder)
    finally:
        responder.run_lab_command("down")
    assert "properties" in json.loads(responder.read_output("schema", "restore"))
    assert "runbook" in responder.read_output("completion", "bash")
    assert set(list_commands_below(cli)) - responder.typed == {("demo",)}, (
        "the demo has hosts of its own, and tests/integration/demo types it"
    )
