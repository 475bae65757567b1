"""The keys that Paramiko offers to a host: from the plan, the SSH configuration, the agent and ``~/.ssh``."""

from __future__ import annotations

import base64
import contextlib
import os
import socket
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from runbook.hosts.route import Hop

USUAL = ("id_rsa", "id_ecdsa", "id_ecdsa_sk", "id_ed25519", "id_ed25519_sk")
CERTIFICATE = "-cert.pub"
LOCKED = "the key needs a passphrase, and is not in an SSH agent"
UNKNOWN = "Paramiko cannot use this kind of key"


@dataclass(frozen=True)
class Identity:
    """One key. ``obstacle`` says why only ``ssh`` can be relied on to use it; ``key`` is None if Paramiko cannot."""

    key: Any = None
    obstacle: str = ""


def usual_files(home: Path) -> list[Path]:
    """Return the files in which ``ssh`` looks for a key by default."""
    return [home / ".ssh" / name for name in USUAL]


@contextlib.contextmanager
def identities(hop: Hop) -> Iterator[list[Identity]]:
    """Yield the keys in the order to offer them; the agent stays connected meanwhile.

    Keys that somebody has named come first, because sshd allows only six attempts. Raises KeyError for a bad token.
    """
    settings = hop.settings
    named = [*filter(None, [hop.identity_file]), *map(settings.path, settings.configured("identityfile"))]
    only = settings.is_on("identitiesonly")
    homes = () if hop.identity_file or (only and named) else dict.fromkeys((settings.home, Path.home()))
    usual = [file for home in homes for file in usual_files(home)]
    issued = [settings.path(name) for name in settings.configured("certificatefile")]
    with _agent(hop) as held:
        first, last = (
            [one for file in dict.fromkeys(files) for one in _from_file(file, issued, held)] for files in (named, usual)
        )
        agents = [one for one in last if any(one.key is key for key in held)]
        others = [_from_agent(key) for key in held if not only and not any(one.key is key for one in first + last)]
        yield [*first, *agents, *others, *(one for one in last if not any(one is agent for agent in agents))]


def has_locked_key(hop: Hop) -> bool:
    """Return True if a key that ``ssh`` would offer needs a passphrase, and the agent does not have it."""
    with contextlib.suppress(KeyError), identities(hop) as keys:
        return any(one.obstacle == LOCKED for one in keys)
    return False


def _from_file(file: Path, issued: list[Path], held: list[Any]) -> Iterator[Identity]:
    """Yield a file's key with each of its certificates, then without. The agent may sign in place of the file."""
    file = Path(str(file).removesuffix(CERTIFICATE)) if str(file).endswith(CERTIFICATE) else file
    certificates = [found for found in (*issued, Path(f"{file}{CERTIFICATE}")) if os.path.isfile(found)]
    own = _private(file)
    if own.key is None:
        public = _blob(file) or _blob(Path(f"{file}.pub"))
        agents = [key for key in held if key.blob == public]
        if certificates and (agents or own.obstacle):
            yield Identity(obstacle="Paramiko cannot join a certificate file with a key that it cannot read")
        yield from map(_from_agent, agents) if agents else [own] if own.obstacle else []
        return
    plain = own.key.asbytes()
    numbers = plain[4 + int.from_bytes(plain[:4]) :]  # without the type's name, as a certificate has them
    for certificate in certificates:
        if numbers in _blob(certificate):
            certified = _private(file)
            with contextlib.suppress(ValueError):
                certified.key.load_certificate(str(certificate))
                yield certified
    yield from (_from_agent(key) for key in held if key.blob != plain and numbers in key.blob)
    yield own
    held[:] = [key for key in held if key.blob != plain]


def _from_agent(key: Any) -> Identity:
    special = key.name.endswith("@openssh.com")  # certificates and FIDO keys
    return Identity(key, f"the agent's key is of the type {key.name}" if special else "")


def _private(file: Path) -> Identity:
    """Return the key in a file. A file that is missing, or is a public key, is no obstacle."""
    import paramiko

    if not os.path.isfile(file) or _blob(file):
        return Identity()
    try:
        key = paramiko.PKey.from_path(file)
    except TypeError:  # cryptography's way to ask for the passphrase
        return Identity(obstacle=LOCKED)
    except Exception:  # for a malformed file, paramiko also lets errors of cryptography or base64 through
        return Identity(obstacle=UNKNOWN)
    key.public_blob = None
    return Identity(key)


def _blob(file: Path) -> bytes:
    """Return the public key or certificate in a file; b"" if it has none."""
    try:
        with file.open("rb") as opened:
            kind, text = opened.read(1 << 16).split()[:2]
        blob = base64.b64decode(text, validate=True)
    except (OSError, ValueError):
        return b""
    return blob if blob[4:].startswith(kind) else b""


@contextlib.contextmanager
def _agent(hop: Hop) -> Iterator[list[Any]]:
    """Yield the keys of the host's agent; none if it does not answer."""
    import paramiko

    name = next(iter(hop.settings.values.get("identityagent", ())), "SSH_AUTH_SOCK")
    if name == "SSH_AUTH_SOCK" or (name.startswith("$") and not name.startswith("${")):
        path = os.environ.get(name.removeprefix("$"), "")
    else:
        path = "" if name == "none" else str(hop.settings.path(name))
    agent: Any = paramiko.agent.AgentSSH()
    with socket.socket(socket.AF_UNIX) as sock:
        sock.settimeout(hop.address.connect_timeout)
        if path:
            with contextlib.suppress(OSError, ValueError, paramiko.SSHException):
                sock.connect(path)
                agent._connect(sock)  # paramiko's own Agent knows only $SSH_AUTH_SOCK
        yield list(agent.get_keys())
