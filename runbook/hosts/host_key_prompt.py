"""Ask a person whether to trust a host that known_hosts does not list, as ``ssh`` does. Never for a changed key."""

import base64
import contextlib
import hmac
import os
import secrets
import threading
from collections.abc import Iterator
from dataclasses import replace

from runbook.base import terminal
from runbook.base.sshsig import blob_fingerprint
from runbook.base.text import visible
from runbook.hosts.known_hosts import does_encoding_hide_entry
from runbook.hosts.login_errors import Retry, Unreachable
from runbook.hosts.route import Hop
from runbook.plan.trouble import FINGERPRINTS_COMMAND, HostFailure, HostFailureCause

ANSWER_TIMEOUT = 600.0
"""Seconds for the answer. The person may have to open the host's console first."""
_PROMPTS_ALLOWED = threading.Event()
_LOCK = threading.Lock()
_DECLINED_HOSTS: set[str] = set()


class UnknownKey(Unreachable):
    """The host has offered a key, of the type ``key_type``, about which a person may be asked."""

    def __init__(self, hop: Hop, trouble: HostFailure, key_type: str, blob: bytes) -> None:
        super().__init__(hop.address, trouble, Retry.NEVER)
        self.key_type = key_type
        self.blob = blob


@contextlib.contextmanager
def allow_prompts() -> Iterator[None]:
    """Let the logins in this block ask. A run never does: its plan was checked with the known keys."""
    _PROMPTS_ALLOWED.set()
    try:
        yield
    finally:
        _PROMPTS_ALLOWED.clear()


def may_ask(hop: Hop) -> bool:
    """Return True if no file knows the host, and a person is there. A file that cannot be read might know it."""
    if not (_PROMPTS_ALLOWED.is_set() and terminal.has_keyboard()) or hop.settings.is_on("batchmode"):
        return False
    known = hop.known_keys
    if (
        known.keys
        or known.has_authority
        or known.name in _DECLINED_HOSTS
        or hop.settings.is_on("stricthostkeychecking")
    ):
        return False
    files = filter(os.path.exists, hop.known_hosts_files)
    return all(os.access(file, os.R_OK) and not does_encoding_hide_entry(file, known.name) for file in files)


def record_declined(hop: Hop) -> None:
    """Do not ask about this host again."""
    _DECLINED_HOSTS.add(hop.known_keys.name)


def ask_and_record(hop: Hop, key: UnknownKey) -> None:
    """Ask, and add the key to known_hosts or remember the refusal. Raises :class:`Unreachable`."""
    with _LOCK:
        # A copy of the hop has no cached known_keys, so known_hosts is read again.
        if not may_ask(replace(hop)):  # another login through the same jump host has asked
            return
        if not _ask_whether_to_trust(hop, key):
            record_declined(hop)
            raise key
        try:
            _add_to_known_hosts(hop, key)
        except OSError as error:
            record_declined(hop)
            text = f"cannot add the host's key to {hop.user_known_hosts_files[0]}: {error.strerror}"
            raise Unreachable(hop.address, HostFailure(text, HostFailureCause.SETTINGS), Retry.NEVER) from error


def _ask_whether_to_trust(hop: Hop, key: UnknownKey) -> bool:
    key_fingerprint = blob_fingerprint(key.blob)
    lines = (
        f"The host {hop.known_keys.name} is not in {hop.user_known_hosts_files[0]}.",
        f"Its {key.key_type} key fingerprint is {key_fingerprint}",
        "To compare it, type on the host's console:",
        f"  {FINGERPRINTS_COMMAND}",
        "Trust this key, and continue connecting (yes/no/[fingerprint])? ",
    )
    answer = terminal.ask(visible("\n".join(lines)), ANSWER_TIMEOUT)
    while answer != key_fingerprint and answer.lower() not in ("yes", "no", ""):
        answer = terminal.ask("Type yes, no, or the same fingerprint: ", ANSWER_TIMEOUT)
    return answer == key_fingerprint or answer.lower() == "yes"


def _add_to_known_hosts(hop: Hop, key: UnknownKey) -> None:
    name = hop.known_keys.name.encode()
    file = hop.user_known_hosts_files[0]
    if hop.settings.is_on("hashknownhosts"):
        salt = secrets.token_bytes(20)
        name = b"|1|%s|%s" % (base64.b64encode(salt), base64.b64encode(hmac.digest(salt, name, "sha1")))
    file.parent.mkdir(mode=0o700, exist_ok=True)
    with file.open("a+b") as stream:
        stream.seek(max(0, stream.tell() - 1))
        missing_newline = b"" if stream.read() in (b"", b"\n") else b"\n"
        stream.write(b"%s%s %s %s\n" % (missing_newline, name, key.key_type.encode(), base64.b64encode(key.blob)))
