"""The fast tests and the demo pass with every supported Python."""

import subprocess

import pytest

from tools.dist import PYTHONS
from tools.long.cases import ROOT


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("minor", PYTHONS, ids="3.{}".format)
def test_the_fast_tests_and_the_demo_pass(minor):
    subprocess.run(["sh", "tests/matrix.sh", f"3.{minor}"], cwd=ROOT, check=True)
