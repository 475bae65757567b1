import pytest

from tests.compat.responder import Responder
from tests.lab.conftest import fresh_lab, lab, shared_lab  # noqa: F401 - fixtures


@pytest.fixture
def responder(lab, tmp_path):  # noqa: F811
    """A snapshot was taken, data was written since, and a plan lies ready."""
    return Responder(lab, tmp_path)
