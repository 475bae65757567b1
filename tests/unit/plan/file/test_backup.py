"""Plans of the kind EtcdBackup: their schema, their errors, what they become."""

from pathlib import Path
from typing import Any

import pytest
import yaml
from jsonschema import Draft202012Validator

from runbook.plan.backup_plan import DEFAULT_KEEP, Backup, Schedule
from runbook.plan.file.load import load, load_backup, validate
from runbook.plan.file.problems import PlanErrors
from runbook.plan.file.schema import BACKUP, schema
from runbook.plan.file.value_formats import FORMATS
from runbook.plan.plan import Plan, StoreLocation, Timeouts, Tools
from runbook.plan.retention import RetentionCounts
from tests.support.golden import golden

ROOT = Path(__file__).parents[4]
KEY = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"
MINIMAL = f"""\
apiVersion: runbook/v1
kind: EtcdBackup
metadata: {{name: prod}}
spec:
  store: {{url: "s3://bucket/prod"}}
  encrypt: {{recipients: [{KEY}]}}
  nodes:
    - name: m1
      host: cp1
      peerURLs: ["https://10.0.1.10:2380"]
"""


def written(tmp_path: Path, text: str = MINIMAL) -> Path:
    path = tmp_path / "backup.yaml"
    path.write_text(text)
    return path


def changed(tmp_path: Path, **spec: Any) -> Path:
    data = yaml.safe_load(MINIMAL)
    data["spec"].update(spec)
    return written(tmp_path, yaml.safe_dump(data, sort_keys=False))


def told(path: Path) -> list[str]:
    return [f"{'warning: ' if p.warning else ''}{p.path}: {p.message}" for p in validate(path)]


def test_the_defaults_of_a_backup_plan_are_those_of_the_dataclasses(tmp_path: Path) -> None:
    one, hints = load_backup(written(tmp_path))
    assert hints == ()
    assert one == Backup("prod", StoreLocation("s3://bucket/prod"), one.hosts, recipients=(KEY,))
    assert (one.keep, one.schedule, one.hosts.tools) == (DEFAULT_KEEP, Schedule(), Tools())
    assert one.hosts.timeouts == Timeouts(command=60.0, restore=1800.0)
    assert [node.client_urls for node in one.hosts.nodes] == [("https://10.0.1.10:2379",)]
    assert type(one.hosts) is Plan


def test_the_example_backup_plan_is_loaded_with_all_its_values() -> None:
    one, hints = load_backup(ROOT / "plans" / "backup.yaml")
    assert hints == ()
    assert one.store == StoreLocation("s3://example-backups/prod-eu1", "", "eu-central-1", "aws:kms", "")
    assert one.keep == RetentionCounts(28, 0, 14, 8, 6)
    assert one.schedule.effective_cron == "0 */6 * * *"
    assert (one.schedule.deadline, one.schedule.secret) == (1800.0, "runbook-store")
    assert one.metrics == Path("/var/lib/node_exporter/textfile_collector")
    assert len(one.hosts.nodes) == 3


def test_the_example_shows_every_key() -> None:
    data = yaml.safe_load((ROOT / "plans" / "backup.yaml").read_text())["spec"]
    parts = schema(BACKUP)
    assert set(data) == set(parts["properties"]["spec"]["properties"])
    for key in ("store", "keep", "schedule"):
        assert set(data[key]) == set(parts["$defs"][key]["properties"]), key


def test_the_schema_is_valid_rejects_unknown_keys_and_uses_known_formats() -> None:
    Draft202012Validator.check_schema(schema(BACKUP))

    def visit(part: Any) -> None:
        if isinstance(part, dict):
            if "properties" in part:  # labels and annotations have free keys
                assert part["additionalProperties"] is False
            if isinstance(form := part.get("format"), str):
                assert form in FORMATS
            for below in part.values():
                visit(below)
        elif isinstance(part, list):
            for below in part:
                visit(below)

    visit(schema(BACKUP))


@pytest.mark.parametrize("name", ["node", "ssh", "paths", "duration", "url"])
def test_backup_and_restore_plans_share_the_same_schema_definitions(name: str) -> None:
    assert schema(BACKUP)["$defs"][name] == schema()["$defs"][name]


def test_each_kind_is_for_its_own_commands(tmp_path: Path) -> None:
    restore = ROOT / "plans" / "single-node.yaml"
    with pytest.raises(PlanErrors, match=r'"EtcdRestore".*EtcdBackup') as caught:
        load_backup(restore)
    golden(caught.value.problems[0].message)
    with pytest.raises(PlanErrors, match=r'"EtcdBackup".*EtcdRestore') as caught:
        load(written(tmp_path))
    golden(caught.value.problems[0].message)


