"""Signatures on a machine whose ssh-keygen cannot work, as in a pod whose user has no name."""

from dataclasses import replace

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from runbook.base import sshsig
from runbook.base.errors import Unavailable
from runbook.snapshots.stores.sidecar import is_signed, signed_payload, with_signature
from tests.unit.drill.conftest import drills as drills

KEY, OTHER = Ed25519PrivateKey.generate(), Ed25519PrivateKey.generate()
BROKEN = {
    "no user": "echo 'No user exists for uid 65532' >&2; exit 255",
    "too old": "echo 'usage: ssh-keygen [-q]' >&2; exit 1",
    "killed": "kill -9 $$",
    "missing": None,
}


def public(key):
    return key.public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode()


@pytest.fixture(params=BROKEN)
def broken_keygen(request, tmp_path, monkeypatch):
    if script := BROKEN[request.param]:
        (tmp_path / "ssh-keygen").write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / "ssh-keygen").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))


def test_a_sidecar_is_verified_without_ssh_keygen(drills, broken_keygen):
    plain = drills.shelf.put()
    signed = with_signature(plain, KEY)
    assert is_signed(signed, [public(OTHER), f"{public(KEY)} backup@ops1"])
    assert not is_signed(signed, [public(OTHER)])
    assert not is_signed(replace(signed, revision=signed.revision + 1), [public(KEY)])
    for signature in ("", signed.signature[:-40], sshsig.sign(signed_payload(plain), KEY, "file").decode()):
        assert not is_signed(replace(plain, signature=signature), [public(KEY)])


def test_a_failure_of_ssh_keygen_is_no_verdict_on_a_signature(broken_keygen):
    with pytest.raises(Unavailable) as raised:
        sshsig.find_signer(b"data", sshsig.sign(b"data", KEY, "file"), f"ops {public(KEY)}\n".encode(), "file")
    assert raised.value.reference == "ssh-keygen-missing"
