"""Find the URLs, headers and routing keys of a plan's webhooks on this machine. No message contains a part of one."""

import os
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from runbook.base.files import decode_text
from runbook.plan.file.builder import build_webhook, find_directory
from runbook.plan.file.problems import KeyPath, Problem, file_name, format_key_path
from runbook.plan.file.yaml_tree import find_position, parse
from runbook.plan.network_address import is_loopback
from runbook.plan.webhook import Fault, SecretFrom, Webhook

MAX_SECRET_LENGTH = 8192
"""Maximum length of a secret."""
_HEADER = re.compile(r"([-A-Za-z0-9!#$%&'*+.^_`|~]+):[ \t]*([ -~]+)")
_TRANSPORT_HEADERS = ("content-length", "transfer-encoding", "connection")


class UnusableSecret(Exception):
    """A secret of a webhook is missing or wrong. The message says why and where; ``key`` is its key in the plan."""

    def __init__(self, fault: Fault, key: str, message: str) -> None:
        super().__init__(message)
        self.fault = fault
        self.key = key


@dataclass(frozen=True, repr=False)
class WebhookSecrets:
    """What a post needs from this machine."""

    url: str
    headers: Mapping[str, str]
    routing_key: str


def read_webhook_secrets(webhook: Webhook) -> WebhookSecrets:
    """Read all that a post needs. Raises UnusableSecret."""
    return WebhookSecrets(
        url=read_webhook_url(webhook.url_from),
        headers=_read_headers(webhook.headers_from) if webhook.headers_from else {},
        routing_key=_read_routing_key(webhook.routing_key_from) if webhook.routing_key_from else "",
    )


def read_webhook_url(source: SecretFrom) -> str:
    """Return the URL: https, or http to this machine itself. Raises UnusableSecret."""
    url = _read_secret(source, Fault.MISSING, "urlFrom")
    if url_fault := _check_url(url):
        why = f"the URL in {source.description} {url_fault}; nothing is posted to it"
        raise UnusableSecret(Fault.INVALID, "urlFrom", why)
    return url


def _read_headers(source: SecretFrom) -> dict[str, str]:
    def invalid(why: str) -> UnusableSecret:
        return UnusableSecret(Fault.SECRET_INVALID, "headersFrom", f"{why}; nothing is posted")

    text = _read_secret(source, Fault.SECRET_MISSING, "headersFrom")
    if len(text) > MAX_SECRET_LENGTH:
        raise invalid(f"the headers in {source.description} are too long")
    headers: dict[str, str] = {}
    for number, line in enumerate(map(str.strip, text.splitlines()), 1):
        if not line:
            continue
        if not (header := _HEADER.fullmatch(line)):
            raise invalid(f"line {number} in {source.description} is not `Name: value` in ASCII")
        if header[1].lower() in (*_TRANSPORT_HEADERS, *map(str.lower, headers)):
            raise invalid(f"line {number} in {source.description} sets a header that the request already has")
        headers[header[1]] = header[2]
    return headers


def _read_routing_key(source: SecretFrom) -> str:
    key = _read_secret(source, Fault.SECRET_MISSING, "routingKeyFrom")
    if not re.fullmatch(r"[-A-Za-z0-9_.+/=]{1,255}", key):
        why = f"{source.description} must contain only a routing key; nothing is posted"
        raise UnusableSecret(Fault.SECRET_INVALID, "routingKeyFrom", why)
    return key


def _read_secret(source: SecretFrom, fault_if_missing: Fault, key: str) -> str:
    text = (_read_file(source.file) if source.file else os.environ.get(source.env, "")).strip()
    if not text:
        problem = "is empty or unreadable" if source.file else "is not set"
        raise UnusableSecret(fault_if_missing, key, f"{source.description} {problem}")
    return text


def _read_file(file: Path) -> str:
    """Return the file's text; "" if it cannot be read. A pipe is not opened, because that could take forever."""
    try:
        if not file.is_file():
            return ""
        with file.open("rb") as opened:
            return decode_text(opened.read(8 * MAX_SECRET_LENGTH), "replace")
    except OSError:
        return ""


def _check_url(url: str) -> str | None:
    """Return what is wrong with a URL, without a part of it; None if nothing is."""
    if len(url) > MAX_SECRET_LENGTH:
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
    return "contains a user" if user is not None else None


def find_secret_problems(values: dict[str, Any], text: bytes, file: Path) -> Iterator[Problem]:
    """Yield the webhooks of a valid plan without usable secrets on this machine: a missing one is only a warning."""
    entries = values["spec"].get("notify", [])
    if not entries:
        return
    tree, _ = parse(text)
    for index, entry in enumerate(entries):
        try:
            read_webhook_secrets(build_webhook(entry, find_directory(values, file)))
        except UnusableSecret as error:
            where: KeyPath = ("spec", "notify", index, error.key)
            key_position = find_position(tree, where)
            reference = str(error.fault)
            yield Problem(
                file=file_name(file),
                line=key_position.line,
                column=key_position.column,
                path=format_key_path(where),
                message=str(error),
                warning=error.fault in (Fault.MISSING, Fault.SECRET_MISSING),
                reference=reference,
            )
