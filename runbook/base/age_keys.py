"""age keys: recipients to encrypt to, identities to decrypt with."""

import contextlib
import functools
import getpass
import os
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import pyrage
lazy from cryptography.exceptions import UnsupportedAlgorithm
lazy from cryptography.hazmat.primitives import serialization as forms

from runbook.base.files import decode_text
from runbook.base.pasting import format_command
from runbook.base.redaction.typed import mask_input

IDENTITY_VARIABLE = "RUNBOOK_AGE_IDENTITY"
"""Environment variable with the path of the file that holds the age identities."""
_ENCRYPTED = (b"age-encryption.org/v1", b"-----BEGIN AGE ENCRYPTED FILE-----")


class NoKey(ValueError):
    """Invalid recipient or identity. The message names the recipient or the file, never the text of an identity."""


def parse_recipient(text: str) -> Any:
    """Parse a public key: ``age1…``, or a line as in ``~/.ssh/id_ed25519.pub``. Raises NoKey."""
    kind = pyrage.ssh.Recipient if text.startswith("ssh-") else pyrage.x25519.Recipient
    try:
        return kind.from_str(text)
    except pyrage.RecipientError as error:
        message = f"{mask_input(text)!r} is not a public key of age (age1…) or SSH (ssh-…)"
        raise NoKey(f"{message}: {error}" if text == mask_input(text) else message) from None


def read_identities(path: Path) -> list[Any]:
    """Read the identities in a file: lines that begin with ``AGE-SECRET-KEY-``, or one SSH private key.

    A passphrase is asked for on the terminal, once. Raises NoKey if the file has no usable identity, OSError if it
    cannot be read.
    """
    return list(_parse_identities(path, path.read_bytes()))


def public_key_of(path: Path) -> str:
    """Return the recipient of the first identity in a file. Raises as :func:`read_identities` does."""
    first, *_ = read_identities(path)
    if not isinstance(first, pyrage.x25519.Identity):
        raise NoKey(f"{path} is an SSH key: give its public key with --recipient, or name a new file")
    return str(first.to_public())


@functools.cache
def _parse_identities(path: Path, data: bytes) -> tuple[Any, ...]:
    if data.lstrip().startswith(_ENCRYPTED):
        try:
            data = pyrage.passphrase.decrypt(data, _ask_passphrase(path, format_command(t"age -d -o COPY {path}")))
        except pyrage.DecryptError:
            raise NoKey(f"{path} cannot be decrypted with this passphrase") from None
    lines = [line.strip() for line in decode_text(data, "replace").splitlines()]
    if any("PRIVATE KEY-----" in line for line in lines):
        try:
            return (pyrage.ssh.Identity.from_buffer(_remove_passphrase(path, "\n".join([*lines, ""]).encode())),)
        except pyrage.IdentityError as error:
            raise NoKey(f"the private key in {path} cannot be read: {error}") from None
    identities = []
    for line in lines:
        with contextlib.suppress(pyrage.IdentityError):  # a key of another kind must not hide the others
            identities.append(pyrage.x25519.Identity.from_str(line))
    if identities:
        return tuple(identities)
    if any(line.startswith(("AGE-SECRET-KEY-PQ-", "AGE-PLUGIN-")) for line in lines):
        raise NoKey(
            f"{path} has only post-quantum or plugin identities, and runbook encrypts to neither: "
            "use the identity of one of the snapshot's recipients"
        )
    if any(line.startswith("AGE-SECRET-KEY-") for line in lines):
        raise NoKey(f"the private key in {path} cannot be read: it is truncated or mistyped")
    raise NoKey(f"{path} has neither an age identity (a line AGE-SECRET-KEY-…) nor an SSH private key")


def _remove_passphrase(path: Path, data: bytes) -> bytes:
    """Return an SSH private key without its passphrase."""
    load = forms.load_ssh_private_key if b"OPENSSH PRIVATE KEY" in data else forms.load_pem_private_key
    try:
        load(data, None)
    except TypeError:  # it has a passphrase
        secret = _ask_passphrase(path, format_command(t"cp -p {path} COPY && ssh-keygen -p -N '' -f COPY"))
        try:
            key = load(data, secret.encode())
        except ValueError, TypeError, UnsupportedAlgorithm:
            raise NoKey(f"{path} cannot be decrypted with this passphrase") from None
        return key.private_bytes(forms.Encoding.PEM, forms.PrivateFormat.OpenSSH, forms.NoEncryption())
    except ValueError, UnsupportedAlgorithm:
        pass  # age says what is wrong with it
    return data


def _ask_passphrase(path: Path, removal_command: str) -> str:
    if sys.stdin and sys.stdin.isatty():
        with contextlib.suppress(EOFError):
            return getpass.getpass(f"Passphrase of {path}: ")
    raise NoKey(
        f"{path} has a passphrase, which can only be typed on a terminal; or use a copy without one: {removal_command}"
    )


def describe_missing_identity(recipients: Sequence[str]) -> str:
    """Return why :data:`IDENTITY_VARIABLE` decrypts for none of these recipients; "" if it may.

    An SSH key is not compared.
    """
    try:
        identities = identities_from_environment()
    except (NoKey, OSError) as error:
        return str(error)
    if any(_may_decrypt(identity, recipients) for identity in identities):
        return ""
    return f"{os.environ[IDENTITY_VARIABLE]} has another key" if identities else "no key was given"


def _may_decrypt(identity: Any, recipients: Sequence[str]) -> bool:
    return not isinstance(identity, pyrage.x25519.Identity) or str(identity.to_public()) in recipients


@contextlib.contextmanager
def using_by_default(file: Path | None) -> Iterator[None]:
    """Set :data:`IDENTITY_VARIABLE` to a plan's key file within the block, unless the variable is already set.

    A variable that is already set takes precedence over the plan, as it does in a run.
    """
    if not file or os.environ.get(IDENTITY_VARIABLE):
        yield
        return
    os.environ[IDENTITY_VARIABLE] = str(file)
    try:
        yield
    finally:
        del os.environ[IDENTITY_VARIABLE]


def identities_from_environment() -> list[Any]:
    """Return the identities in the file that :data:`IDENTITY_VARIABLE` names; [] if it is not set.

    Raises NoKey and OSError.
    """
    file_name = os.environ.get(IDENTITY_VARIABLE)
    return read_identities(Path(file_name).expanduser()) if file_name else []


def choose_identity_file(planned: Path | None) -> Path | None:
    """Return a backup plan's key file, unless the environment names one: the plan's path is of the backup machine."""
    return None if os.environ.get(IDENTITY_VARIABLE) else planned
