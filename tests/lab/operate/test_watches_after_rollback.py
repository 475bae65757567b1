"""After a rollback that discards writes nobody stays blind: every kubelet and every client that watches goes on.

The restored cluster has shown revisions to its clients. A watch from a revision that the store has not reached is
silent for ever, so the old data must come back above all of them, with the older ones compacted.
"""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from runbook.lab import Lab
from runbook.lab.layout import Host
from tests.lab import watch_clients as w
from tests.lab.conftest import NAME
from tests.support.driver.lab import LabDriver
from tests.support.patience import eventually

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1200)]
HOSTS = ("m1", "m2", "m3", "w1")
NO_SSH = (
    'for p in $(pgrep -P $(cat /run/sshd.pid)); do all="$all $p $(pgrep -P $p)"; done;'
    "systemctl stop ssh; kill -9 $all || :"
)


STOPS_ITSELF = """
import json, os, signal, sys
step, fsync = sys.argv.pop(1), os.fsync
def stop(fd):
    fsync(fd)
    name = os.readlink(f"/proc/self/fd/{fd}")
    if name.endswith("/journal.jsonl"):
        line = json.loads(open(name, "rb").read().splitlines()[-1])
        if (line.get("event"), line.get("step")) == ("begin", step):
            os.fsync = fsync
            os.kill(os.getpid(), signal.SIGSTOP)
os.fsync = stop
from runbook.cli.main import main
main()
"""
# The command line, which stands still as soon as the first action of a step is in its journal, before a host is told.


@dataclass
class Back:
    """A lab whose restore was rolled back: and the clients that watched the restored cluster."""

    responder: LabDriver
    watches: list[w.Watcher] = field(default_factory=list)
    shown: int = 0

    @property
    def lab(self) -> Lab:
        return self.responder.lab

    def prepare(self) -> None:
        """A snapshot, then pods and a ConfigMap that it does not have."""
        self.responder.take_snapshot()
        w.create(self.lab, w.CONFIGMAPS, "of-old")
        for host in HOSTS:
            w.create_pod(self.lab, host, f"old-{host}")
        for host in HOSTS:
            w.await_running(self.lab, host, f"old-{host}")

    def use(self, servers: tuple[str, ...], hosts: tuple[str, ...]) -> None:
        """Work with the restored cluster: pods run on the hosts, clients watch through the servers."""
        for server in servers:
            self.watches.append(w.Watcher(self.lab, server, w.CONFIGMAPS, w.revision(self.lab, server=server)))
        w.create(self.lab, w.CONFIGMAPS, "of-restored", server=servers[0])
        for watch in self.watches:
            watch.sees("ADDED", "of-restored")
        for host in hosts:
            w.create_pod(self.lab, host, f"restored-{host}", server=servers[0])
        for host in hosts:
            w.await_running(self.lab, host, f"restored-{host}", server=servers[0], within=60)
            w.await_gone(self.lab, host, f"old-{host}")

    def roll_back(self) -> None:
        """Type it; nothing else is done to any host afterwards."""
        self.responder.runbook("rollback", "--discard-writes", "--yes")
        self.lab.wait_healthy(60)


def complete(back: Back) -> None:
    """The restore is complete, and the cluster was used."""
    back.responder.runbook("run", back.responder.plan, "--yes")
    back.use(("m1", "m2", "m3"), HOSTS)


def one_api_server(back: Back) -> None:
    """The engine was killed when one API server served the restored data, and the others were not started.

    m1's kubelet and the worker's have listed the restored pods; the others had no API server.
    """
    lab = back.lab
    process = stopping_at("StartApiServers", back.responder)
    try:
        eventually("the engine has announced the first start", lambda: is_stopped(process, back.responder), within=180)
        for host in ("m2", "m3"):
            lab.exec(host, ["sh", "-c", NO_SSH], check=True)
        process.send_signal(signal.SIGCONT)
        eventually("one API server serves", lambda: serving(lab) == ["m1"], within=120)
    finally:
        process.kill()
        process.wait(timeout=30)
    time.sleep(1)
    assert serving(lab) == ["m1"]
    back.use(("m1",), ("m1", "w1"))
    for host in ("m2", "m3"):
        lab.exec(host, ["systemctl", "start", "ssh"], check=True)


