"""Report a silent store: runbook waits for minutes, and the responder must not think that it hangs.

Only the time spent waiting for the store counts. If a host is slow to deliver the next piece, the store is not silent.
"""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from runbook.base.text import duration
from runbook.base.waits import WAITS
from runbook.snapshots.stores.base import AlreadyThere, NotThere

Tell = Callable[[str], None]
SAME_SILENCE_SECONDS = 1.0
"""A new attempt within this many seconds after a failure belongs to the same silence."""


def tell_nobody(_: str) -> None:
    """Report nothing: for callers that report the wait themselves, or do not report at all."""


class Silence:
    """The time since data last moved to or from one store. Any number of waiting threads cause only one message."""

    def __init__(self, url: str, tell: Tell = tell_nobody) -> None:
        """Prepare to watch the store at ``url``. ``tell`` is called with each message, which is one line."""
        self._url = url
        self._tell = tell
        self._mutex = threading.Lock()
        self._since: float | None = None
        self._failed_at = 0.0
        self._next_report = WAITS.store_notice
        self._symptom = ""
        self._give_up_after = 0.0

    @contextmanager
    def waiting(self, symptom: str, timeout: float) -> Iterator[None]:
        """Wait for the store while the block runs. The end of the block ends the silence, unless the block raises.

        ``symptom`` is what the store has not done, as it reads after "has". ``timeout`` is the number of seconds from
        now after which the attempt is given up.
        """
        with self._mutex:
            now = time.monotonic()
            if self._since is None or now - self._failed_at > SAME_SILENCE_SECONDS:
                self._since = now
                self._next_report = WAITS.store_notice
            self._symptom = symptom
            self._give_up_after = now - self._since + timeout
        try:
            yield
        except NotThere, AlreadyThere:  # these are answers
            self._end_silence()
            raise
        except BaseException:
            with self._mutex:
                self._failed_at = time.monotonic()
            raise
        self._end_silence()

    def _end_silence(self) -> None:
        with self._mutex:
            self._since = None

    def report_if_long(self) -> None:
        """Report the silence if it is long. To be called regularly during the wait."""
        with self._mutex:
            silent_for = time.monotonic() - self._since if self._since is not None else 0.0
            if silent_for < self._next_report:
                return
            self._next_report = 2 * silent_for
            outlook = (
                f"giving up after {duration(round(self._give_up_after))}"
                if silent_for < self._give_up_after
                else "still waiting"
            )
            text = f"{self._url}: the store has {self._symptom} for {duration(round(silent_for))}; {outlook}"
        self._tell(text)
