"""A drill that is stopped while it makes its sandbox leaves no directory."""

import subprocess

import pytest

from runbook.drill import sandbox


@pytest.mark.parametrize("started", [0, 1])
def test_a_signal_while_the_sandbox_starts_leaves_no_directory(started, tmp_path, monkeypatch):
    allowed = [subprocess.Popen] * started

    def popen(*args, **options):
        if not allowed:
            raise SystemExit
        return allowed.pop()(*args, **options)

    monkeypatch.setattr(sandbox.scratch, "directory", lambda: tmp_path)
    monkeypatch.setattr(subprocess, "Popen", popen)
    with pytest.raises(SystemExit), sandbox.sandbox():
        pass
    assert list(tmp_path.iterdir()) == []
