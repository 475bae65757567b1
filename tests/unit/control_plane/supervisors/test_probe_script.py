"""The script that sends the kubelet's probes, with the real curl."""

import http.server
import socket
import subprocess
import threading

import pytest

from runbook.control_plane.supervisors.static_pods.observer.probes import PROBE_SCRIPT


class StatusFromPath(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_error(int(self.path[1:]))


@pytest.mark.slow
def test_each_status_keeps_its_place_if_others_hang_or_are_not_asked():
    with (
        http.server.HTTPServer(("127.0.0.1", 0), StatusFromPath) as server,
        socket.create_server(("127.0.0.1", 0)) as silent,
    ):
        threading.Thread(target=server.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{server.server_port}"
        pairs = [
            *("127.0.0.1", f"{url}/404"),
            *("another-host", f"{url}/401"),
            *("127.0.0.1", f"http://127.0.0.1:{silent.getsockname()[1]}/"),
            *("127.0.0.1", "http://127.0.0.1:port/"),
            *("127.0.0.1", f"{url}/500"),
        ]
        patient = PROBE_SCRIPT.replace("--max-time 0.5", "--max-time 4")
        output = subprocess.check_output(["sh", "-c", patient, "runbook", *pairs], text=True)
        server.shutdown()
    assert list(map(int, output.split())) == [404, 0, 0, 0, 500]
