"""From `init --kind backup` to the unit files, without an edit."""

import json
import shlex
import subprocess
from pathlib import Path

import pytest

from runbook.base import age_keys, sshsig
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.plan.file import load as planfile
from runbook.plan.plan import StoreLocation
from tests.support.driver.discovery import ALL, DiscoveryDriver
from tests.support.errors import next_steps
from tests.support.objects import run_command, run_for_json
from tests.support.store import PUBLIC

pytestmark = pytest.mark.slow

ENDPOINT = "http://127.0.0.1:9"


@pytest.fixture
def responder(tmp_path, monkeypatch):
    variables = {"ENDPOINT_URL": ENDPOINT, "REGION": "eu", "ACCESS_KEY_ID": "dummy", "SECRET_ACCESS_KEY": "hunter2"}
    for name, value in variables.items():
        monkeypatch.setenv(f"AWS_{name}", value)
    monkeypatch.setattr("runbook.triage.plan_writing.protection._COLLECTORS", ())
    return DiscoveryDriver(tmp_path, monkeypatch)


def init_backup(responder, *words, code=0):
    return responder.init(*ALL, "--kind=backup", "-o", "backup.yaml", "--force", *words, code=code)


def load_plan():
    return planfile.load_backup(Path("backup.yaml"))[0]


def test_a_store_alone_is_enough_to_set_up_backups_and_drills(responder):
    said = init_backup(responder, "--store", "s3://backups/prod")
    backup = load_plan()
    key = responder.home / "backup.key"
    secret = key.read_text().split()[-1]
    assert backup.store == StoreLocation("s3://backups/prod", ENDPOINT, "eu")
    assert backup.recipients == (age_keys.public_key_of(key),)
    assert key.stat().st_mode & 0o777 == 0o600
    assert backup.bundle is True
    assert backup.follow.wanted is True
    assert backup.metrics.is_dir()
    assert str(key) in said.stderr

    written = run_for_json(*shlex.split(next_steps(said.stdout)[-1].command)[2:])
    texts = {Path(file).name: Path(file).read_text() for file in written["files"]}
    script = Path(written["script"]).read_text()
    (enable,) = (line.split("--now")[1].split() for line in script.splitlines() if "enable --now" in line)
    assert len(enable) == 3
    assert enable == [name for name in texts if "[Install]" in texts[name]]
    drill, warnings = planfile.load_drill(Path(written["files"][-1]))
    assert drill.store == backup.store
    assert drill.identity_file == key
    assert drill.metrics == backup.metrics
    assert warnings == ()
    assert drill.signed_by == backup.signed_by
    assert drill.signed_by != ()
    everything = said.stdout + said.stderr + backup.text.decode() + json.dumps([written, texts, script])
    assert [word for word in (secret, "hunter2") if word in everything] == []


@pytest.mark.parametrize(
    "words",
    [
        pytest.param("", id="without a store"),
        pytest.param("--store store", id="with a store"),
        pytest.param("--key keys/a", id="with a named key"),
    ],
)
def test_every_backup_plan_encrypts(responder, words):
    init_backup(responder, *words.split())
    key = Path("keys/a" if "--key" in words else "backup.key")
    assert load_plan().recipients == (age_keys.public_key_of(key),)


@pytest.mark.parametrize(
    ("words", "file"),
    [
        pytest.param("", "backup-signing.key", id="without a store"),
        pytest.param("--store store --key keys/prod.key", "keys/prod-signing.key", id="beside the age key"),
        pytest.param(f"--store store --recipient {PUBLIC}", "backup-signing.key", id="without a private age key"),
    ],
)
def test_every_backup_plan_signs(responder, words, file):
    init_backup(responder, *words.split())
    key = responder.home / file
    assert load_plan().sign == key
    assert load_plan().signed_by == (sshsig.public_text(sshsig.load_key(key)),)
    assert key.stat().st_mode & 0o777 == 0o600


def test_an_existing_signing_key_is_kept(responder):
    init_backup(responder)
    first = load_plan().signed_by
    init_backup(responder)
    assert load_plan().signed_by == first


def test_an_existing_key_is_kept(responder):
    init_backup(responder, "--store", "store", "--key", "keys/a")
    first = load_plan().recipients
    init_backup(responder, "--store", "store", "--key", "keys/a", "--recipient", PUBLIC)
    assert load_plan().recipients == (PUBLIC, *first)


def test_a_public_key_alone_leaves_no_private_key_here(responder):
    assert "spec.drill" in init_backup(responder, "--store", "store", "--recipient", PUBLIC).stderr
    assert load_plan().drill is None
    assert not Path("backup.key").exists()


def test_a_store_on_a_node_has_no_follower(responder):
    init_backup(responder, "--store", "host://m1/opt/backup")
    assert len(run_for_json("schedule", "backup.yaml", "-o", "units")["files"]) == 2


@pytest.mark.parametrize(
    "words",
    [
        pytest.param("--metrics m", id="metrics without a store"),
        pytest.param("--store ftp://a/b", id="an unknown kind of store"),
        pytest.param("--store s3://backups/a --endpoint minio", id="an endpoint that is no URL"),
        pytest.param("--store s --key etcd.db", id="a file that is no key"),
        pytest.param(f"--store s --key {PUBLIC}", id="a public key as --key"),
        pytest.param("--store s --recipient age1short", id="a recipient that is too short"),
        pytest.param("--store etcd.db/below", id="a store below a file"),
    ],
)
def test_bad_options_leave_nothing(responder, words):
    before = set(responder.home.iterdir())
    init_backup(responder, *words.split(), code=2)
    assert set(responder.home.iterdir()) == before


