"""A run dies in its outage, somebody puts the manifests back by hand, and clients write. Then the responder returns."""

from __future__ import annotations

import json

import pytest

from tests.lab.kit import BUMP
from tests.real import members
from tests.real.desk import RUN, RealDesk
from tests.real.judge import eventually, servers_not_ready
from tests.real.kubespray import sh
from tests.real.writer import Writer

pytestmark = [pytest.mark.real, pytest.mark.nodes(1, workers=1)]
MANIFESTS = "/etc/kubernetes/manifests"
START = 180.0
"""Seconds for a control plane to start. A kubelet looks for new manifests every 20."""


def kill_after(desk: RealDesk, step: str) -> None:
    """The run waits for the test between two steps, so no command of it is left on a host."""
    desk.kill_at(("run", desk.plan, "--yes"), lambda line: (line.get("step"), line.get("to")) == (step, "DONE"))


def revive_and_write(desk: RealDesk) -> Writer:
    """Copy the missing manifests back from the run's directory, as a colleague without runbook would."""
    saved = f"{RUN}/{desk.lines()[0]['run']}/manifests"
    copy_missing = f'for file in *.yaml; do [ -e "{MANIFESTS}/$file" ] || cp "$file" {MANIFESTS}; done'
    for host in desk.lab.nodes:
        sh(desk.lab, host, f"cd {saved} && {copy_missing}")
    eventually("each API server is ready", lambda: servers_not_ready(desk.lab), within=START)
    with Writer(desk.lab) as writer:
        writer.wait_for(5)
    return writer


def refusal(desk: RealDesk, verb: str, code: int | None) -> dict:
    """Type the command without a terminal and without consent. It must leave the control plane alone."""
    before = containers(desk)
    result = json.loads(desk.runbook(verb, "--output", "json", code=code).stdout.splitlines()[-1])
    assert containers(desk) == before
    return result


def containers(desk: RealDesk) -> list[str]:
    ask = ["crictl", "ps", "-q", "--name", "^(etcd|kube-apiserver)$"]
    return sorted(word for host in desk.lab.nodes for word in desk.lab.exec(host.name, ask, check=True).stdout.split())


def revision_of_etcd(desk: RealDesk) -> int:
    return members.status(desk.lab, desk.lab.nodes[0]).revision


def unnamed(desk: RealDesk, writer: Writer, result: str) -> set[str]:
    """The writes that are in none of the lists to which the result refers."""
    lists = [path.read_text() for path in desk.home.glob("state/runs/*/*.txt") if str(path) in result]
    return {name for name in writer.acknowledged if not any(name in text for text in lists)}


def test_resume_over_revived_old_data(desk: RealDesk) -> None:
    """`resume` halts until it has consent. The writes are then named and kept, so a rollback brings them back."""
    before = desk.left()
    desk.take_snapshot()
    desk.init()
    kill_after(desk, "StopEtcd")
    writer = revive_and_write(desk)
    assert desk.era() == "lost"

    assert refusal(desk, "resume", code=4)["reference"] == "more-at-stake"
    assert not writer.lost()

    shown = revision_of_etcd(desk)
    with desk.outage("resume"):
        result = desk.runbook("resume", "--yes").stdout
    desk.judge("resume")
    assert desk.era() == "kept"
    assert revision_of_etcd(desk) > shown
    assert writer.lost() == set(writer.acknowledged)
    assert not unnamed(desk, writer, result)

    with desk.outage("rollback"):
        desk.runbook("rollback", "--discard-writes")
    desk.judge("rollback")
    assert not writer.lost()
    desk.runbook("finish", "--yes")
    assert desk.left() == before


def test_rollback_over_revived_restored_data(desk: RealDesk) -> None:
    """The journal knows of no API server on the restored data. Yet `rollback` needs consent, and lowers no revision."""
    before = desk.left()
    snapshot_revision = desk.take_snapshot()
    desk.init()
    kill_after(desk, "StartEtcd")
    writer = revive_and_write(desk)
    assert desk.era() == "kept"
    assert revision_of_etcd(desk) > snapshot_revision + BUMP // 2

    refused = refusal(desk, "rollback", code=None)
    assert refused["exit_code"] in (2, 4)
    assert any("--discard-writes" in command for command in refused["next"])
    assert not writer.lost()

    shown = revision_of_etcd(desk)
    with desk.outage("rollback"):
        result = desk.runbook("rollback", "--discard-writes").stdout
    desk.judge("rollback")
    assert desk.era() == "lost", "the old data, with what came after the snapshot"
    assert revision_of_etcd(desk) > shown
    assert writer.lost() == set(writer.acknowledged)
    assert not unnamed(desk, writer, result)
    desk.runbook("finish", "--yes")
    assert desk.left() == before
