"""The sender process: one upload to one host. Reads the task from standard input, and prints progress and result.

Started by :func:`runbook.hosts.upload.deliver_in_subprocess` as ``python -m runbook.hosts.upload_process``.
"""

import json
import os
import sys
import threading
from dataclasses import asdict

from runbook.hosts.connection import Link
from runbook.hosts.upload import Delivery, deliver
from runbook.plan.step import Result

PROGRESS_INTERVAL = 0.5
"""Seconds between two lines with the progress."""


def main() -> None:
    """Deliver the file, print the result as one line of JSON, and exit; at once if the parent is gone."""
    delivery = Delivery.from_json(sys.stdin.readline())
    finished = threading.Event()

    def exit_with_parent() -> None:
        sys.stdin.read()
        os._exit(1)

    def report_progress() -> None:
        while not finished.wait(PROGRESS_INTERVAL):
            if link.upload.size:
                _print_json([link.upload.sent, link.upload.size, link.upload.resumed_from])

    link = Link(delivery.target)
    threading.Thread(target=exit_with_parent, daemon=True).start()
    reporter = threading.Thread(target=report_progress, daemon=True)
    reporter.start()
    try:
        result = deliver(link, delivery, delivery.build_source(), threading.Event())
    except Exception as error:  # the parent must get a result, whatever the error is
        result = Result(None, err=f"the upload process failed: {type(error).__name__}: {error}")
    finished.set()
    reporter.join()
    _print_json(asdict(result))
    link.drop()
    os._exit(0)  # an orderly exit would wait for the watching thread, which is blocked in read()


def _print_json(value: object) -> None:
    sys.stdout.write(json.dumps(value) + "\n")
    sys.stdout.flush()


if __name__ == "__main__":
    main()