def test_the_cronjob_gets_no_key_that_decrypts_and_says_how_to_store_a_bundle(responder):
    init_backup(responder, "--store", "s3://backups/prod")
    file = Path("backup.yaml")
    file.write_text(file.read_text().replace("  schedule:\n", "  schedule:\n    image: example.com/runbook:1\n"))
    done = run_command("schedule", file)
    assert "runbook snapshot save backup.yaml" in done.stderr
    assert [word for word in ("ca.key", "backup.key") if word in done.stdout] == []


def test_a_restore_plan_records_the_endpoint_too(responder, monkeypatch):
    monkeypatch.setattr("runbook.triage.plan_writing.stored_snapshot.look_up", lambda url, **_: SnapshotCandidate(url))
    text = responder.init(*ALL, "--snapshot", "s3://backups/prod?latest=verified").stdout
    plan, _ = planfile.read(text.encode(), Path("p"))
    assert plan.snapshot.store == StoreLocation("s3://backups/prod", ENDPOINT, "eu")


def test_the_private_key_is_not_put_among_the_snapshots(responder):
    assert "--key" in init_backup(responder, "--store", "store", "--key", "store/k", code=2).stderr
    assert not Path("store").exists()


@pytest.mark.parametrize(
    ("program", "count"),
    [
        pytest.param("/bin/sh", 0, id="a program that stays"),
        pytest.param("/nowhere/runbook", 1, id="a missing program"),
        pytest.param("/tmp/nowhere/runbook", 2, id="a missing program in a temporary directory"),
    ],
)
def test_units_that_would_not_start_or_not_survive_a_boot_are_warned_of(responder, monkeypatch, program, count):
    monkeypatch.setattr("runbook.base.one_file.path", lambda: Path(program))
    init_backup(responder, "--store", "store")
    assert sum(program in one for one in run_for_json("schedule", "backup.yaml", "-o", "units")["warnings"]) == count


def run_git(*words):
    return subprocess.run(["git", *words], capture_output=True, text=True, check=True).stdout


def stage_all_files():
    run_git("add", "-A")
    return run_git("ls-files", "-z").split("\0")


@pytest.mark.parametrize(
    "key",
    [
        pytest.param("backup.key", id="beside the plan"),
        pytest.param("prod/keys/backup.key", id="in a subdirectory"),
        pytest.param("#a [b]*.key ", id="a name with special characters"),
    ],
)
def test_git_does_not_take_the_key(responder, key):
    run_git("init", "-q")
    Path(".gitignore").write_text("*.db")
    Path("etcd.db").touch()
    said = init_backup(responder, "--store", "store", "--key", key)
    signing_key = str(load_plan().sign.relative_to(responder.home))
    assert {key, signing_key, "etcd.db", "backup.yaml"}.intersection(stage_all_files()) == {"backup.yaml"}
    assert str((responder.home / key).with_name(".gitignore")) in said.stderr
    assert ".gitignore" not in init_backup(responder, "--store", "store", "--key", key).stderr


def test_the_metrics_stay_out_of_the_work_tree(responder):
    run_git("init", "-q")
    init_backup(responder, "--store", "s3://backups/prod")
    assert load_plan().metrics.is_dir()
    assert not load_plan().metrics.is_relative_to(responder.home)


def test_a_key_outside_a_work_tree_gets_no_ignore_file(responder):
    init_backup(responder, "--store", "store")
    assert not Path(".gitignore").exists()


def test_a_key_that_git_ignores_gets_no_ignore_file(responder):
    run_git("init", "-q")
    Path(".gitignore").write_text("*.key\n")
    init_backup(responder, "--store", "store", "--key", "prod/backup.key")
    assert not Path("prod/.gitignore").exists()


def test_a_key_that_git_has_already_is_named(responder):
    init_backup(responder, "--store", "store")
    run_git("init", "-q")
    assert "backup.key" in stage_all_files()
    warnings = json.loads(init_backup(responder, "--store", "store", "--output", "json").stdout)["warnings"]
    assert any("rm --cached" in warning for warning in warnings)


def test_the_key_is_ignored_once_if_git_cannot_be_asked(responder):
    Path(".git").write_text("gitdir: /nowhere\n")
    assert "could not be asked" not in init_backup(responder, "--store", "store").stderr
    assert "Git could not be asked" in init_backup(responder, "--store", "store").stderr
    assert Path(".gitignore").read_text() == "/backup.key\n/backup-signing.key\n"


def test_no_key_is_created_where_git_would_take_it(responder):
    run_git("init", "-q")
    Path(".gitignore").mkdir()
    assert "file-unwritable" in init_backup(responder, "--store", "store", code=2).stderr
    assert not Path("backup.key").exists()


def test_an_existing_key_that_cannot_be_ignored_is_only_named(responder):
    init_backup(responder, "--store", "store")
    run_git("init", "-q")
    Path(".gitignore").mkdir()
    assert "Git does not ignore" in init_backup(responder, "--store", "store").stderr
