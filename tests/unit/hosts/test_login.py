"""What is said of a host that cannot be logged in to, and what a person is told to type."""

import socket
import time
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.hosts.address import Address
from runbook.hosts.fabric_login import open_hop
from runbook.hosts.login_errors import Unreachable
from runbook.hosts.route import find_route
from runbook.plan.plan import Node, Plan, RestorePlan, Snapshot
from runbook.plan.step import RunInputs, Target
from tests.support.golden_errors import raises_golden


def target(snapshot: str = "") -> Target:
    """A host of a plan, or of the command line where there is no snapshot."""
    node = Node("m1", "nosuchhost", (), ())
    plan = RestorePlan("p", (node,), snapshot=Snapshot(snapshot, Path("/"))) if snapshot else Plan("p", (node,))
    return Target(plan, RunInputs(), node)


@pytest.fixture
def nameless(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """No name is known here; a known_hosts file that is empty."""

    def unknown(*_: object, **__: object) -> socket.socket:
        raise socket.gaierror(-2, "Name or service not known")

    monkeypatch.setattr(socket, "create_connection", unknown)
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / "known_hosts").touch()
    return tmp_path / "known_hosts"


@pytest.mark.parametrize(
    ("snapshot", "hop", "check"),
    [
        ("", "", "--host"),
        ("file:///x.db", "", "`host`"),
        ("", "ann@bastion", "--jump"),
        ("file:///x.db", "ann@bastion", "`jump`"),
    ],
)
def test_a_name_that_nobody_knows_is_checked_where_it_was_written(
    nameless: Path, snapshot: str, hop: str, check: str
) -> None:
    address = replace(Address.from_target(target(snapshot)), known_hosts_file=str(nameless), jump=hop)
    with raises_golden(Unreachable) as caught:
        open_hop(find_route(address)[0], None, time.monotonic() + 1, lambda _: None)
    assert check in str(caught.value)


def test_a_jump_host_from_the_ssh_configuration_names_proxyjump_as_its_origin() -> None:
    assert Address.from_target(target()).jump_host("bastion").named_by == "`ProxyJump` in ~/.ssh/config"


def test_an_address_survives_the_json_round_trip_to_a_sender_process() -> None:
    address = Address.from_target(target())
    assert Address.from_json(address.to_json()) == address
