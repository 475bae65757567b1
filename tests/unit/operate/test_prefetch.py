"""The snapshot is hashed beside the loading of what a run needs; neither an error nor Ctrl-C gets lost there."""

import os
import signal
import threading

import pytest

from runbook.base.errors import Refused
from runbook.operate.planning import run_inputs
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs
from tests.support.fake.sessions import plan


def test_background_hashing_returns_the_inputs_and_the_note(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(run_inputs, "offline_inputs", lambda _: (RunInputs(sha256="ab"), "a note"))
    assert run_inputs.hash_inputs_in_background(plan()) == (RunInputs(sha256="ab"), "a note")


def test_an_error_in_background_hashing_is_raised_in_the_caller(monkeypatch: pytest.MonkeyPatch) -> None:
    def damaged(_: Plan) -> tuple[RunInputs, str]:
        raise Refused("it is empty", reference="internal-error", facts="t", meaning="m", next=("n",))

    monkeypatch.setattr(run_inputs, "offline_inputs", damaged)
    with pytest.raises(Refused, match="it is empty"):
        run_inputs.hash_inputs_in_background(plan())


@pytest.mark.slow
def test_ctrl_c_does_not_wait_for_a_slow_disk(monkeypatch: pytest.MonkeyPatch) -> None:
    over = threading.Event()

    def slow(_: Plan) -> tuple[RunInputs, str]:
        os.kill(os.getpid(), signal.SIGINT)
        over.wait()
        return RunInputs(), ""

    monkeypatch.setattr(run_inputs, "offline_inputs", slow)
    try:
        with pytest.raises(KeyboardInterrupt):
            run_inputs.hash_inputs_in_background(plan())
    finally:
        over.set()
