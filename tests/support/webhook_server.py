"""A real HTTPS server on this machine as a webhook: with its own CA, and with bad manners if a test wants them."""

import contextlib
import json
import socket
import ssl
import threading
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from runbook.lab.pki import SERVER, Authority

SECRET = "/services/T0000/B0000/very-secret"
"""The path of each webhook, which must be nowhere but in its URL."""


class WebhookServer(ThreadingHTTPServer):
    """The server. ``posts`` has the documents that it got, ``paths`` the method and path of every request."""

    daemon_threads = True

    def __init__(self, answer: Callable[[BaseHTTPRequestHandler], None], scheme: str) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.answer, self.url = answer, f"{scheme}://127.0.0.1:{self.server_port}{SECRET}"
        self.posts: list[dict[str, Any]] = []
        self.paths: list[str] = []
        self.headers: list[dict[str, str]] = []

    @property
    def events(self) -> list[str]:
        """The events that it got."""
        return [post["event"] for post in self.posts]

    def handle_error(self, request: object, client_address: object) -> None:
        """Say nothing: clients that hang up are what is tested."""


class _Handler(BaseHTTPRequestHandler):
    server: WebhookServer

    def do_GET(self) -> None:
        self.server.paths.append(f"GET {self.path}")
        accepting(self)

    def do_POST(self) -> None:
        self.server.paths.append(f"POST {self.path}")
        self.server.headers.append({name.lower(): value for name, value in self.headers.items()})
        self.server.posts.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        self.server.answer(self)

    def log_message(self, format: str, *args: object) -> None:
        pass


def accepting(request: BaseHTTPRequestHandler) -> None:
    """Accept the post, with an empty body."""
    refusing(200)(request)


def refusing(status: int, location: str = "") -> Callable[[BaseHTTPRequestHandler], None]:
    """Answer with this status, and with a redirect where there is a location."""

    def answer(request: BaseHTTPRequestHandler) -> None:
        request.send_response(status)
        if location:
            request.send_header("Location", location)
        request.send_header("Content-Length", "0")
        request.end_headers()

    return answer


def endless(request: BaseHTTPRequestHandler) -> None:
    """Accept the post, with a body that never ends."""
    request.send_response(200)
    request.end_headers()
    while True:
        request.wfile.write(b"x" * 65536)


def dripping(request: BaseHTTPRequestHandler) -> None:
    """Send headers that never end, a byte now and then: no timeout of a socket ever ends that."""
    request.wfile.write(b"HTTP/1.1 200 OK\r\nX-Slow: ")
    pause = threading.Event()
    while not pause.wait(0.05):
        request.wfile.write(b"x")
        request.wfile.flush()


@contextlib.contextmanager
def serving(
    answer: Callable[[BaseHTTPRequestHandler], None] = accepting, ca: Path | None = None, name: str = "127.0.0.1"
) -> Iterator[WebhookServer]:
    """Run a server. It speaks TLS with a certificate for ``name`` if there is a file for its CA's certificate."""
    hook = WebhookServer(answer, "https" if ca else "http")
    if ca:
        authority = Authority("tests")
        certificate, key = authority.issue("hook", [SERVER], sans=[name])
        ca.write_bytes(authority.crt)
        both = ca.with_suffix(".server")
        both.write_bytes(certificate + key)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(both)
        hook.socket = context.wrap_socket(hook.socket, server_side=True, do_handshake_on_connect=False)
    thread = threading.Thread(target=hook.serve_forever, args=(0.01,), daemon=True)
    thread.start()
    try:
        yield hook
    finally:
        hook.shutdown()
        hook.server_close()
        thread.join()


@contextlib.contextmanager
def silent() -> Iterator[str]:
    """Accept connections, and never say a word. Yields the URL."""
    with socket.create_server(("127.0.0.1", 0)) as listening:
        yield f"https://127.0.0.1:{listening.getsockname()[1]}{SECRET}"
