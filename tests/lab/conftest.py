"""The lab for tests: each session its own, by name, so that nobody's lab is disturbed and no process survives."""

import json
import os
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from runbook.lab import Lab
from runbook.lab.guest import wire
from runbook.lab.guest.kubelet import MANIFESTS, static_uid, uid_of
from runbook.lab.layout import Host
from tests.support.driver.lab import LabDriver
from tests.support.patience import eventually, scale_seconds

NAME = f"test-{os.getpid()}"
CONTROL_PLANE = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
SSHD_LISTENS = "ss -Hltn '( sport = :22 )' | grep -q ."


def kubelet(lab: Lab, host: Host, verb: str) -> None:
    """Do what `systemctl VERB kubelet` does, without a new interpreter: this happens six times for each test."""
    socket = f"/proc/{lab.host_pid(host.name)}/root{wire.SOCKET}"
    assert "error" not in wire.ask({"op": "service", "verb": verb, "name": "kubelet"}, socket)


def run_as_written(lab: Lab, node: Host) -> None:
    """Wait until the node's control plane runs from the present manifests, and not from those of an earlier test."""
    paths = [f"{MANIFESTS}/{name}.yaml" for name in CONTROL_PLANE]
    manifests = {path: lab.exec_bytes(node.name, ["cat", path]).stdout for path in paths}
    wanted = {static_uid(node.name, path, text) for path, text in manifests.items() if text}
    state = Path(f"/proc/{lab.host_pid(node.name)}/root{wire.STATE}/all.json")

    pods = {f"{Path(path).stem}-{node.name}" for path, text in manifests.items() if text}

    def listed(kind: str) -> list[Any]:
        return json.loads(state.read_text())[kind] if state.exists() else []

    def containers() -> list[tuple[str, bool]]:
        return [(uid_of(one), one["state"] == wire.RUNNING) for one in listed("containers")]

    def earlier_pods() -> set[str]:
        ready = (one for one in listed("sandboxes") if one["state"] == wire.READY)
        return {uid_of(one) for one in ready if one["labels"]["io.kubernetes.pod.name"] in pods} - wanted

    def missing() -> set[str]:
        return wanted - {uid for uid, runs in containers() if runs}

    if missing() & {uid for uid, _ in containers()}:
        # A new kubelet removes no pod until its API server answers, and that may need the pod that waits for this one.
        eventually(f"the earlier pods of {node.name} have stopped", lambda: not earlier_pods(), within=120)
        kubelet(lab, node, "restart")  # it forgets its back-offs, which double with each test's crashes
    eventually(f"the control plane of {node.name} runs", lambda: not missing(), within=120)


def make_whole(lab: Lab) -> None:
    """Bring a lab back to health: power, cables, kubelets; what a test changed beyond that, it puts back itself.

    Then every host takes logins, every pod runs, and every member has served a read through the quorum.
    """
    for host in lab.hosts:
        if lab.host_pid(host.name) is None:
            lab.boot(host.name)
        lab.plug(host.name)
        kubelet(lab, host, "start")
    for node in lab.nodes:
        run_as_written(lab, node)
    lab.wait_healthy(scale_seconds(120))
    for host in lab.hosts:
        eventually(f"{host.name} takes logins", partial(lab.exec, host.name, ["sh", "-c", SSHD_LISTENS], check=True))


@pytest.fixture(scope="module")
def shared_lab() -> Iterator[Lab]:
    """Three nodes, for one test file. Without root or tools it fails, and says what is missing.

    A boot costs as much CPU as one idle minute, and a new lab has no back-offs from the crashes of earlier files.
    """
    lab = Lab.up(NAME, nodes=3)
    try:
        yield lab
    finally:
        lab.down()


@pytest.fixture
def lab(shared_lab: Lab, request: pytest.FixtureRequest) -> Iterator[Lab]:
    """The file's lab, healthy before the test and made whole after it."""
    make_whole(shared_lab)
    failures = request.session.testsfailed
    yield shared_lab
    if request.session.testsfailed == failures:  # otherwise it may wait for minutes, only to fail once more
        make_whole(shared_lab)


@pytest.fixture
def m1(lab: Lab) -> Host:
    """The first node."""
    return lab.nodes[0]


@pytest.fixture
def responder(lab: Lab, tmp_path: Path) -> LabDriver:
    """A responder at the shared lab, with a state directory of the test's own."""
    return LabDriver(lab, tmp_path)


@pytest.fixture
def fresh_lab() -> Iterator[Callable[..., Lab]]:
    """A factory of labs of the test's own: `fresh_lab(nodes=1, …)`; all are taken away after the test."""
    made: list[Lab] = []

    def up(**options: Any) -> Lab:
        lab = Lab.up(f"{NAME}-{len(made) + 1}", **options)
        made.append(lab)
        return lab

    yield up
    for index in range(len(made) + 1):
        Lab(f"{NAME}-{index + 1}").down()
