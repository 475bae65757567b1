"""The keys that Paramiko offers to a host: from the plan, the SSH configuration, the agent and ``~/.ssh``."""

import base64
import contextlib
import os
import socket
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

lazy import paramiko

from runbook.hosts.route import Hop

DEFAULT_KEY_NAMES = ("id_rsa", "id_ecdsa", "id_ecdsa_sk", "id_ed25519", "id_ed25519_sk")
CERTIFICATE_SUFFIX = "-cert.pub"
NEEDS_PASSPHRASE = "the key needs a passphrase, and is not in an SSH agent"  # noqa: S105
UNSUPPORTED_KEY = "Paramiko cannot use this kind of key"


@dataclass(frozen=True)
class Identity:
    """One key. ``obstacle`` says why only ``ssh`` can be relied on to use it; ``key`` is None if Paramiko cannot."""

    key: Any = None
    obstacle: str = ""


def default_key_files(home: Path) -> list[Path]:
    """Return the files in which ``ssh`` looks for a key by default."""
    return [home / ".ssh" / name for name in DEFAULT_KEY_NAMES]


@contextlib.contextmanager
def open_identities(hop: Hop) -> Iterator[list[Identity]]:
    """Yield the keys in the order to offer them; the agent stays connected meanwhile.

    Keys that somebody has named come first, because sshd allows only six attempts. Raises KeyError for a bad token.
    """
    settings = hop.settings
    named_files = [
        *filter(None, [hop.identity_file]),
        *map(settings.expand_path, settings.configured_values("identityfile")),
    ]
    identities_only = settings.is_on("identitiesonly")
    uses_defaults = not (hop.identity_file or (identities_only and named_files))
    homes = dict.fromkeys((settings.home, Path.home())) if uses_defaults else ()
    default_files = [file for home in homes for file in default_key_files(home)]
    certificate_files = [settings.expand_path(name) for name in settings.configured_values("certificatefile")]
    with _agent_keys(hop) as agent_keys:
        named_keys = _identities_from_files(named_files, certificate_files, agent_keys)
        default_keys = _identities_from_files(default_files, certificate_files, agent_keys)
        defaults_in_agent = [identity for identity in default_keys if _is_among(identity.key, agent_keys)]
        other_defaults = [identity for identity in default_keys if not _is_among(identity.key, agent_keys)]
        only_in_agent = []
        if not identities_only:
            file_keys = [identity.key for identity in named_keys + default_keys]
            only_in_agent = [_agent_identity(key) for key in agent_keys if not _is_among(key, file_keys)]
        yield [*named_keys, *defaults_in_agent, *only_in_agent, *other_defaults]


def has_locked_key(hop: Hop) -> bool:
    """Return True if a key that ``ssh`` would offer needs a passphrase, and the agent does not have it."""
    with contextlib.suppress(KeyError), open_identities(hop) as keys:
        return any(identity.obstacle == NEEDS_PASSPHRASE for identity in keys)
    return False


def _is_among(key: Any, keys: list[Any]) -> bool:
    """Return True if this very object is in the list. An equal key does not count."""
    return any(key is other for other in keys)


def _identities_from_files(files: list[Path], certificate_files: list[Path], agent_keys: list[Any]) -> list[Identity]:
    identities: list[Identity] = []
    for file in dict.fromkeys(files):
        identities += _identities_from_file(file, certificate_files, agent_keys)
    return identities


def _identities_from_file(file: Path, certificate_files: list[Path], agent_keys: list[Any]) -> Iterator[Identity]:
    """Yield a file's key with each of its certificates, then without. The agent may sign in place of the file.

    A key that is read from the file is removed from ``agent_keys``, so that it is not offered twice.
    """
    file = Path(str(file).removesuffix(CERTIFICATE_SUFFIX))
    certificates = [path for path in (*certificate_files, Path(f"{file}{CERTIFICATE_SUFFIX}")) if os.path.isfile(path)]
    file_identity = _load_private_key(file)
    if file_identity.key is None:
        public_blob = _read_public_blob(file) or _read_public_blob(Path(f"{file}.pub"))
        matching_agent_keys = [key for key in agent_keys if key.blob == public_blob]
        if certificates and (matching_agent_keys or file_identity.obstacle):
            yield Identity(obstacle="Paramiko cannot join a certificate file with a key that it cannot read")
        if matching_agent_keys:
            yield from map(_agent_identity, matching_agent_keys)
        elif file_identity.obstacle:
            yield file_identity
        return
    key_blob = file_identity.key.asbytes()
    key_material = key_blob[4 + int.from_bytes(key_blob[:4]) :]  # without the type's name, as a certificate has them
    for certificate in certificates:
        if key_material in _read_public_blob(certificate):
            certified = _load_private_key(file)
            with contextlib.suppress(ValueError):
                certified.key.load_certificate(str(certificate))
                yield certified
    yield from (_agent_identity(key) for key in agent_keys if key.blob != key_blob and key_material in key.blob)
    yield file_identity
    agent_keys[:] = [key for key in agent_keys if key.blob != key_blob]


def _agent_identity(key: Any) -> Identity:
    needs_ssh = key.name.endswith("@openssh.com")  # certificates and FIDO keys
    return Identity(key, f"the agent's key is of the type {key.name}" if needs_ssh else "")


def _load_private_key(file: Path) -> Identity:
    """Return the key in a file. A file that is missing, or is a public key, is no obstacle."""
    if not os.path.isfile(file) or _read_public_blob(file):
        return Identity()
    try:
        key = paramiko.PKey.from_path(file)
    except TypeError:  # cryptography's way to ask for the passphrase
        return Identity(obstacle=NEEDS_PASSPHRASE)
    except Exception:  # for a malformed file, paramiko also lets errors of cryptography or base64 through
        return Identity(obstacle=UNSUPPORTED_KEY)
    key.public_blob = None
    return Identity(key)


def _read_public_blob(file: Path) -> bytes:
    """Return the public key or certificate in a file; b"" if it has none."""
    try:
        with file.open("rb") as stream:
            key_type, encoded = stream.read(1 << 16).split()[:2]
        blob = base64.b64decode(encoded, validate=True)
    except OSError, ValueError:
        return b""
    return blob if blob[4:].startswith(key_type) else b""


@contextlib.contextmanager
def _agent_keys(hop: Hop) -> Iterator[list[Any]]:
    """Yield the keys of the host's agent; none if it does not answer."""
    name = next(iter(hop.settings.values.get("identityagent", ())), "SSH_AUTH_SOCK")
    if name == "SSH_AUTH_SOCK" or (name.startswith("$") and not name.startswith("${")):
        path = os.environ.get(name.removeprefix("$"), "")
    else:
        path = "" if name == "none" else str(hop.settings.expand_path(name))
    agent: Any = paramiko.agent.AgentSSH()
    with socket.socket(socket.AF_UNIX) as sock:
        sock.settimeout(hop.address.connect_timeout)
        if path:
            with contextlib.suppress(OSError, ValueError, paramiko.SSHException):
                sock.connect(path)
                agent._connect(sock)  # paramiko's own Agent knows only $SSH_AUTH_SOCK
        yield list(agent.get_keys())
