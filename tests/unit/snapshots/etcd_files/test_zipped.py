"""Snapshots in a zip, through the commands that read them."""

import hashlib
import os
import stat
from pathlib import Path
from typing import IO

import pytest

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.snapshots.etcd_files import zipped
from runbook.snapshots.sources.foreign import unpacking
from tests.support import k3s
from tests.support.golden import golden
from tests.support.k3s import BAD, PLAIN, SAMPLES, ZIP
from tests.support.objects import run_command, run_for_json


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The working directory, with the places for temporary files in it."""
    for variable in ("TMPDIR", "RUNBOOK_STATE_DIR"):
        (tmp_path / variable).mkdir(mode=0o700)
        monkeypatch.setenv(variable, str(tmp_path / variable))
    monkeypatch.chdir(tmp_path)
    return tmp_path


def left(home: Path) -> list[Path]:
    """Return the files below ``home`` with or without a name, except the test's own."""
    held = [link.readlink() for link in Path("/proc/self/fd").iterdir() if link.is_symlink()]
    return [path for path in (*home.glob("*/*"), *held) if path.is_relative_to(home) and not path.is_dir()]


@pytest.mark.slow
@pytest.mark.parametrize("word", ["s.zip", "{url}/s.zip", "{url}/etcd-snapshot-s1-1719006129"])
def test_a_zip_is_verified_as_the_snapshot_in_it(word: str, home: Path) -> None:
    for name in ("s.zip", "etcd-snapshot-s1-1719006129"):
        (home / name).write_bytes(ZIP.read_bytes())
    result = run_for_json("verify", word.format(url=home.as_uri()))
    assert (result["sha256"], result["size"]) == (hashlib.sha256(PLAIN).hexdigest(), len(PLAIN))
    assert (result["kinds"]["configmaps"], left(home)) == (2, [])


@pytest.mark.parametrize(("mode", "warnings"), [(0o644, 1), (0o600, 0)])
def test_a_zip_that_everybody_can_read_gets_a_warning(mode: int, warnings: int, home: Path) -> None:
    (home / "s.zip").write_bytes(ZIP.read_bytes())
    (home / "s.zip").chmod(mode)
    assert sum("chmod 600" in text for text in run_for_json("verify", "s.zip")["warnings"]) == warnings


@pytest.mark.parametrize("word", [ZIP, ZIP.as_uri()], ids=["path", "url"])
def test_objects_are_extracted_and_compared(word: object, home: Path) -> None:
    before, after = SAMPLES / "shop-before.db", SAMPLES / "shop-after.db"
    assert (
        run_command("extract", word, "-n", "shop").stdout == run_command("extract", before, "-n", "shop").stdout != ""
    )
    assert (
        run_command("diff", word, after, "-n", "shop").stdout
        == run_command("diff", before, after, "-n", "shop").stdout
        != ""
    )
    assert left(home) == []


def test_a_comparison_of_everything_does_not_show_the_bootstrap_data() -> None:
    sealed = PLAIN[PLAIN.index(b"0123456789abcdef:") :][17:57].decode()
    said = run_command("diff", SAMPLES / "shop-before.db", ZIP).output
    assert "/bootstrap/" in said
    assert sealed not in said


def test_the_name_of_the_entry_is_not_used(home: Path) -> None:
    (home / "s.zip").write_bytes(k3s.zipped(PLAIN, name=str(home / "TMPDIR/named")))
    assert run_for_json("verify", "s.zip")["verified"]
    assert left(home) == []


@pytest.mark.parametrize("fault", BAD)
def test_a_bad_zip_is_refused_with_its_cause(fault: str, home: Path) -> None:
    reference, made = BAD[fault]
    (home / "s.zip").write_bytes(made())
    error = run_for_json("extract", "s.zip", "secret/shop/db", code=3)
    assert (error["reference"], left(home)) == (reference, [])
    golden(error["error"])


def test_verify_refuses_a_bad_zip_in_a_store(home: Path) -> None:
    (home / "s.zip").write_bytes(BAD["beyond the limit"][1]())
    error = run_for_json("verify", (home / "s.zip").as_uri(), code=3)
    assert (error["reference"], left(home)) == ("zip-too-large", [])
    golden(error["means"], *error["next"])


def test_no_more_is_written_than_the_zip_declares(home: Path) -> None:
    (home / "s.zip").write_bytes(BAD["larger than declared"][1]())
    with zipped.open_zip(home / "s.zip", "s.zip") as inside, scratch.create_file(0) as file:
        with pytest.raises(Refused):
            inside.unpack(file)
        assert file.tell() <= inside.size


@pytest.mark.slow
def test_any_changed_byte_of_the_frame_is_refused_or_harmless(home: Path) -> None:
    data = ZIP.read_bytes()
    for at in (*range(4, 100), *range(len(data) - 140, len(data))):
        for mask in (0x01, 0xFF):
            changed = data[:at] + bytes([data[at] ^ mask]) + data[at + 1 :]
            try:
                with (home / "s.db").open("w+b") as file:
                    unpacking.unpack([changed], "s.zip", file, str(home))
                assert (home / "s.db").read_bytes() == PLAIN
            except Refused:
                continue


@pytest.mark.parametrize("proc", [True, False])
def test_the_copy_is_private_and_gone_after_ctrl_c(proc: bool, home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    unpack, modes = zipped.Zipped.unpack, []

    def interrupted(self: zipped.Zipped, into: IO[bytes]) -> None:
        unpack(self, into)
        modes.append(stat.S_IMODE(os.fstat(into.fileno()).st_mode))
        assert left(home)
        raise KeyboardInterrupt

    monkeypatch.setattr(zipped.Zipped, "unpack", interrupted)
    if not proc:
        monkeypatch.setattr(scratch, "PROC", home / "none")
    run_command("verify", ZIP, code=130)
    assert (modes, left(home)) == ([0o600], [])
