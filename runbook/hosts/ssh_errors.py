"""Turn the words of an ``ssh`` that could not log in into the same errors that a login with Fabric has."""

from __future__ import annotations

import errno
import os
import re

from runbook.hosts import host_keys, login, prompts
from runbook.hosts.identities import LOCKED, has_locked_key
from runbook.hosts.login import Again, Unreachable
from runbook.hosts.route import Hop
from runbook.model.trouble import Cause, Trouble

_OFFERED = re.compile(r"the (\S+) key sent by the remote host is\s+(\S+?)\.?$", re.MULTILINE)
_CONNECT = re.compile(r"connect to host \S+ port \d+: (.*)")
_RESOLVE = re.compile(r"resolve hostname \S+ (.*)")
_NO_GREETING = re.compile(r"kex_exchange_identification|banner exchange")
_CLOSED = re.compile(r"Connection (closed|reset)|timed out|Broken pipe")
_ERRORS = {os.strerror(number): number for number in errno.errorcode}


def failure(hop: Hop, jump_host: str, log: bytes, others: bytes) -> Unreachable:
    """Return the error. ``log`` is what ``ssh`` wrote, b"" if it was too slow; ``others`` is what its proxy wrote."""
    address, text, words = hop.address, log.decode(errors="replace").replace("\r", ""), login.last_words(log)
    if trouble := _host_key(hop, text, words):
        return Unreachable(address, trouble, Again.NEVER)
    if login.is_refusal(text) or "Received disconnect" in text:
        if not prompts.can_ask() and has_locked_key(hop):
            words += f"; {LOCKED}, and there is no terminal to ask on"
        return login.refused(address, hop.settings.user, words, host_keys.by_hand(hop))
    if found := _RESOLVE.search(text):
        return login.name_unknown(address, found[1])
    if found := _CONNECT.search(text):
        number = _ERRORS.get(found[1], 0)
        if number == errno.ETIMEDOUT:
            return login.no_answer(address, hop.settings.port)
        return login.not_connected(address, hop.settings.port, OSError(number, found[1]))
    if not text or _NO_GREETING.search(text):
        if hop.proxy_command:
            return login.proxy_failed(address, hop.proxy_command, login.last_words(others))
        if hop.behind and (others or "banner exchange" in text):
            return login.not_forwarded(address, jump_host, login.last_words(others) or words)
        return login.busy(address, words or "ssh is still waiting")
    if _CLOSED.search(text):
        return login.busy(address, words, Again.LATER)
    trouble = Trouble(f"ssh cannot log in: {words}", Cause.SETTINGS, f"the login manually: {host_keys.by_hand(hop)}")
    return Unreachable(address, trouble, Again.NEVER)


def _host_key(hop: Hop, text: str, words: str) -> Trouble | None:
    if "verification failed" not in text:
        return None
    known = hop.known
    if "revoked" in text.lower():
        return Trouble(f"the host key of {known.name} is revoked. Do not connect to this host", Cause.KEY_REVOKED)
    if "HAS CHANGED" in text:
        offered = _OFFERED.search(text)
        return host_keys.changed(hop, f"{offered[1]} {offered[2]}" if offered else "another key")
    if known.unreadable and not hop.settings.get("knownhostscommand"):
        return host_keys.unreadable(hop)
    return host_keys.untrusted(hop, f"ssh does not trust the key of {known.name}, with {known.file}: {words}")
