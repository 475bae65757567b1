"""The stories of a file share one lab. Each story has a directory of its own, and finishes its runs."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.lab.conftest import NAME
from tests.support.driver.lab import LabDriver


@pytest.fixture(scope="module")
def shared_lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    """A lab with as many control planes as the file's ``NODES`` says. They are called m1, m2 and m3."""
    lab = Lab.up(NAME, nodes=request.module.NODES)
    try:
        yield lab
    finally:
        lab.down()


def seat_person(lab: Lab, home: Path) -> LabDriver:
    home.mkdir()
    person = LabDriver(lab, home)
    person.directory = home
    person.is_in_lab_network = True
    person.echoes = True
    return person


@pytest.fixture
def you(lab: Lab, tmp_path: Path) -> LabDriver:
    """The person who types the commands, in an empty directory."""
    return seat_person(lab, tmp_path / "you")


@pytest.fixture
def colleague(lab: Lab, tmp_path: Path) -> LabDriver:
    """A second person, who shares only the lab's SSH key with you."""
    return seat_person(lab, tmp_path / "colleague")
