"""Stream the output of a read-only script, for data of unknown size."""

from __future__ import annotations

from collections.abc import Generator, Sequence

from runbook.base.waits import WAITS
from runbook.hosts import remote_script
from runbook.hosts.connection import Link
from runbook.hosts.login import Unreachable
from runbook.hosts.remote_command import nonce
from runbook.hosts.session import Ended, Lost, Session
from runbook.hosts.upload import SourceTrouble


def script_output(link: Link, script: str, words: Sequence[str]) -> Generator[bytes, None, None]:
    """Yield blocks of output. The script first sends one frame, and waits for a line. Raises SourceTrouble.

    A lost connection may look like the end, so the data itself must show that it is complete.
    """
    word = nonce()
    try:
        with Session(link, remote_script.shell(link.address.elevates), word, remote_script.TAIL) as session:
            session.send(remote_script.streaming(word, words, script))
            session.next(WAITS.shell_start)
            session.next(WAITS.shell_start)
            session.send(b"go\n")
            yield from session.raw(WAITS.stalled_upload)
    except (Unreachable, Lost, Ended) as error:
        raise SourceTrouble(f"{link.address.label}: {error}") from error
