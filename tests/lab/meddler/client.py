"""The judge's eyes: a client of etcd and of the API servers. It uses nothing of runbook's own checks."""

import base64
import contextlib
import threading
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from http import HTTPStatus
from typing import Any

from runbook.lab import Lab
from runbook.lab.fill import connect_etcd
from runbook.lab.guest.etcdkv import b64, range_end
from runbook.lab.health import api_client
from runbook.lab.layout import Host
from tests.lab.meddler.record import ClientView, Served
from tests.support.patience import eventually, scale_seconds

CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
KEYS = b"/registry/configmaps/default/"
PATIENCE = 4.0
"""Seconds for an answer. Only a member without a quorum uses them up."""
WATCH_EVERY = 1.0


class Client:
    """Only `put` writes, so a look is no sign of life that runbook could notice."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.falls: list[str] = []
        self._highest: dict[str, int] = {}
        self._one_question = {host.name: threading.Lock() for host in lab.api_hosts}

    def put(self, name: str, value: str, hosts: Sequence[Host]) -> int:
        """Write a ConfigMap through the first of these API servers that takes it. Return its revision."""
        revisions = []

        def is_acknowledged() -> bool:
            for host in hosts:
                status, stored = self._request(host, "PUT", f"{CONFIG_MAPS}/{name}", {"data": {"value": value}})
                if status in (HTTPStatus.OK, HTTPStatus.CREATED):
                    revisions.append(int(stored["metadata"]["resourceVersion"]))
                    return True
            return False

        eventually(f"an API server takes {name}", is_acknowledged, every=0.3)
        return revisions[0]

    def look(self) -> ClientView:
        with ThreadPoolExecutor(len(self.lab.hosts) * 2) as pool:
            asked_members = {host.name: pool.submit(self._keys_of, host) for host in self.lab.nodes}
            asked_servers = {host.name: pool.submit(self.served_by, host) for host in self.lab.api_hosts}
        members = {name: asked.result() for name, asked in asked_members.items() if asked.result()}
        pairs = [pair for answer in members.values() for pair in answer.get("kvs", ())]
        return ClientView(
            clusters={name: answer["header"]["cluster_id"] for name, answer in members.items()},
            names=frozenset(base64.b64decode(pair["key"]).removeprefix(KEYS).decode() for pair in pairs),
            api_servers={name: asked.result() for name, asked in asked_servers.items() if asked.result()},
        )

    def served_by(self, host: Host) -> Served | None:
        """Ask one API server, and note if its revision has fallen."""
        with self._one_question[host.name]:  # or a slow answer could overtake a later one
            listed = self._list(host)
            if listed is None:
                return None
            revision = int(listed["metadata"]["resourceVersion"])
            if revision < self._highest.get(host.name, 0):
                self.falls.append(f"{host.name} showed the revision {revision} after {self._highest[host.name]}")
            self._highest[host.name] = revision
        eras = [item["data"]["value"] for item in listed["items"] if item["metadata"]["name"] == "era"]
        return Served(revision, "".join(eras))

    @contextlib.contextmanager
    def watching(self) -> Iterator[None]:
        """Ask the API servers all the time, to see a fall that is over when the command ends."""
        over = threading.Event()

        def watch() -> None:
            while not over.wait(WATCH_EVERY):
                for host in self.lab.api_hosts:
                    self.served_by(host)

        watcher = threading.Thread(target=watch, daemon=True)
        watcher.start()
        try:
            yield
        finally:
            over.set()
            watcher.join()

    @contextlib.contextmanager
    def excusing_falls(self) -> Iterator[None]:
        """For what the meddler does to the revision."""
        earlier = len(self.falls)
        yield
        self.look()
        del self.falls[earlier:]

    def _list(self, host: Host) -> dict[str, Any] | None:
        answers = []

        def is_allowed() -> bool:
            answers.append(self._request(host, "GET", CONFIG_MAPS))
            return answers[-1][0] != HTTPStatus.FORBIDDEN

        eventually(f"the API server on {host.name} has loaded its roles", is_allowed, every=0.3)
        status, listed = answers[-1]
        return listed if status == HTTPStatus.OK else None

    def _request(self, host: Host, method: str, path: str, body: Any = None) -> tuple[int, Any]:
        """The status is 0 without an answer."""

        def ask() -> tuple[int, Any]:
            with contextlib.closing(api_client(self.lab, host, scale_seconds(PATIENCE))) as api:
                return api.request(method, path, body)

        if self.lab.host_pid(host.name):
            with contextlib.suppress(OSError):
                return self.lab.in_operator(ask)
        return 0, None

    def _keys_of(self, host: Host) -> dict[str, Any] | None:
        """A linearizable read needs the quorum that a write needs."""

        def ask() -> dict[str, Any]:
            with contextlib.closing(connect_etcd(self.lab, host, scale_seconds(PATIENCE))) as etcd:
                return etcd.call(
                    "/v3/kv/range", {"key": b64(KEYS), "range_end": b64(range_end(KEYS)), "keys_only": True}
                )

        if self.lab.host_pid(host.name):
            with contextlib.suppress(OSError):
                return self.lab.in_operator(ask)
        return None
