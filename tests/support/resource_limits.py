"""Check that hostile input costs little time and memory."""

import time
import tracemalloc
from collections.abc import Callable
from typing import Any


def run_within_limits(work: Callable[[], Any], seconds: float = 2.0, mb: float = 200.0) -> Any:
    """What the work returns or raises, if it took no more than that."""
    began = time.process_time()
    try:
        return work()
    finally:
        assert time.process_time() - began < seconds
        tracemalloc.start()
        try:
            work()
        except Exception:  # noqa: S110 - only its memory counts in this second turn
            pass
        finally:
            peak = tracemalloc.get_traced_memory()[1] / 1e6
            tracemalloc.stop()
        assert peak < mb, f"{peak:.0f} MB"
