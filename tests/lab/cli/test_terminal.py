"""A restore as a person types it, on a terminal: no long silence, the questions, and the progress of the restore."""

import contextlib
import os
import re
from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.base.waits import WAITS
from runbook.hosts.connecting import plan_targets
from runbook.hosts.parallel import connect
from runbook.lab import Lab
from runbook.operate.view.progress import waiting
from runbook.plan.file.load import load
from runbook.plan.step import RunInputs
from runbook.plan.transport import Claim
from tests.support.driver.lab import LabDriver
from tests.support.patience import scale_seconds
from tests.support.terminal_run import QUESTION, typed_run

pytestmark = pytest.mark.lab
LATE = "/registry/configmaps/default/late"
SLOW_DISK = """#!/bin/sh
# A stand-in for a slow disk: the file that the real etcdutl wrote has half its size for some seconds.
etcdutl "$@" || exit
cd /proc/self/fd/7/data/member/snap 2> /dev/null || exit 0
mv db whole && head -c $(($(stat -c %s whole) / 2 + 64)) whole > db && sleep {seconds} && mv whole db
"""


def test_the_rate_to_the_nodes_is_measured(responder: LabDriver) -> None:
    plan = load(responder.write_plan())

    def rate() -> float | None:
        with contextlib.closing(connect(plan_targets(plan, RunInputs()), Claim(0))) as hosts:
            return hosts.measure_upload_rate(["m1", "m2"])

    assert (responder.lab.in_operator(rate) or 0) > 100_000
    responder.lab.exec("m2", ["ln", "-s", "/bin/true", "/usr/local/bin/wc"], check=True)
    try:
        assert responder.lab.in_operator(rate) is None, "a host that does not confirm the bytes gives no rate"
    finally:
        responder.lab.exec("m2", ["rm", "/usr/local/bin/wc"], check=True)


def test_a_write_during_the_question_needs_no_other_one(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    responder = LabDriver(fresh_lab(nodes=1), tmp_path)
    responder.lab.fill(mb=2)
    slow = SLOW_DISK.format(seconds=int(scale_seconds(2)) + 3)
    responder.lab.exec("m1", ["sh", "-c", "cat > /root/slow && chmod +x /root/slow"], input=slow, check=True)
    responder.write_plan(tools={"etcdutl": "/root/slow"})
    responder.take_snapshot()
    with typed_run(responder) as terminal:
        terminal.until(re.escape(waiting.CLEAR))
        first, terminal.silence = terminal.silence, 0
        terminal.until(QUESTION)
        print(f"longest silence before the question: {terminal.silence:.2f} s; first output after {first:.2f} s")
        assert terminal.silence < scale_seconds(1) + WAITS.redrawn_notice
        responder.put(LATE, "written during the question")
        os.write(terminal.fd, b"test\n")
        terminal.until(re.escape("(50 %)"))
    assert (responder.get("m1", "era"), responder.get("m1", LATE)) == ("kept", "")
