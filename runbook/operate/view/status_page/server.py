"""The server of the page: two paths, read-only. It logs nothing, because the first URL has the token."""

import contextlib
import socket
import ssl
import sys
import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from importlib import resources
from socketserver import ThreadingTCPServer
from typing import TYPE_CHECKING, Any

from runbook.base.errors import RunbookError
from runbook.base.text import as_json, visible
from runbook.base.waits import WAITS
from runbook.operate.view.report import html

if TYPE_CHECKING:
    from runbook.operate.view.status_page.access import PageAccess
    from runbook.operate.view.status_page.content import PageContent

UNREADABLE = "Out of date: the journal of the run cannot be read."
MAX_STREAMS = 32
"""Maximum number of pages that are updated at a time."""
MAX_CONNECTIONS = 128
"""Maximum number of other connections at a time; further ones are closed at once."""
REQUEST_TIMEOUT = 10.0
"""Seconds within which a request must be complete and its answer read. A stream has this time for each change."""
COMMON_HEADERS = {
    "Cache-Control": "no-store",
    "Referrer-Policy": "no-referrer",
    "X-Content-Type-Options": "nosniff",
    "Cross-Origin-Resource-Policy": "same-origin",
}
"""Headers of every answer, with a Content-Security-Policy."""


class ContentCache:
    """The current content of the page, read at most once a second for all readers together."""

    def __init__(self, read: Callable[[], PageContent]) -> None:
        """Read the page's content for the first time. Raises RunbookError if the journal cannot be read."""
        self._read = read
        self._content = read()
        self._read_at = time.monotonic()
        self._lock = threading.Lock()

    def __call__(self) -> PageContent:
        """Return the content. If the journal has become unreadable, return the last one, and say so in it."""
        with self._lock:
            if time.monotonic() - self._read_at >= WAITS.board_poll:
                try:
                    self._content = self._read()
                except RunbookError:
                    old = {**self._content.parts, "note": UNREADABLE}
                    self._content = replace(self._content, parts=old)
                self._read_at = time.monotonic()
            return self._content


