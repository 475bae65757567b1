"""What a restore relies on when it stops and starts static pods, as questions to a host.

`test_stand_ins_answer.py` puts them to the lab's stand-ins; `make real S=questions` puts the same ones to a real
kubelet, a real containerd and a real API server. Each returns what it saw, and fails where that is not what the
procedure assumes.
"""

import contextlib
import json
import time
from collections.abc import Callable, Iterator
from typing import Any

from runbook.lab import Lab
from runbook.lab.errors import LabError
from tests.support.patience import scale_seconds

HOST = "m1"
MANIFESTS = "/etc/kubernetes/manifests"
API, SCHEDULER = "kube-apiserver", "kube-scheduler"
KUBECTL = ["kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf", "--request-timeout=5s"]
CONFIGMAPS = "/api/v1/namespaces/default/configmaps"
FUTURE = 1_000_000_000


def sh(lab: Lab, script: str, *words: str) -> str:
    """Run a script on the host; raises LabError where it fails."""
    return lab.exec(HOST, ["sh", "-euc", script, "sh", *words], check=True).stdout


def soon(what: str, holds: Callable[[], object], within: float) -> float:
    """Seconds until it holds; fails after `within` seconds of an ordinary machine."""
    begun, limit = time.monotonic(), scale_seconds(within)
    while not holds():
        assert time.monotonic() - begun < limit, f"after {limit:.0f} s still not: {what}"
        time.sleep(0.1)
    return time.monotonic() - begun


def sandboxes(lab: Lab, name: str, state: str = "ready") -> list[dict[str, Any]]:
    """A component's pods in that state, as the container runtime lists them."""
    labels = f"--label component={name} --label tier=control-plane --label io.kubernetes.pod.namespace=kube-system"
    found: list[dict[str, Any]] = json.loads(sh(lab, f"crictl pods -o json --state {state} {labels}"))["items"]
    return found


def containers(lab: Lab, name: str, *flags: str) -> list[dict[str, Any]]:
    """A component's running containers; with `-a`, all."""
    labels = f"--label io.kubernetes.pod.namespace=kube-system --label io.kubernetes.container.name={name}"
    found: list[dict[str, Any]] = json.loads(sh(lab, f"crictl ps {' '.join(flags)} -o json {labels}"))["containers"]
    return found


def listens(lab: Lab, port: int) -> bool:
    """Whether a process listens there."""
    return f":{port} " in sh(lab, "ss -Hltn")


def ready(lab: Lab) -> bool:
    """Whether the host's own API server says so, to a client that has rights."""
    with contextlib.suppress(LabError):
        server = f"--server=https://{lab.host(HOST).ip}:6443"
        return lab.exec(HOST, [*KUBECTL, server, "get", "--raw", CONFIGMAPS], check=True).returncode == 0
    return False


@contextlib.contextmanager
def parked(lab: Lab, name: str) -> Iterator[None]:
    """Take a manifest away, and give it back; then the component runs again."""
    sh(lab, f"mv {MANIFESTS}/{name}.yaml /root/")
    try:
        yield
    finally:
        sh(lab, f"mv /root/{name}.yaml {MANIFESTS}/")
        soon(f"{name} runs again", lambda: containers(lab, name), 60)
        soon("the API server answers", lambda: ready(lab), 90)


@contextlib.contextmanager
def open_watch(lab: Lab, revision: int) -> Iterator[Callable[[], str]]:
    """A client of the host's own API server that watches from a revision on; yields what it has been told so far."""
    path = f"{CONFIGMAPS}?watch=1&resourceVersion={revision}"
    words = ["kubectl", KUBECTL[1], KUBECTL[2], f"--server=https://{lab.host(HOST).ip}:6443", "get", "--raw", path]
    file = f"/root/watch-{revision}"
    sh(lab, 'file=$1; shift; setsid "$@" > "$file" 2>&1 & echo $! > "$file.pid"', file, *words)
    connected = 'ss -Htnp state established | grep -c "pid=$(cat "$1.pid")," || :'
    soon("the client is connected", lambda: int(sh(lab, connected, file)), 15)
    time.sleep(scale_seconds(1))  # the request follows the connection
    try:
        yield lambda: sh(lab, 'cat "$1"', file)
    finally:
        sh(lab, 'kill "$(cat "$1.pid")" 2> /dev/null || :; rm -f "$1" "$1.pid"', file)


@contextlib.contextmanager
def heard(lab: Lab, told: Callable[[], str]) -> Iterator[None]:
    """A watch that is certainly open: on a busy machine, its request may come long after the connection."""
    one = json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "heard"}})
    lab.exec(HOST, [*KUBECTL, "create", "--raw", CONFIGMAPS, "-f", "-"], one, check=True)
    try:
        soon("the watch is open", lambda: "heard" in told(), 20)
        yield
    finally:
        lab.exec(HOST, [*KUBECTL, "delete", "--raw", f"{CONFIGMAPS}/heard"], check=True)


def revision(lab: Lab) -> int:
    """The newest one, as a client sees it."""
    listed = json.loads(lab.exec(HOST, [*KUBECTL, "get", "--raw", CONFIGMAPS], check=True).stdout)
    return int(listed["metadata"]["resourceVersion"])


# --- The questions ------------------------------------------------------------------------------------------------


