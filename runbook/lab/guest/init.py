"""The first process of a lab's host: a stand-in for systemd (services) and containerd (containers).

It listens on a socket for requests of one JSON line each (from `systemctl`, `crictl` and the kubelet), reaps every
process, and never does anything slow itself.
"""

from __future__ import annotations

import json
import os
import select
import signal
import socket
import sys
import time
from collections.abc import Callable
from typing import Any

from runbook.lab.guest import kernel, services
from runbook.lab.guest.runtime import Runtime
from runbook.lab.guest.wire import ROOT, RUNNING, SOCKET

Json = dict[str, Any]


class Init:
    """The event loop."""

    def __init__(self) -> None:
        self.runtime = Runtime()
        self.services = services.at_boot()
        self.waiting: list[tuple[Callable[[], bool], socket.socket, Json]] = []
        self.clients: dict[int, tuple[socket.socket, bytes]] = {}
        self.listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        self.listener.bind(SOCKET)
        os.chmod(SOCKET, 0o666)  # noqa: S103 - anyone may ask whether a service is active; systemctl checks the rest
        self.listener.listen(64)
        self.wake, wake_write = socket.socketpair()
        for end in (self.wake, wake_write):
            end.setblocking(False)
        self.wake_write = wake_write  # kept, because closing it would stop the wake-ups
        signal.set_wakeup_fd(wake_write.fileno(), warn_on_full_buffer=False)
        signal.signal(signal.SIGCHLD, lambda *_: None)

    def run(self) -> None:
        """Run forever."""
        self._start_due()
        while True:
            sockets = [self.listener, self.wake, *(client for client, _ in self.clients.values())]
            readable, _, _ = select.select(sockets, [], [], self._seconds_until_due())
            for ready in readable:
                if ready is self.listener:
                    client, _ = self.listener.accept()
                    client.setblocking(False)
                    self.clients[client.fileno()] = (client, b"")
                elif ready is self.wake:
                    self.wake.recv(4096)
                else:
                    self._read(ready)
            self._reap()
            self._start_due()
            self._answer_waiting()

    def _seconds_until_due(self) -> float | None:
        next_kill = self.runtime.kill_overdue()
        delays = [] if next_kill is None else [next_kill]
        now = time.monotonic()
        delays += [
            max(0.0, service.start_at - now) for service in self.services.values() if service.wanted and not service.pid
        ]
        return min(delays) if delays else None

    def _start_due(self) -> None:
        now = time.monotonic()
        for service in self.services.values():
            if service.wanted and not service.pid and service.start_at <= now:
                service.start()

    def _reap(self) -> None:
        while True:
            try:
                pid, status = os.waitpid(-1, os.WNOHANG)
            except ChildProcessError:
                return
            if pid == 0:
                return
            for service in self.services.values():
                if service.pid == pid:
                    service.ended(status)
            self.runtime.ended(pid, status)

    def _read(self, client: socket.socket) -> None:
        key = client.fileno()
        try:
            data = client.recv(1 << 20)
        except OSError:
            data = b""
        _, so_far = self.clients[key]
        so_far += data
        if not data or so_far.endswith(b"\n"):
            del self.clients[key]
            if so_far.endswith(b"\n"):
                self._serve(client, so_far)
            else:
                client.close()
        else:
            self.clients[key] = (client, so_far)

    def _serve(self, client: socket.socket, line: bytes) -> None:
        try:
            request = json.loads(line)
            until, answer = getattr(self, f"do_{request['op']}")(request)
        except Exception as error:
            until = None
            answer = {"error": f"{type(error).__name__}: {error}"}
        if until is None:
            _reply(client, answer)
        else:
            self.waiting.append((until, client, answer))

    def _answer_waiting(self) -> None:
        still_waiting = []
        for until, client, answer in self.waiting:
            if until():
                _reply(client, answer)
            else:
                still_waiting.append((until, client, answer))
        self.waiting = still_waiting

    def do_start(self, request: Json) -> tuple[None, Json]:
        """Start a container."""
        container_id = self.runtime.start(request["pod"], request["container"], request["attempt"], request["sandbox"])
        return None, {"id": container_id}

    def do_sandbox(self, request: Json) -> tuple[None, Json]:
        """Create a pod's sandbox."""
        return None, {"id": self.runtime.run_sandbox(request["pod"], request["attempt"])}

    def do_stopp(self, request: Json) -> tuple[Callable[[], bool], Json]:
        """Stop a sandbox and kill its containers at once; answer when they have ended."""
        sandbox_id = request["id"]
        self.runtime.kill_inside(sandbox_id)
        return lambda: self.runtime.stop_sandbox(sandbox_id), {"id": sandbox_id}

    def do_rmp(self, request: Json) -> tuple[None, Json]:
        """Remove a stopped sandbox."""
        self.runtime.remove_sandbox(request["id"])
        return None, {"id": request["id"]}

    def do_stop(self, request: Json) -> tuple[Callable[[], bool] | None, Json]:
        """Stop a container; with `wait`, answer when it has ended."""
        container_id = request["id"]
        self.runtime.stop(container_id, float(request["grace"]))
        if not request.get("wait"):
            return None, {"id": container_id}
        return lambda: self.runtime.containers.get(container_id, {}).get("state") != RUNNING, {"id": container_id}

    def do_remove(self, request: Json) -> tuple[None, Json]:
        """Remove an ended container."""
        self.runtime.remove(request["id"])
        return None, {"id": request["id"]}

    def do_reload(self, _request: Json) -> tuple[None, Json]:
        """Read the units' files again."""
        services.reload(self.services)
        return None, {}

    def do_service(self, request: Json) -> tuple[Callable[[], bool] | None, Json]:
        """Handle systemctl's start, stop, restart, kill and show; answer when that is done, unless with `no_block`."""
        name = request["name"].removesuffix(".service")
        service = self.services.get(services.ALIASES.get(name, name))
        if service is None:
            return None, {"unknown": True}
        verb = request["verb"]
        old_pid = service.pid
        if verb == "try-restart" and old_pid:
            verb = "restart"
        if verb == "kill":
            service.send(request["signal"])
        if verb in ("stop", "restart"):
            service.stop()
        if verb in ("start", "restart"):
            service.start()
        waits = old_pid and verb in ("stop", "restart") and not request.get("no_block")
        if waits:
            return lambda: service.pid != old_pid, service.state()
        return None, service.state()


def _reply(client: socket.socket, answer: Json) -> None:
    try:
        client.setblocking(True)
        client.sendall(json.dumps(answer).encode() + b"\n")
    except OSError:
        pass  # the client is gone
    finally:
        client.close()


def main(argv: list[str]) -> int:
    """Become the host's first process."""
    kernel.set_process_name("init")
    os.makedirs(f"{ROOT}/run/runbook-lab/roots", mode=0o700, exist_ok=True)
    os.makedirs(f"{ROOT}/run/sshd", mode=0o755, exist_ok=True)
    os.makedirs(f"{ROOT}/run/lock", mode=0o1777, exist_ok=True)
    Init().run()
    return len(argv)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
