"""A run dies in its outage, somebody puts the manifests back by hand, and clients write. Then the responder returns."""

import json

import pytest

from tests.cluster.real import members
from tests.cluster.real.judge import eventually, servers_not_ready
from tests.cluster.real.kubespray import sh
from tests.cluster.real.writer import Writer
from tests.support.driver.real import RUN, RealDriver
from tests.support.driver.witness import BUMP

pytestmark = [pytest.mark.real, pytest.mark.nodes(1, workers=1)]
MANIFESTS = "/etc/kubernetes/manifests"
START = 180.0
"""Seconds for a control plane to start. A kubelet looks for new manifests every 20."""


def kill_after(responder: RealDriver, step: str) -> None:
    """The run waits for the test between two steps, so no command of it is left on a host."""
    responder.kill_at(
        ("run", responder.plan, "--yes"), lambda line: (line.get("step"), line.get("to")) == (step, "DONE")
    )


def revive_and_write(responder: RealDriver) -> Writer:
    """Copy the missing manifests back from the run's directory, as a colleague without runbook would."""
    saved = f"{RUN}/{responder.lines()[0]['run']}/manifests"
    copy_missing = f'for file in *.yaml; do [ -e "{MANIFESTS}/$file" ] || cp "$file" {MANIFESTS}; done'
    for host in responder.lab.nodes:
        sh(responder.lab, host, f"cd {saved} && {copy_missing}")
    eventually("each API server is ready", lambda: servers_not_ready(responder.lab), within=START)
    with Writer(responder.lab) as writer:
        writer.wait_for(5)
    return writer


def refusal(responder: RealDriver, verb: str, code: int | None) -> dict:
    """Type the command without a terminal and without consent. It must leave the control plane alone."""
    before = containers(responder)
    result = json.loads(responder.runbook(verb, "--output", "json", code=code).stdout.splitlines()[-1])
    assert containers(responder) == before
    return result


def containers(responder: RealDriver) -> list[str]:
    ask = ["crictl", "ps", "-q", "--name", "^(etcd|kube-apiserver)$"]
    return sorted(
        word for host in responder.lab.nodes for word in responder.lab.exec(host.name, ask, check=True).stdout.split()
    )


def revision_of_etcd(responder: RealDriver) -> int:
    return members.status(responder.lab, responder.lab.nodes[0]).revision


def unnamed(responder: RealDriver, writer: Writer, result: str) -> set[str]:
    """The writes that are in none of the lists to which the result refers."""
    lists = [path.read_text() for path in responder.home.glob("state/runs/*/*.txt") if str(path) in result]
    return {name for name in writer.acknowledged if not any(name in text for text in lists)}


def test_resume_over_revived_old_data(responder: RealDriver) -> None:
    """`resume` halts until it has consent. The writes are then named and kept, so a rollback brings them back."""
    before = responder.left()
    responder.take_snapshot()
    responder.init()
    kill_after(responder, "StopEtcd")
    writer = revive_and_write(responder)
    assert responder.era() == "lost"

    assert refusal(responder, "resume", code=4)["reference"] == "more-at-stake"
    assert not writer.lost()

    shown = revision_of_etcd(responder)
    with responder.outage("resume"):
        result = responder.runbook("resume", "--yes").stdout
    responder.judge("resume")
    assert responder.era() == "kept"
    assert revision_of_etcd(responder) > shown
    assert writer.lost() == set(writer.acknowledged)
    assert not unnamed(responder, writer, result)

    with responder.outage("rollback"):
        responder.runbook("rollback", "--discard-writes")
    responder.judge("rollback")
    assert not writer.lost()
    responder.runbook("finish", "--yes")
    assert responder.left() == before


def test_rollback_over_revived_restored_data(responder: RealDriver) -> None:
    """The journal knows of no API server on the restored data. Yet `rollback` needs consent, and lowers no revision."""
    before = responder.left()
    snapshot_revision = responder.take_snapshot()
    responder.init()
    kill_after(responder, "StartEtcd")
    writer = revive_and_write(responder)
    assert responder.era() == "kept"
    assert revision_of_etcd(responder) > snapshot_revision + BUMP // 2

    refused = refusal(responder, "rollback", code=None)
    assert refused["exit_code"] in (2, 4)
    assert any("--discard-writes" in command for command in refused["next"])
    assert not writer.lost()

    shown = revision_of_etcd(responder)
    with responder.outage("rollback"):
        result = responder.runbook("rollback", "--discard-writes").stdout
    responder.judge("rollback")
    assert responder.era() == "lost", "the old data, with what came after the snapshot"
    assert revision_of_etcd(responder) > shown
    assert writer.lost() == set(writer.acknowledged)
    assert not unnamed(responder, writer, result)
    responder.runbook("finish", "--yes")
    assert responder.left() == before
