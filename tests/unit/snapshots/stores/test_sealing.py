"""Sealed and opened again: each combination, each damage, the wrong key, a source that breaks, a taker that leaves."""

import hashlib
import os
import subprocess
import threading
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

import pyrage
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from runbook.base.age_keys import NoKey, parse_recipient, read_identities
from runbook.snapshots.stores.sealing import SealedStream, Unsealable, UnsealedStream
from runbook.snapshots.stores.sidecar import Sidecar, StoredFile
from tests.support.examples import examples
from tests.support.golden_errors import raises_golden

IDENTITY = pyrage.x25519.Identity.generate()
PUBLIC = str(IDENTITY.to_public())
PLAIN = os.urandom(300_000) + b"x" * 3_000_000 + os.urandom(17)


def pieces(data: bytes, size: int = 65_000) -> Iterator[bytes]:
    for at in range(0, len(data), size):
        yield data[at : at + size]


def seal(data: bytes, recipients: tuple[str, ...] = (PUBLIC,), *, compress: bool = True) -> tuple[bytes, Sidecar]:
    sealed = SealedStream(pieces(data), recipients, compress=compress)
    stored = b"".join(sealed)
    told = StoredFile(sealed.stored.size, sealed.stored.sha256, "zstd" if compress else "", recipients)
    plain = sealed.plain
    return stored, Sidecar("a-20260409t140000z-3f2a.db", "a", "2026-04-09T14:00:00Z", plain.sha256, plain.size, told, 1)


@pytest.mark.slow
@pytest.mark.parametrize("compress", [True, False])
@pytest.mark.parametrize("recipients", [(), (PUBLIC,), (PUBLIC, str(pyrage.x25519.Identity.generate().to_public()))])
def test_what_is_sealed_can_be_opened(recipients: tuple[str, ...], compress: bool) -> None:
    stored, told = seal(PLAIN, recipients, compress=compress)
    assert (told.size, told.sha256) == (len(PLAIN), hashlib.sha256(PLAIN).hexdigest())
    assert (told.stored.size, told.stored.sha256) == (len(stored), hashlib.sha256(stored).hexdigest())
    assert b"".join(UnsealedStream(pieces(stored), told, [IDENTITY])) == PLAIN
    assert (b"x" * 1000 in stored) == (not recipients and not compress)


@settings(max_examples=examples(30), deadline=None)
@given(st.binary(max_size=5000), st.integers(1, 700), st.booleans(), st.booleans())
def test_any_bytes_can_be_unsealed_in_pieces_of_any_size(data: bytes, size: int, compress: bool, encrypt: bool) -> None:
    stored, told = seal(data, (PUBLIC,) if encrypt else (), compress=compress)
    assert b"".join(UnsealedStream(pieces(stored, size), told, [IDENTITY])) == data


