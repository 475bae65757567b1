"""The stand-ins answer as a real kubelet, containerd and API server do; `make real S=questions` asks those."""

from collections.abc import Callable

import pytest

from runbook.lab import Lab
from tests.lab.lab.questions import QUESTIONS

pytestmark = pytest.mark.lab


@pytest.mark.parametrize("question", QUESTIONS, ids=lambda question: question.__name__)
def test_stand_ins(lab: Lab, question: Callable[[Lab], None]) -> None:
    question(lab)
