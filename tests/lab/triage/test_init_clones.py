"""`runbook init` of hosts that were cloned from one template, and of one host that is named twice."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from runbook.lab import Lab
from tests.lab.messages import mentions
from tests.support.driver.lab import LabDriver

pytestmark = pytest.mark.lab

ID = "0123456789abcdef0123456789abcdef"
KEY = "/etc/ssh/ssh_host_ed25519_key"


@pytest.fixture(scope="module")
def clones() -> Iterator[Lab]:
    """A lab that these tests may spoil."""
    import os

    lab = Lab.up(f"clones-{os.getpid()}", nodes=3)
    try:
        yield lab
    finally:
        lab.down()


@pytest.fixture
def responder(clones: Lab, tmp_path: Path) -> LabDriver:
    responder = LabDriver(clones, tmp_path)
    clones.snapshot(responder.snapshot)
    return responder


def sh(responder: LabDriver, host: str, text: str) -> str:
    return responder.lab.exec(host, ["sh", "-c", text], check=True).stdout


def init(responder: LabDriver, *hosts: str, code: int = 0) -> str:
    """What the command says on standard error."""
    words = [w for h in hosts for w in ("--host", f"root@{h}")]
    keys = ("--identity-file", responder.lab.identity, "--known-hosts-file", responder.lab.known_hosts)
    return responder.runbook(
        "init", *words, *keys, "--snapshot", responder.snapshot, "-o", responder.plan, code=code
    ).stderr


@contextlib.contextmanager
def known(responder: LabDriver, text: str) -> Iterator[None]:
    """The responder's known hosts are these for a while; the file's place is what leads into the lab's network."""
    before = responder.lab.known_hosts.read_text()
    responder.lab.known_hosts.write_text(text)
    try:
        yield
    finally:
        responder.lab.known_hosts.write_text(before)


def nodes(responder: LabDriver) -> list[str]:
    return [node["name"] for node in yaml.safe_load(responder.plan.read_text())["spec"]["nodes"]]


def test_three_hosts_of_one_machine_id(responder: LabDriver) -> None:
    for host in ("m1", "m2", "m3"):
        sh(responder, host, f"echo {ID} > /etc/machine-id")
    warned = init(responder, "10.0.1.10", "10.0.1.11", "10.0.1.12")
    assert nodes(responder) == ["m1", "m2", "m3"]
    assert "machine-id" in warned
    responder.runbook("preview", "--check", responder.plan)


def test_one_host_by_two_addresses(responder: LabDriver) -> None:
    link = "dev $(ip -o -4 addr show scope global | awk '{print $2; exit}')"
    again = "kill -HUP $(cat /run/sshd.pid); sleep 1"
    listen = "ListenAddress 10.0.1.60"
    sh(responder, "m1", f"ip addr add 10.0.1.60/24 {link}; echo '{listen}' >> /etc/ssh/sshd_config; {again}")
    kind, key, *_ = sh(responder, "m1", f"cat {KEY}.pub").split()
    try:
        with known(responder, f"{responder.lab.known_hosts.read_text()}\n10.0.1.60 {kind} {key}\n"):
            said = init(responder, "10.0.1.10", "10.0.1.11", "10.0.1.60", "10.0.1.12", code=2)
    finally:
        sh(responder, "m1", f"sed -i '/^{listen}$/d' /etc/ssh/sshd_config; {again}; ip addr del 10.0.1.60/24 {link}")
    assert "host-given-twice" in said
    assert mentions(said, "Error: ", "--host root@10.0.1.10", "--host root@10.0.1.60")
    assert not responder.plan.exists()
    retry = said.partition("Type next:")[2]
    assert "10.0.1.60" not in retry
    assert all(ip in retry for ip in ("10.0.1.10", "10.0.1.11", "10.0.1.12"))


def test_one_host_typed_twice(responder: LabDriver) -> None:
    said = init(responder, "10.0.1.10", "10.0.1.11", "10.0.1.11", "10.0.1.12", code=2)
    assert "host-given-twice" in said
    assert not responder.plan.exists()


def test_two_hosts_with_the_same_ssh_host_key(responder: LabDriver) -> None:
    own = {name: sh(responder, "m2", f"cat {KEY}{name}") for name in ("", ".pub")}
    other = {name: sh(responder, "m1", f"cat {KEY}{name}") for name in ("", ".pub")}

    def put(keys: dict[str, str]) -> None:
        for name, text in keys.items():
            responder.lab.exec("m2", ["sh", "-c", f"cat > {KEY}{name}"], text, check=True)
        sh(responder, "m2", "kill -HUP $(cat /run/sshd.pid); sleep 1")

    kind, key, *_ = other[".pub"].split()
    third = sh(responder, "m3", f"cat {KEY}.pub").split()
    keys = [f"10.0.1.{n} {kind} {key}\n" for n in (10, 11)] + [f"10.0.1.12 {third[0]} {third[1]}\n"]
    put(other)
    try:
        with known(responder, "".join(keys)):
            warned = init(responder, "10.0.1.10", "10.0.1.11", "10.0.1.12")
    finally:
        put(own)
    assert nodes(responder) == ["m1", "m2", "m3"]
    assert "ssh-keygen -A" in warned
