"""A backup plan signs its sidecars; restores and drills that require a signature refuse all other snapshots."""

import io
from dataclasses import replace
from typing import Any

import pytest

from benchmarks.tampering import Signed
from runbook.base.errors import Refused
from runbook.operate.snapshots.store_selection import select_snapshot
from runbook.plan.file.problems import PlanErrors
from runbook.plan.plan_digest import plan_digest
from runbook.snapshots.stores.sidecar import is_signed, with_signature
from tests.support.backup_plan import make_backup_plan
from tests.support.drills import Drills
from tests.support.restore_plans import restore
from tests.support.store import SAMPLE

pytestmark = pytest.mark.slow


def read_public_keys(signed: Signed) -> list[str]:
    return [(signed.folder / "key.pub").read_text().strip()]


def test_a_newer_snapshot_without_a_signature_is_refused(drills: Drills) -> None:
    required = {"require": "signed", "signedBy": read_public_keys(Signed(drills.home))}
    plan = make_backup_plan(drills.home, name="prod", store={"url": drills.shelf.url}, sign="key", encrypt={})
    drills.type("snapshot", "push", SAMPLE, plan.file)
    newest = f"{drills.shelf.url}?latest=verified"
    drills.type("snapshot", "verify", newest)  # rewrites the sidecar
    restoring = restore(**{"from": newest}, **required)
    genuine = select_snapshot(restoring, io.StringIO()).snapshot.name
    assert "signed" in drills.run(snapshot=required)["drill"]["passedTests"]
    forged = drills.put(hours=-0.01)
    with pytest.raises(Refused, match=f"{forged.name}.*{genuine}"):
        select_snapshot(restoring, io.StringIO())
    for choose in ("latest-verified", "random"):
        assert drills.run(code=3, snapshot={**required, "choose": choose})["reference"] == "snapshot-not-signed"


def test_the_signature_binds_the_key_the_content_and_the_time(drills: Drills) -> None:
    ours, theirs = Signed(drills.home / "ours"), Signed(drills.home / "theirs")
    sidecar = with_signature(drills.shelf.put(), ours.key)
    assert is_signed(replace(sidecar, verified=""), [*read_public_keys(theirs), *read_public_keys(ours)])
    assert not is_signed(sidecar, read_public_keys(theirs))
    for field in ("sha256", "at", "name", "cluster", "signature"):
        change: dict[str, Any] = {field: "other"}
        assert not is_signed(replace(sidecar, **change), read_public_keys(ours))


def test_a_requirement_is_never_ignored(drills: Drills) -> None:
    keys, store = read_public_keys(Signed(drills.home)), {"from": "s3://backups/prod?latest=verified"}
    both = {"require": "signed", "signedBy": keys}
    for snapshot in ({**store, "require": "signed"}, {**store, "signedBy": keys}, {"from": "etcd.db", **both}):
        with pytest.raises(PlanErrors):
            restore(**snapshot)
    assert plan_digest(restore(**store)) != plan_digest(restore(**store, **both))
