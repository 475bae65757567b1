"""Evidence, as an auditor checks it: with stock OpenSSH, and with `runbook evidence`."""

import base64
import json
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest
from selectolax.lexbor import LexborHTMLParser

from benchmarks.tampering import Signed, accepted
from tests.support import signed_evidence
from tests.support.drills import Drills

signed = signed_evidence.signed

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not shutil.which("ssh-keygen"), reason="needs ssh-keygen")]


def require_refusal(drills: Drills, signed: Signed, *words: object) -> object:
    return drills.json("evidence", "verify", *words, "--allowed-signers", signed.allowed, code=3)["reference"]


def test_the_signature_is_the_one_that_openssh_makes(signed: Signed) -> None:
    file = signed.write()
    argv = ["ssh-keygen", "-Y", "sign", "-n", "runbook-drill", "-f", str(signed.folder / "key")]
    assert subprocess.check_output(argv, input=file.read_bytes()) == Path(f"{file}.sig").read_bytes()


def test_the_envelope_signs_the_same_bytes(signed: Signed) -> None:
    file = signed.write()
    envelope, data = json.loads(file.with_suffix(".dsse").read_text()), file.read_bytes()
    assert base64.b64decode(envelope["payload"]) == data
    encoded = b"DSSEv1 28 application/vnd.in-toto+json %d %s" % (len(data), data)
    signed.key.public_key().verify(base64.b64decode(envelope["signatures"][0]["sig"]), encoded)


@pytest.mark.parametrize(
    ("facts", "reference"),
    [
        pytest.param({"cluster": "staging"}, "evidence-other-cluster", id="another cluster"),
        pytest.param({"finished": "2020-01-01T00:00:00Z"}, "evidence-stale", id="too old"),
        pytest.param({"finished": "2999-01-01T00:00:00Z"}, "evidence-stale", id="from the future"),
        pytest.param({"missed_targets": ["rpo"]}, "drill-target-missed", id="a missed target"),
        pytest.param({"result": "FAILED"}, "evidence-of-failure", id="a failed drill"),
        pytest.param({"finished": "yesterday"}, "evidence-invalid", id="an invalid time"),
    ],
)
def test_genuine_evidence_may_prove_nothing(drills: Drills, signed: Signed, facts: Any, reference: str) -> None:
    assert require_refusal(drills, signed, signed.write(), signed.write(**facts), "--cluster", "prod") == reference


def test_an_auditor_may_require_a_level(drills: Drills, signed: Signed) -> None:
    assert require_refusal(drills, signed, signed.write(), "--level", "api") == "evidence-level-too-low"


def test_a_copy_under_a_new_name_is_a_replay(drills: Drills, signed: Signed) -> None:
    file, copy = signed.write(), signed.folder / "prod-29990101t000000z-0000.drill.json"
    for end in ("", ".sig"):
        shutil.copy(f"{file}{end}", f"{copy}{end}")
    assert require_refusal(drills, signed, copy) == "evidence-replayed"


def test_a_public_key_file_is_enough(drills: Drills, signed: Signed) -> None:
    drills.type("evidence", "verify", signed.write(), "--allowed-signers", signed.folder / "key.pub")
    assert require_refusal(drills, signed, signed.write().with_suffix(".md")) == "evidence-invalid"


def test_only_the_auditors_keys_count(drills: Drills, signed: Signed) -> None:
    forged = Signed(drills.home / "forger").write()
    assert require_refusal(drills, signed, forged) == "evidence-not-signed"
    drills.type("evidence", "verify", forged, code=2)


def test_evidence_with_one_changed_bit_is_never_accepted(signed: Signed) -> None:
    assert accepted(signed, 60) == 0


def test_a_list_calls_only_checked_evidence_proven(drills: Drills, signed: Signed) -> None:
    good = signed.write()
    Path(f"{signed.write()}.sig").unlink()
    (signed.folder / "junk.drill.json").write_text("[]")
    for options, proven in (((), []), (("--allowed-signers", signed.allowed), [good.name])):
        listed = drills.json("evidence", "list", signed.folder, *options)["evidence"]
        assert len(listed) == 3
        assert [one["file"] for one in listed if one["proven"]] == proven


def test_text_from_a_snapshot_stays_text(signed: Signed) -> None:
    hostile = "<img src=x>|[a](b)"
    file = signed.write(snapshot={"kinds": {hostile: 1}})
    page = LexborHTMLParser(file.with_suffix(".html").read_text())
    assert hostile in [cell.text() for cell in page.css("td")]
    assert r"\<img src=x\>\|\[a\](b)" in file.with_suffix(".md").read_text()