class PageServer(ThreadingTCPServer):
    """Serves the page, with a thread for each connection. ``address`` is an IP address and a port, 0 for any free one.

    Raises OSError if the address cannot be used.
    """

    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = 64

    def __init__(
        self,
        address: tuple[str, int],
        access: PageAccess,
        read: Callable[[], PageContent],
        tls: ssl.SSLContext | None = None,
        patience: float = REQUEST_TIMEOUT,
    ) -> None:
        self.access = access
        self.latest = ContentCache(read)
        self.patience = patience
        self.streams = threading.BoundedSemaphore(MAX_STREAMS)
        self.closing = threading.Event()
        self.deadlines: dict[Any, float] = {}
        """When each connection that is not a stream is cut off (``time.monotonic``)."""
        self.address_family = socket.AF_INET6 if ":" in address[0] else socket.AF_INET
        super().__init__(address, PageHandler)
        if tls:  # the handshake is left to the thread of the connection, so that a slow one delays nobody else
            self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)

    @property
    def port(self) -> int:
        """The port that the server listens on."""
        return int(self.socket.getsockname()[1])

    def verify_request(self, request: Any, client_address: Any) -> bool:
        """Return False if there are too many connections."""
        return len(self.deadlines) < MAX_CONNECTIONS

    def finish_request(self, request: Any, client_address: Any) -> None:
        """Answer one connection, within the time limit."""
        self.deadlines[request] = time.monotonic() + self.patience
        try:
            super().finish_request(request, client_address)
        finally:
            self.deadlines.pop(request, None)

    def service_actions(self) -> None:
        """Cut off slow connections; called twice a second. A reader that sends one byte at a time never times out."""
        now = time.monotonic()
        for request in [request for request, end in list(self.deadlines.items()) if now > end]:
            with contextlib.suppress(OSError):
                socket.socket.shutdown(request, socket.SHUT_RDWR)

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Ignore broken connections. Report any other error, without the request, because it may have the token."""
        error = sys.exception()
        if not isinstance(error, ConnectionError | TimeoutError | ssl.SSLError):
            sys.stderr.write(visible(f"warning: the page failed: {type(error).__name__}: {error}\n"))

    def server_close(self) -> None:
        """End the streams and stop listening."""
        self.closing.set()
        super().server_close()


class PageHandler(BaseHTTPRequestHandler):
    """Answers one request of one reader."""

    server: PageServer
    server_version = "runbook"
    sys_version = ""

    def setup(self) -> None:
        """Set the time limit for each read and write."""
        self.request.settimeout(self.server.patience)
        super().setup()

    def log_message(self, format: str, *args: Any) -> None:
        """Log nothing."""

    def do_GET(self) -> None:
        """Answer a request from a reader who has the cookie, or exchange the token for it."""
        access = self.server.access
        path, _, query = self.path.partition("?")
        hosts = self.headers.get_all("Host", [])
        if len(hosts) != 1 or not access.is_expected_host(hosts[0]):
            self.send_error(
                403, explain="This page is not served under that host name. Open the URL that `runbook serve` printed."
            )
        elif path == "/" and query and access.has_token(query):
            self._answer(303, "", {"Location": "/", "Set-Cookie": access.cookie})
        elif query or not access.has_session(self.headers.get("Cookie", "")):
            self.send_error(
                403, explain="Open the URL that `runbook serve` printed. That URL contains the access token."
            )
        elif path == "/":
            text, policy = render_page(self.server.latest())
            self._answer(200, text, {"Content-Type": "text/html; charset=utf-8", "Content-Security-Policy": policy})
        elif path == "/events":
            self._stream()
        else:
            self.send_error(404)

    do_HEAD = do_GET

    def send_error(self, code: int, message: str | None = None, explain: str | None = None) -> None:
        """Answer with a line of text. The base class also calls this, for requests that it cannot read."""
        if code == HTTPStatus.NOT_IMPLEMENTED:
            self._answer(405, "This page is read-only.", {"Allow": "GET, HEAD"})
            return
        self._answer(code, explain or f"{HTTPStatus(code).phrase}.")

    def _answer(self, code: int, text: str, headers: Mapping[str, str] | None = None) -> None:
        """Send a whole answer; by default as plain text."""
        body = f"{text}\n".encode()
        self._begin(code, {"Content-Length": str(len(body)), **(headers or {})})
        if self.command != "HEAD":
            self.wfile.write(body)

    def _begin(self, code: int, headers: Mapping[str, str]) -> None:
        usual = {
            "Content-Type": "text/plain; charset=utf-8",
            "Content-Security-Policy": DENY_ALL_POLICY,
            **COMMON_HEADERS,
        }
        self.send_response(code)
        for name, value in {**usual, **headers}.items():
            self.send_header(name, value)
        self.end_headers()

    def _stream(self) -> None:
        """Send the whole content, then each change, until the run ends or the reader leaves."""
        if not self.server.streams.acquire(blocking=False):
            text = f"At most {MAX_STREAMS} open pages can get live updates. Reload this page to see the current state."
            self._answer(503, text, {"Retry-After": "10"})
            return
        try:
            self._begin(200, {"Content-Type": "text/event-stream; charset=utf-8"})
            if self.command != "HEAD":
                self.server.deadlines.pop(self.request, None)
                self._send_changes()
        finally:
            self.server.streams.release()

    def _send_changes(self) -> None:
        sent: Mapping[str, object] = {}
        while not self.server.closing.is_set():
            content = self.server.latest()
            changes = {name: part for name, part in content.parts.items() if sent.get(name) != part}
            self.wfile.write(f"data: {as_json(changes)}\n\n".encode())
            if content.over:
                self.wfile.write(b"event: over\ndata: the run has ended\n\n")
                return
            sent = content.parts
            self.server.closing.wait(WAITS.board_poll)


# The page as HTML. It is complete without its script, which only replaces texts when they change. jinja2 escapes every
# value. The Content-Security-Policy allows this page's own style sheet and script, and nothing else.
DENY_ALL_POLICY = "default-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
"""The policy for all other answers."""


def render_page(content: PageContent) -> tuple[str, str]:
    """Return the HTML and its Content-Security-Policy."""
    style = html.read_template("report.css") + _read_template("board.css")
    script = _read_template("board.js")
    text = (
        html.make_environment(_read_template)
        .get_template("board.html")
        .render(content=content, style=style, script=script)
    )
    allowed = f"style-src 'sha256-{html.digest(style)}'; script-src 'sha256-{html.digest(script)}'; connect-src 'self'"
    return text, f"{DENY_ALL_POLICY}; {allowed}; require-trusted-types-for 'script'; trusted-types 'none'"


def _read_template(name: str) -> str:
    return resources.files(__package__).joinpath("templates", name).read_text("utf-8")
