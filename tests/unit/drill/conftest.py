from pathlib import Path

import pytest

from tests.support.drills import Drills


@pytest.fixture
def drills(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Drills:
    return Drills(tmp_path, monkeypatch)
