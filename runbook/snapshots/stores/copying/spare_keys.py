"""Spare keys of a kept copy, because a logout or a reboot destroys its ``boot_key``.

Beside the copy lies its key, encrypted once with a secret of each host. Any one of these hosts can bring it back.
"""

import contextlib
import json
import os
import re
import time
from collections.abc import Collection, Generator, Mapping
from concurrent.futures import FIRST_COMPLETED, Future, wait
from pathlib import Path
from threading import Thread

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from runbook.base import untrusted
from runbook.base.errors import RunbookError
from runbook.base.files import replace_file
from runbook.base.shell import load
from runbook.hosts import remote_command
from runbook.hosts.address import Address
from runbook.hosts.connecting import enter_lab
from runbook.hosts.connection import Link
from runbook.hosts.programs.commands import script
from runbook.plan.plan import Node, Plan
from runbook.plan.step import Result

HOST_KEY_SCRIPT = load(__file__, "host_key", "copying.HOST_KEY")
BOOT_ID = Path("/proc/sys/kernel/random/boot_id")
GRACE = 3.0
"""Seconds to wait for the other hosts once one has given its secret."""
_FILE = "spare-keys-v1.json"
_NONCE_BYTES = 12


def fetch_secrets(plan: Plan, names: Collection[str] | None = None) -> Generator[tuple[str, bytes]]:
    """Yield the name and the secret of each member's host as it answers. Hosts that are named are all waited for."""
    nodes = [node for node in plan.members if names is None or node.name in names]
    links = [Link(Address.from_ssh(node.name, node.host, node.ssh)) for node in nodes]
    pending = {_start_fetching(plan, node, link) for node, link in zip(nodes, links, strict=True)}
    until = 0.0
    try:
        while pending and not 0 < until <= time.monotonic():
            timeout = until - time.monotonic() if until else None
            done, pending = wait(pending, timeout, FIRST_COMPLETED)
            for name, secret in (answer.result() for answer in done):
                if secret:
                    yield name, secret
                    if names is None and not until:
                        until = time.monotonic() + GRACE
    finally:
        for link in links:
            link.drop()


def _start_fetching(plan: Plan, node: Node, link: Link) -> Future[tuple[str, bytes]]:
    answer: Future[tuple[str, bytes]] = Future()

    def work() -> None:
        secret = b""
        try:
            with contextlib.suppress(RunbookError, OSError):
                enter_lab(plan)  # only this thread, because no store can be reached from a lab's network
                secret = _parse_secret(_ask(link, node), is_local=node.ssh.is_local)
        finally:
            link.drop()
            answer.set_result((node.name, secret))

    Thread(target=work, daemon=True).start()
    return answer


def _ask(link: Link, node: Node) -> Result:
    where = "local" if node.ssh.is_local else "remote"
    return remote_command.ask(link, [script(HOST_KEY_SCRIPT, where, node.paths.etcd_key, timeout=20, changes=False)])[0]


def _parse_secret(result: Result, *, is_local: bool) -> bytes:
    """Return the secret in a host's answer; b"" if there is none.

    The result is also b"" if SSH has led to this very machine, because the secret then lies on the same disk as the
    copy.
    """
    match = re.match(r"boot:(\S*)\n([0-9a-f]{64})\b", result.out)
    if not (result.ok and match):
        return b""
    with contextlib.suppress(OSError):
        if not is_local and match[1] == BOOT_ID.read_text().strip():
            return b""
    return bytes.fromhex(match[2])


def holders(directory: Path) -> dict[str, str]:
    """Return the encrypted keys of a copy, by the name of the host."""
    with contextlib.suppress(OSError, ValueError, AttributeError):
        return {str(name): str(key) for name, key in untrusted.load((directory / _FILE).read_bytes()).items()}
    return {}


def exist(directory: Path) -> bool:
    """Return True if the copy has spare keys, in the format of any release."""
    return any(directory.glob("spare-keys-v*.json"))


def add(directory: Path, key: bytes, host_secrets: Mapping[str, bytes]) -> None:
    """Encrypt the key with the secret that each of these hosts has given. Raises OSError."""
    spares = holders(directory)
    for name, secret in host_secrets.items():
        nonce = os.urandom(_NONCE_BYTES)
        spares[name] = (nonce + AESGCM(secret).encrypt(nonce, key, directory.name.encode())).hex()
    replace_file(directory / _FILE, json.dumps(spares, sort_keys=True).encode(), 0o600)


def recover(directory: Path, name: str, secret: bytes) -> bytes | None:
    """Return the key; None if that host's secret does not decrypt it."""
    with contextlib.suppress(KeyError, ValueError, InvalidTag):
        spare = bytes.fromhex(holders(directory)[name])
        return AESGCM(secret).decrypt(spare[:_NONCE_BYTES], spare[_NONCE_BYTES:], directory.name.encode())
    return None
