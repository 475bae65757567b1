"""A slow line between the responder's machine and a lab's hosts, like a VPN. Traffic between hosts stays fast.

Many kernels for containers lack ``netem``. So a process in the lab's network passes frames between two tap devices: one
has the responder's route to the hosts, and the other is a port of their bridge.
"""

import contextlib
import fcntl
import heapq
import itertools
import os
import select
import struct
import subprocess
import sys
import time
from pathlib import Path

NEAR, FAR = "line-near", "line-far"
BUFFERED = 0.25
"""Seconds of traffic that the line holds before it drops frames."""
_TUNSETIFF, _TAP_WITHOUT_HEADER = 0x400454CA, 0x1002


def bytes_moved(lab) -> int:
    """Bytes to and from the responder's machine so far. Compare two values only within one `slow_line`, or without."""
    rows = (row.replace(":", " ").split() for row in Path(f"/proc/{lab.holder()}/net/dev").read_text().splitlines())
    return sum(int(row[1]) + int(row[9]) for row in rows if row[0] in ("br0", NEAR))


class SlowLink:
    def __init__(self, relay: subprocess.Popen) -> None:
        self._relay = relay

    def cut(self, seconds: float) -> None:
        """Drop all frames for this long. The connections that are open never work again, as after a VPN's new login."""
        self._relay.stdin.write(f"{seconds}\n".encode())
        self._relay.stdin.flush()


@contextlib.contextmanager
def slow_line(lab, mbit: float = 20, round_trip_ms: float = 100):
    """Yield a `SlowLink`, which every new connection to the hosts takes."""
    argv = [sys.executable, "-I", __file__, lab.spec["ip_program"], str(mbit), str(round_trip_ms)]
    with lab.popen_operator(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as relay:
        assert relay.stdout.readline() == b"up\n", "the slow line did not start"
        yield SlowLink(relay)


def _devices(ip: str) -> list[int]:
    bridge = subprocess.run([ip, "address", "show", "br0"], capture_output=True, text=True, check=True).stdout
    assert "10.0.1.2/24" in bridge, "this is not a lab's network"
    ends = [os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK) for _ in (NEAR, FAR)]
    for end, name in zip(ends, (NEAR, FAR), strict=True):
        fcntl.ioctl(end, _TUNSETIFF, struct.pack("16sH22x", name.encode(), _TAP_WITHOUT_HEADER))
    Path("/proc/sys/net/ipv4/conf/br0/arp_ignore").write_text("1")  # each device answers only for its own address
    Path(f"/proc/sys/net/ipv4/conf/{NEAR}/arp_ignore").write_text("1")
    commands = (
        f"link set {FAR} address fe:ff:ff:ff:ff:f0 master br0 up",  # a bridge takes the lowest address of its ports
        f"link set {NEAR} address 02:00:0a:00:01:04 up",
        f"address add 10.0.1.4/25 dev {NEAR}",  # the longer prefix wins against the bridge's route
    )
    subprocess.run([ip, "-batch", "-"], input="\n".join(commands), text=True, check=True)
    return ends


def _ports(frame: bytes) -> frozenset[bytes] | None:
    """The two ports of a TCP segment in IPv4."""
    is_tcp = frame[12:15] == b"\x08\x00\x45" and frame[23] == 6
    return frozenset((frame[34:36], frame[36:38])) if is_tcp else None


def _frames(end: int):
    with contextlib.suppress(BlockingIOError):
        while True:
            yield os.read(end, 1 << 16)


def _relay(ends: list[int], rate: float, delay: float) -> None:
    """Pass frames on until standard input is closed. A number there cuts the line."""
    in_flight, order, busy_until = [], itertools.count(), dict.fromkeys(ends, 0.0)
    connections, dead, cut_until = set(), set(), 0.0
    while True:
        if in_flight:
            time.sleep(0.003)  # one wake-up for many frames
        readable = select.select([0, *ends], [], [], 0 if in_flight else None)[0]
        now = time.monotonic()
        if 0 in readable:
            if not (seconds := os.read(0, 100)):
                return
            dead, cut_until = connections - {None}, now + float(seconds)
        for source, target in (ends, ends[::-1]):
            for frame in _frames(source):
                connections.add(ports := _ports(frame))
                if now >= cut_until and ports not in dead and busy_until[source] < now + BUFFERED:
                    busy_until[source] = max(now, busy_until[source]) + len(frame) / rate
                    heapq.heappush(in_flight, (busy_until[source] + delay, next(order), target, frame))
        while in_flight and in_flight[0][0] <= now:
            os.write(*heapq.heappop(in_flight)[2:])


if __name__ == "__main__":
    taps = _devices(sys.argv[1])
    os.write(1, b"up\n")
    _relay(taps, float(sys.argv[2]) * 1e6 / 8, float(sys.argv[3]) / 1000 / 2)
