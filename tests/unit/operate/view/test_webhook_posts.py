"""Posts to real servers: one that accepts, and those that refuse, redirect, say nothing, or never stop talking."""

import socket
import threading
import time
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from types import SimpleNamespace

import pytest

from runbook.operate.view.notify import notifier, posting
from runbook.operate.view.notify.posting import PostResult, post
from runbook.operate.view.notify.webhook_events import Notification
from runbook.plan.webhook import Fault, SecretFrom, Webhook
from tests.support.waits import set_waits
from tests.support.webhook_server import SECRET, WebhookServer, accepting, dripping, endless, refusing, serving, silent

BODY = b'{"event": "complete"}'
Serve = Callable[[Callable[[BaseHTTPRequestHandler], None]], WebhookServer]


@pytest.fixture(autouse=True)
def _no_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"):
        monkeypatch.delenv(name, raising=False)


@pytest.fixture
def ca(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The file with the CA's certificate, which the program trusts."""
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.crt"))
    return tmp_path / "ca.crt"


@pytest.fixture
def hook(ca: Path) -> Iterator[WebhookServer]:
    with serving(accepting, ca) as served:
        yield served


def test_an_event_is_posted_over_tls(hook: WebhookServer) -> None:
    assert post(hook.url, BODY) == PostResult(None)
    assert hook.posts == [{"event": "complete"}]
    assert hook.paths == [f"POST {SECRET}"]


def test_an_unknown_ca_is_not_trusted(hook: WebhookServer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("SSL_CERT_FILE")
    assert post(hook.url, BODY) == PostResult(Fault.UNTRUSTED)
    assert hook.paths == []


def test_a_certificate_for_another_name_is_not_trusted(ca: Path) -> None:
    with serving(accepting, ca, name="10.9.9.9") as other:
        assert post(other.url, BODY) == PostResult(Fault.UNTRUSTED)
        assert other.paths == []


@pytest.mark.parametrize("status", [400, 404, 500])
def test_a_refusal_of_the_server_is_reported_with_its_status(ca: Path, status: int) -> None:
    with serving(refusing(status), ca) as refuser:
        assert post(refuser.url, BODY) == PostResult(Fault.REFUSED, status)


@pytest.mark.parametrize("status", [301, 302, 307, 308])
def test_a_redirect_is_not_followed(ca: Path, status: int) -> None:
    with serving() as target, serving(refusing(status, target.url), ca) as source:
        assert post(source.url, BODY) == PostResult(Fault.REFUSED, status)
        assert (len(source.paths), target.paths) == (1, [])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("status", "retry_after", "pauses"),
    [
        (403, "", []),
        (302, "", []),
        (500, "", [1, 1]),
        (429, "7", [7, 7]),
        (503, "Thu, 01 Jan 1970 00:00:20 GMT", [20, 20]),
        (429, "soon", [1, 1]),
        (429, "3600", []),
    ],
)
def test_a_post_is_retried_according_to_the_status_and_retry_after(
    monkeypatch: pytest.MonkeyPatch, status: int, retry_after: str, pauses: list
) -> None:
    def answer(request: BaseHTTPRequestHandler) -> None:
        request.send_response(status)
        request.send_header("Retry-After", retry_after)
        request.end_headers()

    slept: list[float] = []
    monkeypatch.setattr(notifier, "time", SimpleNamespace(sleep=slept.append))
    monkeypatch.setattr(posting, "time", SimpleNamespace(time=lambda: 0))
    with serving(answer) as hook:
        monkeypatch.setenv("HOOK", hook.url)
        delivery = notifier.WebhookDelivery(Notification("halted", "plan", "run", "", 0, ""))
        notifier.Mailbox("", Webhook(SecretFrom("HOOK")))._deliver(delivery)
    assert (slept, len(hook.posts)) == (pauses, len(pauses) + 1)


def test_an_endless_body_is_not_read(ca: Path) -> None:
    with serving(endless, ca) as talker:
        assert post(talker.url, BODY) == PostResult(None)


def test_a_closed_port_is_reported_as_unreachable() -> None:
    with socket.create_server(("127.0.0.1", 0)) as closed:
        port = closed.getsockname()[1]
    assert post(f"https://127.0.0.1:{port}{SECRET}", BODY) == PostResult(Fault.UNREACHABLE)


def test_a_server_without_tls_is_reported_as_unreachable() -> None:
    with serving() as plain:
        assert post(plain.url.replace("http:", "https:"), BODY) == PostResult(Fault.UNREACHABLE)
        assert plain.paths == []


def within(seconds: float, url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """The other side never ends the post, so it is the time limit that does."""
    set_waits(monkeypatch, post=seconds)
    began = time.monotonic()
    assert post(url, BODY) == PostResult(Fault.SILENT)
    assert time.monotonic() - began > seconds * 0.9


@pytest.mark.slow
def test_a_silent_server_ends_a_post_in_time(monkeypatch: pytest.MonkeyPatch) -> None:
    with silent() as url:
        within(0.3, url, monkeypatch)


@pytest.mark.slow
def test_a_byte_now_and_then_does_not_prolong_a_post(ca: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with serving(dripping, ca) as slow:
        within(1.0, slow.url, monkeypatch)


@pytest.mark.slow
def test_a_name_server_that_hangs_ends_a_post_in_time(monkeypatch: pytest.MonkeyPatch) -> None:
    answered = threading.Event()

    def resolve(*_: object, **__: object) -> None:
        answered.wait()
        raise socket.gaierror

    monkeypatch.setattr(socket, "getaddrinfo", resolve)
    within(0.3, f"https://hooks.example{SECRET}", monkeypatch)
    answered.set()


def test_no_exception_with_the_url_leaves_the_post(
    monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    """The libraries' exceptions have the URL in their text, and a thread would print them."""
    for url in (f"https://a b{SECRET}", f"https://127.0.0.1:x{SECRET}", f"gopher://x{SECRET}", SECRET):
        assert post(url, BODY).fault is Fault.UNREACHABLE, url
    assert capfd.readouterr() == ("", "")


def test_plain_http_never_goes_through_a_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    """A proxy would see the whole URL."""
    with serving() as hook, serving() as proxy:
        monkeypatch.setenv("http_proxy", f"http://127.0.0.1:{proxy.server_port}")
        assert post(hook.url, BODY) == PostResult(None)
        assert (len(hook.posts), proxy.paths) == (1, [])


def delivered(webhook: Webhook, event: str) -> PostResult:
    delivery = notifier.WebhookDelivery(Notification(event, "prod", "prod-1", "2026-04-09T14:01:12Z", 7.5, "words"))
    notifier.Mailbox("", webhook)._deliver(delivery)
    return delivery.answer


def test_headers_are_sent_and_replace_ours(hook: WebhookServer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOOK", hook.url)
    monkeypatch.setenv("HEADERS", "Authorization: Bearer token\ncontent-type: application/json; charset=utf-8")
    assert delivered(Webhook(SecretFrom("HOOK"), headers_from=SecretFrom("HEADERS")), "halted") == PostResult(None)
    [got] = hook.headers
    assert (got["authorization"], got["content-type"]) == ("Bearer token", "application/json; charset=utf-8")


def test_nothing_is_posted_without_the_headers(hook: WebhookServer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOOK", hook.url)
    monkeypatch.delenv("HEADERS", raising=False)
    answer = delivered(Webhook(SecretFrom("HOOK"), headers_from=SecretFrom("HEADERS")), "halted")
    assert (answer, hook.paths) == (PostResult(Fault.SECRET_MISSING), [])


def test_a_pager_gets_one_alert_for_a_run_and_its_end(hook: WebhookServer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOOK", hook.url)
    monkeypatch.setenv("KEY", "R0123")
    pager = Webhook(SecretFrom("HOOK"), form="pagerduty", routing_key_from=SecretFrom("KEY"))
    for event in ("outage", "halted", "unverified", "complete", "rolled-back"):
        assert delivered(pager, event) == PostResult(None)
    assert [post["event_action"] for post in hook.posts] == ["trigger"] * 3 + ["resolve"] * 2
    assert {(post["routing_key"], post["dedup_key"]) for post in hook.posts} == {("R0123", "prod-1")}
    payload = hook.posts[1]["payload"]
    assert (payload["summary"], payload["source"], payload["severity"]) == ("words", "prod", "critical")
    assert payload["custom_details"]["event"] == "halted"
