"""A cluster comes back from what a cron script has left."""

import base64
import gzip
import json
import shlex
from pathlib import Path

import pytest
import yaml

from tests.lab.large_databases import enlarged
from tests.lab.repair_runs import on
from tests.support import cluster_data
from tests.support.cron_backups import at_revision, write
from tests.support.driver.lab import LabDriver
from tests.support.journal_commands import begins

pytestmark = [pytest.mark.lab, pytest.mark.long]
DESTROY = "systemctl stop kubelet; crictl ps -q | xargs -r crictl stop --timeout 0; rm -r /var/lib/etcd/member"


@pytest.fixture
def responder(fresh_lab, tmp_path):
    """Three nightly backups, of which the newest is cut short."""
    made = LabDriver(enlarged(fresh_lab(nodes=1)), tmp_path)
    on(made, "m1", "mkdir -p /opt/backup")
    for day in ("07", "08", "09"):
        made.put("day", day)
        made.etcdctl("m1", "snapshot", "save", f"/opt/backup/etcd-2026-04-{day}.db")
    on(made, "m1", "cd /opt/backup; gzip *.db; truncate -s -500 *-09.db.gz")
    return made


def run_for_json(responder, verb, *words, code=0):
    lab = responder.lab
    login = ("--host", "root@10.0.1.10", "--identity-file", lab.identity, "--known-hosts-file", lab.known_hosts)
    return json.loads(responder.runbook(verb, *login, *words, "--output=json", code=code).stdout)


def test_triage_finds_the_newest_good_backup_by_itself(responder):
    healthy = run_for_json(responder, "triage", "--snapshot", "host://m1/opt/backup")
    assert healthy["recommended"] == "nothing"
    assert "backup-old" in [problem["id"] for problem in healthy["problems"]]
    assert "04-09.db.gz" not in json.dumps(healthy)  # only reading it would show its fault
    on(responder, "m1", f"{DESTROY}; systemctl start kubelet")
    with_typo = run_for_json(responder, "triage", "-o", responder.home / "ways", "--snapshot", "typo.db")
    (held_back,) = (way for way in with_typo["ways"] if way["id"] == "snapshot")
    assert held_back["why_not"] == "the source that you named may be newer"
    for given in (["--snapshot", "host://10.0.1.10/opt/backup/"], []):
        found = run_for_json(responder, "triage", "-o", responder.home / "ways", *given)
        assert found["recommended"] == "snapshot"
        plan = Path(found["ways"][0]["plan"])
        assert yaml.safe_load(plan.read_text())["spec"]["snapshot"]["from"].endswith(
            "/opt/backup/etcd-2026-04-08.db.gz"
        )
        assert "etcd-2026-04-09.db.gz" in json.dumps(found["warnings"])
    responder.runbook("run", plan, "--yes")
    assert responder.get("m1", "day") == "08"


def test_a_broken_link_on_a_node_is_named(responder):
    on(
        responder,
        "m1",
        "cd /opt/backup; ln -s /mnt/nfs/etcd.db etcd-2026-04-10.db; ln -s etcd-2026-04-08.db.gz good.gz",
    )
    on(responder, "m1", DESTROY)
    warnings = json.dumps(run_for_json(responder, "triage", "-o", responder.home / "ways")["warnings"])
    assert "etcd-2026-04-10.db" in warnings
    assert "good.gz" not in warnings

    on(responder, "m1", "mkdir -p /mnt/weekly /opt/backup/2026-04-01; ln -s /mnt/weekly /opt/backup/")
    on(responder, "m1", "ln -s 2026-04-01 /opt/backup/latest")
    given = run_for_json(responder, "triage", "-o", responder.home / "ways", "--snapshot", "host://m1/opt/backup")
    warnings = json.dumps(given["warnings"])
    assert "weekly/" in warnings
    assert "latest/" not in warnings


