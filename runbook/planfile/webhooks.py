"""Find the URLs, headers and routing keys of a plan's webhooks on this machine. No message contains a part of one."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from runbook.base.files import decoded
from runbook.model.network_address import is_loopback
from runbook.model.webhook import Fault, SecretFrom, Webhook
from runbook.planfile.builder import built_webhook
from runbook.planfile.problems import Problem, Where, file_name, written
from runbook.planfile.yaml_tree import parse, position

MOST = 8192
"""Maximum length of a secret."""
_HEADER = re.compile(r"([-A-Za-z0-9!#$%&'*+.^_`|~]+):[ \t]*([ -~]+)")
_OF_THE_TRANSPORT = ("content-length", "transfer-encoding", "connection")


class Unusable(Exception):
    """A secret of a webhook is missing or wrong. The message says why and where; ``key`` is its key in the plan."""

    def __init__(self, fault: Fault, key: str, message: str) -> None:
        super().__init__(message)
        self.fault, self.key = fault, key


@dataclass(frozen=True, repr=False)
class Secrets:
    """What a post needs from this machine."""

    url: str
    headers: Mapping[str, str]
    routing_key: str


def secrets_of(webhook: Webhook) -> Secrets:
    """Raises Unusable."""
    url, headers, key = webhook.url_from, webhook.headers_from, webhook.routing_key_from
    return Secrets(url_of(url), _headers(headers) if headers else {}, _routing_key(key) if key else "")


def url_of(source: SecretFrom) -> str:
    """Return the URL: https, or http to this machine itself. Raises Unusable."""
    url = _text(source, Fault.MISSING, "urlFrom")
    if wrong := _wrong(url):
        raise Unusable(Fault.INVALID, "urlFrom", f"the URL in {source.place} {wrong}; nothing is posted to it")
    return url


def _headers(source: SecretFrom) -> dict[str, str]:
    def invalid(why: str) -> Unusable:
        return Unusable(Fault.SECRET_INVALID, "headersFrom", f"{why}; nothing is posted")

    text = _text(source, Fault.SECRET_MISSING, "headersFrom")
    if len(text) > MOST:
        raise invalid(f"the headers in {source.place} are too long")
    headers: dict[str, str] = {}
    for number, line in enumerate(map(str.strip, text.splitlines()), 1):
        if not line:
            continue
        if not (header := _HEADER.fullmatch(line)):
            raise invalid(f"line {number} in {source.place} is not `Name: value` in ASCII")
        if header[1].lower() in (*_OF_THE_TRANSPORT, *map(str.lower, headers)):
            raise invalid(f"line {number} in {source.place} sets a header that the post already has")
        headers[header[1]] = header[2]
    return headers


def _routing_key(source: SecretFrom) -> str:
    key = _text(source, Fault.SECRET_MISSING, "routingKeyFrom")
    if not re.fullmatch(r"[-A-Za-z0-9_.+/=]{1,255}", key):
        why = f"{source.place} has other text than a routing key; nothing is posted"
        raise Unusable(Fault.SECRET_INVALID, "routingKeyFrom", why)
    return key


def _text(source: SecretFrom, missing: Fault, key: str) -> str:
    text = (_contents(source.file) if source.file else os.environ.get(source.env, "")).strip()
    if not text:
        raise Unusable(missing, key, f"{source.place} {'is empty or unreadable' if source.file else 'is not set'}")
    return text


def _contents(file: Path) -> str:
    """Return the file's text; "" if it cannot be read. A pipe is not opened, because that could take forever."""
    try:
        if not file.is_file():
            return ""
        with file.open("rb") as opened:
            return decoded(opened.read(8 * MOST), "replace")
    except OSError:
        return ""


def _wrong(url: str) -> str:
    """Return what is wrong with a URL, without a part of it; "" if nothing is."""
    if len(url) > MOST:
        return "is too long"
    if not (url.isascii() and url.isprintable()) or " " in url:
        return "contains a character that is not allowed in a URL"
    try:
        parts = urlsplit(url)
        host, user, _ = parts.hostname, parts.username, parts.port
    except ValueError:
        return "is not a valid URL"
    if parts.scheme != "https" and not (parts.scheme == "http" and host and is_loopback(host)):
        return "does not begin with https://"
    if not host:
        return "has no host"
    return "contains a user" if user is not None else ""


def problems(values: dict[str, Any], text: bytes, file: Path) -> Iterator[Problem]:
    """Yield the webhooks of a valid plan without usable secrets on this machine: a missing one is only a warning."""
    entries = values["spec"].get("notify", [])
    if not entries:
        return
    tree, _ = parse(text)
    for index, entry in enumerate(entries):
        try:
            secrets_of(built_webhook(entry, file.parent.absolute()))
        except Unusable as error:
            where: Where = ("spec", "notify", index, error.key)
            at = position(tree, where)
            place = (file_name(file), at.line, at.column, written(where))
            yield Problem(*place, str(error), error.fault in (Fault.MISSING, Fault.SECRET_MISSING), str(error.fault))