WRONG: list[tuple[dict[str, Any], str]] = [
    ({"store": {"url": "s3://bucket", "kmsKey": "abc"}}, "spec.store.kmsKey"),
    ({"store": {"url": "gs://bucket", "serverSideEncryption": "AES256"}}, "spec.store.serverSideEncryption"),
    ({"store": {"url": "file:///srv/x", "region": "eu"}}, "spec.store.region"),
    ({"store": {"url": "s3://key:secret@bucket/x"}}, "spec.store.url"),
    ({"store": {"url": "s3://bucket/../x"}}, "spec.store.url"),
    ({"store": {"url": "s3://bucket/x?latest=verified"}}, "spec.store.url"),
    ({"store": {"url": "ftp://bucket/x"}}, "spec.store.url"),
    ({"store": {"url": "/srv/backups"}}, "spec.store.url"),
    ({"store": {"url": "file://srv/backups"}}, "spec.store.url"),
    ({"store": {"url": "s3://b/x"}}, "spec.store.url"),
    ({"store": {"url": "s3://bkt/x", "endpoint": "localhost:9000"}}, "spec.store.endpoint"),
    ({"store": {}}, "spec.store.url"),
    ({"encrypt": {"recipients": ["AGE-SECRET-KEY-1QQQ"]}}, "spec.encrypt.recipients[0]"),
    ({"encrypt": {"recipients": ["age1abc"]}}, "spec.encrypt.recipients[0]"),
    ({"keep": {"last": 0, "daily": 0, "weekly": 0, "monthly": 0}}, "spec.keep"),
    ({"keep": {"last": -1}}, "spec.keep.last"),
    ({"keep": {"lasts": 1}}, "spec.keep.lasts"),
    ({"schedule": {"pace": "slow"}}, "spec.schedule.pace"),
    ({"schedule": {"cron": "every day"}}, "spec.schedule.cron"),
    ({"schedule": {"image": "Not An Image"}}, "spec.schedule.image"),
    ({"tools": {"uploads": "/opt"}}, "spec.tools.uploads"),
    ({"tools": {"upload": ["x"]}}, "spec.tools.upload"),
    ({"paths": {"workspace": "/etc"}}, "spec.paths.workspace"),
    ({"snapshot": {"from": "x"}}, "spec.snapshot"),
]


@pytest.mark.parametrize(("spec", "path"), WRONG, ids=[path for _, path in WRONG])
def test_one_mistake_is_one_error(tmp_path: Path, spec: dict[str, Any], path: str) -> None:
    found = told(changed(tmp_path, **spec))
    assert len(found) == 1
    assert found[0].startswith(f"{path}: ")
    golden(*found)


def test_tools_are_brought_from_beside_the_plan(tmp_path: Path) -> None:
    assert load_backup(changed(tmp_path, tools={"upload": "bin"}))[0].hosts.tools.upload == tmp_path / "bin"
    assert load_backup(changed(tmp_path))[0].hosts.tools.upload is None


def test_no_secret_is_repeated(tmp_path: Path) -> None:
    [said] = told(changed(tmp_path, encrypt={"recipients": ["AGE-SECRET-KEY-1" + "Q" * 58]}))
    golden(said)
    assert "QQ" not in said


@pytest.mark.parametrize(
    "secret",
    [
        "AGE-SECRET-KEY-1" + "Q" * 58,
        "age-secret-key-1" + "q" * 58,
        "AGE-SECRET-KEY-PQ-1" + "Q" * 58,
        f"{KEY} AGE-SECRET-KEY-1" + "Q" * 10,
        "ssh-ed25519 AAAA AGE-SECRET-KEY-1QQQ",
        "-----BEGIN OPENSSH PRIVATE KEY-----\nQQQQ\n-----END OPENSSH PRIVATE KEY-----",
    ],
)
@pytest.mark.parametrize(
    "encrypt",
    [
        lambda key: {"recipients": [key]},
        lambda key: {"recipients": [key, key]},
        lambda key: {"recipients": key},
        lambda key: {"recipients": {key: ""}},
        lambda key: {key: ""},
    ],
)
def test_no_secret_is_repeated_wherever_it_stands(tmp_path: Path, secret: str, encrypt: Any) -> None:
    found = "\n".join(told(changed(tmp_path, encrypt=encrypt(secret))))
    assert "spec.encrypt" in found
    assert "QQ" not in found.upper()


OTHER = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIKFPkKd+alFxGBjZNywntJW+oktrBdfpwmpWQpHakuVJ"


@pytest.mark.parametrize(
    "key",
    [
        KEY.replace("ql3z7", "ql3z8"),
        KEY.replace("hjy", "jhy"),
        "ssh-ed25519 AAAA",
        OTHER[:-4],
        "ssh-rsa AAAAB3NzaC1yc2E=",
    ],
    ids=["changed", "swapped", "short", "cut off", "rsa"],
)
def test_a_key_that_the_encrypting_library_refuses_is_told_with_its_place(tmp_path: Path, key: str) -> None:
    path = changed(tmp_path, encrypt={"recipients": [KEY, OTHER, key]})
    [said] = [str(problem) for problem in validate(path)]
    line = next(at for at, text in enumerate(path.read_text().splitlines(), 1) if text.strip() == f"- {key}")
    assert said.startswith(f"{path}:{line}:7: spec.encrypt.recipients[2]: ")
    assert f'"{key[:12]}' in said
    assert "age-keygen -y" in said
    golden(said.partition("[2]: ")[2])


def test_a_store_on_a_node_that_is_not_there(tmp_path: Path) -> None:
    found = told(changed(tmp_path, store={"url": "host://m9/srv"}))
    assert found[0].startswith("spec.store.url: ")
    golden(found[0])


def test_a_store_on_the_cluster_is_warned_of(tmp_path: Path) -> None:
    [said] = told(changed(tmp_path, store={"url": "host://m1/srv/backups"}))
    assert said.startswith("warning: spec.store.url: ")
    golden(said)


def test_a_store_that_all_can_read_is_warned_of(tmp_path: Path) -> None:
    [said] = told(changed(tmp_path, encrypt={"recipients": []}))
    assert said.startswith("warning: spec.encrypt.recipients: ")
    golden(said)