def test_triage_says_where_it_could_not_look_for_backups(responder):
    def collect_doubts():
        warnings = run_for_json(responder, "triage", "-o", responder.home / "ways")["warnings"]
        return json.dumps([one for one in warnings if one["id"] == "snapshot-doubtful"])

    on(responder, "m1", f"{DESTROY}; mv /opt/backup /opt/unmounted; ln -s /mnt/nfs /opt/backup")
    assert "host://m1/opt/backup" in collect_doubts()

    hangs = 'case "$*" in */opt/backup*) exec sleep 60; esac; exec /usr/bin/find "$@"'
    on(responder, "m1", f"rm /opt/backup; printf '#!/bin/sh\\n%s\\n' '{hangs}' > /usr/local/bin/find")
    on(responder, "m1", "chmod +x /usr/local/bin/find; mv /opt/unmounted /opt/backup")
    assert "on m1 did not finish" in collect_doubts()
    advised = run_for_json(responder, "triage", "-o", responder.home / "ways", "--snapshot", "host://m1/opt/backup")
    responder.runbook("run", advised["ways"][0]["plan"], "--yes")
    assert responder.get("m1", "day") == "08"


def test_a_disk_with_backups_that_is_not_mounted_is_named(responder):
    unmounted = "/opt/backup is in /etc/fstab, but is not mounted"
    on(responder, "m1", f"{DESTROY}; systemctl start kubelet; mv /opt/backup /srv/.disk; mkdir /opt/backup")
    on(responder, "m1", "echo '/srv/.disk /opt/backup none bind,nofail 0 0' >> /etc/fstab")
    assert unmounted in json.dumps(run_for_json(responder, "triage", "-o", responder.home / "ways")["warnings"])
    assert unmounted in json.dumps(run_for_json(responder, "init", "-o", responder.plan)["warnings"])
    given = ("--snapshot", "host://m1/opt/backup", "-o", responder.plan, "--force")
    assert unmounted in json.dumps(run_for_json(responder, "init", *given))
    below = ("--snapshot", "host://m1/opt/backup/etcd?latest=verified", "-o", responder.home / "ways")
    warnings = json.dumps(run_for_json(responder, "triage", *below)["warnings"])
    assert f"no directory /opt/backup/etcd; {unmounted}" in warnings

    on(responder, "m1", "cp /srv/.disk/*-07.db.gz /opt/backup")  # from the time before the disk was added
    assert unmounted in json.dumps(run_for_json(responder, "init", *given)["warnings"])
    assert unmounted in responder.runbook("preview", "--check", responder.plan, "--output=json").stdout

    on(responder, "m1", "mount /opt/backup")
    found = run_for_json(responder, "triage", "-o", responder.home / "ways")
    assert unmounted not in json.dumps(found)
    responder.runbook("run", found["ways"][0]["plan"], "--yes")
    assert responder.get("m1", "day") == "08"


def test_a_missing_disk_is_named_beside_snapshots_of_runbook(responder):
    on(responder, "m1", "mkdir -m 700 /opt/own; echo '/srv/.disk /opt/own none bind,nofail 0 0' >> /etc/fstab")
    run_for_json(responder, "init", "--kind", "backup", "--store", "host://m1/opt/own", "-o", responder.plan)
    write(responder.home, {"etcd.db.gz": base64.b64decode(on(responder, "m1", "base64 /opt/backup/*-08.db.gz"))})
    unmounted = "/opt/own is in /etc/fstab, but is not mounted"

    def run_snapshot_command(*words):
        return json.loads(responder.runbook("snapshot", *words, responder.plan, "--output=json").stdout)

    for made in (run_snapshot_command("push", responder.home / "etcd.db.gz"), run_snapshot_command("save")):
        assert [text for text in made["warnings"] if unmounted in text and "mount /opt/own" in text]
    found = run_for_json(responder, "triage", "--snapshot", "host://m1/opt/own?latest=verified")
    assert unmounted in json.dumps(found["warnings"])

    on(responder, "m1", "mkdir -m 700 /srv/.disk; mount /opt/own")
    on(responder, "m1", "echo '/srv/.other /opt/own/mysql none bind,nofail 0 0' >> /etc/fstab")  # hides no snapshot
    made = run_snapshot_command("save")
    assert "not mounted" not in json.dumps(made["warnings"])
    assert made["name"] in on(responder, "m1", "ls /srv/.disk").split()


