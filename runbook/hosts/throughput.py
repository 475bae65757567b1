"""Measure how fast this machine sends data to a host. The host counts the bytes and stores nothing."""

import os
import time

from runbook.hosts.connection import Link
from runbook.hosts.login_errors import Unreachable
from runbook.hosts.session import HostLost, Session

SEND_SECONDS = 0.5
"""How long data is sent."""
MAX_BYTES = 4 << 20
"""Bytes that are enough on a fast line."""
MEASURE_TIMEOUT = 5.0
"""Seconds to wait for the host. A measurement is not worth a longer delay."""


def measure(link: Link, max_bytes: int = MAX_BYTES) -> float | None:
    """Return bytes per second; None unless the host confirms every byte in time."""
    try:
        with Session(link, "exec wc -c", "", 1024, can_resend=False) as session:
            packet = os.urandom(session.packet_size)
            sent = 0
            started_at = time.monotonic()
            while (
                sent < max_bytes
                and time.monotonic() - started_at < SEND_SECONDS
                and session.send_data(packet, MEASURE_TIMEOUT)
            ):
                sent += len(packet)
            session.close_input()
            for block in session.read_unframed(MEASURE_TIMEOUT):  # a login script may print first
                seconds = time.monotonic() - started_at
                if str(sent).encode() in block.split():
                    return sent / seconds
                if seconds > SEND_SECONDS + MEASURE_TIMEOUT:
                    break
    except HostLost, Unreachable:
        pass
    return None
