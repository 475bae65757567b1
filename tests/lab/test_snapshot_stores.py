"""Saved into each kind of store, listed, restored from there by ``?latest=verified``: on the lab, with real servers.

The servers of the object stores run in the operator's network, as the program does: there the hosts and the store both
are, and no traffic leaves the lab.
"""

from __future__ import annotations

import json
import os
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.stores.conftest import BUCKETS
from tests.support.lab_stores import Shipper, place

pytestmark = pytest.mark.lab


@pytest.fixture
def shipper(lab: Lab, tmp_path: Path) -> Shipper:
    return Shipper(lab, tmp_path)


@pytest.mark.parametrize("kind", ["file", "host", *BUCKETS])
def test_saved_listed_and_restored(shipper: Shipper, kind: str) -> None:
    desk = shipper
    with place(kind, desk) as store:
        desk.write_backup(store=store)
        desk.etcdctl("m1", "del", "after")
        desk.put("era", "kept")
        told = desk.saved()
        desk.put("era", "lost")
        desk.put("after", "the snapshot")
        listed = desk.listed()
        assert [s["name"] for s in listed["snapshots"]] == [told["name"]]
        assert listed["newest"] == told["name"]
        options = {k: v for k, v in store.items() if k == "endpoint"}
        source = {"from": f"{store['url']}?latest=verified", "identityFile": str(desk.identity)}
        desk.write_plan(snapshot=source | ({"store": options} if options else {}))
        desk.runbook("validate", desk.plan)
        desk.runbook("run", desk.plan, "--yes")
        desk.assert_restored(told["revision"] + 1_000_000_000)
        report = desk.runbook("report", desk.lines()[0]["run"]).stdout
        assert told["name"] in report
        desk.runbook("finish", desk.lines()[0]["run"], "--yes")
        url = f"{store['url']}/{told['name']}"
        options_ = ("--plan", desk.backup, "--identity-file", desk.identity, "--output", "json")
        proof = json.loads(desk.runbook("snapshot", "verify", url, *options_).stdout)
        assert proof["sha256"] == told["sha256"]
        assert not [n for n in os.listdir(desk.home) if "fetched" in n or n.endswith(".part")]
    desk.nothing_left()
