"""A client of the cluster that never gives up: what it misses is the outage, whatever runbook says of it."""

import contextlib
import http.client
import threading
import time

from runbook.lab import Lab
from runbook.lab.health import api_context
from runbook.lab.layout import OPERATOR_IP
from tests.cluster.real.judge import eventually

EVERY, PATIENCE = 0.2, 2.0
"""Seconds between two questions, and for each answer."""
PATH = "/api/v1/namespaces/default/secrets/known"


class Client:
    """Reads a Secret through the load balancer, over a new connection each time, while the ``with`` block runs."""

    def __init__(self, lab: Lab) -> None:
        self.lab, self.answers = lab, [time.monotonic()]
        self.over = threading.Event()
        self.thread = threading.Thread(target=self._ask, daemon=True)
        self.context = api_context(lab)

    def __enter__(self) -> Client:
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.over.set()
        self.thread.join()
        self.answers.append(time.monotonic())

    @property
    def outage(self) -> float:
        """The longest time without an answer, in seconds."""
        return max(later - earlier for earlier, later in zip(self.answers, self.answers[1:], strict=False))

    def wait_for_answer(self) -> None:
        """Wait until one more question is answered."""
        count = len(self.answers)
        eventually("a client is answered", lambda: "" if len(self.answers) > count else "no answer")

    def _ask(self) -> None:
        self.lab.enter_operator()
        while not self.over.wait(EVERY):
            connection = http.client.HTTPSConnection(OPERATOR_IP, 6443, timeout=PATIENCE, context=self.context)
            with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
                connection.request("GET", PATH)
                if connection.getresponse().status == 200:
                    self.answers.append(time.monotonic())