def the_runtime_lists_pods_and_containers_with_these_words(lab: Lab) -> None:
    """The scripts on the hosts look for these words, because a host has no JSON reader."""
    text = sh(lab, "crictl pods -o json --state ready --label io.kubernetes.pod.namespace=kube-system")
    assert f'"component": "{API}"' in text or f'"component":  "{API}"' in text
    text = sh(lab, "crictl ps -o json --label io.kubernetes.pod.namespace=kube-system")
    assert f'container.name": "{API}"' in text or f'container.name":  "{API}"' in text
    assert "[]" in sh(lab, "crictl pods -o json --state ready --label component=nobody")
    (container,), (sandbox,) = containers(lab, API), sandboxes(lab, API)
    assert container["podSandboxId"] == sandbox["id"]
    assert container["state"] == "CONTAINER_RUNNING"
    assert sandbox["state"] == "SANDBOX_READY"
    assert int(container["metadata"].get("attempt", 0)) >= 0
    assert int(container["createdAt"]) > 0


def an_api_server_closes_its_port_and_keeps_its_process_for_open_watches(lab: Lab) -> None:
    """Up to its grace of 30 s. It may be stopped through the runtime then, and stays away."""
    with open_watch(lab, revision(lab)) as told, heard(lab, told), parked(lab, API):
        soon("port 6443 is closed", lambda: not listens(lab, 6443), 8)
        (container,) = containers(lab, API)
        time.sleep(3)
        assert containers(lab, API), "the process ended although a client still watches"
        sh(lab, 'crictl stop --timeout 0 "$1"', container["id"])
        soon("container and sandbox are gone", lambda: not containers(lab, API) and not sandboxes(lab, API), 4)
        time.sleep(3)
        assert not containers(lab, API), "it was started again without a manifest"


def a_parked_pod_is_gone_in_seconds_and_comes_back_as_the_same_pod(lab: Lab) -> None:
    """Of a willing kubelet; the pod's uid is made from the manifest."""
    uid = sandboxes(lab, SCHEDULER)[0]["labels"]["io.kubernetes.pod.uid"]
    with parked(lab, SCHEDULER):
        soon("the pod is gone", lambda: not sandboxes(lab, SCHEDULER), 6)
    assert sandboxes(lab, SCHEDULER)[0]["labels"]["io.kubernetes.pod.uid"] == uid


def a_container_that_was_stopped_by_hand_is_started_again(lab: Lab) -> None:
    """The kubelet wants it as long as the manifest is there."""
    (before,) = containers(lab, SCHEDULER)
    sh(lab, 'crictl stop --timeout 5 "$1"', before["id"])
    soon("there is another", lambda: [c["id"] for c in containers(lab, SCHEDULER)] not in ([], [before["id"]]), 30)


def a_kubelet_that_never_saw_its_api_server_stops_no_pod(lab: Lab) -> None:
    """After the runtime stopped container and sandbox, they stay away: no manifest names them."""
    with parked(lab, API):
        soon("port 6443 is closed", lambda: not listens(lab, 6443), 8)
        for container in containers(lab, API):
            sh(lab, 'crictl stop --timeout 0 "$1"', container["id"])
        soon("the API server is gone", lambda: not containers(lab, API), 8)
        sh(lab, "systemctl restart kubelet")
        time.sleep(2)
        with parked_only(lab, SCHEDULER):
            time.sleep(8)
            (sandbox,) = sandboxes(lab, SCHEDULER)  # its container may end by itself: it has lost its API server
            for container in containers(lab, SCHEDULER):
                sh(lab, 'crictl stop --timeout 5 "$1"', container["id"])
            time.sleep(2)
            assert not containers(lab, SCHEDULER)
            assert sandboxes(lab, SCHEDULER), "a kubelet that stops nothing takes no sandbox away either"
            sh(lab, 'crictl stopp "$1"', sandbox["id"])
            time.sleep(3)
            assert not sandboxes(lab, SCHEDULER)


@contextlib.contextmanager
def parked_only(lab: Lab, name: str) -> Iterator[None]:
    """As `parked`, without waiting for what cannot come back yet."""
    sh(lab, f"mv {MANIFESTS}/{name}.yaml /root/")
    try:
        yield
    finally:
        sh(lab, f"mv /root/{name}.yaml {MANIFESTS}/")


def a_watch_from_a_revision_of_the_future_hears_nothing(lab: Lab) -> None:
    """It is accepted, and silent: why a rollback may not take back revisions that clients have seen."""
    now = revision(lab)
    with open_watch(lab, now) as present, open_watch(lab, now + FUTURE) as future:
        news = json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "news"}})
        lab.exec(HOST, [*KUBECTL, "create", "--raw", CONFIGMAPS, "-f", "-"], news, check=True)
        try:
            soon("a watch from now hears of it", lambda: "news" in present(), 5)
            time.sleep(2)
            assert future() == ""
        finally:
            lab.exec(HOST, [*KUBECTL, "delete", "--raw", f"{CONFIGMAPS}/news"], check=True)


QUESTIONS = (
    the_runtime_lists_pods_and_containers_with_these_words,
    an_api_server_closes_its_port_and_keeps_its_process_for_open_watches,
    a_parked_pod_is_gone_in_seconds_and_comes_back_as_the_same_pod,
    a_container_that_was_stopped_by_hand_is_started_again,
    a_kubelet_that_never_saw_its_api_server_stops_no_pod,
    a_watch_from_a_revision_of_the_future_hears_nothing,
)
