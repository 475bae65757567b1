"""What runbook is put through on the real cluster, which has to be up: `make real`, or `make real S=plain`."""

import datetime
import json

import pytest

from tests.cluster.real import encryption
from tests.cluster.real.api import secret
from tests.cluster.real.judge import (
    eventually,
    new_pods,
    new_service,
    no_compacted_loop,
    silent_nodes,
    watch_from,
    watches_end,
)
from tests.lab.lab.questions import QUESTIONS
from tests.support.driver.real import RealDriver, config
from tests.support.journal_commands import begins

pytestmark = pytest.mark.real
KILLED_AT = ["StopApiServers", "StopEtcd", "SwapData", "StartEtcd", "StartApiServers", "StartControllers"]


def test_judge(responder: RealDriver) -> None:
    """Those who judge see what they are there for: a silent watch, a frozen kube-proxy, a stopped kubelet."""
    first, worker = responder.lab.nodes[0], responder.lab.hosts[-1]
    now = responder.revision_shown()
    assert "hears nothing" in watch_from(responder.lab, first, now + 1_000_000_000)
    assert not watch_from(responder.lab, first, now)
    with pytest.raises(AssertionError, match="still open"), watches_end(responder.lab):
        pass
    loop = "yes required revision has been compacted | head -3 | tee -a /var/log/pods/kube-system_kube-sch*/*/*.log"
    with pytest.raises(AssertionError, match="compacted loop"), no_compacted_loop(responder.lab):
        responder.lab.exec(first.name, ["sh", "-c", loop], check=True)
    proxy = responder.lab.exec(first.name, ["crictl", "ps", "-q", "--name", "kube-proxy"], check=True).stdout.strip()
    responder.lab.exec(first.name, ["ctr", "-n", "k8s.io", "tasks", "kill", "-s", "SIGSTOP", proxy], check=True)
    try:
        with pytest.raises(AssertionError, match=f"a new Service answers on each node: {first.name}\\b(?!,)"):
            new_service(responder.lab, responder.api, within=15)
    finally:
        responder.lab.exec(first.name, ["ctr", "-n", "k8s.io", "tasks", "kill", "-s", "SIGCONT", proxy], check=True)
    responder.lab.exec(worker.name, ["systemctl", "stop", "kubelet"], check=True)
    try:
        since = datetime.datetime.now(datetime.UTC)
        with pytest.raises(AssertionError, match=f"{worker.name} (has not renewed its lease|is not Ready)"):
            eventually("a heartbeat", lambda: silent_nodes(responder.lab, responder.api, since), within=15)
        with pytest.raises(AssertionError, match="a new pod runs on each node: new-w1"):
            new_pods(responder.lab, responder.api, within=15)
    finally:
        responder.lab.exec(worker.name, ["systemctl", "start", "kubelet"], check=True)
    eventually("the worker works again", lambda: silent_nodes(responder.lab, responder.api, since))


def test_plain(responder: RealDriver) -> None:
    """From `init` to `finish`, with nothing in the way."""
    before = responder.left()
    responder.take_snapshot()
    assert not responder.init(), "of a healthy cluster nothing is to be said"
    responder.runbook("validate", responder.plan)
    warnings = responder.warnings()
    # The load balancer, what came after the snapshot, and that nothing is broken.
    true = {"ApiAddress", "WhatIsLost", "RestoreNeeded"}
    if responder.lab.spec["etcd"] == "3.5.16":  # Debian's, which has known faults
        true.add("EtcdVersion")
    assert set(warnings) == true
    assert all(count in warnings["WhatIsLost"] for count in ("3 pods", "1 deployment", "1 configmap"))
    with watches_end(responder.lab), responder.outage("run"):
        responder.runbook("run", responder.plan, "--yes")
    responder.judge("run")
    assert responder.era() == "kept"
    responder.runbook("finish", "--yes")
    assert responder.left() == before


def test_rollback(responder: RealDriver) -> None:
    """Back to the old data after restored API servers have served: clients have seen revisions that are taken back."""
    before = responder.left()
    responder.take_snapshot()
    responder.init()
    with responder.outage("run"):
        responder.runbook("run", responder.plan, "--yes")
    responder.judge("run")
    assert responder.era() == "kept"
    responder.api.apply(config("discarded", "written after the restore"))
    with watches_end(responder.lab), responder.outage("rollback"):
        responder.runbook("rollback", "--discard-writes")
    responder.judge("rollback")
    assert responder.era() == "lost", "the old data, with what came after the snapshot"
    assert "discarded" not in responder.api.kubectl("get", "configmaps", "-o", "name")
    responder.runbook("finish", "--yes")
    assert responder.left() == before


@pytest.mark.parametrize("step", KILLED_AT)
def test_killed(responder: RealDriver, step: str) -> None:
    """The engine is killed in the middle of the outage, and the run is resumed."""
    responder.take_snapshot()
    responder.init()
    with responder.outage("run and resume"):
        responder.kill_at(("run", responder.plan, "--yes"), begins(step))
        responder.runbook("resume")
    responder.judge("resume")
    assert responder.era() == "kept"
    responder.runbook("finish", "--yes")