DAMAGES: Mapping[str, Callable[[bytes], bytes]] = {
    "cut short": lambda data: data[:-1],
    "cut at a piece": lambda data: data[: 65_552 * 2],
    "empty": lambda data: b"",
    "a flipped bit": lambda data: (
        data[: len(data) // 2] + bytes([data[len(data) // 2] ^ 1]) + data[len(data) // 2 + 1 :]
    ),
    "something after it": lambda data: data + b"x",
    "twice": lambda data: data * 2,
    "text": lambda data: b"this is no snapshot" * 9999,
}


@pytest.mark.parametrize("damage", DAMAGES)
@pytest.mark.parametrize("compress", [True, False])
@pytest.mark.parametrize("recipients", [(), (PUBLIC,)])
def test_no_damage_goes_unseen(damage: str, recipients: tuple[str, ...], compress: bool) -> None:
    stored, told = seal(PLAIN, recipients, compress=compress)
    with pytest.raises(Unsealable):
        list(UnsealedStream(pieces(DAMAGES[damage](stored)), told, [IDENTITY]))


def test_another_plain_file_under_the_same_sidecar() -> None:
    """Whoever can write to the store can encrypt too: the recipients are public."""
    _, told = seal(PLAIN)
    other, _ = seal(PLAIN[::-1])
    with raises_golden(Unsealable, mask=r"\b\d{6}\b"):
        list(UnsealedStream(pieces(other), told, [IDENTITY]))


def test_a_file_that_would_fill_the_disk() -> None:
    bomb, _ = seal(b"\0" * 50_000_000)
    _, told = seal(b"\0" * 1000)
    with raises_golden(Unsealable):
        next(iter(UnsealedStream(pieces(bomb), told, [IDENTITY])))


def test_the_wrong_key_and_none() -> None:
    stored, told = seal(PLAIN)
    with pytest.raises(Unsealable, match="No matching keys"):
        list(UnsealedStream(pieces(stored), told, [pyrage.x25519.Identity.generate()]))
    with raises_golden(Unsealable, match=PUBLIC, mask=PUBLIC):
        UnsealedStream(pieces(stored), told)


@pytest.mark.parametrize("text", ["", "age1qqq", "ssh-ed25519 AAAA", "AGE-SECRET-KEY-1", "/etc/passwd"])
def test_an_invalid_age_recipient_is_refused(text: str) -> None:
    with raises_golden(NoKey, mask=r"(?<=\): ).*"):
        parse_recipient(text)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_identities_are_read_from_a_key_file_with_comments(tmp_path: Path, encoding: str) -> None:
    file = tmp_path / "keys.txt"
    file.write_text(f"# created: today\n# public key: {PUBLIC}\n{IDENTITY}\n", encoding, newline="\r\n")
    stored, told = seal(b"x")
    assert b"".join(UnsealedStream([stored], told, read_identities(file))) == b"x"


@pytest.mark.parametrize(
    "text", ["", "# nothing\n", "AGE-SECRET-KEY-1NONSENSE\n", "-----BEGIN OPENSSH PRIVATE KEY-----\n"]
)
def test_a_key_file_without_an_identity_is_refused_and_not_quoted(tmp_path: Path, text: str) -> None:
    file = tmp_path / "keys.txt"
    file.write_text(text)
    with pytest.raises(NoKey) as caught:
        read_identities(file)
    assert str(file) in str(caught.value)
    assert "NONSENSE" not in str(caught.value)


OTHER_KINDS = "AGE-SECRET-KEY-PQ-1NONSENSE\nAGE-PLUGIN-YUBIKEY-1NONSENSE\n"


def test_keys_of_other_kinds_do_not_hide_an_identity(tmp_path: Path) -> None:
    file = tmp_path / "keys.txt"
    file.write_text(f"{OTHER_KINDS}AGE-SECRET-KEY-1CUT\n{IDENTITY}\n")
    stored, told = seal(b"x")
    assert b"".join(UnsealedStream([stored], told, read_identities(file))) == b"x"
    file.write_text(OTHER_KINDS)
    with pytest.raises(NoKey, match="post-quantum or plugin"):
        read_identities(file)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["ed25519", "rsa", "age"])
def test_a_passphrase_is_asked_for_once_and_only_on_a_terminal(tmp_path: Path, monkeypatch, kind: str) -> None:
    file, public = tmp_path / "key", PUBLIC
    if kind == "age":
        file.write_bytes(pyrage.passphrase.encrypt(str(IDENTITY).encode(), "right"))
    else:
        form = ["-m", "PEM", "-b", "2048"] if kind == "rsa" else ["-a", "1"]
        subprocess.run(["ssh-keygen", "-q", "-t", kind, *form, "-N", "right", "-f", file], check=True)
        public = file.with_suffix(".pub").read_text().strip()
    typed = ["right", "wrong"]
    monkeypatch.setattr("getpass.getpass", lambda _: typed.pop())
    monkeypatch.setattr("sys.stdin.isatty", lambda: False)
    with pytest.raises(NoKey, match="COPY"):
        read_identities(file)
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    with pytest.raises(NoKey, match="this passphrase"):
        read_identities(file)
    stored, told = seal(b"x", (public,))
    for _ in range(2):
        assert b"".join(UnsealedStream([stored], told, read_identities(file))) == b"x"


class Gone(Exception):
    """The link is lost."""


@pytest.mark.parametrize("recipients", [(), (PUBLIC,)])
def test_the_error_of_a_failing_source_is_passed_on_unchanged(recipients: tuple[str, ...]) -> None:
    def broken() -> Iterator[bytes]:
        yield PLAIN
        raise Gone("the link is lost")

    with pytest.raises(Gone, match="the link is lost"):
        list(SealedStream(broken(), recipients))
    stored, told = seal(PLAIN, recipients)

    def cut() -> Iterator[bytes]:
        yield stored[:100_000]
        raise Gone("the link is lost")

    with pytest.raises(Gone, match="the link is lost"):
        list(UnsealedStream(cut(), told, [IDENTITY]))


def test_closing_a_stream_half_way_leaves_no_thread_behind() -> None:
    before = threading.active_count()
    sealed = SealedStream(pieces(os.urandom(20_000_000)), (PUBLIC,))
    next(iter(sealed))
    assert threading.active_count() == before + 1
    sealed.close()
    assert threading.active_count() == before


def peak(work: Any) -> int:
    """Bytes that Python had allocated at most meanwhile."""
    import tracemalloc

    tracemalloc.start()
    try:
        work()
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


@pytest.mark.slow
def test_memory_does_not_grow_with_the_snapshot() -> None:
    def through(count: int) -> None:
        block = os.urandom(1 << 20)
        for _ in SealedStream((block for _ in range(count)), (PUBLIC,)):
            pass

    assert peak(lambda: through(60)) < 16 << 20
