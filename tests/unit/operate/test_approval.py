"""A digest covers content, and nothing of the machine on which it was made."""

import gzip
import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from runbook.base.errors import UsageError
from runbook.operate.planning import approval
from runbook.operate.planning.prepare import PreparedRun, prepare_preview
from runbook.plan.file.load import load
from runbook.plan.recovery_report import RecoveryReport
from tests.support.store import SAMPLE

COMMON = {
    "nodes": [{"name": "m1", "host": "127.0.0.1", "peerURLs": ["https://127.0.0.1:2380"]}],
    "ssh": {"identityFile": "~/.ssh/key"},
    "tools": {"upload": "tools"},
    "notify": [{"urlFrom": {"file": "hook.txt"}}],
    "verify": {"checks": [{"name": "smoke", "run": "./smoke.sh"}]},
}
SOURCES = ["etcd.db", "HERE/etcd.db", "etcd.db.gz", "etcd.db?until=70", "file://HERE?latest=verified", "missing.db"]
MANIFEST = {"revertManifests": "m1", "from": "file://HERE/etcd.yaml", "sha256": "a" * 64, "components": ["etcd"]}
SPECS = [
    *({"snapshot": {"from": source}} for source in SOURCES),
    {"snapshot": {"from": "file://HERE/data/?until=70"}, "workers": ["127.0.0.2"]},
    {"snapshot": {"from": "host://m1/srv/etcd.db.age", "identityFile": "keys.txt"}},
    {"snapshot": {"from": "etcd.db"}, "steps": [{"name": "a", "at": "before-outage", "on": "local", "run": "./a.sh"}]},
    {"repair": [{"undelete": "namespace/shop", "from": "etcd.db", "encryptionConfig": "keys.yaml"}]},
    {"repair": [MANIFEST]},
]


def checkout(directory: Path, spec: dict[str, Any]) -> PreparedRun:
    (directory / "tools").mkdir(parents=True)
    for name in ("tools/etcdctl", "tools/etcdutl", "smoke.sh"):
        (directory / name).write_text(name)
    (directory / "etcd.db").write_bytes(SAMPLE.read_bytes())
    (directory / "etcd.db.gz").write_bytes(gzip.compress(b"one day", mtime=0))
    kind = "EtcdRepair" if "repair" in spec else "EtcdRestore"
    document = {"apiVersion": "runbook/v1", "kind": kind, "metadata": {"name": "prod"}, "spec": COMMON | spec}
    (directory / "plan.yaml").write_text(json.dumps(document).replace("HERE", str(directory)))
    return prepare_preview(load(directory / "plan.yaml", repairs=True))


@pytest.mark.slow
@pytest.mark.parametrize("spec", SPECS, ids=str)
def test_a_colleagues_checkout_has_the_same_digest(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, spec: Any) -> None:
    digests = set()
    for person in ("reviewer", "responder"):
        monkeypatch.setenv("HOME", str(tmp_path / person))
        digests.add(checkout(tmp_path / person / "repository", spec).digest)
    assert len(digests) == 1


def test_a_packed_file_on_this_machine_needs_no_connection(tmp_path: Path) -> None:
    restore = checkout(tmp_path, {"snapshot": {"from": "etcd.db.gz"}})
    assert approval.with_content_digest(restore, restore.plan, "ab" * 32).digest == restore.digest
    approved = approval.require_approved_steps(restore, restore.digest)
    (tmp_path / "etcd.db.gz").write_bytes(gzip.compress(b"the next day", mtime=0))
    assert prepare_preview(restore.plan).digest != restore.digest
    with pytest.raises(UsageError, match="digest-differs"):
        approval.require_approved_content(approved, restore.plan)


def test_the_digest_of_a_point_in_time_covers_its_objects_and_not_its_file(tmp_path: Path) -> None:
    restore = checkout(tmp_path, {"snapshot": {"from": "member://m1?until=70"}})

    def digest(objects_sha256: str, file_sha256: str) -> str:
        snapshot = replace(
            restore.plan.as_restore.snapshot, recovery_report=RecoveryReport(objects_sha256=objects_sha256)
        )
        return approval.with_content_digest(
            restore, replace(restore.plan.as_restore, snapshot=snapshot), file_sha256
        ).digest

    assert digest("same", "whole") == digest("same", "compacted")
    assert digest("same", "whole") != digest("other", "whole")
    assert digest("", "whole") != digest("", "other")  # a moment that 0.6.0 has kept


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "takes_offline", "takes_checked"),
    [
        ("host://m1/srv/etcd.db", True, True),
        ("member://m1?until=70", True, True),
        ("member://m1?until=2020-01-01T00:00:00Z", True, True),
        ("member://m1?until=2099-01-01T00:00:00Z", False, True),
        ("member://m1?until=before-delete:namespace/shop", False, True),
        ("member://freshest", False, True),
        ("host://m1/srv/", False, True),
        ("member://m1?salvage=true", False, False),
    ],
)
def test_the_kind_of_source_decides_whether_an_offline_or_a_checked_digest_approves_the_plan(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], source: str, takes_offline: bool, takes_checked: bool
) -> None:
    restore = checkout(tmp_path, {"snapshot": {"from": source}})

    def refusal(digest: str) -> str:
        try:
            approval.require_approved_steps(restore, digest)
        except UsageError as error:
            return error.reference
        return ""

    checked = approval.with_content_digest(restore, restore.plan, "ab" * 32).digest
    assert refusal(checked) == ("" if takes_checked else "snapshot-not-pinned")
    assert "warning" not in capsys.readouterr().err
    assert refusal(restore.digest) == ("" if takes_offline else "snapshot-not-pinned")
    assert ("warning" in capsys.readouterr().err) == takes_offline
    assert refusal("")
