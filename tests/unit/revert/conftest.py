import contextlib

import pytest

from tests.unit.revert.world import World


@pytest.fixture
def world(tmp_path, monkeypatch):
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path))
    with contextlib.ExitStack() as held:
        yield World(monkeypatch, held)
