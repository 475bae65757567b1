"""Paths, a socket and constants shared by the host's first process, the kubelet, `crictl` and `systemctl`."""

from __future__ import annotations

import json
import os
import time
from typing import Any

KUBERNETES = "v1.30.14"
ROOT = os.environ.get("RUNBOOK_HOST_ROOT", "")
"""The directory that stands for `/` on a host without namespaces, such as the demo's; "" on a host of a lab."""
PROGRAMS = f"{ROOT}/opt/runbook-lab/bin"
SOCKET = f"{ROOT}/run/runbook-lab/init.sock"
UNITS = f"{ROOT}/etc/systemd/system"
STANDALONE = f"{UNITS}/kubelet.service.d/20-etcd-service-manager.conf"
"""With this drop-in of kubeadm's guide for external etcd, the kubelet has no API server."""
STATE = f"{ROOT}/run/runbook-lab/containers"  # the containers, as JSON files
BOOTING = 5.0  # seconds within which a booting host begins to listen
RUNNING = "CONTAINER_RUNNING"
EXITED = "CONTAINER_EXITED"
READY = "SANDBOX_READY"
NOTREADY = "SANDBOX_NOTREADY"
Json = dict[str, Any]


def hostname() -> str:
    """Return this host's name, which is also its node's."""
    return os.path.basename(ROOT) or os.uname().nodename


def ask(request: Json, path: str = SOCKET) -> Json:
    """Send one request to this host's first process, and return its answer."""
    import socket  # noqa: PLC0415 # imported here: `crictl ps` is polled and does not need it

    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as client:
        limit = time.monotonic() + BOOTING
        while True:
            try:
                client.connect(path)
                break
            except (FileNotFoundError, ConnectionRefusedError):
                if time.monotonic() >= limit:
                    raise
                time.sleep(0.05)
        client.sendall(json.dumps(request).encode() + b"\n")
        data = b""
        while chunk := client.recv(1 << 20):
            data += chunk
    answer: Json = json.loads(data) if data else {"error": "the host's first process did not answer"}
    return answer
