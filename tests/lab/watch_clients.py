"""What tests of watches share: pods that are assigned to a node, and a plain watch client.

The client is in the operator's network and uses nothing of the stand-in kubelet's watch but the reading of a stream.
"""

import contextlib
import json
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

from runbook.lab import Lab
from runbook.lab.fill import connect_etcd
from runbook.lab.guest.jsonhttp import Stream, StreamEnded
from runbook.lab.health import api_client
from tests.support.patience import eventually

Json = dict[str, Any]
PODS = "/api/v1/namespaces/default/pods"
CONFIGMAPS = "/api/v1/namespaces/default/configmaps"


def ask(lab: Lab, method: str, path: str, body: Json | None = None, *, server: str = "m1") -> tuple[int, Json]:
    """One request to the API server of a node."""

    def request() -> tuple[int, Json]:
        with contextlib.closing(api_client(lab, lab.host(server), 10.0)) as client:
            return client.request(method, path, body)

    return lab.in_operator(request)


def create(lab: Lab, path: str, name: str, *, server: str = "m1", **rest: Any) -> Json:
    """Create an object of the collection at ``path``; as the API has it then."""
    status, body = ask(lab, "POST", path, {"metadata": {"name": name}, **rest}, server=server)
    assert status == 201, body
    return body


def delete(lab: Lab, path: str, name: str, *, server: str = "m1") -> None:
    """Delete one object."""
    status, body = ask(lab, "DELETE", f"{path}/{name}", server=server)
    assert status == 200, body


def names(lab: Lab, path: str, *, server: str = "m1") -> set[str]:
    """The objects of a collection."""
    status, body = ask(lab, "GET", path, server=server)
    assert status == 200, body
    return {item["metadata"]["name"] for item in body["items"]}


def revision(lab: Lab, path: str = CONFIGMAPS, *, server: str = "m1") -> int:
    """The revision of a LIST of now."""
    status, body = ask(lab, "GET", path, server=server)
    assert status == 200, body
    return int(body["metadata"]["resourceVersion"])


def raise_revision(lab: Lab, count: int) -> None:
    """Write a key of nobody's so many times."""

    def write() -> None:
        with contextlib.closing(connect_etcd(lab, lab.nodes[0])) as etcd:
            for _ in range(count):
                etcd.put(b"/test/watch", b"")

    lab.in_operator(write)


# Pods.


def create_pod(lab: Lab, node: str, name: str, *, server: str = "m1", **container: Any) -> Json:
    """A pod that sleeps, assigned to a node as by the scheduler."""
    spec = {
        "nodeName": node,
        "terminationGracePeriodSeconds": 1,
        "containers": [{"name": "app", "image": "images.lab.invalid/app:1", **container}],
    }
    return create(lab, PODS, name, server=server, spec=spec)


def delete_pod(lab: Lab, name: str, *, server: str = "m1") -> None:
    """Delete a pod through the API."""
    delete(lab, PODS, name, server=server)


def containers(lab: Lab, host: str, pod: str) -> list[Json]:
    """The running containers of a pod of the namespace default, by the host's runtime."""
    wanted = [f"io.kubernetes.pod.name={pod}", "io.kubernetes.pod.namespace=default"]
    labels = [word for label in wanted for word in ("--label", label)]
    done = lab.exec(host, ["crictl", "ps", "-o", "json", *labels], check=True)
    found: list[Json] = json.loads(done.stdout)["containers"]
    return found


def phase(lab: Lab, pod: str, *, server: str = "m1") -> str:
    """What the API says of a pod; "" where there is none."""
    _, body = ask(lab, "GET", f"{PODS}/{pod}", server=server)
    return str(body.get("status", {}).get("phase", "")) if body.get("kind") == "Pod" else ""


def await_running(lab: Lab, host: str, pod: str, *, server: str = "m1", within: float = 15.0) -> Json:
    """Wait until the pod runs on the host, and the API says so; its container."""
    eventually(f"{pod} runs on {host}", lambda: containers(lab, host, pod), within)
    eventually(f"{pod} is reported as running", lambda: phase(lab, pod, server=server) == "Running", within)
    (container,) = containers(lab, host, pod)
    return container


