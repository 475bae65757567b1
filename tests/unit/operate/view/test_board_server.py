"""The server of the page, over real sockets: who gets in, what everybody else gets, and how the page moves."""

import base64
import contextlib
import hashlib
import re
import socket
import ssl
import time
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import Mock

import pytest
from selectolax.lexbor import LexborHTMLParser

from runbook.lab.pki import SERVER, Authority
from runbook.operate.view.report.html import TITLES
from runbook.operate.view.status_page import server
from runbook.operate.view.status_page.access import PageAccess
from tests.support import lifelike
from tests.support.page_site import PageSite
from tests.support.waits import set_waits

SECRET = "prod-eu1"
"""The name of the plan, which only readers with the cookie may see."""


@pytest.fixture(scope="module")
def told() -> Iterator[lifelike.ReportedRun]:
    with pytest.MonkeyPatch.context() as patch:
        lifelike.checked(patch)
        yield lifelike.undisturbed_run()


@pytest.fixture
def still(tmp_path: Path, told: lifelike.ReportedRun, monkeypatch: pytest.MonkeyPatch) -> PageSite:
    """A site that is not up yet; its run is half done."""
    set_waits(monkeypatch, board_poll=0.02)
    site = PageSite(tmp_path, told.lines, told.plan)
    site.grow(len(told.lines) // 2)
    return site


@pytest.fixture
def site(still: PageSite) -> Iterator[PageSite]:
    with still.up():
        yield still


# Who gets in.


def test_the_token_is_exchanged_for_a_cookie_and_leaves_the_url(site: PageSite) -> None:
    answer = site.ask(f"/?token={site.access.token}", Cookie="")
    assert (answer.status, answer.headers["Location"]) == (303, "/")
    cookie, *flags = answer.headers["Set-Cookie"].split("; ")
    assert set(flags) == {"Path=/", "HttpOnly", "SameSite=Lax"}
    assert site.access.token not in str(answer)
    assert SECRET in site.ask("/", Cookie=f"other=1; {cookie}").body


@pytest.mark.parametrize("path", ["/", "/events", "/?token=", "/?token=wrong", "/?x", "/nothing"])
@pytest.mark.parametrize("cookie", ["", "runbook=1", "NAME=", "NAME=wrong", "NAME=TOKEN", "NAME=SESSION\xe9"])
def test_without_token_and_cookie_there_is_nothing_to_see(site: PageSite, path: str, cookie: str) -> None:
    access = site.access
    cookie = (
        cookie.replace("NAME", access.cookie_name).replace("TOKEN", access.token).replace("SESSION", access.session)
    )
    answer = site.ask(path, Cookie=cookie)
    assert answer.status == 403
    assert "Set-Cookie" not in answer.headers
    assert SECRET not in answer.body


def test_each_server_has_other_secrets() -> None:
    one, two = PageAccess(), PageAccess()
    assert len({one.token, two.token, one.session, two.session}) == 4
    assert min(map(len, (one.token, one.session))) >= 43, "256 bits"
    assert not {one.token, one.session} & set(re.findall(r"[\w-]+", repr(one)))


@pytest.mark.parametrize(
    "host",
    ["evil.example", "127.0.0.1.evil.example", "localhost.evil.example", "evil@127.0.0.1", "127.0.0.1/x", "", "::1"],
)
def test_another_name_is_refused_also_with_the_cookie_or_the_token(site: PageSite, host: str) -> None:
    for path in ("/", f"/?token={site.access.token}", "/events"):
        answer = site.ask(path, Host=host or " ")
        assert answer.status == 403
        assert "Set-Cookie" not in answer.headers
        assert SECRET not in answer.body


@pytest.mark.parametrize("host", ["localhost:9000", "LOCALHOST", "127.0.0.1", "[::1]:80", "10.0.0.5:8443"])
def test_a_host_header_with_a_forwarded_port_or_an_address_is_accepted(site: PageSite, host: str) -> None:
    assert site.ask(Host=host).status == 200


def test_the_configured_name_is_accepted_as_the_host_header() -> None:
    access = PageAccess("Ops.example.com")
    assert access.is_expected_host("ops.example.com:8443")
    assert not access.is_expected_host("example.com")


@pytest.mark.parametrize("hosts", [(), ("localhost", "evil.example"), ("localhost", "localhost")])
def test_there_is_exactly_one_host_header(site: PageSite, hosts: tuple[str, ...]) -> None:
    lines = ["GET / HTTP/1.1", f"Cookie: {site.cookie}", *(f"Host: {host}" for host in hosts)]
    assert raw(site, "\r\n".join([*lines, "", ""]).encode()).startswith(b"HTTP/1.0 403 ")


# What everybody else gets.


def raw(site: PageSite, request: bytes) -> bytes:
    """Send these bytes, and read until the server closes the connection."""
    with socket.create_connection(("127.0.0.1", site.server.port), timeout=20) as connection:
        connection.sendall(request)
        return b"".join(iter(lambda: connection.recv(65536), b""))


@pytest.mark.parametrize("method", ["POST", "PUT", "DELETE", "PATCH", "OPTIONS", "TRACE", "CONNECT", "get", "X"])
def test_the_page_can_only_be_read(site: PageSite, method: str) -> None:
    answer = site.ask("/", method)
    assert (answer.status, answer.headers["Allow"]) == (405, "GET, HEAD")
    assert SECRET not in answer.body


def test_a_head_request_gets_the_headers_alone(site: PageSite) -> None:
    for path in ("/", "/events", "/nothing"):
        get = site.ask(path) if path != "/events" else None
        head = site.ask(path, "HEAD")
        assert head.body == ""
        assert get is None or head.status == get.status


@pytest.mark.parametrize(
    "path",
    [
        *(
            "/../../../../etc/passwd",
            "/..%2f..%2fetc/passwd",
            "//etc/passwd",
            "/%2e%2e/board.py",
            "/templates/board.js",
        ),
        *("/board.js", "/journal.jsonl", "/events/", "/favicon.ico", "http://localhost/", "*", "/\\..\\x", "/\x00"),
    ],
)
def test_the_server_serves_no_files(site: PageSite, path: str) -> None:
    request = f"GET {path} HTTP/1.1\r\nHost: localhost\r\nCookie: {site.cookie}\r\n\r\n".encode()
    answer = raw(site, request)
    assert answer.startswith(b"HTTP/1.0 404 ")
    assert answer.endswith(b"\r\n\r\nNot Found.\n")


@pytest.mark.slow
@pytest.mark.parametrize(
    "request_",
    [
        b"<script>alert(1)</script>\r\n\r\n",
        b"GET / HTTP/9.9 <b>\r\n\r\n",
        b"GET /?token=TOKEN <b>\r\n\r\n",
        b"GET /" + b"x" * 70_000,
        b"GET / HTTP/1.1\r\n" + b"a: <b>\r\n" * 200 + b"\r\n",
        b"GET / HTTP/1.1\r\n" + b"a" * 70_000,
        b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n",
    ],
)
def test_a_broken_request_is_not_repeated_in_the_answer(
    site: PageSite, request_: bytes, capfd: pytest.CaptureFixture[str]
) -> None:
    with contextlib.suppress(ConnectionError):  # the answer may be lost if the server has not read everything
        answer = raw(site, request_)
        assert SECRET.encode() not in answer
        assert b"<" not in answer
        assert b"TOKEN" not in answer
    assert site.ask().status == 200
    assert capfd.readouterr() == ("", "")


def test_nothing_is_logged(site: PageSite, capfd: pytest.CaptureFixture[str]) -> None:
    for path in (f"/?token={site.access.token}", "/?token=wrong", "/", "/nothing"):
        site.ask(path)
    raw(site, f"GET /?token={site.access.token} HTTP/1.1 x\r\n\r\n".encode())
    assert capfd.readouterr() == ("", "")


def test_an_error_of_the_page_is_reported_without_the_request(
    site: PageSite, capfd: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(server, "render_page", Mock(side_effect=KeyError("\x1b[2J")))
    with pytest.raises(ConnectionError):
        site.ask(Cookie=f"{site.cookie}; a=b")
    out, err = capfd.readouterr()
    assert "KeyError" in err
    assert "\x1b" not in err
    assert site.access.session not in out + err


@pytest.mark.parametrize("path", ["/", "/nothing", "/?token=wrong", "/?token=TOKEN", "/events"])
def test_every_answer_has_the_security_headers(site: PageSite, path: str) -> None:
    headers = site.ask(path.replace("TOKEN", site.access.token), "HEAD").headers
    assert headers["Cache-Control"] == "no-store"
    assert headers["Referrer-Policy"] == "no-referrer"
    assert headers["X-Content-Type-Options"] == "nosniff"
    assert headers["Content-Security-Policy"].startswith("default-src 'none'; ")
    assert headers["Server"].strip() == "runbook", "no version of Python"


def test_the_policy_allows_the_pages_own_script_and_style_and_nothing_else(site: PageSite) -> None:
    answer = site.ask()
    policy = dict(part.split(" ", 1) for part in answer.headers["Content-Security-Policy"].split("; "))
    parsed = LexborHTMLParser(answer.body)
    for what, where in (("script", "script-src"), ("style", "style-src")):
        (element,) = parsed.css(what)
        assert not element.attributes
        known = base64.b64encode(hashlib.sha256(element.text().encode()).digest()).decode()
        assert policy.pop(where) == f"'sha256-{known}'"
    assert policy.pop("connect-src") == "'self'"
    assert policy.pop("require-trusted-types-for") == "'script'"
    assert set(policy.values()) == {"'none'"}
    assert set(policy) == {"default-src", "base-uri", "form-action", "frame-ancestors", "trusted-types"}
    for control in ("form", "button", "input", "a", "[href]", "[src]", "[onclick]", "[style]", "iframe", "img"):
        assert not parsed.css(control), control


# How the page moves.


def test_the_stream_has_first_everything_and_then_each_change(site: PageSite) -> None:
    with site.stream() as events:
        first = next(events)
        page = LexborHTMLParser(site.ask().body)
        assert {node.attributes["id"] for node in page.css("[id]")} | {"mood"} == set(first)
        assert first["outage"] != "None"
        site.grow(len(site.lines) - 1)
        changed = next(event for event in events if "steps" in event)
        assert changed["steps"] != first["steps"]
        assert "plan" not in changed, "only what has changed"


def test_the_stream_ends_with_the_run(site: PageSite) -> None:
    with site.stream() as events:
        next(events)
        site.grow()
        *_, last, over = events
        assert over == {"over": True}
        assert last["state"] == TITLES["complete"]
    page = LexborHTMLParser(site.ask().body)
    assert not page.css("noscript"), "a page without a script is not reloaded any more"


def test_the_page_keeps_its_last_state_while_the_journal_is_unreadable(site: PageSite) -> None:
    with site.stream() as events:
        state = next(events)["state"]
        site.run.journal_path.write_text("damaged\ndamaged\n")
        assert next(event for event in events if event.get("note") == server.UNREADABLE)
        assert state in site.ask().body
        site.grow()
        assert {"over": True} in events


@pytest.mark.slow
def test_the_server_refuses_more_than_32_streams(site: PageSite) -> None:
    with contextlib.ExitStack() as readers:
        for _ in range(32):
            next(readers.enter_context(site.stream()))
        refused = site.ask("/events")
        assert (refused.status, refused.headers["Retry-After"]) == (503, "10")
        assert "32" in refused.body
        assert SECRET in site.ask().body, "the page itself still comes"
    for _ in range(200):  # until the server has noticed that the readers have left
        if site.ask("/events", "HEAD").status == 200:
            break
        time.sleep(0.05)
    with site.stream() as events:
        assert next(events)


def test_streams_end_with_the_server(still: PageSite) -> None:
    with contextlib.ExitStack() as readers:
        with still.up():
            events = readers.enter_context(still.stream())
            next(events)
        assert {"over": True} not in events


# Slow readers.


@pytest.mark.parametrize("pause", [0.0, 0.05], ids=["silent", "one byte at a time"])
@pytest.mark.slow
def test_a_slow_reader_is_cut_off_and_delays_no_other(still: PageSite, pause: float) -> None:
    still.patience = 0.5
    with still.up(), socket.create_connection(("127.0.0.1", still.server.port), timeout=20) as slow:
        assert still.ask().status == 200
        began = time.monotonic()
        with contextlib.suppress(ConnectionError):
            while pause and time.monotonic() < began + 10:
                slow.sendall(b"G")
                time.sleep(pause)
            assert slow.recv(100) == b""
        assert time.monotonic() < began + 10


def test_too_many_connections_are_closed_at_once(still: PageSite, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(server, "MAX_CONNECTIONS", 3)
    with still.up(), contextlib.ExitStack() as stack:
        address = ("127.0.0.1", still.server.port)
        for number in range(1, 4):
            stack.enter_context(socket.create_connection(address))
            while len(still.server.deadlines) < number:
                time.sleep(0.01)
        with socket.create_connection(address, timeout=2) as late:
            assert late.recv(100) == b""


# TLS.


def test_over_tls_the_cookie_is_for_tls_only(still: PageSite, tmp_path: Path) -> None:
    authority = Authority("ops-ca")
    files = tmp_path / "tls.crt", tmp_path / "tls.key"
    for file, pem in zip(files, authority.issue("ops", [SERVER], sans=["localhost"]), strict=True):
        file.write_bytes(pem)
    still.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    still.tls.load_cert_chain(*files)
    still.access = PageAccess(secure=True)
    browser = ssl.create_default_context(cadata=authority.crt.decode())
    with still.up():
        address = ("127.0.0.1", still.server.port)
        with (
            socket.create_connection(address),  # a reader who never begins the handshake
            socket.create_connection(address, timeout=20) as plain,
            browser.wrap_socket(plain, server_hostname="localhost") as secure,
        ):
            secure.sendall(f"GET /?token={still.access.token} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
            answer = b"".join(iter(lambda: secure.recv(65536), b"")).decode()
        assert answer.startswith("HTTP/1.0 303 ")
        assert re.search("^Set-Cookie: .*; Secure\r$", answer, re.MULTILINE)
        assert not raw(still, b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n").startswith(b"HTTP")
