"""`init --snapshot BACKUP_PLAN` writes the restore plan that a team keeps in Git."""

import json
from pathlib import Path

import pytest
import yaml

from runbook.plan.file import load as planfile
from tests.support.driver.discovery import ALL, DiscoveryDriver
from tests.support.driver.in_process import invoke

pytestmark = pytest.mark.slow

ENDPOINT = "http://127.0.0.1:9"


@pytest.fixture
def responder(tmp_path, monkeypatch):
    monkeypatch.setattr("runbook.triage.plan_writing.protection._COLLECTORS", ())
    return DiscoveryDriver(tmp_path, monkeypatch)


def write_backup_plan(responder, *words, hosts=ALL):
    responder.init(*hosts, "--kind=backup", "-o", "backup.yaml", *(words or ["--store=store"]))


def run_init(*words):
    return invoke("init", "--snapshot", "backup.yaml", "-o", "restore.yaml", *words)


def test_the_restore_plan_has_the_name_hosts_and_store_of_the_backup_plan(responder):
    write_backup_plan(responder, "--store=s3://backups/prod", f"--endpoint={ENDPOINT}", "--region=eu")
    done = run_init()
    assert done.exit_code == 0, done.output
    backup, _ = planfile.load_backup(Path("backup.yaml"))
    plan = planfile.load(Path("restore.yaml"))
    assert plan.name == backup.name
    assert plan.snapshot.base.store == backup.store
    assert [node.host for node in plan.nodes] == [node.host for node in backup.hosts.nodes]
    assert yaml.safe_load(Path("restore.yaml").read_text())["spec"]["snapshot"]["from"] == "s3://backups/prod?latest"


def read_planned_signers():
    return planfile.load_backup(Path("backup.yaml"))[0].signed_by


def test_the_restore_plan_requires_the_signature_on_a_machine_without_the_key(responder):
    write_backup_plan(responder)
    Path("backup-signing.key").unlink()
    done = run_init()
    assert done.exit_code == 0, done.output
    signers = planfile.load(Path("restore.yaml")).signed_by
    assert signers == read_planned_signers()
    assert signers != ()


def test_the_signers_come_from_the_key_if_the_backup_plan_lists_none(responder):
    write_backup_plan(responder)
    signers = read_planned_signers()
    document = yaml.safe_load(Path("backup.yaml").read_text())
    del document["spec"]["signedBy"]
    Path("backup.yaml").write_text(yaml.safe_dump(document))
    done = run_init()
    assert done.exit_code == 0, done.output
    assert planfile.load(Path("restore.yaml")).signed_by == signers


def test_the_drill_plan_has_the_store_and_requires_the_signature(responder):
    write_backup_plan(responder, "--store=s3://backups/prod", f"--endpoint={ENDPOINT}", "--region=eu")
    done = run_init("--kind=drill")
    assert done.exit_code == 0, done.output
    drill, _ = planfile.load_drill(Path("restore.yaml"))
    assert drill.store == planfile.load_backup(Path("backup.yaml"))[0].store
    assert drill.signed_by == read_planned_signers()
    assert drill.signed_by != ()


def test_init_logs_in_like_the_backups_but_the_plan_names_no_person(responder):
    write_backup_plan(
        responder, hosts=["--host=alice@10.0.1.10", "--host=alice@10.0.1.11", "--host=bob@10.0.1.12:2222"]
    )
    done = run_init("--output=json")
    assert done.exit_code == 0, done.output
    (warning,) = [text for text in json.loads(done.stdout)["warnings"] if "User bob" in text]
    logins = [target.node.ssh for target in responder.asked]
    assert [(ssh.user, ssh.identity_file, ssh.known_hosts_file) for ssh in logins] == [
        (user, responder.key, responder.known) for user in ("alice", "alice", "bob")
    ]
    assert str(responder.key) in warning
    nodes = planfile.load(Path("restore.yaml")).nodes
    assert [node.ssh.user_is_default for node in nodes] == [True, True, True]
    assert [node.ssh.port for node in nodes] == [22, 22, 2222]
    assert [file for file in (responder.key, responder.known) if str(file) in Path("restore.yaml").read_text()] == []


def test_the_shared_plan_has_no_bump_checksum_or_secrets_that_could_become_outdated(responder):
    write_backup_plan(responder)
    for machine in responder.machines:
        machine.etcd = machine.api = machine.db = False  # any other plan gets a bump from the clock
    done = run_init()
    assert done.exit_code == 0, done.output
    spec = yaml.safe_load(Path("restore.yaml").read_text())["spec"]
    assert "bumpRevision" not in spec["cluster"]
    assert spec["snapshot"]["sha256"] == ""
    assert spec["verify"]["secrets"] == []


def test_typed_hosts_are_added_and_replace_a_planned_login(responder):
    write_backup_plan(responder, hosts=ALL[:4])
    done = run_init("--host=ops@10.0.1.11", "--host=ops@10.0.1.12")
    assert done.exit_code == 0, done.output
    assert [target.node.ssh.user for target in responder.asked] == ["root", "ops", "ops"]
    assert len(planfile.load(Path("restore.yaml")).nodes) == 3


def test_another_kind_of_plan_is_refused(responder):
    responder.init(*ALL, "--snapshot=etcd.db", "-o", "backup.yaml")
    done = run_init()
    assert done.exit_code == 2, done.output
    assert "EtcdBackup" in done.stderr


def test_new_machines_take_no_backup_plan(responder):
    write_backup_plan(responder)
    done = run_init("--fresh-hosts")
    assert done.exit_code == 2, done.output
