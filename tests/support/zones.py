"""Put this process into a time zone. The zones are POSIX rules, so they need no database."""

import contextlib
import os
import time
from collections.abc import Iterator
from unittest import mock

BERLIN, NEW_YORK, LONDON = "CET-1CEST,M3.5.0,M10.5.0/3", "EST5EDT,M3.2.0,M11.1.0", "GMT0BST,M3.5.0/1,M10.5.0"


@contextlib.contextmanager
def time_zone(name: str) -> Iterator[None]:
    try:
        with mock.patch.dict(os.environ, TZ=name):
            time.tzset()
            yield
    finally:
        time.tzset()
