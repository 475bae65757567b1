"""A mock of S3, GCS and Azure Blob on loopback, for behaviour of real stores that no server of the tests has.

A rule is a function of a request. It returns an answer, or None to let the request pass.
"""

import hashlib
import os
import re
import socket
import ssl
import struct
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from email.message import Message
from email.utils import formatdate
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, unquote, urlsplit

import pytest

from runbook.plan.plan import StoreLocation
from runbook.snapshots.stores import buckets
from tests.integration.stores.servers import isolate, no_metadata
from tests.support.waits import set_waits

ACCOUNT = "account"


@dataclass
class Request:
    method: str
    path: str
    query: dict[str, str]
    headers: Message
    body: bytes

    @property
    def name(self) -> str:
        return self.path.partition("/bucket/p/")[2]

    @property
    def azure(self) -> bool:
        return self.path.startswith(f"/{ACCOUNT}/")


@dataclass
class StoreAnswer:
    status: int
    body: bytes | str = b""
    headers: dict[str, str] = field(default_factory=dict)


RESET = StoreAnswer(0)
"""Instead of an answer, the connection is reset."""
Rule = Callable[[Request], StoreAnswer | None]


def error(status: int, code: str, message: str = "") -> StoreAnswer:
    return StoreAnswer(status, f"<Error><Code>{code}</Code><Message>{message}</Message></Error>")


