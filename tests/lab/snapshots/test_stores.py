"""Saved into each kind of store, listed, restored from there by ``?latest=verified``: on the lab, with real servers.

The servers of the object stores run in the operator's network, as the program does: there the hosts and the store both
are, and no traffic leaves the lab.
"""

import json
import os
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.integration.stores.conftest import BUCKETS
from tests.support.lab_backups import assert_nothing_left_on_hosts
from tests.support.lab_stores import Shipper, store_settings

pytestmark = pytest.mark.lab


@pytest.fixture
def shipper(lab: Lab, tmp_path: Path) -> Shipper:
    return Shipper(lab, tmp_path)


@pytest.mark.parametrize("kind", ["file", "host", *BUCKETS])
def test_a_snapshot_is_saved_listed_and_restored_in_each_kind_of_store(shipper: Shipper, kind: str) -> None:
    responder = shipper
    with store_settings(kind, responder) as store:
        responder.write_backup(store=store)
        responder.etcdctl("m1", "del", "after")
        responder.put("era", "kept")
        told = responder.saved()
        responder.put("era", "lost")
        responder.put("after", "the snapshot")
        listed = responder.listed()
        assert [s["name"] for s in listed["snapshots"]] == [told["name"]]
        assert listed["newest"] == told["name"]
        options = {k: v for k, v in store.items() if k == "endpoint"}
        source = {"from": f"{store['url']}?latest=verified", "identityFile": str(responder.identity)}
        responder.write_plan(snapshot=source | ({"store": options} if options else {}))
        responder.runbook("validate", responder.plan)
        responder.runbook("run", responder.plan, "--yes")
        responder.assert_restored(told["revision"] + 1_000_000_000)
        report = responder.runbook("report", responder.lines()[0]["run"]).stdout
        assert told["name"] in report
        responder.runbook("finish", responder.lines()[0]["run"], "--yes")
        url = f"{store['url']}/{told['name']}"
        options_ = ("--plan", responder.backup, "--identity-file", responder.identity, "--output", "json")
        proof = json.loads(responder.runbook("snapshot", "verify", url, *options_).stdout)
        assert proof["sha256"] == told["sha256"]
        assert not [n for n in os.listdir(responder.home) if "fetched" in n or n.endswith(".part")]
    assert_nothing_left_on_hosts(responder.lab)
