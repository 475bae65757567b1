"""Nobody reads what the program says, or nobody means what a host says."""

import signal
import time
from functools import partial
from pathlib import Path

import pytest

from runbook.base.waits import WAITS
from runbook.operate.replay import replay
from tests.lab.faults.rows import Row
from tests.lab.unread import Unread
from tests.support.patience import scale_seconds

pytestmark = pytest.mark.timeout(1200)

OUTPUTS = {
    "JSON on a full pipe": (("--output", "json"), "pipe", "pipe"),
    "lines on a full pipe": ((), "pipe", "pipe"),
    "the live view on a stopped terminal": ((), "terminal", "terminal"),
}


@pytest.mark.parametrize("output", OUTPUTS)
def test_a_run_completes_although_nobody_reads_its_output(row: Row, output: str) -> None:
    """Nobody reads the output: full pipes of 4 KiB, Ctrl-S on the terminal | from the first line to the last."""
    more, stdout, stderr = OUTPUTS[output]
    unread = Unread(row, stdout, stderr)
    with unread.typed("run", row.plan, "--yes", *more) as process:
        unread.came_to(process, lambda: replay(row.lines()).status == "complete")
        assert process.wait(WAITS.last_words - 5) == 0, "not even its last words wait for a reader"
    assert replay(row.lines()).outage_seconds() < scale_seconds(100), "no step of the outage waits for a reader"
    row.restored()


def test_ctrl_c_halts_a_run_although_nobody_reads_its_output(row: Row) -> None:
    """Nobody reads the output, then Ctrl-C and rolled back | in the outage."""
    unread = Unread(row, "pipe", "pipe")
    with unread.typed("run", row.plan, "--yes") as process:
        unread.came_to(process, lambda: replay(row.lines()).in_outage)
        process.send_signal(signal.SIGINT)
        assert process.wait(WAITS.last_words - 5) == 130
    assert replay(row.lines()).status == "halted"
    row.runbook("rollback")
    row.rolled_back()


EVIL = r"""#!/usr/bin/env python3
# A login shell that answers each script with what no program would.
import os, re, sys
how = open("/root/evil.how").read()
word = re.search(rb"set -- ([0-9a-f]{32})", os.read(0, 1 << 16))
if not word:
    sys.exit(1)
bodies = {
    "digits": (b"9" * 5000, b"9" * 5000),
    "escapes": (b"\x1b]52;c;aGk=\x07\x9b31m" * 20000, b"0"),
    "aliases": (b"a: &a [x,x,x,x,x,x,x,x,x]\n" + b"".join(
        b"b%d: &b%d [%s]\n" % (n, n, b",".join([b"*b%d" % (n - 1) if n else b"*a"] * 9)) for n in range(9)), b"0"),
}
try:
    if how == "marks":
        while True:
            os.write(1, (b"\n" + word[1] + b" 0 0\n") * 1000)
    else:
        body, code = bodies[how]
        for number in range(300):
            for fd in (1, 2):
                answer = body + b"\n" + word[1] + b" %d " % number + code + b"\n"
                while answer:
                    answer = answer[os.write(fd, answer):]
except BrokenPipeError:
    pass
"""


@pytest.mark.parametrize(
    "how",
    ["digits", "escapes", pytest.param("aliases", marks=pytest.mark.sample), "marks"],
)
def test_hostile_answers_of_a_host_are_refused_with_bounded_memory_and_clean_output(row: Row, how: str) -> None:
    """A host answers with endless marks, 5,000 digits, escape codes, exploding YAML | before the run."""
    was = row.sh("m2", "grep '^root:' /etc/passwd").strip().rpartition(":")[2]
    row.later(partial(row.sh, "m2", f"sed -i '/^root:/s#:[^:]*$#:{was}#' /etc/passwd"))
    row.lab.exec("m2", ["sh", "-c", "cat > /root/evil && chmod 755 /root/evil"], EVIL, check=True)
    row.sh("m2", f"printf {how} > /root/evil.how; sed -i '/^root:/s#:[^:]*$#:/root/evil#' /etc/passwd")
    began, most = time.monotonic(), 0
    process = row.popen("run", row.plan, "--yes")
    while process.poll() is None and time.monotonic() - began < 200:
        most = max(most, _read_memory(process.pid))
        if most > 400_000:
            process.kill()
        time.sleep(0.05)
    said = "".join(process.communicate(timeout=30))
    assert most < 400_000, f"{most} kB"
    assert process.returncode == 3, said[-3000:]
    assert "Traceback" not in said
    assert "\x1b" not in said
    assert "\x9b" not in said
    assert len(said) < 200_000
    assert "m2" in said
    row.clean()
    row.untouched()


def _read_memory(pid: int) -> int:
    """Resident kB."""
    try:
        return int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * 4
    except OSError, IndexError:
        return 0
