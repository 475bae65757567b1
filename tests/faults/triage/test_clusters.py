"""Break a cluster, compare triage's answer with the table, paste its commands, and look at the cluster."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml

from tests.faults.triage.damage import do
from tests.faults.triage.kit import Up
from tests.lab.conftest import eventually

TABLE = yaml.safe_load(Path(__file__).with_name("clusters.yaml").read_text())


@pytest.mark.parametrize("name", TABLE["clusters"])
def test_the_answer_is_right_and_its_commands_work(name: str, up: Up) -> None:
    row = TABLE["clusters"][name]
    assert row["source"] in TABLE["sources"]
    responder = up(nodes=row.get("nodes", 3), small=row.get("small", False))
    do(responder, *row["do"])

    snapshot = ("--snapshot", responder.snapshot) if row.get("snapshot") else ()
    found = responder.triage(*snapshot, "-o", "my plans")

    assert found["recommended"] == row["answer"]
    assert row.get("names", "") in found["ways"][row.get("choice", row["answer"])]["why"]
    assert all(found["ways"][other]["open"] for other in row.get("also", ()))
    do(responder, *row.get("person", ()))
    responder.follow(found["ways"][row["answer"]])
    if "choice" in row:
        do(responder, *row.get("meanwhile", ()))
        assert row["answer"] == "survivor" or responder.triage(*snapshot)["ways"]["point-in-time"]["source"]
        responder.follow(found["ways"][row["choice"]])
    if row.get("choice") == "undelete":  # unlike a restore, it keeps the later write
        assert responder.etcdctl("m1", "del", "after").strip() == "1"
    responder.assert_whole(row.get("era", "old" if row["answer"] == "snapshot" else "kept"))
    eventually("nothing is left to do", lambda: responder.triage()["recommended"] == "nothing", within=30, every=10)
