import pytest

from tests.integration.compat.release_driver import ReleaseDriver
from tests.lab import systems
from tests.lab.conftest import fresh_lab, lab, shared_lab  # noqa: F401 - fixtures


@pytest.fixture(scope="module", autouse=True)
def _hosts_on_which_the_releases_work():
    """The undelete of 0.4.0, for one, fails with GNU awk."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(systems.CHOICE, systems.ALIKE)
        yield


@pytest.fixture
def responder(lab, tmp_path):  # noqa: F811
    """A snapshot was taken, data was written since, and a plan lies ready."""
    return ReleaseDriver(lab, tmp_path)
