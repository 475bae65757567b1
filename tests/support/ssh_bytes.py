"""Count the bytes of SSH between the responder's machine and a lab's hosts, without a load balancer's traffic."""

import contextlib
import socket
import struct
import threading

_ALL_PROTOCOLS = 3


class SshBytes:
    """Counts in the ``with`` block. It follows TCP's sequence numbers, so a frame that it misses changes nothing."""

    def __init__(self, lab) -> None:
        self.total = 0
        self._socket = lab.in_operator(lambda: socket.socket(socket.AF_PACKET, socket.SOCK_RAW))
        self._over = threading.Event()
        self._thread = threading.Thread(target=self._count, daemon=True)

    def __enter__(self) -> SshBytes:
        self._socket.bind(("br0", _ALL_PROTOCOLS))
        self._socket.settimeout(0.2)
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._over.set()
        self._thread.join()
        self._socket.close()

    def _count(self) -> None:
        highest: dict[bytes, int] = {}
        while not self._over.is_set():
            with contextlib.suppress(TimeoutError):
                frame = self._socket.recv(54)
                if frame[12:15] != b"\x08\x00\x45" or frame[23] != socket.IPPROTO_TCP:
                    continue
                *ports, number = struct.unpack_from("!HHI", frame, 34)
                flow, begins, resets = frame[26:38], frame[47] & 2, frame[47] & 4
                if 22 not in ports or resets:
                    continue
                more = 0 if begins else (number - highest.get(flow, number)) % 2**32
                if more < 2**31:
                    highest[flow] = number
                    self.total += more
