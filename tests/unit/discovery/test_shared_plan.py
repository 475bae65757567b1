"""`init --snapshot BACKUP_PLAN` writes the restore plan that a team keeps in Git."""

import json
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner

from runbook.cli.main import cli
from runbook.planfile import load as planfile
from tests.support.driver.discovery import ALL, DiscoveryDriver

ENDPOINT = "http://127.0.0.1:9"


@pytest.fixture
def responder(tmp_path, monkeypatch):
    monkeypatch.setattr("runbook.discovery.protection._COLLECTORS", ())
    return DiscoveryDriver(tmp_path, monkeypatch)


def write_backup_plan(responder, *words, hosts=ALL):
    responder.init(*hosts, "--kind=backup", "-o", "backup.yaml", *(words or ["--store=store"]))


def init(*words, code=0):
    done = CliRunner().invoke(cli, ["init", "--snapshot", "backup.yaml", "-o", "restore.yaml", *words])
    assert done.exit_code == code, done.output
    return done


def test_the_restore_plan_has_the_name_hosts_and_store_of_the_backup_plan(responder):
    write_backup_plan(responder, "--store=s3://backups/prod", f"--endpoint={ENDPOINT}", "--region=eu")
    init()
    backup, _ = planfile.load_backup(Path("backup.yaml"))
    plan = planfile.load(Path("restore.yaml"))
    assert (plan.name, plan.snapshot.base.store) == (backup.name, backup.store)
    assert [node.host for node in plan.nodes] == [node.host for node in backup.hosts.nodes]
    assert yaml.safe_load(Path("restore.yaml").read_text())["spec"]["snapshot"]["from"] == "s3://backups/prod?latest"


def planned_signers():
    return planfile.load_backup(Path("backup.yaml"))[0].signed_by


def test_the_restore_plan_requires_the_signature_on_a_machine_without_the_key(responder):
    write_backup_plan(responder)
    Path("backup-signing.key").unlink()
    init()
    assert planfile.load(Path("restore.yaml")).signed_by == planned_signers() != ()


def test_the_signers_come_from_the_key_if_the_backup_plan_lists_none(responder):
    write_backup_plan(responder)
    signers = planned_signers()
    document = yaml.safe_load(Path("backup.yaml").read_text())
    del document["spec"]["signedBy"]
    Path("backup.yaml").write_text(yaml.safe_dump(document))
    init()
    assert planfile.load(Path("restore.yaml")).signed_by == signers


def test_the_drill_plan_has_the_store_and_requires_the_signature(responder):
    write_backup_plan(responder, "--store=s3://backups/prod", f"--endpoint={ENDPOINT}", "--region=eu")
    init("--kind=drill")
    drill, _ = planfile.load_drill(Path("restore.yaml"))
    assert drill.store == planfile.load_backup(Path("backup.yaml"))[0].store
    assert drill.signed_by == planned_signers() != ()


def test_init_logs_in_like_the_backups_but_the_plan_names_no_person(responder):
    write_backup_plan(
        responder, hosts=["--host=alice@10.0.1.10", "--host=alice@10.0.1.11", "--host=bob@10.0.1.12:2222"]
    )
    (warning,) = [text for text in json.loads(init("--output=json").stdout)["warnings"] if "User bob" in text]
    logins = [target.node.ssh for target in responder.asked]
    assert [(ssh.user, ssh.identity_file, ssh.known_hosts_file) for ssh in logins] == [
        (user, responder.key, responder.known) for user in ("alice", "alice", "bob")
    ]
    assert str(responder.key) in warning
    nodes = planfile.load(Path("restore.yaml")).nodes
    assert [(node.ssh.user_is_default, node.ssh.port) for node in nodes] == [(True, 22), (True, 22), (True, 2222)]
    assert [file for file in (responder.key, responder.known) if str(file) in Path("restore.yaml").read_text()] == []


def test_the_shared_plan_has_no_bump_checksum_or_secrets_that_could_become_outdated(responder):
    write_backup_plan(responder)
    for machine in responder.machines:
        machine.etcd = machine.api = machine.db = False  # any other plan gets a bump from the clock
    init()
    spec = yaml.safe_load(Path("restore.yaml").read_text())["spec"]
    assert "bumpRevision" not in spec["cluster"]
    assert (spec["snapshot"]["sha256"], spec["verify"]["secrets"]) == ("", [])


def test_typed_hosts_are_added_and_replace_a_planned_login(responder):
    write_backup_plan(responder, hosts=ALL[:4])
    init("--host=ops@10.0.1.11", "--host=ops@10.0.1.12")
    assert [target.node.ssh.user for target in responder.asked] == ["root", "ops", "ops"]
    assert len(planfile.load(Path("restore.yaml")).nodes) == 3


def test_another_kind_of_plan_is_refused(responder):
    responder.init(*ALL, "--snapshot=etcd.db", "-o", "backup.yaml")
    assert "EtcdBackup" in init(code=2).stderr


def test_new_machines_take_no_backup_plan(responder):
    write_backup_plan(responder)
    init("--fresh-hosts", code=2)
