"""A namespace is deleted on a cluster with encrypted Secrets, and one command brings it back while a client writes."""

import time

import pytest

from tests.cluster.real import encryption, workloads
from tests.cluster.real.api import is_ready, unique
from tests.cluster.real.judge import eventually, new_pods
from tests.cluster.real.writer import Writer
from tests.support.driver.real import RealDriver
from tests.support.ledger import Ledger

pytestmark = pytest.mark.real


def not_running(ledger: Ledger) -> str:
    ready = sorted(
        pod["metadata"].get("labels", {}).get("app", "") for pod in ledger.get("pods")["items"] if is_ready(pod)
    )
    return "" if ready == ["db", "web", "web"] else f"ready are {ready}"


@pytest.mark.gate("real", group="incidents")
def test_a_namespace_is_undeleted(responder: RealDriver) -> None:
    lab, api = responder.lab, responder.api
    encryption.use_keys(lab, *encryption.keys(lab))
    new_pods(lab, api)  # API servers refuse much in their first seconds
    ledger = Ledger(api.kubectl, unique("ledger")).open()
    workloads.start_job(lab, ledger.name, "migrate")
    workloads.complete_job(lab, ledger.name, "migrate")
    eventually("its pods run", lambda: not_running(ledger))
    eventually("its workloads say so", lambda: "" if available(ledger) == [2, 1] else "not yet")
    before = ledger.state()
    with Writer(lab) as writer:
        writer.wait_for(10)
        workloads.delete_namespace(api, ledger.name)
        began = time.monotonic()
        responder.runbook(
            "undelete",
            f"namespace/{ledger.name}",
            "--host",
            f"root@{lab.nodes[0].ip}",
            *responder.hosts()[-4:],
            "--yes",
        )
        responder.figures["undelete"] = time.monotonic() - began
        assert available(ledger) == [2, 1], "the command ends once the workloads run"
        writer.wait_for(10)
    assert ledger.state() == before
    assert (ledger.get("job/migrate"), len(ledger.get("pods")["items"])) == ({}, 3)
    assert ledger.get(f"pv/{ledger.name}")["spec"]["claimRef"]["uid"] == ledger.get("pvc/data-db-0")["metadata"]["uid"]
    assert (writer.unanswered, writer.lost()) == (set(), set())

    responder.runbook("rollback")
    assert not ledger.get(f"namespace/{ledger.name}")
    responder.runbook("finish", "--yes")
    api.kubectl("delete", f"pv/{ledger.name}", f"crd/{ledger.books}")


def available(ledger: Ledger) -> list[int]:
    return [ledger.get(name)["status"].get("availableReplicas", 0) for name in ("deployment/web", "statefulset/db")]
