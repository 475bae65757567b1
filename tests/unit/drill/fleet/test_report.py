"""What the report of a fleet accepts as proof."""

import shutil
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from selectolax.lexbor import LexborHTMLParser

from benchmarks.tampering import Signed
from runbook.base import sshsig
from runbook.drill.evidence.signatures import NAMESPACE, find_principal
from runbook.drill.record import Json
from tests.support.drills import Drills
from tests.support.fleets import inventory, write_statement
from tests.support.signed_evidence import signed as signed

pytestmark = pytest.mark.slow
STORE = {"url": "s3://backups/all"}
STRANGER = Ed25519PrivateKey.generate()


def read_rows(drills: Drills, signed: Signed, *words: object, code: int) -> Json:
    words = (*(words or [signed.folder]), "--allowed-signers", signed.allowed, "--exit-code")
    return {row["cluster"]: row for row in drills.json("fleet", "report", *words, code=code)["clusters"]}


def test_each_state_with_the_worst_first(drills: Drills, signed: Signed) -> None:
    for name in ("good", "old", "bad", "slow", "low", "retired"):
        write_statement(signed.folder, signed.key, name, 50)
    write_statement(signed.folder, signed.key, "good", 2, result="FAILED")
    write_statement(signed.folder, signed.key, "good", 1)
    write_statement(signed.folder, signed.key, "bad", 1, result="FAILED")
    write_statement(signed.folder, signed.key, "slow", 1, result="WARNED", missed_targets=["rto"])
    clusters = [{"name": name, "labels": {"is": name}} for name in ("good", "old", "bad", "slow", "new")]
    file = inventory(drills.home, [*clusters, {"name": "low", "level": "api"}], store=STORE)
    found = read_rows(drills, signed, file, code=3)
    assert [(name, row["state"], row["overdue"], bool(row["last_proven"])) for name, row in found.items()] == [
        ("bad", "failed", True, True),
        ("slow", "missed-target", True, True),
        ("low", "never", True, False),
        ("new", "never", True, False),
        ("old", "overdue", True, True),
        ("good", "proven", False, True),
    ]
    assert list(read_rows(drills, signed, file, "-l", "is=old", "--max-age=51h", code=0)) == ["old"]


def test_no_forgery_is_proven_even_after_its_key_was_accepted(drills: Drills, signed: Signed) -> None:
    folder, key = signed.folder, signed.key
    first = write_statement(folder, key, "a", 1)
    Path(f"{write_statement(folder, key, 'unsigned', 1)}.sig").unlink()
    for name in ("stranger", "stranger-again"):
        write_statement(folder, STRANGER, name, 1)
    genuine, edited = (
        write_statement(folder, key, "edited", 2),
        write_statement(folder, key, "edited", 1, result="FAILED"),
    )
    edited.write_text(edited.read_text().replace("FAILED", "PASSED"))
    other = write_statement(folder, key, "namespace", 1)
    Path(f"{other}.sig").write_bytes(sshsig.sign(other.read_bytes(), key, "file"))
    write_statement(folder, key, "future", -5)
    write_statement(folder, key, "foreign", 1, cluster="a")
    for source, name in ((first, "copied"), (write_statement(folder, key, "replayed", 100), "replayed")):
        target = write_statement(folder, key, name, 1)
        for suffix in ("", ".sig"):
            shutil.copy(f"{source}{suffix}", f"{target}{suffix}")
    found = read_rows(drills, signed, code=3)
    assert found.pop("a")["state"] == "proven"
    assert [row["state"] for row in found.values()] == ["untrusted"] * 9
    assert {name: row["last_proven"]["file"] for name, row in found.items() if not row["overdue"]} == {
        "edited": genuine.name
    }


@pytest.mark.parametrize(
    "limit",
    [pytest.param('namespaces="git"', id="another namespace"), pytest.param('valid-before="20200101"', id="expired")],
)
def test_the_limits_of_an_allowed_key_hold(drills: Drills, signed: Signed, limit: str) -> None:
    signed.allowed.write_text(signed.allowed.read_text().replace(" ", f" {limit} ", 1))
    for name in "ab":
        write_statement(signed.folder, signed.key, name, 1)
    assert [row["state"] for row in read_rows(drills, signed, code=3).values()] == ["untrusted"] * 2


def test_without_ssh_keygen_no_changed_bit_of_a_signature_passes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("runbook.drill.evidence.signatures.find_signer", lambda *_: "")
    good, accepted = sshsig.sign(b"data", STRANGER, NAMESPACE), {STRANGER.public_key().public_bytes_raw(): "known"}
    assert find_principal(b"data", good, b"", accepted) == "known"
    for bit in range(8 * len(good)):
        assert find_principal(b"data", (int.from_bytes(good) ^ 1 << bit).to_bytes(len(good)), b"", accepted) == ""


def test_nothing_is_proven_without_evidence_or_without_keys(drills: Drills, signed: Signed) -> None:
    assert read_rows(drills, signed, code=3) == {}
    write_statement(signed.folder, signed.key, "a", 1)
    renamed = signed.write()
    report = drills.json("fleet", "report", signed.folder)
    (row,) = report["clusters"]
    assert row["state"] == "unchecked"
    assert row["last_proven"] is None
    assert report["ignored"] == [renamed.name]
    signed.allowed.write_text("")
    assert read_rows(drills, signed, code=3)["a"]["state"] == "untrusted"
    assert drills.json("fleet", "report", (drills.home / "none").as_uri(), code=8)["reference"] == "store-failed"


def test_the_trend_compares_proofs_of_one_level_within_a_week(drills: Drills, signed: Signed) -> None:
    for hours, rto in ((1, 10), (25, 9), (145, 7), (300, 1)):
        write_statement(signed.folder, signed.key, "a", hours, rto_seconds=rto)
    write_statement(signed.folder, signed.key, "a", 150, level="api")
    write_statement(signed.folder, STRANGER, "a", 160)
    trend = read_rows(drills, signed, code=0)["a"]["trend"]
    assert trend["rto_seconds"] == 3
    assert trend["rpo_seconds"] == 0


def test_a_file_name_stays_text_on_the_page(drills: Drills, signed: Signed) -> None:
    write_statement(signed.folder, signed.key, "a", 1)
    write_statement(signed.folder, STRANGER, "<img src=x>\x1b", 1)
    words = ("fleet", "report", signed.folder, "--allowed-signers", signed.allowed)
    page = LexborHTMLParser(drills.type(*words, "--output=html"))
    assert [row.attributes.get("class") for row in page.css("tbody tr")] == [None, "good"]
    assert page.css("img, h1.good") == []
    assert "\x1b" not in drills.type(*words)
