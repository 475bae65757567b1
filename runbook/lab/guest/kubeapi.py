"""API access for the stand-ins: a kubeconfig, and one connection to a server that answers."""

from __future__ import annotations

import base64
import calendar
import re
import tempfile
import time
from collections.abc import Callable
from typing import Any, TypeVar

from runbook.lab.guest.jsonhttp import Client, Json, Stream, client_context

T = TypeVar("T")


class Api:
    """Requests to the API server of a kubeconfig; if it names several, to the first that answers."""

    def __init__(self, kubeconfig: str, timeout: float = 5.0) -> None:
        with open(kubeconfig) as file:
            text = file.read()
        servers = re.findall(r"^\s*server: (\S+)$", text, re.M)
        ca = _decoded_field(text, "certificate-authority-data")
        cert = _decoded_field(text, "client-certificate-data")
        key = _decoded_field(text, "client-key-data")
        if cert and key:
            # ssl loads a chain only from files
            with tempfile.NamedTemporaryFile("w", suffix=".pem") as pem:
                pem.write(cert + key)
                pem.flush()
                context = client_context(None, pem.name, pem.name, ca)
        else:
            files = re.findall(r"^\s*client-(?:certificate|key): (\S+)$", text, re.M)
            context = client_context(None, files[0], files[1], ca)
        self.clients = [Client(server, context, timeout) for server in servers]

    def request(self, method: str, path: str, body: Any = None) -> tuple[int, Json]:
        """Send a request as `Client.request` does, trying the API servers in turn."""
        return self._ask_in_turn(lambda client: client.request(method, path, body))

    def stream(self, path: str) -> Stream:
        """Open a watch as `Client.stream` does, trying the API servers in turn."""
        return self._ask_in_turn(lambda client: client.stream("GET", path))

    def _ask_in_turn(self, ask: Callable[[Client], T]) -> T:
        last_error: OSError = ConnectionError("the kubeconfig names no server")
        for client in list(self.clients):
            try:
                return ask(client)
            except OSError as error:
                last_error = error
                self.clients.append(self.clients.pop(0))
        raise last_error

    def put(self, path: str, body: Json) -> bool:
        """Create or replace an object, whatever its version; return False if the server refuses."""
        status, _ = self.request("PUT", path, body)
        return status < 300


def _decoded_field(text: str, name: str) -> str | None:
    match = re.search(rf"^\s*{name}: (\S+)$", text, re.M)
    return base64.b64decode(match[1]).decode() if match else None


def rfc3339(at: float | None = None, *, micro: bool = False) -> str:
    """Format a time like Kubernetes; the default is now."""
    at = time.time() if at is None else at
    to_the_second = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(at))
    return f"{to_the_second}.{int(at % 1 * 1e6):06d}Z" if micro else f"{to_the_second}Z"


def parse_rfc3339(text: str) -> float:
    """Return seconds since the epoch; 0 for an invalid time."""
    match = re.fullmatch(r"(\d+)-(\d+)-(\d+)T(\d+):(\d+):(\d+)(\.\d+)?Z", text or "")
    if not match:
        return 0.0
    return calendar.timegm(tuple(int(part) for part in match.groups()[:6])) + float(match[7] or 0)
