"""HTTP/1.1 over TLS with JSON bodies, client and server: minimal, for the lab's stand-ins, and fast to import."""

from __future__ import annotations

import contextlib
import json
import select
import signal
import socket
import ssl
import threading
import time
from collections.abc import Callable, Generator, Iterator
from typing import Any
from urllib.parse import parse_qs, urlsplit

Json = dict[str, Any]
LIMIT = 64 << 20
SILENCE_LIMIT = 45  # seconds; client-go's HTTP/2 pings find a dead peer after 30 s + 15 s


class _Reader:
    """Buffered reading from a socket."""

    def __init__(self, sock: socket.socket) -> None:
        self.file = sock.makefile("rb")

    def head(self) -> tuple[str, dict[str, str]]:
        """Return the first line and the headers (names in lower case); ("", {}) at the end of the file."""
        first = self.file.readline(65536).decode("latin-1").strip()
        headers = {}
        while line := self.file.readline(65536).decode("latin-1").strip():
            name, _, value = line.partition(":")
            headers[name.lower()] = value.strip()
        return first, headers

    def body(self, headers: dict[str, str]) -> bytes:
        """Return the message's body, by length or in chunks."""
        if headers.get("transfer-encoding", "").lower() != "chunked":
            length = int(headers.get("content-length") or 0)
            if length > LIMIT:
                raise OSError("message too long")
            data = self.file.read(length)
            if len(data) < length:
                raise OSError("connection closed in the middle of a message")
            return data
        parts = []
        while size := int(self.file.readline(100).split(b";")[0], 16):
            parts.append(self.file.read(size))
            self.file.readline(10)
        self.file.readline(10)
        return b"".join(parts)


class StreamEnded(ConnectionError):
    """The server has ended its answer, or the connection is broken."""


class Stream:
    """An answer of JSON lines that lasts as long as its separate connection; not safe for several threads.

    `status` is the HTTP status. The connection may be silent forever, but a dead peer is noticed.
    """

    def __init__(self, sock: socket.socket, request: bytes) -> None:
        self.sock = sock
        self.raw = b""  # as received
        self.text = b""  # without the framing
        _notice_a_dead_peer(sock)
        sock.sendall(request)
        while b"\r\n\r\n" not in self.raw:
            self._append(sock.recv(65536))
        head, _, self.raw = self.raw.partition(b"\r\n\r\n")
        first, *headers = head.decode("latin-1").split("\r\n")
        self.status = int(first.split()[1])
        named = dict(line.lower().split(": ", 1) for line in headers)
        self.left = int(named.get("content-length", "-1"))  # -1: in chunks
        sock.setblocking(False)

    def next(self, timeout: float | None = None, beside: socket.socket | None = None) -> Json | None:
        """Return the next line; None if none came within `timeout` seconds, or if `beside` became readable first.

        Raises StreamEnded at the end of the answer and for a broken connection.
        """
        deadline = None if timeout is None else time.monotonic() + timeout
        while True:
            self._unframe()
            line, newline, rest = self.text.partition(b"\n")
            if newline or (line and self.left == 0):
                self.text = rest
                document: Json = json.loads(line)
                return document
            if self.left == 0:
                raise StreamEnded("the server ended its answer")
            try:
                self._append(self.sock.recv(65536))
            except (ssl.SSLWantReadError, BlockingIOError):
                wait = None if deadline is None else max(0.0, deadline - time.monotonic())
                readable, _, _ = select.select([sock for sock in (self.sock, beside) if sock], [], [], wait)
                if self.sock not in readable:
                    return None
            except OSError as error:
                raise StreamEnded(str(error)) from error

    def _append(self, data: bytes) -> None:
        if not data:
            raise StreamEnded("the server closed the connection")
        self.raw += data

    def _unframe(self) -> None:
        """Move complete data from `raw` to `text`."""
        if self.left > 0:
            self.text += self.raw
            self.left -= len(self.raw)
            self.raw = b""
        while self.left < 0:
            size_line, newline, rest = self.raw.partition(b"\r\n")
            if not newline:
                return
            size = int(size_line.split(b";")[0], 16)
            if size == 0:
                self.left = 0
            elif len(rest) < size + 2:
                return
            else:
                self.text += rest[:size]
                self.raw = rest[size + 2 :]

    def close(self) -> None:
        """Drop the connection."""
        self.sock.close()


def _notice_a_dead_peer(sock: socket.socket) -> None:
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 15)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, 5)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, SILENCE_LIMIT * 1000)


