"""The longest silence on a terminal before `run` asks its question: ``python -m benchmarks.silence [MIB]``."""

import os
import re
import sys
import tempfile
from pathlib import Path

from runbook.lab import Lab
from runbook.operate.view.progress import waiting
from tests.support.driver.lab import LabDriver
from tests.support.terminal_run import QUESTION, typed_run


def main(mib: int) -> None:
    """Measure and print."""
    lab = Lab.up(f"bench-{os.getpid()}", nodes=1, disk="12g")
    try:
        with tempfile.TemporaryDirectory() as home:
            responder = LabDriver(lab, Path(home))
            lab.fill(mb=mib)
            responder.write_plan()
            responder.take_snapshot()
            with typed_run(responder, code=2) as terminal:
                terminal.until(re.escape(waiting.CLEAR))
                first, terminal.silence = terminal.silence, 0
                terminal.until(QUESTION)
                print(f"{mib} MiB: first output after {first:.2f} s, then silent for at most {terminal.silence:.2f} s")
                os.write(terminal.fd, b"no\n")
    finally:
        lab.down()


if __name__ == "__main__":
    main(int(sys.argv[1]) if sys.argv[1:] else 800)
