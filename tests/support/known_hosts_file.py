"""A fixture: the path of a test's own file of known hosts."""

from pathlib import Path

import pytest


@pytest.fixture
def hosts_file(tmp_path: Path) -> Path:
    return tmp_path / "known hosts"