def tag(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()[:32]


class MockStore:
    """The bucket ``bucket`` with the prefix ``p``."""

    def __init__(self, endpoint: str) -> None:
        self.endpoint = endpoint
        self.files: dict[str, bytes] = {}
        self.dates: dict[str, float] = {}
        """When files were written, according to the list. The others are from 1970."""
        self.requests: list[Request] = []
        self.rules: list[Rule] = []
        self._parts: dict[int, bytes] | None = None

    def place(self, scheme: str = "s3") -> StoreLocation:
        return StoreLocation(f"{scheme}://bucket/p", self.endpoint + (f"/{ACCOUNT}" if scheme == "az" else ""))

    def open(self, scheme: str = "s3") -> buckets.ObjectStorage:
        return buckets.ObjectStorage(self.place(scheme))

    def refuse(
        self, when: Callable[[Request], object], answer: StoreAnswer, *, times: int = -1, done: bool = False
    ) -> None:
        """Give this answer to some requests; with ``done`` after carrying them out."""
        left = [times]

        def rule(request: Request) -> StoreAnswer | None:
            if not (left[0] and when(request)):
                return None
            left[0] -= 1
            if done:
                self.usual(request)
            return answer

        self.rules.append(rule)

    def answer(self, request: Request) -> StoreAnswer:
        if request.azure and request.method == "POST":
            return self._batch(request)
        self.requests.append(request)
        return next(filter(None, (rule(request) for rule in self.rules)), None) or self.usual(request)

    def usual(self, request: Request) -> StoreAnswer:
        name, query = request.name, request.query
        if not name:
            return self._list(request)
        if "uploads" in query:
            self._parts = {}
            return StoreAnswer(200, "<Result><UploadId>1</UploadId></Result>")
        if "uploadId" in query:
            return self._upload(request)
        if request.method == "PUT":
            if name in self.files and "If-None-Match" in request.headers:
                return error(409, "BlobAlreadyExists") if request.azure else error(412, "PreconditionFailed")
            self.files[name] = request.body
            return StoreAnswer(201 if request.azure else 200, headers={"ETag": f'"{tag(request.body)}"'})
        if request.method == "DELETE":
            self.files.pop(name, None)
            return StoreAnswer(202 if request.azure else 204)
        if name not in self.files:
            return error(404, "BlobNotFound" if request.azure else "NoSuchKey")
        about = {"ETag": f'"{tag(self.files[name])}"', "Last-Modified": formatdate(usegmt=True)}
        return StoreAnswer(200, self.files[name], about)

    def _upload(self, request: Request) -> StoreAnswer:
        if self._parts is None:
            return error(404, "NoSuchUpload")
        if request.method == "PUT":
            self._parts[int(request.query["partNumber"])] = request.body
            sums = {key: value for key, value in request.headers.items() if key.startswith("x-amz-checksum-")}
            return StoreAnswer(200, headers={"ETag": f'"{tag(request.body)}"', **sums})
        parts, self._parts = self._parts, None
        if request.method == "DELETE":
            return StoreAnswer(204)
        whole = self.files[request.name] = b"".join(parts[number] for number in sorted(parts))
        return StoreAnswer(200, f'<Result><ETag>"{tag(whole)}"</ETag></Result>')

    def _list(self, request: Request) -> StoreAnswer:
        if request.azure:
            row = "<Blob><Name>p/{}</Name><Properties><Content-Length>{}</Content-Length><Content-Type>a/b"
            row += "</Content-Type><Last-Modified>{}</Last-Modified></Properties></Blob>"
            whole = "<EnumerationResults><Blobs>{}</Blobs></EnumerationResults>"
        else:
            row = "<Contents><Key>p/{}</Key><Size>{}</Size><LastModified>{}</LastModified></Contents>"
            whole = "<ListBucketResult>{}</ListBucketResult>"
        rows = []
        for name, data in self.files.items():
            seconds = self.dates.get(name, 0)
            date = formatdate(seconds, usegmt=True) if request.azure else time.strftime("%FT%TZ", time.gmtime(seconds))
            rows.append(row.format(name, len(data), date))
        return StoreAnswer(200, whole.format("".join(rows)))

    def _batch(self, request: Request) -> StoreAnswer:
        """Azure gets each deletion inside a batch."""
        path = re.search(rb"DELETE (\S+)", request.body)[1].decode()
        one = self.answer(Request("DELETE", unquote(path), {}, request.headers, b""))
        part = f"Content-Type: application/http\r\nContent-ID: 0\r\n\r\nHTTP/1.1 {one.status} {one.body or 'Accepted'}"
        return StoreAnswer(202, f"--b\r\n{part}\r\n\r\n\r\n--b--\r\n", {"Content-Type": "multipart/mixed; boundary=b"})


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle_request(self) -> None:
        url = urlsplit(self.path)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        query = dict(parse_qsl(url.query, keep_blank_values=True))
        answer = self.server.store.answer(Request(self.command, unquote(url.path), query, self.headers, body))
        if answer is RESET:
            self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            self.close_connection = True
            os.close(self.connection.detach())
            return
        data = answer.body.encode() if isinstance(answer.body, str) else answer.body
        self.send_response(answer.status)
        for key, value in {"Content-Length": str(len(data)), **answer.headers}.items():
            self.send_header(key, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(data)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = handle_request

    def log_message(self, *_: object) -> None:
        pass


@contextmanager
def running_mock_store(
    monkeypatch: pytest.MonkeyPatch, home: Path, tls: ssl.SSLContext | None = None
) -> Iterator[MockStore]:
    """A mock, an environment with dummy credentials for it and no others, and short waits."""
    with ThreadingHTTPServer(("127.0.0.1", 0), _Handler) as server:
        server.handle_error = lambda *_: None  # clients hang up
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        server.store = MockStore(f"{'https' if tls else 'http'}://127.0.0.1:{server.server_port}")
        keys = {"AWS_ACCESS_KEY_ID": "dummy", "AWS_SECRET_ACCESS_KEY": "dummy", "AZURE_STORAGE_ACCOUNT_KEY": "ZHVtbXk="}
        isolate(monkeypatch, home, keys | {"AZURE_STORAGE_ACCOUNT_NAME": ACCOUNT} | no_metadata(server.server_port))
        monkeypatch.setenv("HOME", str(home))
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield server.store
        finally:
            server.shutdown()


def page_without_tokens(mock: MockStore, page: int, *, obeys_start_after: bool) -> None:
    """End every listing of S3 after a page, and send no continuation token."""

    def list_one_page(request: Request) -> StoreAnswer | None:
        if request.name:
            return None
        after = request.query.get("start-after", "") if obeys_start_after else ""
        rows = {}
        for name in sorted(name for name in mock.files if f"p/{name}" > after):
            folder, slash, _ = name.partition("/")
            if slash and "delimiter" in request.query:
                rows[f"{folder}/"] = f"<CommonPrefixes><Prefix>p/{folder}/</Prefix></CommonPrefixes>"
            else:
                about = f"<Size>{len(mock.files[name])}</Size><LastModified>1970-01-01T00:00:00Z</LastModified>"
                rows[name] = f"<Contents><Key>p/{name}</Key>{about}</Contents>"
        objects_then_folders = sorted(list(rows.values())[:page], key=lambda row: "<Prefix>" in row)
        return StoreAnswer(200, f"<ListBucketResult>{''.join(objects_then_folders)}</ListBucketResult>")

    mock.rules.append(list_one_page)


def disable_retries(monkeypatch: pytest.MonkeyPatch) -> None:
    """Give up on a failing request at once."""
    set_waits(monkeypatch, store_transfer=0)
    real = buckets.Bucket.client
    monkeypatch.setattr(buckets.Bucket, "client", lambda self, _, silence: real(self, 0, silence))
