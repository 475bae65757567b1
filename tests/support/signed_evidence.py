"""The signed evidence of a drill."""

from pathlib import Path

import pytest

from benchmarks.tampering import Signed


@pytest.fixture
def signed(tmp_path: Path) -> Signed:
    return Signed(tmp_path / "evidence")
