"""The file that the program was started from, where it is one file."""

from pathlib import Path

import pytest

from runbook.base import one_file


def test_only_the_unpacked_one_file_program_reports_its_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("PEX", raising=False)
    assert one_file.path() is None
    monkeypatch.setenv("PEX", "runbook.pyz")
    assert one_file.path() is None, "the variable may come from a program that started this one"
    (tmp_path / "PEX-INFO").touch()
    monkeypatch.setattr("sys.prefix", str(tmp_path))
    assert one_file.path() == Path.cwd() / "runbook.pyz"
