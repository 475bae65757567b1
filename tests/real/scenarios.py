"""What runbook is put through on the real cluster, which has to be up: `make real`, or `make real S=plain`."""

from __future__ import annotations

import datetime
import json

import pytest

from tests.faults.kit import begins
from tests.lab.questions import QUESTIONS
from tests.real import encryption
from tests.real.api import secret
from tests.real.desk import RealDesk, config
from tests.real.judge import eventually, new_pods, new_service, no_compacted_loop, silent_nodes, watch_from, watches_end

pytestmark = pytest.mark.real
KILLED_AT = ["StopApiServers", "StopEtcd", "SwapData", "StartEtcd", "StartApiServers", "StartControllers"]


def test_judge(desk: RealDesk) -> None:
    """Those who judge see what they are there for: a silent watch, a frozen kube-proxy, a stopped kubelet."""
    first, worker = desk.lab.nodes[0], desk.lab.hosts[-1]
    now = desk.revision_shown()
    assert "hears nothing" in watch_from(desk.lab, first, now + 1_000_000_000)
    assert not watch_from(desk.lab, first, now)
    with pytest.raises(AssertionError, match="still open"), watches_end(desk.lab):
        pass
    loop = "yes required revision has been compacted | head -3 | tee -a /var/log/pods/kube-system_kube-sch*/*/*.log"
    with pytest.raises(AssertionError, match="compacted loop"), no_compacted_loop(desk.lab):
        desk.lab.exec(first.name, ["sh", "-c", loop], check=True)
    proxy = desk.lab.exec(first.name, ["crictl", "ps", "-q", "--name", "kube-proxy"], check=True).stdout.strip()
    desk.lab.exec(first.name, ["ctr", "-n", "k8s.io", "tasks", "kill", "-s", "SIGSTOP", proxy], check=True)
    try:
        with pytest.raises(AssertionError, match=f"a new Service answers on each node: {first.name}\\b(?!,)"):
            new_service(desk.lab, desk.api, within=15)
    finally:
        desk.lab.exec(first.name, ["ctr", "-n", "k8s.io", "tasks", "kill", "-s", "SIGCONT", proxy], check=True)
    desk.lab.exec(worker.name, ["systemctl", "stop", "kubelet"], check=True)
    try:
        since = datetime.datetime.now(datetime.UTC)
        with pytest.raises(AssertionError, match=f"{worker.name} (has not renewed its lease|is not Ready)"):
            eventually("a heartbeat", lambda: silent_nodes(desk.lab, desk.api, since), within=15)
        with pytest.raises(AssertionError, match="a new pod runs on each node: new-w1"):
            new_pods(desk.lab, desk.api, within=15)
    finally:
        desk.lab.exec(worker.name, ["systemctl", "start", "kubelet"], check=True)
    eventually("the worker works again", lambda: silent_nodes(desk.lab, desk.api, since))


def test_plain(desk: RealDesk) -> None:
    """From `init` to `finish`, with nothing in the way."""
    before = desk.left()
    desk.take_snapshot()
    assert not desk.init(), "of a healthy cluster nothing is to be said"
    desk.runbook("validate", desk.plan)
    warnings = desk.warnings()
    # The load balancer, what came after the snapshot, and that nothing is broken.
    true = {"ApiAddress", "WhatIsLost", "RestoreNeeded"}
    if desk.lab.spec["etcd"] == "3.5.16":  # Debian's, which has known faults
        true.add("EtcdVersion")
    assert set(warnings) == true
    assert all(count in warnings["WhatIsLost"] for count in ("3 pods", "1 deployment", "1 configmap"))
    with watches_end(desk.lab), desk.outage("run"):
        desk.runbook("run", desk.plan, "--yes")
    desk.judge("run")
    assert desk.era() == "kept"
    desk.runbook("finish", "--yes")
    assert desk.left() == before


def test_rollback(desk: RealDesk) -> None:
    """Back to the old data after restored API servers have served: clients have seen revisions that are taken back."""
    before = desk.left()
    desk.take_snapshot()
    desk.init()
    with desk.outage("run"):
        desk.runbook("run", desk.plan, "--yes")
    desk.judge("run")
    assert desk.era() == "kept"
    desk.api.apply(config("discarded", "written after the restore"))
    with watches_end(desk.lab), desk.outage("rollback"):
        desk.runbook("rollback", "--discard-writes")
    desk.judge("rollback")
    assert desk.era() == "lost", "the old data, with what came after the snapshot"
    assert "discarded" not in desk.api.kubectl("get", "configmaps", "-o", "name")
    desk.runbook("finish", "--yes")
    assert desk.left() == before


@pytest.mark.parametrize("step", KILLED_AT)
def test_killed(desk: RealDesk, step: str) -> None:
    """The engine is killed in the middle of the outage, and the run is resumed."""
    desk.take_snapshot()
    desk.init()
    with desk.outage("run and resume"):
        desk.kill_at(("run", desk.plan, "--yes"), begins(step))
        desk.runbook("resume")
    desk.judge("resume")
    assert desk.era() == "kept"
    desk.runbook("finish", "--yes")


