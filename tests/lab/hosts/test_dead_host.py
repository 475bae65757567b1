"""How soon a dead host is noticed: its cable is pulled while a connection to it is idle."""

import contextlib
import os
import subprocess
import sys
import time
from collections.abc import Iterator

import pytest

from runbook.hosts.address import Address
from runbook.hosts.connection import Link
from runbook.hosts.fabric_login import open_tcp
from runbook.hosts.route import find_route
from runbook.hosts.traffic import SILENCE_THRESHOLD, silence_by_host, watch_host
from tests.support.patience import scale_seconds

pytestmark = pytest.mark.lab
SPACE = f"silent{os.getpid()}"
OURS, THEIRS = "10.231.77.1", "10.231.77.2"
SERVER = f"""import socket, time
s = socket.create_server(('{THEIRS}', 22))
print(flush=True)
c = s.accept()
time.sleep(99)"""


@contextlib.contextmanager
def host() -> Iterator[None]:
    """A network namespace that accepts a connection on port 22, behind a cable."""
    for command in (
        f"ip netns add {SPACE}",
        f"ip link add {SPACE}a type veth peer name {SPACE}b netns {SPACE}",
        f"ip addr add {OURS}/30 dev {SPACE}a",
        f"ip link set {SPACE}a up",
        f"ip -n {SPACE} addr add {THEIRS}/30 dev {SPACE}b",
        f"ip -n {SPACE} link set {SPACE}b up",
    ):
        subprocess.run(command.split(), check=True)
    server = subprocess.Popen(["ip", "netns", "exec", SPACE, sys.executable, "-c", SERVER], stdout=subprocess.PIPE)
    try:
        assert server.stdout
        assert server.stdout.readline()
        yield
    finally:
        server.kill()
        server.communicate()
        subprocess.run(["ip", "netns", "del", SPACE], check=True)


def test_a_pulled_cable_shows_within_three_seconds() -> None:
    address = Address("m3", THEIRS)
    link = Link(address)
    with host():
        link._sockets = [open_tcp(find_route(address)[0], time.monotonic() + 10)]
        with watch_host("m3", link), link._sockets[0]:
            until = time.monotonic() + 7
            while time.monotonic() < until:
                assert silence_by_host()["m3"] < SILENCE_THRESHOLD, "an idle host that is up gives signs of life"
                time.sleep(0.05)
            subprocess.run(["ip", "-n", SPACE, "link", "set", f"{SPACE}b", "down"], check=True)
            pulled = time.monotonic()
            while silence_by_host()["m3"] < SILENCE_THRESHOLD:
                time.sleep(0.05)
            assert time.monotonic() - pulled <= scale_seconds(3)
            time.sleep(4)
            link.drop()
            assert silence_by_host()["m3"] > SILENCE_THRESHOLD + 3, (
                "the count goes on while the connection is made again"
            )