def stopping_at(step: str, responder: LabDriver) -> subprocess.Popen[str]:
    """``runbook run``, which stops itself when the first action of the step is announced."""
    env = {**os.environ, "RUNBOOK_STATE_DIR": str(responder.home / "state"), "NO_COLOR": "1"}
    argv = [sys.executable, "-c", STOPS_ITSELF, step, "run", str(responder.plan), "--yes"]
    with (responder.home / "said").open("w") as said:
        return subprocess.Popen(argv, env=env, text=True, stdin=subprocess.DEVNULL, stdout=said, stderr=said)


def is_stopped(process: subprocess.Popen[str], responder: LabDriver) -> bool:
    """Whether the process stands still; fails where it has ended."""
    assert process.poll() is None, (responder.home / "said").read_text()
    return Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()[0] == "T"


def serving(lab: Lab) -> list[str]:
    """The nodes whose API server is ready."""

    def ready(host: Host) -> bool:
        try:
            return w.ask(lab, "GET", "/readyz", server=host.name)[0] == 200
        except OSError:
            return False

    return [host.name for host in lab.nodes if ready(host)]


MOMENTS = {"complete": complete, "one API server": one_api_server}


@pytest.fixture(scope="module", params=list(MOMENTS))
def back(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Back]:
    """Restored up to that moment, used, and rolled back."""
    lab = Lab.up(f"{NAME}-back", nodes=3, workers=1)
    back = Back(LabDriver(lab, Path(tmp_path_factory.mktemp("back"))))
    try:
        back.prepare()
        back.responder.write_plan(workers=[lab.host("w1").ip])
        MOMENTS[request.param](back)
        back.roll_back()
        assert all(watch.ends() for watch in back.watches), "a watch of the restored cluster has not ended"
        back.shown = max(watch.last for watch in back.watches)
        yield back
    finally:
        for watch in back.watches:
            watch.stream.close()
        lab.down()


def test_every_api_server_serves_the_old_data_after_the_rollback(back: Back) -> None:
    for server in ("m1", "m2", "m3"):
        found = w.names(back.lab, w.CONFIGMAPS, server=server)
        assert "of-old" in found
        assert "of-restored" not in found
        pods = w.names(back.lab, w.PODS, server=server)
        assert {f"old-{host}" for host in HOSTS} <= pods
        assert not any(name.startswith("restored-") for name in pods)
        assert back.responder.get(server, "era") == "lost"
        assert back.responder.get(server, "after") == "the snapshot"


def test_the_revision_is_above_all_that_was_shown(back: Back) -> None:
    for server in ("m1", "m2", "m3"):
        assert w.revision(back.lab, server=server) > back.shown
        assert back.responder.revision(server) > back.shown


def test_a_client_of_the_restored_cluster_is_told_to_list_anew(back: Back) -> None:
    for watch in back.watches:
        watch.again()
        assert watch.is_gone(), f"from {watch.last}, seen last, {watch.server} does not answer 410 Gone"
        watch.last = w.revision(back.lab, server=watch.server)
        watch.again()
        name = f"new-{watch.server}"
        w.create(back.lab, w.CONFIGMAPS, name)
        watch.sees("ADDED", name)


def test_a_client_that_connects_elsewhere_is_told_too(back: Back) -> None:
    """As behind a load balancer: the revision was shown by one API server, and any may be asked next."""
    for server in ("m1", "m2", "m3"):
        with w.watching(back.lab, server=server, since=back.shown) as watch:
            assert watch.is_gone(), server


@pytest.mark.parametrize("host", HOSTS)
def test_a_node_runs_what_the_old_data_say(back: Back, host: str) -> None:
    w.await_running(back.lab, host, f"old-{host}", within=60)
    w.await_gone(back.lab, host, f"restored-{host}", within=60)


@pytest.mark.parametrize("host", HOSTS)
def test_a_node_starts_new_pods_and_stops_deleted_ones(back: Back, host: str) -> None:
    w.create_pod(back.lab, host, f"new-{host}")
    w.await_running(back.lab, host, f"new-{host}", within=60)
    w.delete_pod(back.lab, f"new-{host}")
    w.await_gone(back.lab, host, f"new-{host}")