@pytest.mark.parametrize(("step", "consent"), [("StartEtcd", []), ("StartControllers", ["--discard-writes"])])
def test_turned_back(responder: RealDriver, step: str, consent: list[str]) -> None:
    """A rollback in the outage: before a client could see the restored data, and after the API servers showed it."""
    responder.take_snapshot()
    responder.init()
    with responder.outage("run and rollback"):
        responder.kill_at(("run", responder.plan, "--yes"), begins(step))
        responder.runbook("rollback", *consent)
    responder.judge("rollback")
    assert responder.era() == "lost", "the old data, with what came after the snapshot"
    responder.runbook("finish", "--yes")


@pytest.mark.nodes(1)
def test_closed_terminal(responder: RealDriver) -> None:
    """The responder's terminal closes in the outage, and the run completes without it."""
    responder.take_snapshot()
    responder.init()
    with responder.outage("run"):
        assert responder.hang_up(("run", responder.plan, "--yes"), begins("StopEtcd")) == 0
    responder.judge("run")
    assert responder.era() == "kept"
    responder.runbook("finish", "--yes")


def test_cut(responder: RealDriver) -> None:
    """The cable of one host is pulled in the middle of the outage: the run halts, and goes on once it is in again."""
    responder.take_snapshot()
    responder.init()
    away = responder.lab.nodes[1].name
    with responder.outage("run, halt and resume"):
        try:
            run = ("run", responder.plan, "--yes")
            halted = responder.during(run, begins("SwapData"), lambda: responder.lab.unplug(away), code=4)
        finally:
            responder.lab.plug(away)
        assert away in halted.stderr
        responder.runbook("resume")
    responder.judge("resume")
    assert responder.era() == "kept"
    responder.runbook("finish", "--yes")


def test_destroyed(responder: RealDriver) -> None:
    """All etcd data is lost on all hosts; the plan is written from what is left.

    kubeadm's first node then starts an empty cluster, and its API server serves that.
    """
    responder.take_snapshot()
    responder.destroy()
    responder.init()
    with responder.outage("run"):
        responder.runbook("run", responder.plan, "--yes")
    responder.judge("run")
    assert responder.era() == "kept"
    responder.runbook("finish", "--yes")


def test_without(responder: RealDriver) -> None:
    """One host is off during the run, and comes back to it."""
    responder.take_snapshot()
    responder.init()
    gone = responder.lab.nodes[-1]
    responder.lab.crash(gone.name)
    with responder.outage("run"):
        responder.runbook("run", responder.plan, "--yes", "--without", gone.name)
    responder.lab.boot(gone.name)
    with responder.outage("resume"):
        responder.runbook("resume")
    responder.judge("resume")
    assert responder.era() == "kept"
    responder.runbook("finish", "--yes")


def test_saved(responder: RealDriver) -> None:
    """`snapshot save` from a member, encrypted into a store, and a restore of the newest verified one there."""
    before = responder.left()
    responder.api.apply(config("era", "kept"))
    responder.store.mkdir(mode=0o700)
    responder.write_backup(tools={"upload": str(responder.tools())})
    saved = responder.saved()
    assert saved["revision"] <= responder.revision_shown()
    assert responder.left() == before, "nothing of a snapshot stays on a host"
    responder.api.apply(config("era", "lost"))
    responder.init(f"file://{responder.store}?latest=verified", identity=responder.identity)
    with responder.outage("run"):
        responder.runbook("run", responder.plan, "--yes")
    responder.judge("run")
    assert responder.era() == "kept"
    responder.runbook("finish", "--yes")


def test_encrypted(responder: RealDriver) -> None:
    """Secrets are encrypted at rest, and the key of the snapshot's time has been replaced and removed since."""
    old, new = encryption.keys(responder.lab)
    encryption.use_keys(responder.lab, old, new)
    responder.api.apply(secret("sealed", "with the old key"))
    responder.take_snapshot()
    encryption.use_keys(responder.lab, new, old)
    encryption.write_again(responder.api)
    encryption.use_keys(responder.lab, new)
    responder.init()
    refused = responder.runbook("preview", "--check", responder.plan, "--output", "json", code=3)
    blocked = [each for each in json.loads(refused.stdout)["findings"] if each["severity"] == "blocks"]
    assert {each["check"] for each in blocked} == {"Encryption"}
    assert {each["host"] for each in blocked} == {host.name for host in responder.lab.nodes}
    encryption.use_keys(responder.lab, new, old)  # as the finding says; they stay, for Secrets of both are there
    with responder.outage("run"):
        responder.runbook("run", responder.plan, "--yes")
    responder.judge("run")
    assert responder.era() == "kept"
    assert "sealed" in responder.api.kubectl("get", "secret", "sealed", "-o", "name")
    responder.runbook("finish", "--yes")


def test_questions(responder: RealDriver) -> None:
    """A real kubelet, runtime and API server do what the procedure relies on, as the lab's stand-ins do."""
    for question in QUESTIONS:
        question(responder.lab)


@pytest.mark.nodes(1)
def test_single(responder: RealDriver) -> None:
    """A control plane of one node, without a worker."""
    responder.take_snapshot()
    responder.init()
    with responder.outage("run"):
        responder.runbook("run", responder.plan, "--yes")
    responder.judge("run")
    assert responder.era() == "kept"
    with responder.outage("rollback"):
        responder.runbook("rollback", "--discard-writes")
    responder.judge("rollback")
    assert responder.era() == "lost"
    responder.runbook("finish", "--yes")
