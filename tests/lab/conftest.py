"""The lab for tests: each session its own, by name, so that nobody's lab is disturbed and no process survives."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from runbook.lab import Lab
from runbook.lab.guest import wire
from runbook.lab.layout import Host
from tests.lab.kit import Desk
from tests.patience import patient

NAME = f"test-{os.getpid()}"


def eventually(what: str, holds: Callable[[], object], within: float = 90.0, every: float = 0.1) -> None:
    """Wait until it holds, for so many seconds of an ordinary machine; fail, saying what, where it does not."""
    within = patient(within)
    limit = time.monotonic() + within
    while not holds():
        assert time.monotonic() < limit, f"after {within:g} s still not: {what}"
        time.sleep(every)


def start_kubelet(lab: Lab, host: Host) -> None:
    """Do what `systemctl start kubelet` does, without a new interpreter: this happens six times for each test."""
    socket = f"/proc/{lab.host_pid(host.name)}/root{wire.SOCKET}"
    assert "error" not in wire.ask({"op": "service", "verb": "start", "name": "kubelet"}, socket)


def make_whole(lab: Lab) -> None:
    """Bring a lab back to health: power, cables, kubelets; what a test changed beyond that, it puts back itself."""
    for host in lab.hosts:
        if lab.host_pid(host.name) is None:
            lab.boot(host.name)
        lab.plug(host.name)
        start_kubelet(lab, host)
    lab.wait_healthy(60)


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
def lab(shared_lab: Lab) -> Iterator[Lab]:
    """The file's lab, healthy before the test and made whole after it."""
    make_whole(shared_lab)
    yield shared_lab
    make_whole(shared_lab)


@pytest.fixture
def m1(lab: Lab) -> Host:
    """The first node."""
    return lab.nodes[0]


@pytest.fixture
def desk(lab: Lab, tmp_path: Path) -> Desk:
    """A responder at the shared lab, with a state directory of the test's own."""
    return Desk(lab, tmp_path)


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
