"""A client that keeps writing, and logs each acknowledgement: the truth about what a restore has to bring back."""

import contextlib
import http.client
import itertools
import json
import threading
from dataclasses import dataclass
from datetime import UTC, datetime

from runbook.lab import Lab
from runbook.lab.health import api_context
from runbook.lab.layout import OPERATOR_IP, Host
from tests.cluster.real.api import Api, Json, namespace, unique
from tests.cluster.real.judge import eventually

EVERY, PATIENCE = 0.25, 10.0
"""Seconds between two writes, and for each answer."""


@dataclass(frozen=True)
class Write:
    """A ConfigMap as the API server acknowledged it."""

    uid: str
    revision: int
    value: str

    @classmethod
    def of(cls, stored: Json) -> Write:
        return cls(stored["metadata"]["uid"], int(stored["metadata"]["resourceVersion"]), stored["data"]["value"])


@dataclass(frozen=True)
class Times:
    """The write happened between these two."""

    sent: datetime
    answered: datetime


class Writer:
    """Creates ConfigMaps while the ``with`` block runs, through one API server or through the load balancer.

    `acknowledged` has them by name. `unanswered` were sent and not acknowledged, so they may or may not exist.
    """

    def __init__(self, lab: Lab, server: Host | None = None, *, into: str = "writes") -> None:
        self.lab, self.address, self.namespace = lab, server.ip if server else OPERATOR_IP, into
        self.name = unique("write")
        self.path = f"/api/v1/namespaces/{into}/configmaps"
        self.acknowledged: dict[str, Write] = {}
        self.times: dict[str, Times] = {}
        self.unanswered: set[str] = set()
        self.over = threading.Event()
        self.thread = threading.Thread(target=self._write, daemon=True)
        self.context = api_context(lab)

    def __enter__(self) -> Writer:
        Api(self.lab).apply(namespace(self.namespace))
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.over.set()
        self.thread.join()

    def wait_for(self, more: int) -> None:
        """Wait until so many more writes are acknowledged."""
        wanted = len(self.acknowledged) + more
        eventually(f"{more} more writes", lambda: "" if len(self.acknowledged) >= wanted else "too few")

    def stored(self) -> dict[str, Write]:
        """This writer's ConfigMaps that the cluster has now. All API servers, each with its own etcd, must agree."""
        first, *others = map(self.stored_on, self.lab.api_hosts)
        assert all(other == first for other in others), "the API servers differ"
        assert first.keys() <= self.acknowledged.keys() | self.unanswered
        return first

    def stored_on(self, host: Host) -> dict[str, Write]:
        """The same as one API server has them."""
        found = Api(self.lab, host).items(f"{self.path}?labelSelector=writer%3D{self.name}")
        return {each["metadata"]["name"]: Write.of(each) for each in found}

    def lost(self) -> set[str]:
        """The acknowledged writes that the cluster does not have with their uid, revision and value."""
        assert self.acknowledged
        stored = self.stored()
        return {name for name, write in self.acknowledged.items() if stored.get(name) != write}

    def between(self, first: int, last: float = float("inf")) -> set[str]:
        """The writes that were acknowledged with these revisions, or with one between them."""
        return {name for name, write in self.acknowledged.copy().items() if first <= write.revision <= last}

    def acknowledged_before(self, moment: datetime) -> set[str]:
        return {name for name, times in self.times.copy().items() if times.answered < moment}

    def sent_after(self, moment: datetime) -> set[str]:
        """Only the acknowledged ones."""
        return {name for name, times in self.times.copy().items() if times.sent > moment}

    def _write(self) -> None:
        self.lab.enter_operator()
        numbers = itertools.count()
        while not self.over.wait(EVERY):
            name = f"{self.name}-{next(numbers):05}"
            body = {"metadata": {"name": name, "labels": {"writer": self.name}}, "data": {"value": unique("value")}}
            connection = http.client.HTTPSConnection(self.address, 6443, timeout=PATIENCE, context=self.context)
            with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
                connection.connect()
                self.unanswered.add(name)
                sent = datetime.now(UTC)
                connection.request("POST", self.path, json.dumps(body), {"Content-Type": "application/json"})
                answer = connection.getresponse()
                if answer.status == http.client.CREATED:
                    self.acknowledged[name] = Write.of(json.load(answer))
                    self.times[name] = Times(sent, datetime.now(UTC))
                if answer.status < http.client.INTERNAL_SERVER_ERROR:
                    self.unanswered.remove(name)
