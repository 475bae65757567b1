"""Break a cluster, compare triage's answer with the table, paste its commands, and look at the cluster."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml

from tests.faults.triage.damage import do
from tests.faults.triage.kit import Responder, Up
from tests.lab.conftest import eventually
from tests.real.building import program
from tests.real.releases import DEFAULT

TABLE = yaml.safe_load(Path(__file__).with_name("clusters.yaml").read_text())
KUBEADM = program(DEFAULT, "kubeadm")


def install_kubeadm(desk: Responder) -> None:
    if not KUBEADM.exists():
        pytest.skip("the answer is right; its commands need the kubeadm that `make real` builds")
    for node in desk.lab.nodes:
        desk.lab.exec(node.name, ["install", "/dev/stdin", "/usr/local/bin/kubeadm"], KUBEADM.read_bytes(), check=True)


@pytest.mark.parametrize("name", TABLE["clusters"])
def test_the_answer_is_right_and_its_commands_work(name: str, up: Up) -> None:
    row = TABLE["clusters"][name]
    assert row["source"] in TABLE["sources"]
    desk = up(nodes=row.get("nodes", 3))
    do(desk, *row["do"])

    found = desk.triage(*(("--snapshot", desk.snapshot) if row.get("snapshot") else ()), "-o", "my plans")

    assert found["recommended"] == row["answer"]
    assert row.get("names", "") in found["ways"][row["answer"]]["why"]
    assert all(found["ways"][other]["open"] for other in row.get("also", ()))
    if row["answer"] == "renew-certificates":
        install_kubeadm(desk)
    do(desk, *row.get("person", ()))
    desk.follow(found["ways"][row["answer"]])
    desk.assert_whole(row.get("era", "old" if row["answer"] == "snapshot" else "kept"))
    eventually("nothing is left to do", lambda: desk.triage()["recommended"] == "nothing", within=30, every=10)
