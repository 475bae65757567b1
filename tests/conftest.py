"""What all tests need of the process that they run in."""

import contextlib
import errno
import gc
import os
import signal
import socket
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from hypothesis import settings

from runbook.base import invocation, terminal
from runbook.hosts import this_machine
from runbook.snapshots.members.recovery.disks import CopiedDisk
from runbook.snapshots.sources.opening import held_copy

pytest_plugins = ["tests.support.targets", "tests.support.costs", "tools.long.plugin", "tests.support.kubeconfigs"]
pytest.register_assert_rewrite("tests.support")
# These imports come after the line above, so that a failed assertion in a helper shows its values.
from tests.support.driver.in_process import pretend_typed  # noqa: E402
from tests.support.examples import PROFILE, examples  # noqa: E402
from tests.support.golden import golden  # noqa: E402
from tests.support.waits import set_waits  # noqa: E402

signal.signal(signal.SIGINT, signal.default_int_handler)
# A shell that starts a job in the background has it ignore Ctrl-C, which its children inherit; tests send it.

# Without compiled files, each process that a test starts compiles the whole package, and each session all tests.
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
for _size in ("COLUMNS", "LINES"):  # they would wrap the output
    os.environ.pop(_size, None)
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"  # a test without keys must never use this machine's role
sys.dont_write_bytecode = False
gc.set_threshold(20_000)  # collected tests and syntax trees are millions of objects, and none of them is garbage

# Some machines are three times slower than others, and a test that takes long is seen in the durations.
settings.register_profile("dev", deadline=None, derandomize=True, max_examples=examples(100))
settings.register_profile("ci", deadline=None, derandomize=True)
settings.register_profile("all", deadline=None, derandomize=False)
settings.load_profile(PROFILE)


def pytest_configure(config: pytest.Config) -> None:
    """Run a test that is named as ``path::test``, whatever its markers are."""
    args = config.invocation_params.args
    if any("::" in arg for arg in args) and not any(arg.startswith("-m") for arg in args):
        config.option.markexpr = ""


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """A lab shares two cores with three others. The limit only ends a test that hangs."""
    for item in items:
        if item.get_closest_marker("lab") and not item.get_closest_marker("timeout"):
            item.add_marker(pytest.mark.timeout(900))


@pytest.fixture(autouse=True)
def _output_of_an_idle_machine(monkeypatch: pytest.MonkeyPatch) -> None:
    """How busy the machine is must not show in a command's output.

    No line tells of a wait, and none is given up because its thread was slow. The tests of both set their own times.
    """
    set_waits(monkeypatch, first_notice=3600.0, idle_reader=30.0)


@pytest.fixture(scope="session", autouse=True)
def _unlike_hosts(request: pytest.FixtureRequest) -> Iterator[None]:
    """Every lab gets the systems of ``tests/lab/systems.py``, unless its test passes ``layers``."""
    with pytest.MonkeyPatch.context() as patch:
        if any(item.get_closest_marker("lab") for item in request.session.items):
            from tests.lab import systems  # the fast tests need not import the lab

            systems.give_to_all_labs(patch)
        yield


@pytest.fixture(scope="session", autouse=True)
def _own_state(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """No test reads or writes the developer's state directory."""
    with pytest.MonkeyPatch.context() as patch:
        patch.delenv("RUNBOOK_STATE_DIR", raising=False)
        patch.setenv("XDG_STATE_HOME", str(tmp_path_factory.mktemp("state")))
        yield


@pytest.fixture(scope="session", autouse=True)
def _no_cloud_credentials(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """No test inherits the developer's keys, profiles or endpoints for AWS, Google Cloud or Azure."""
    with pytest.MonkeyPatch.context() as patch:
        for name in os.environ.keys() - {"AWS_EC2_METADATA_DISABLED"}:
            if name.startswith(("AWS_", "AZURE_", "GOOGLE_")) or name in ("IDENTITY_ENDPOINT", "SERVICE_ACCOUNT"):
                patch.delenv(name)
        # Without these variables, the clients would read their default files in the developer's home directory.
        missing_file = tmp_path_factory.mktemp("cloud") / "missing"
        for name in ("AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE", "GOOGLE_APPLICATION_CREDENTIALS"):
            patch.setenv(name, str(missing_file))
        yield


@pytest.fixture(autouse=True)
def _golden_file(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> None:
    golden.begin(request.node, tmp_path_factory.getbasetemp())


@pytest.fixture(autouse=True)
def _no_local_host(monkeypatch: pytest.MonkeyPatch) -> None:
    """The machine that runs the tests may be a control plane. The local transport works only on a lab's hosts."""
    monkeypatch.setattr(this_machine, "ROOT", Path("/nonexistent"))
    monkeypatch.setattr(this_machine, "SHELL", "/nonexistent/sh")


@pytest.fixture(autouse=True)
def _plain_commands(monkeypatch: pytest.MonkeyPatch) -> None:
    """What one test records about the program's start must not show in the next one's commands."""
    monkeypatch.setattr(invocation, "_start", invocation.NAME)
    pretend_typed()


@pytest.fixture(autouse=True)
def _no_wait_for_the_disk(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """A run flushes each line of its journal, but only tests with the marker `lab` cut the power of a disk."""
    if not request.node.get_closest_marker("lab"):
        monkeypatch.setattr(os, "fsync", os.fstat)


@pytest.fixture(autouse=True)
def _no_earlier_downloads() -> None:
    """A command's plain copies end with its process, but tests share one."""
    held_copy.release_all()


@pytest.fixture(autouse=True)
def _no_questions(monkeypatch: pytest.MonkeyPatch) -> None:
    """No test asks for a password or about a host key on the developer's terminal."""
    monkeypatch.setattr(terminal, "has_keyboard", lambda: False)


@pytest.fixture(autouse=True)
def _no_edits_without_objects(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Fake hosts have no objects to compare a snapshot's with. A module that serves some sets ``SERVES_OBJECTS``."""
    has_hosts = any(map(request.node.get_closest_marker, ("lab", "real", "vm")))
    if not (has_hosts or getattr(request.module, "SERVES_OBJECTS", False)):
        monkeypatch.setattr("runbook.restore.checks.preflight.protection.Protection.examine", lambda *_: None)


@pytest.fixture(autouse=True)
def _no_host_without_a_lab(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Sample plans have the lab's addresses. Outside a lab, those may be somebody's machines."""
    dialled, connect = [], socket.socket.connect

    def guarded(own: socket.socket, address: Any) -> None:
        if str(address[0]).startswith("10.0.1."):
            dialled.append(address)
            raise OSError(errno.ENETUNREACH, "this test has no lab")
        connect(own, address)

    if not any(map(request.node.get_closest_marker, ("lab", "real", "vm"))):
        monkeypatch.setattr(socket.socket, "connect", guarded)
        # The records of forks are read over connections of their own, which no fake host replaces.
        monkeypatch.setattr("runbook.operate.forks.known._read_host", lambda _plan, _node, known: known)
        # So are the members' logs that may continue a shipped log.
        no_data = contextlib.nullcontext([CopiedDisk(Path("/nonexistent"), "m1")])
        monkeypatch.setattr("runbook.operate.snapshots.recovered_snapshot._open_members", lambda _plan: no_data)
    yield
    assert not dialled