def test_a_backup_deep_in_folders_is_found_and_restored(responder):
    folder = "/var/backups/etcd/2026/04/08"
    on(responder, "m1", f"mkdir -p {folder}; mv /opt/backup/*-08.db.gz '{folder}/etcd (m1).db.gz'; {DESTROY}")
    found = run_for_json(responder, "triage", "-o", responder.home / "ways")
    responder.runbook("run", found["ways"][0]["plan"], "--yes")
    assert responder.get("m1", "day") == "08"


def test_a_directory_in_a_plan_refuses_another_cluster_and_keeps_its_choice(responder):
    other = write(
        responder.home / "other", {"etcd.db.gz": gzip.compress(at_revision(1000, cluster_data.real_cluster_keys()))}
    )
    responder.write_plan(snapshot={"from": f"{other.as_uri()}?latest"})
    found = json.loads(responder.runbook("preview", "--check", responder.plan, "--output=json", code=3).stdout)[
        "findings"
    ]
    assert ("ClusterInUse", "blocks") in [(one["check"], one["severity"]) for one in found]

    on(
        responder,
        "m1",
        "cd /opt/backup; mkdir etcd-2026-04-08_02:00:00; mv *-08.db.gz etcd-2026-04-08_02:00:00/snapshot.db",
    )
    run_for_json(responder, "init", "--snapshot", "host://m1/opt/backup", "-o", responder.plan, "--force")
    responder.kill_at(("run", responder.plan, "--yes"), begins("StageSnapshot"))
    responder.etcdctl("m1", "snapshot", "save", "/opt/backup/etcd-2026-04-10.db")
    responder.runbook("resume")
    assert responder.get("m1", "day") == "08"


def test_a_tar_of_etc_kubernetes_builds_a_new_machine(responder):
    def fetch(name, command):
        write(responder.home / "kept", {name: base64.b64decode(on(responder, "m1", f"{command} | base64"))})

    fetch("backup.tgz", "tar cz /opt/backup/*-08.db.gz /etc/kubernetes/pki")
    words = ("--fresh-hosts", "--snapshot", responder.home / "kept/backup.tgz", "-o", responder.plan)
    assert run_for_json(responder, "init", *words, code=3)["reference"] == "host-not-fresh"
    fetch("config.tar", "tar c -C /etc kubernetes")
    key = on(responder, "m1", "cat /etc/kubernetes/pki/ca.key")
    on(responder, "m1", "kubeadm reset --force")
    run_for_json(responder, "init", *words)
    responder.runbook("run", responder.plan, "--yes")
    assert responder.get("m1", "day") == "08"
    assert on(responder, "m1", "cat /etc/kubernetes/pki/ca.key") == key


def test_triage_leads_from_a_reset_host_to_a_snapshot_and_a_copy_of_pki(responder):
    backup = responder.home / "kept"
    names = on(responder, "m1", "cd /etc/kubernetes; find pki -type f").split()
    write(backup, {name: on(responder, "m1", f"cat /etc/kubernetes/{name}").encode() for name in names})
    snapshot = responder.lab.snapshot(backup / "etcd.db")
    key = on(responder, "m1", "cat /etc/kubernetes/pki/ca.key")
    on(responder, "m1", "kubeadm reset --force")
    on(responder, "m1", "mkdir -p /var/lib/etcd/member")
    problems = run_for_json(responder, "triage", "--snapshot", snapshot)["problems"]
    assert "hosts-empty" not in [problem["id"] for problem in problems], "its disk may have newer data"
    on(responder, "m1", "rmdir /var/lib/etcd/member")
    assert run_for_json(responder, "init", code=3)["reference"] == "no-etcd-manifest"
    report = run_for_json(responder, "triage", "--snapshot", snapshot)
    assert report["problems"][0]["id"] == "hosts-empty"
    advice = shlex.split(report["ways"][0]["steps"][0]["command"])
    responder.runbook(*advice[1:], cwd=responder.home)
    plan = responder.home / "new-machines.yaml"
    assert "the manifests are new" in " ".join(responder.runbook("preview", plan).stdout.split())
    responder.runbook("run", plan, "--yes")
    assert on(responder, "m1", "cat /etc/kubernetes/pki/ca.key") == key
