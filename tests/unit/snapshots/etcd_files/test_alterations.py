"""A snapshot that a terminal or a script has altered is not called truncated, and the printed command repairs it."""

import subprocess

import pytest

from runbook.snapshots.etcd_files.format.integrity import SnapshotDamaged, inspect_file
from runbook.snapshots.etcd_files.format.trailer import NotASnapshot, VerifyingStream
from tests.support.golden import golden
from tests.support.healthy_cluster import DB

WHOLE = DB.read_bytes()
CRLF = WHOLE.replace(b"\n", b"\r\n")
ALTERED = {
    "a line end": WHOLE + b"\n",
    "a message at the end": WHOLE + b"command terminated with exit code 0\n",
    "up to a multiple of 512": WHOLE + b"x" * 480,
    "a sector": WHOLE + bytes(512),
    "twice": WHOLE + WHOLE,
    "CR LF by a terminal": CRLF,
    "CR LF by sed": CRLF + b"\r",
    "a message first": b'Defaulted container "etcd" out of: etcd, init\n' + WHOLE,
    "a long message first": b"warning\n" * 1000 + WHOLE,
}


def refused(file, content):
    file.write_bytes(content)
    with pytest.raises(SnapshotDamaged) as caught:
        inspect_file(file)
    return caught.value


@pytest.mark.parametrize("case", ALTERED)
def test_the_printed_command_gives_the_snapshot_back(case, tmp_path):
    error = refused(tmp_path / "a b;.db", ALTERED[case])
    assert error.reason == "altered"
    golden(error.message.replace(str(tmp_path), "DIR"))
    command = error.message[error.message.index("(umask") : error.message.index(" && ")]
    subprocess.run(["sh", "-c", command], cwd=tmp_path, check=True)
    assert (tmp_path / "repaired.db").read_bytes() == WHOLE
    assert (tmp_path / "repaired.db").stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        pytest.param(WHOLE[:9000] + bytes([WHOLE[9000] ^ 1]) + WHOLE[9001:] + b"\n", "truncated", id="damaged too"),
        pytest.param(WHOLE[:-32] + bytes(8192), "no-trailer", id="etcd's own file"),
        pytest.param(bytes(4096) + WHOLE[4096:], "not-bolt", id="first page lost"),
    ],
)
def test_no_repair_is_promised_without_evidence(content, reason, tmp_path):
    assert refused(tmp_path / "a.db", content).reason == reason


def test_a_stream_that_is_too_long_names_both_lengths():
    with pytest.raises(NotASnapshot, match=rf"{len(WHOLE) + 1}\D+{len(WHOLE)}$"):
        list(VerifyingStream([WHOLE[:30], WHOLE[30:], b"\n"]))