@pytest.mark.parametrize(("step", "consent"), [("StartEtcd", []), ("StartControllers", ["--discard-writes"])])
def test_turned_back(desk: RealDesk, step: str, consent: list[str]) -> None:
    """A rollback in the outage: before a client could see the restored data, and after the API servers showed it."""
    desk.take_snapshot()
    desk.init()
    with desk.outage("run and rollback"):
        desk.kill_at(("run", desk.plan, "--yes"), begins(step))
        desk.runbook("rollback", *consent)
    desk.judge("rollback")
    assert desk.era() == "lost", "the old data, with what came after the snapshot"
    desk.runbook("finish", "--yes")


@pytest.mark.nodes(1)
def test_closed_terminal(desk: RealDesk) -> None:
    """The responder's terminal closes in the outage, and the run completes without it."""
    desk.take_snapshot()
    desk.init()
    with desk.outage("run"):
        assert desk.hang_up(("run", desk.plan, "--yes"), begins("StopEtcd")) == 0
    desk.judge("run")
    assert desk.era() == "kept"
    desk.runbook("finish", "--yes")


def test_cut(desk: RealDesk) -> None:
    """The cable of one host is pulled in the middle of the outage: the run halts, and goes on once it is in again."""
    desk.take_snapshot()
    desk.init()
    away = desk.lab.nodes[1].name
    with desk.outage("run, halt and resume"):
        try:
            run = ("run", desk.plan, "--yes")
            halted = desk.during(run, begins("SwapData"), lambda: desk.lab.unplug(away), code=4)
        finally:
            desk.lab.plug(away)
        assert away in halted.stderr
        desk.runbook("resume")
    desk.judge("resume")
    assert desk.era() == "kept"
    desk.runbook("finish", "--yes")


def test_destroyed(desk: RealDesk) -> None:
    """All etcd data is lost on all hosts; the plan is written from what is left.

    kubeadm's first node then starts an empty cluster, and its API server serves that.
    """
    desk.take_snapshot()
    desk.destroy()
    desk.init()
    with desk.outage("run"):
        desk.runbook("run", desk.plan, "--yes")
    desk.judge("run")
    assert desk.era() == "kept"
    desk.runbook("finish", "--yes")


def test_without(desk: RealDesk) -> None:
    """One host is off during the run, and comes back to it."""
    desk.take_snapshot()
    desk.init()
    gone = desk.lab.nodes[-1]
    desk.lab.crash(gone.name)
    with desk.outage("run"):
        desk.runbook("run", desk.plan, "--yes", "--without", gone.name)
    desk.lab.boot(gone.name)
    with desk.outage("resume"):
        desk.runbook("resume")
    desk.judge("resume")
    assert desk.era() == "kept"
    desk.runbook("finish", "--yes")


def test_saved(desk: RealDesk) -> None:
    """`snapshot save` from a member, encrypted into a store, and a restore of the newest verified one there."""
    before = desk.left()
    desk.api.apply(config("era", "kept"))
    desk.store.mkdir(mode=0o700)
    desk.write_backup(tools={"upload": str(desk.tools())})
    saved = desk.saved()
    assert saved["revision"] <= desk.revision_shown()
    assert desk.left() == before, "nothing of a snapshot stays on a host"
    desk.api.apply(config("era", "lost"))
    desk.init(f"file://{desk.store}?latest=verified", identity=desk.identity)
    with desk.outage("run"):
        desk.runbook("run", desk.plan, "--yes")
    desk.judge("run")
    assert desk.era() == "kept"
    desk.runbook("finish", "--yes")


def test_encrypted(desk: RealDesk) -> None:
    """Secrets are encrypted at rest, and the key of the snapshot's time has been replaced and removed since."""
    old, new = encryption.keys(desk.lab)
    encryption.use_keys(desk.lab, old, new)
    desk.api.apply(secret("sealed", "with the old key"))
    desk.take_snapshot()
    encryption.use_keys(desk.lab, new, old)
    encryption.write_again(desk.api)
    encryption.use_keys(desk.lab, new)
    desk.init()
    refused = desk.runbook("preview", "--check", desk.plan, "--output", "json", code=3)
    blocked = [each for each in json.loads(refused.stdout)["findings"] if each["severity"] == "blocks"]
    assert {each["check"] for each in blocked} == {"Encryption"}
    assert {each["host"] for each in blocked} == {host.name for host in desk.lab.nodes}
    encryption.use_keys(desk.lab, new, old)  # as the finding says; they stay, for Secrets of both are there
    with desk.outage("run"):
        desk.runbook("run", desk.plan, "--yes")
    desk.judge("run")
    assert desk.era() == "kept"
    assert "sealed" in desk.api.kubectl("get", "secret", "sealed", "-o", "name")
    desk.runbook("finish", "--yes")


def test_questions(desk: RealDesk) -> None:
    """A real kubelet, runtime and API server do what the procedure relies on, as the lab's stand-ins do."""
    for question in QUESTIONS:
        question(desk.lab)


@pytest.mark.nodes(1)
def test_single(desk: RealDesk) -> None:
    """A control plane of one node, without a worker."""
    desk.take_snapshot()
    desk.init()
    with desk.outage("run"):
        desk.runbook("run", desk.plan, "--yes")
    desk.judge("run")
    assert desk.era() == "kept"
    with desk.outage("rollback"):
        desk.runbook("rollback", "--discard-writes")
    desk.judge("rollback")
    assert desk.era() == "lost"
    desk.runbook("finish", "--yes")
