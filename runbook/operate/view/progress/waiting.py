"""Messages during a wait: the current question, or the progress of a snapshot from a host or a store."""

import contextlib
import threading
import time
from collections.abc import Callable, Iterator
from typing import TextIO

from runbook.base.layout import Screen
from runbook.base.terminal import ASKING, is_terminal
from runbook.base.text import printable
from runbook.base.waits import WAITS
from runbook.snapshots.stores.copying import progress

CLEAR = "\r\x1b[K"


@contextlib.contextmanager
def printing_notices(stream: TextIO, says: Callable[[], str] | None = None) -> Iterator[None]:
    """Print messages while the block runs. Write errors are ignored.

    ``says`` returns the message, "" for none. A copy from a host is shown in its place.
    """
    stopped = threading.Event()
    thread = threading.Thread(target=_print_notices, args=(stream, stopped, says or str), name="waiting", daemon=True)
    thread.start()
    try:
        yield
    finally:
        stopped.set()
        thread.join(1.0)
        for warning in progress.warnings():
            say(stream, warning)


def showing_activity(stream: TextIO, doing: str | Callable[[], str]) -> contextlib.AbstractContextManager[None]:
    """Like :func:`printing_notices`, but without other news, it shows ``doing`` and the seconds so far."""
    began = time.monotonic()

    def describe_wait() -> str:
        activity = doing if isinstance(doing, str) else doing()
        return f"{activity}, {time.monotonic() - began:.0f} s"

    return printing_notices(stream, describe_wait)


def say(stream: TextIO, text: str) -> None:
    """Print one line that stays, even during such messages. Write errors are ignored."""
    with contextlib.suppress(OSError, ValueError):
        lines = Screen.current().wrap(printable(text), rest="  ")
        stream.write((CLEAR if is_terminal(stream) else "") + "".join(f"{line}\n" for line in lines))
        stream.flush()


def _print_notices(stream: TextIO, stopped: threading.Event, says: Callable[[], str]) -> None:
    last_printed_at = -WAITS.next_notice
    has_advised = False
    with contextlib.suppress(OSError, ValueError):
        can_redraw = is_terminal(stream)
        if stopped.wait(WAITS.redrawn_notice / 2 if can_redraw else WAITS.first_notice):
            return
        while True:
            if not ASKING.is_set():
                for warning in progress.warnings():
                    say(stream, warning)
            if not (has_advised or ASKING.is_set()) and (advice := progress.advice()):
                say(stream, advice)
                last_printed_at = -WAITS.next_notice
                has_advised = True
            text = printable(progress.describe_current() or says())
            if ASKING.is_set():
                pass
            elif can_redraw:
                stream.write(f"{CLEAR}{Screen.current().cut(text)}")  # a second row could not be cleared
            elif text and time.monotonic() - last_printed_at >= WAITS.next_notice:
                last_printed_at = time.monotonic()
                stream.write(f"{text}\n")
            stream.flush()
            if stopped.wait(WAITS.redrawn_notice):
                break
        stream.write(CLEAR if can_redraw else "")
        stream.flush()
