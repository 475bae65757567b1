"""Turn the words of an ``ssh`` that could not log in into the same errors that a login with Fabric has."""

import errno
import os
import re

from runbook.hosts import host_keys, login_errors, prompts
from runbook.hosts.identities import NEEDS_PASSPHRASE, has_locked_key
from runbook.hosts.login_errors import Retry, Unreachable
from runbook.hosts.route import Hop
from runbook.plan.trouble import HostFailure, HostFailureCause

_OFFERED_KEY = re.compile(r"the (\S+) key sent by the remote host is\s+(\S+?)\.?$", re.MULTILINE)
_CONNECT_FAILED = re.compile(r"connect to host \S+ port \d+: (.*)")
_RESOLVE_FAILED = re.compile(r"resolve hostname \S+ (.*)")
_NO_GREETING = re.compile(r"kex_exchange_identification|banner exchange")
_CLOSED = re.compile(r"Connection (closed|reset)|timed out|Broken pipe")
_ERRNO_BY_MESSAGE = {os.strerror(number): number for number in errno.errorcode}


def parse_login_failure(hop: Hop, jump_host: str, log: bytes, proxy_log: bytes) -> Unreachable:
    """Return the error that explains why ``ssh`` could not log in to this hop.

    ``log`` is what ``ssh`` wrote, b"" if it was too slow; ``proxy_log`` is what its proxy wrote.
    """
    address = hop.address
    text = log.decode(errors="replace").replace("\r", "")
    summary = login_errors.stderr_summary(log)
    if trouble := _find_host_key_trouble(hop, text, summary):
        return Unreachable(address, trouble, Retry.NEVER)
    if login_errors.is_refusal(text) or "Received disconnect" in text:
        return _describe_refusal(hop, summary)
    if match := _RESOLVE_FAILED.search(text):
        return login_errors.name_unknown(address, match[1])
    if match := _CONNECT_FAILED.search(text):
        error_number = _ERRNO_BY_MESSAGE.get(match[1], 0)
        if error_number == errno.ETIMEDOUT:
            return login_errors.no_answer(address, hop.settings.port)
        return login_errors.not_connected(address, hop.settings.port, OSError(error_number, match[1]))
    if not text or _NO_GREETING.search(text):
        if hop.proxy_command:
            return login_errors.proxy_failed(address, hop.proxy_command, login_errors.stderr_summary(proxy_log))
        if hop.is_behind_jump and (proxy_log or "banner exchange" in text):
            return login_errors.not_forwarded(address, jump_host, login_errors.stderr_summary(proxy_log) or summary)
        return login_errors.sshd_busy(address, summary or "ssh is still waiting")
    if _CLOSED.search(text):
        return login_errors.sshd_busy(address, summary, Retry.LATER)
    trouble = HostFailure(
        f"ssh cannot log in: {summary}",
        HostFailureCause.SETTINGS,
        f"the login manually: {host_keys.manual_login_command(hop)}",
    )
    return Unreachable(address, trouble, Retry.NEVER)


def _describe_refusal(hop: Hop, summary: str) -> Unreachable:
    if not prompts.can_ask() and has_locked_key(hop):
        summary += f"; {NEEDS_PASSPHRASE}, and there is no terminal to ask on"
    return login_errors.login_refused(hop.address, hop.settings.user, summary, host_keys.manual_login_command(hop))


def _find_host_key_trouble(hop: Hop, text: str, summary: str) -> HostFailure | None:
    if "verification failed" not in text:
        return None
    known = hop.known_keys
    if "revoked" in text.lower():
        return HostFailure(
            f"the host key of {known.name} is revoked. Do not connect to this host", HostFailureCause.KEY_REVOKED
        )
    if "HAS CHANGED" in text:
        offered = _OFFERED_KEY.search(text)
        return host_keys.describe_changed_key(hop, f"{offered[1]} {offered[2]}" if offered else "another key")
    if known.why_unreadable and not hop.settings.get("knownhostscommand"):
        return host_keys.describe_unreadable_file(hop)
    return host_keys.describe_untrusted(
        hop, f"ssh does not trust the key of {known.name}, with {known.file}: {summary}"
    )