class Client:
    """One kept-alive connection to one server, without TLS if it has no context; not safe for several threads."""

    def __init__(self, url: str, context: ssl.SSLContext | None, timeout: float = 5.0) -> None:
        split = urlsplit(url)
        self.host = split.hostname or ""
        self.port = split.port or 443
        self.authority = split.netloc
        self.context = context
        self.timeout = timeout
        self.sock: socket.socket | None = None
        self.reader: _Reader | None = None

    def request(self, method: str, path: str, body: Any = None) -> tuple[int, Json]:
        """Send and receive JSON; raises OSError if the server does not answer."""
        fresh = self.sock is None
        try:
            return self._request_once(method, path, body)
        except OSError:
            self.close()
            if fresh:
                raise
            return self._request_once(method, path, body)  # the server may have closed the kept connection

    def _request_once(self, method: str, path: str, body: Any) -> tuple[int, Json]:
        if self.sock is None or self.reader is None:
            self.sock = self._connect()
            self.reader = _Reader(self.sock)
        self.sock.sendall(self._encode_request(method, path, body))
        first, headers = self.reader.head()
        if not first:
            raise ConnectionResetError("the server closed the connection")
        answer = self.reader.body(headers)
        if headers.get("connection", "").lower() == "close":
            self.close()
        status = int(first.split()[1])
        try:
            return status, json.loads(answer) if answer else {}
        except ValueError:
            return status, {"text": answer.decode(errors="replace")}

    def stream(self, method: str, path: str, body: Any = None) -> Stream:
        """Send a request over a new connection for its answer; raises OSError if the server does not answer."""
        sock = self._connect()
        try:
            return Stream(sock, self._encode_request(method, path, body))
        except BaseException:
            sock.close()
            raise

    def _connect(self) -> socket.socket:
        """Return a socket that is connected to the server, with TLS if the client has a context.

        The socket is wrapped before it connects, because Python 3.11's ``wrap_socket`` leaks a connected socket that
        the server has just reset.
        """
        plain = socket.socket(socket.AF_INET6 if ":" in self.host else socket.AF_INET)
        plain.settimeout(self.timeout)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        sock = self.context.wrap_socket(plain, server_hostname=self.host) if self.context else plain
        try:
            sock.connect((self.host, self.port))
        except OSError:
            sock.close()
            raise
        return sock

    def _encode_request(self, method: str, path: str, body: Any) -> bytes:
        data = b"" if body is None else json.dumps(body).encode()
        head = f"{method} {path} HTTP/1.1\r\nHost: {self.authority}\r\nAccept: application/json\r\n"
        head += f"Content-Type: application/json\r\nContent-Length: {len(data)}\r\n\r\n"
        return head.encode() + data

    def close(self) -> None:
        """Drop the connection."""
        if self.reader is not None:
            self.reader.file.close()
        if self.sock is not None:
            self.sock.close()
        self.sock = None
        self.reader = None


class Request:
    """A handler's input: `user` is the client certificate's common name, None without one.

    `sock` becomes readable if the client disconnects before it has its whole answer.
    """

    def __init__(
        self, method: str, target: str, headers: dict[str, str], body: bytes, user: str | None, sock: socket.socket
    ) -> None:
        self.method = method
        self.headers = headers
        self.body = body
        self.user = user
        self.sock = sock
        self.path, _, self.query = target.partition("?")
        self.options = {name: values[-1] for name, values in parse_qs(self.query, keep_blank_values=True).items()}

    def flag(self, name: str) -> bool:
        """Return True if the query sets this option to true."""
        return self.options.get(name) in ("1", "true")


Parts = Generator[bytes, None, None]
Answer = tuple[int, str, "bytes | Parts"]  # status, content type, body; parts are sent as they are generated
Handler = Callable[[Request], Answer]


class _Terminated(Exception):
    """SIGTERM."""


_watches: set[int] = set()
"""The threads that are answering a watch."""


def serve(address: str, port: int, context: ssl.SSLContext, handler: Handler) -> None:
    """Serve until SIGTERM, with one thread per connection. Then close the port at once, and wait for open watches.

    A real API server does the same: its clients' watches keep its process until the kubelet kills it, after 30 s.
    """

    def terminate(*_: object) -> None:
        raise _Terminated

    signal.signal(signal.SIGTERM, terminate)
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    listener = socket.create_server((address, port), family=family, dualstack_ipv6=address == "::", backlog=128)
    with contextlib.suppress(_Terminated), listener:
        while True:
            plain, _ = listener.accept()
            threading.Thread(target=_serve_connection, args=(plain, context, handler), daemon=True).start()
    while _watches:
        time.sleep(0.1)


def _serve_connection(plain: socket.socket, context: ssl.SSLContext, handler: Handler) -> None:
    try:
        plain.settimeout(60)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with context.wrap_socket(plain, server_side=True) as sock:
            reader = _Reader(sock)
            user = _common_name(sock)
            while True:
                first, headers = reader.head()
                if not first:
                    return
                method, target, _ = first.split(" ", 2)
                _reply(sock, handler(Request(method, target, headers, reader.body(headers), user, sock)))
    except (OSError, ValueError):
        return  # the client is gone, or speaks another protocol
    finally:
        plain.close()


@contextlib.contextmanager
def _watching() -> Iterator[None]:
    _watches.add(threading.get_ident())
    try:
        yield
    finally:
        _watches.discard(threading.get_ident())


def _reply(sock: ssl.SSLSocket, answer: Answer) -> None:
    status, kind, body = answer
    head = f"HTTP/1.1 {status} {'OK' if status < 400 else 'Error'}\r\nContent-Type: {kind}\r\n"
    if isinstance(body, bytes):
        sock.sendall(f"{head}Content-Length: {len(body)}\r\n\r\n".encode() + body)
        return
    with contextlib.closing(body), _watching():
        _notice_a_dead_peer(sock)
        sock.sendall(f"{head}Transfer-Encoding: chunked\r\n\r\n".encode())
        for part in body:
            sock.sendall(f"{len(part):x}\r\n".encode() + part + b"\r\n")
        sock.sendall(b"0\r\n\r\n")


def _common_name(sock: ssl.SSLSocket) -> str | None:
    certificate = sock.getpeercert() or {}
    for group in certificate.get("subject", ()):
        for pair in group:
            if pair[0] == "commonName":
                return str(pair[1])
    return None


def client_context(ca_file: str | None, cert: str, key: str, ca_data: str | None = None) -> ssl.SSLContext:
    """Return a context that trusts one CA and presents one client certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cafile=ca_file, cadata=ca_data)
    context.load_cert_chain(cert, key)
    return context
