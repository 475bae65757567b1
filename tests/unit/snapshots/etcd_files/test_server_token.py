"""`snapshot verify --token-file`. The sample's bootstrap data was encrypted by Go, as in k3s."""

import base64
import hashlib
import json
import sys
from pathlib import Path
from typing import Any

import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from runbook.snapshots.sources.opening import flaws
from tests.support.golden import golden
from tests.support.k3s import PASSWORD, PLAIN, SAMPLES, TOKEN, ZIP
from tests.support.objects import run_command, run_for_json
from tests.support.snapshot_file import History, keyspace, snapshot

FULL = TOKEN.read_text().strip()
K10 = FULL.partition("::")[0]


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    return tmp_path


def checked(token: str, data: bytes = PLAIN, code: int = 0) -> Any:
    """Return the result, after checking that neither it nor the log has the password."""
    Path("token").write_bytes(token.encode())
    Path("s.db").touch(0o600)
    Path("s.db").write_bytes(data)
    done = run_command(
        "verify", "s.db", "--token-file=token", "--output=json", "--verbose", "--log-file=log", code=code
    )
    assert PASSWORD not in done.output + Path("log").read_text()
    result = json.loads(done.stdout)
    if not code:  # the samples have a few keys, and no workload
        result["warnings"] = [text for text in result["warnings"] if not text.endswith(flaws.USE_OLDER_SNAPSHOT)]
    return result


def key(password: str) -> bytes:
    return f"/bootstrap/{hashlib.sha256(password.encode()).hexdigest()[:12]}".encode()


def sealed(password: str, files: object = None) -> bytes:
    cipher = AESGCM(hashlib.pbkdf2_hmac("sha1", password.encode(), b"salt", 4096, 32))
    return b"salt:" + base64.b64encode(bytes(12) + cipher.encrypt(bytes(12), json.dumps(files).encode(), None))


def having(history: History) -> bytes:
    return snapshot(keyspace([(2, b"/registry/pods/a/b", b"pod"), *history]))


FITTING = {
    "the server's file": f"{FULL}\n",
    "without a newline": FULL,
    "from Windows": f"{FULL}\r\n",
    "short": PASSWORD,
    "short with space": f" {PASSWORD}\n\n",
    "another user": f"{K10}::node:{PASSWORD}",
    "without a hash": f"K10::server:{PASSWORD}",
}


@pytest.mark.slow
@pytest.mark.parametrize("form", FITTING)
def test_each_form_of_the_token_fits(form: str) -> None:
    result = checked(FITTING[form])
    assert (result["token_fits"], result["warnings"]) == (True, [])


@pytest.mark.slow
@pytest.mark.parametrize("word", [ZIP, ZIP.as_uri()], ids=["path", "url"])
def test_the_token_fits_a_zip(word: object) -> None:
    golden(run_command("verify", word, "--token-file", TOKEN).stdout)


def test_without_a_token_nothing_is_said_about_one() -> None:
    assert "token_fits" not in run_for_json("verify", ZIP)


WRONG = {
    "another": (f"{K10}::server:{PASSWORD}2", 3, "token-mismatch"),
    "an agent's": (f"{K10}::node:{PASSWORD}2", 3, "token-mismatch"),
    "short with a user": (f"server:{PASSWORD}", 3, "token-mismatch"),
    "empty": ("\n", 2, "token-invalid"),
    "the settings": (f"token: {PASSWORD}\ncluster-init: true\n", 2, "token-invalid"),
    "cut hash": (FULL[:20] + FULL[21:], 2, "token-invalid"),
    "no password": (f"{K10}::server:", 2, "token-invalid"),
    "bootstrap": ("abcdef.0123456789abcdef", 2, "token-invalid"),
    "full bootstrap": (f"{K10}::abcdef.0123456789abcdef", 2, "token-invalid"),
}


@pytest.mark.parametrize("form", WRONG)
def test_a_wrong_token(form: str) -> None:
    token, code, reference = WRONG[form]
    error = checked(token, code=code)
    assert error["reference"] == reference
    golden(error["error"])


def test_a_token_in_place_of_the_path_is_neither_shown_nor_logged(monkeypatch: pytest.MonkeyPatch) -> None:
    words = ["verify", str(ZIP), "--token-file", FULL, "--log-file", "log"]
    monkeypatch.setattr(sys, "argv", ["runbook", "snapshot", *words])
    assert PASSWORD not in run_command(*words, code=2).output + Path("log").read_text()


@pytest.mark.slow
def test_after_a_rotation_only_the_new_token_fits() -> None:
    data = having([(3, key(PASSWORD), sealed(PASSWORD)), (4, key("a:b"), sealed("a:b")), (5, key(PASSWORD), None)])
    assert checked(f"{K10}::server:a:b", data)["token_fits"]
    error = checked(FULL, data, code=3)
    assert error["reference"] == "token-mismatch"
    golden(error["error"])


@pytest.mark.slow
@pytest.mark.parametrize(("password", "warnings"), [(FULL, 0), ("", 1)], ids=["whole token", "none"])
def test_the_passwords_that_old_releases_encrypted_with_are_tried(password: str, warnings: int) -> None:
    assert len(checked(FULL, having([(3, key(password), sealed(password))]))["warnings"]) == warnings


@pytest.mark.slow
def test_bootstrap_data_that_does_not_decrypt_under_the_right_key_is_damaged() -> None:
    for value in (sealed("other"), b"salt:!", b"salt:AAAA"):
        assert checked(FULL, having([(3, key(PASSWORD), value)]), code=3)["reference"] == "bootstrap-data-damaged"


@pytest.mark.slow
def test_a_snapshot_without_bootstrap_data_is_refused() -> None:
    for data in ((SAMPLES / "shop-before.db").read_bytes(), having([(3, key(PASSWORD), b"")])):
        assert checked(FULL, data, code=3)["reference"] == "bootstrap-data-missing"


def test_the_hash_of_another_ca_is_a_warning() -> None:
    (warning,) = checked(f"K10{'0' * 64}::server:{PASSWORD}")["warnings"]
    golden(warning)


def test_a_token_names_the_root_of_a_chain() -> None:
    chain = b"".join(
        b"-----BEGIN CERTIFICATE-----\n%b\n-----END CERTIFICATE-----\n" % base64.b64encode(one)
        for one in (b"intermediate", b"root")
    )
    data = having([(3, key(PASSWORD), sealed(PASSWORD, {"ServerCA": {"Content": base64.b64encode(chain).decode()}}))])
    assert checked(f"K10{hashlib.sha256(b'root').hexdigest()}::server:{PASSWORD}", data)["warnings"] == []
    assert checked(FULL, data)["warnings"]
