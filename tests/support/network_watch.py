"""Watch the network use of a whole process tree, including processes that live for a millisecond. Needs root.

The tree runs in a network namespace where every address is local. So each packet passes loopback, whatever its
destination. A lab's own namespaces could only get out through an interface in this one.
"""

import contextlib
import socket
import subprocess
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from runbook.lab import toolchain
from runbook.lab.guest import kernel

IPV4, IPV6, ALL_PROTOCOLS = 0x0800, 0x86DD, 3
SO_RCVBUFFORCE, SOL_PACKET, PACKET_STATISTICS = 33, 263, 6
LISTENING = "0A"
SSH, DNS = 22, 53


@dataclass
class NetworkActivity:
    """``called`` has address and port of every packet. ``listening`` (as in /proc) and ``interfaces`` are sampled."""

    called: set[tuple[str, int]] = field(default_factory=set)
    listening: set[str] = field(default_factory=set)
    interfaces: set[str] = field(default_factory=set)

    @property
    def forbidden(self) -> set[object]:
        """Everything but loopback. SSH and DNS are forbidden there too."""
        calls = {(ip, port) for ip, port in self.called if ip not in ("127.0.0.1", "::1") or port in (SSH, DNS)}
        return {*calls, *(self.listening - {"0100007F"}), *self.interfaces}


def watch_network(work: Callable[[], object]) -> NetworkActivity:
    """Call ``work`` in a thread. Return what that thread and all its descendants did."""
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(_watch, work, toolchain.ensure().programs["ip"]).result()


def _watch(work: Callable[[], object], ip: Path) -> NetworkActivity:
    kernel.unshare(kernel.CLONE_NEWNET)
    routes = ["0.0.0.0/0", *(["::/0"] if Path("/proc/net/if_inet6").exists() else [])]
    for command in ("link set lo up", *(f"route add local {route} dev lo" for route in routes)):
        subprocess.run([ip, *command.split()], check=True)
    seen, over, before = NetworkActivity(), False, set(socket.if_nameindex())
    with (
        socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ALL_PROTOCOLS)) as tap,
        ThreadPoolExecutor(1) as pool,
    ):
        tap.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 256 << 20)
        tap.settimeout(0.05)
        task = pool.submit(work)
        while not over:
            over = task.done()
            _drain(tap, seen)
            seen.interfaces |= {name for _, name in set(socket.if_nameindex()) - before}
            for table in Path("/proc/thread-self/net").glob("tcp*"):
                rows = map(str.split, table.read_text().splitlines())
                seen.listening |= {row[1].partition(":")[0] for row in rows if row[3] == LISTENING}
        task.result()
        assert tap.getsockopt(SOL_PACKET, PACKET_STATISTICS, 8)[4:] == bytes(4), "packets were dropped unseen"
    return seen


def _drain(tap: socket.socket, seen: NetworkActivity) -> None:
    layouts = {IPV4: (socket.AF_INET, slice(16, 20)), IPV6: (socket.AF_INET6, slice(24, 40))}
    with contextlib.suppress(TimeoutError):
        while True:
            packet, (_, protocol, *_) = tap.recvfrom(64)
            family, address = layouts[protocol]
            seen.called.add((socket.inet_ntop(family, packet[address]), int.from_bytes(packet[address.stop :][2:4])))
