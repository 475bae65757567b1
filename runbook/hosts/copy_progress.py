"""Measure the progress of a command that copies a file on a host, for progress displays. Nothing here affects a run.

etcdutl reports no progress, but it begins a restore by copying the snapshot. The sizes are read over a second
connection, because a host may allow only one session for each (``MaxSessions``).
"""

import contextlib
import threading
from collections.abc import Iterator

from runbook.base.untrusted import parse_digits
from runbook.hosts import remote_command
from runbook.hosts.connection import Link
from runbook.hosts.traffic import UploadProgress
from runbook.plan.step import Command

FIRST_DELAY = 2.0
"""Seconds before the first look. A short command causes no second login."""
POLL_INTERVAL = 0.5


@contextlib.contextmanager
def track_progress(link: Link, command: Command) -> Iterator[None]:
    """Keep ``link.upload`` current while the block runs the command."""
    finished = threading.Event()
    if files := command.copied_files or command.count_files:
        link.upload = UploadProgress(is_on_host=True, counts_objects=not command.copied_files)
        args = (Link(link.address), files, link.upload, finished)
        threading.Thread(target=_poll_sizes, args=args, name=f"progress-{link.address.name}", daemon=True).start()
    try:
        yield
    finally:
        finished.set()
        link.upload = UploadProgress()


def _poll_sizes(link: Link, files: tuple[str, str], progress: UploadProgress, finished: threading.Event) -> None:
    program = ("grep", "-c", "-h", "") if progress.counts_objects else ("stat", "-c", "%s")
    size_command = Command((*program, "--", *files), 5, changes=False)
    pause = FIRST_DELAY
    try:
        while not finished.wait(pause):
            (result,) = remote_command.ask(link, [size_command])
            source_size, _, copy_size = result.out.strip().partition("\n")
            if result.ok:
                progress.size = parse_digits(source_size) or 0
                progress.sent = parse_digits(copy_size) or 0
            else:
                progress.size = progress.sent = 0
            if result.unknown or result.trouble:  # repeated failed logins may get this machine banned
                return
            pause = POLL_INTERVAL
    finally:
        link.drop()