def await_gone(lab: Lab, host: str, pod: str, *, within: float = 15.0) -> None:
    """Wait until nothing of the pod runs on the host."""
    eventually(f"{pod} is gone from {host}", lambda: not containers(lab, host, pod), within)


def log(lab: Lab, host: str) -> str:
    """The kubelet's log."""
    return lab.exec(host, ["cat", "/var/log/kubelet.log"], check=True).stdout


# Watches.


@dataclass
class Watcher:
    """A client that watches a collection at the API server of one node; ``last`` is the newest revision it has seen."""

    lab: Lab
    server: str
    path: str
    last: int
    options: str = ""
    events: list[Json] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.stream = self.open()

    def open(self) -> Stream:
        """Open the watch, from the last revision seen."""
        path = f"{self.path}?watch=1&resourceVersion={self.last}&allowWatchBookmarks=true{self.options}"
        client = api_client(self.lab, self.lab.host(self.server))
        return self.lab.in_operator(lambda: client.stream("GET", path))

    def again(self) -> None:
        """Connect again, as a client does whose connection is broken: from the last revision seen."""
        self.stream.close()
        eventually(f"the API server of {self.server} takes a watch", self.opened, within=30)

    def opened(self) -> bool:
        """Whether it could be opened now. An API server that has just started forbids everything for a second."""
        try:
            self.stream = self.open()
        except OSError:
            return False
        if self.stream.status == 403:
            self.stream.close()
        return self.stream.status != 403

    def next(self, timeout: float) -> Json | None:
        """The next event other than a bookmark; None for silence. Raises StreamEnded where the watch has ended."""
        limit = time.monotonic() + timeout
        while (event := self.stream.next(max(0.0, limit - time.monotonic()))) is not None:
            if event["type"] != "ERROR":
                self.last = int(event["object"]["metadata"]["resourceVersion"])
            if event["type"] != "BOOKMARK":
                self.events.append(event)
                return event
        return None

    def sees(self, kind: str, name: str, within: float = 10.0) -> Json:
        """Wait for one event."""
        limit = time.monotonic() + within
        while (left := limit - time.monotonic()) > 0:
            event = self.next(left)
            if event and (event["type"], event["object"]["metadata"].get("name")) == (kind, name):
                found: Json = event["object"]
                return found
        raise AssertionError(f"{kind} {name} was not seen within {within:g} s; seen: {summary(self.events)}")

    def is_silent(self, seconds: float) -> bool:
        """Whether it stays open and shows nothing for some time, bookmarks included."""
        seen = self.last
        return self.next(seconds) is None and self.last == seen

    def ends(self, within: float = 10.0) -> bool:
        """Whether the watch ends in time, with the connection or with an error as its last event."""
        limit = time.monotonic() + within
        try:
            while (left := limit - time.monotonic()) > 0:
                self.next(left)
        except StreamEnded:
            return True
        return False

    def is_gone(self, within: float = 10.0) -> bool:
        """Whether all that the watch brings is 410 Gone."""
        known = len(self.events)
        ended = self.ends(within)
        return ended and [e["object"].get("code") for e in self.events[known:]] == [410]


def summary(events: list[Json]) -> list[tuple[str, str, str]]:
    """Type, name and revision of each event."""
    metas = [(e["type"], e["object"].get("metadata", {})) for e in events]
    return [(kind, meta.get("name", ""), meta.get("resourceVersion", "")) for kind, meta in metas]


@contextlib.contextmanager
def watching(
    lab: Lab, path: str = CONFIGMAPS, *, server: str = "m1", since: int | None = None, options: str = ""
) -> Iterator[Watcher]:
    """A watch client, closed afterwards; by default it has just listed the collection."""
    start = revision(lab, path, server=server) if since is None else since
    watcher = Watcher(lab, server, path, start, options)
    try:
        yield watcher
    finally:
        watcher.stream.close()


def never(what: str, holds: Callable[[], object], seconds: float) -> None:
    """Fail where it comes to hold within some seconds."""
    limit = time.monotonic() + seconds
    while time.monotonic() < limit:
        assert not holds(), f"it came to that: {what}"
        time.sleep(0.2)
