"""Post one JSON document to a webhook: without redirects, for a few seconds at most, and without an exception.

An exception of the libraries may contain the URL or a header, which are credentials. So it is turned into a fault here.
"""

import socket
import ssl
import threading
import time
from collections.abc import Callable, Mapping
from email.utils import parsedate_to_datetime
from queue import Empty, SimpleQueue
from typing import NamedTuple
from urllib.error import HTTPError, URLError
from urllib.parse import urlsplit
from urllib.request import (
    HTTPDefaultErrorHandler,
    HTTPErrorProcessor,
    HTTPHandler,
    HTTPSHandler,
    OpenerDirector,
    ProxyHandler,
    Request,
    getproxies,
    proxy_bypass,
)

from runbook import __version__
from runbook.base.untrusted import parse_digits
from runbook.base.waits import WAITS
from runbook.plan.webhook import Fault


class PostResult(NamedTuple):
    """The result of a post: its fault, None if the webhook accepted it, and the HTTP status if that was the reason."""

    fault: Fault | None
    status: int = 0
    retry_after: float = 0.0
    """Seconds after which the server wants the next try."""

    @property
    def is_final(self) -> bool:
        """True if another try would get the same answer."""
        refused = 300 <= self.status < 500 and self.status not in (408, 425, 429)
        return refused or self.fault in (None, Fault.UNTRUSTED)


def post(url: str, body: bytes, headers: Mapping[str, str] | None = None) -> PostResult:
    """Post the body; ``headers`` replace ours. Return after ``WAITS.post`` at the latest."""
    all_headers = {"Content-Type": "application/json", "User-Agent": f"runbook/{__version__}", **(headers or {})}
    return _answer_in_time(lambda: _send_request(url, body, all_headers))


def try_connection(url: str) -> PostResult:
    """Connect to the webhook's port, or to its proxy's, and hang up without sending a byte."""
    return _answer_in_time(lambda: _connect(url))


def _connect(url: str) -> PostResult:
    try:
        address = urlsplit(url)
        proxy = getproxies().get("https") if address.scheme == "https" else None
        default_port = 443 if address.scheme == "https" else 80
        if proxy and not proxy_bypass(address.netloc):
            address = urlsplit(proxy if "://" in proxy else f"//{proxy}")
        with socket.create_connection((address.hostname, address.port or default_port), WAITS.post):
            return PostResult(None)
    except TimeoutError:
        return PostResult(Fault.SILENT)
    except OSError, ValueError:
        return PostResult(Fault.UNREACHABLE)


def _answer_in_time(ask: Callable[[], PostResult]) -> PostResult:
    """Return the answer, or silence after ``WAITS.post``.

    A timeout of the socket alone is not enough: it does not cover name resolution, and begins again with each byte. So
    the request has its own thread, which is left behind if it takes too long.
    """
    answers: SimpleQueue[PostResult] = SimpleQueue()
    threading.Thread(target=lambda: answers.put(ask()), name="webhook post", daemon=True).start()
    try:
        return answers.get(timeout=WAITS.post)
    except Empty:
        return PostResult(Fault.SILENT)


def _send_request(url: str, body: bytes, headers: dict[str, str]) -> PostResult:
    try:
        request = Request(url, body, headers)  # noqa: S310 - https, or http to this machine (planfile.webhooks)
        with _make_opener(request.type == "https").open(
            request, timeout=WAITS.post
        ):  # the body of the answer is not read
            return PostResult(None)
    except HTTPError as error:
        error.close()
        return PostResult(Fault.REFUSED, error.code, _parse_retry_after(error.headers.get("Retry-After", "")))
    except Exception as error:
        reason = error.reason if isinstance(error, URLError) else error
        if isinstance(reason, ssl.SSLCertVerificationError):
            return PostResult(Fault.UNTRUSTED)
        return PostResult(Fault.SILENT if isinstance(reason, TimeoutError) else Fault.UNREACHABLE)


def _parse_retry_after(retry_after: str) -> float:
    """Parse the header Retry-After: seconds, or a date."""
    seconds = parse_digits(retry_after.strip())
    if seconds is not None:
        return seconds
    try:
        return max(0.0, parsedate_to_datetime(retry_after).timestamp() - time.time())
    except ValueError, OverflowError:
        return 0.0


def _make_opener(secure: bool) -> OpenerDirector:
    """Return an opener that follows no redirect. Only https goes through a proxy, which then sees only the host."""
    proxies = {scheme: proxy for scheme, proxy in getproxies().items() if secure and scheme == "https"}
    opener = OpenerDirector()
    handlers = (
        ProxyHandler(proxies),
        HTTPHandler(),
        HTTPSHandler(context=ssl.create_default_context()),
        HTTPErrorProcessor(),
        HTTPDefaultErrorHandler(),
    )
    for handler in handlers:
        opener.add_handler(handler)
    return opener
