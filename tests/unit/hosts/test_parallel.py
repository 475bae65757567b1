"""The parallel part, without SSH: deadlines, what follows an unknown result, and who is told."""

import socket
import threading
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.hosts import connection, remote_command
from runbook.hosts.address import Address
from runbook.hosts.connection import Link
from runbook.hosts.login_errors import Retry, Unreachable
from runbook.hosts.parallel import SshHosts, connect
from runbook.plan.plan import Node, RestorePlan, Snapshot
from runbook.plan.step import Action, Command, Result, RunInputs, Target, Upload
from runbook.plan.transport import Claim
from runbook.plan.trouble import HostFailure
from tests.support.golden import golden

pytestmark = pytest.mark.slow

SHOULD_RUN = Command(("true",))


class Quiet:
    def record_start(self, host: str, key: str, action: Action) -> None:
        pass

    def record_lost_connection(self, host: str, key: str, why: str) -> None:
        """It is looked for."""

    def record_end(self, host: str, key: str, action: Action, result: Result) -> None:
        pass


def build_hosts(*names: str) -> SshHosts:
    nodes = tuple(Node(name, name, (f"https://{name}:2380",), ()) for name in names)
    plan = RestorePlan("prod", nodes, snapshot=Snapshot("x", Path("x")))
    return connect([Target(plan, RunInputs(run="prod-1"), node) for node in nodes], Claim(7))


@pytest.fixture
def scripts(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """What errands would have sent; every one of them ends as unknown."""
    sent: list[str] = []

    def run(
        self: remote_command.DetachedCommand, script: Callable[[str], bytes], where: str, stream: object = None
    ) -> Result:
        sent.append(script("ab" * 16).decode())
        return Result(None, err="lost")

    monkeypatch.setattr(remote_command.DetachedCommand, "run", run)
    return sent


def test_a_command_with_an_unknown_start_is_barred_by_the_next_script(scripts: list[str]) -> None:
    hosts = build_hosts("m1", "m2")
    assert hosts.act({"m1": [SHOULD_RUN]}, "first", Quiet())["m1"].unknown
    assert "first.0" in scripts[0]
    hosts.wait_idle_and_claim(["m1", "m2"], 1)
    hosts.act({"m1": [SHOULD_RUN]}, "second", Quiet())
    hosts.wait_idle_and_claim(["m1"], 1)
    barred = [[key for key in ("first.0", "second.0") if key in script] for script in scripts[1:]]
    assert sorted(barred[:2]) == [[], ["first.0"]], "m1 only"
    assert barred[2:] == [["first.0", "second.0"]] * 2


def test_a_host_whose_thread_is_stuck_is_cut_off_and_hides_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    free, cut = threading.Event(), threading.Event()

    def ask(link: Link, commands: object) -> tuple[Result, ...]:
        if link.address.name == "m1":
            link.deadline = time.monotonic() + 0.5
            free.wait()
        return (Result(0),)

    monkeypatch.setattr(remote_command, "ask", ask)
    monkeypatch.setattr(Link, "drop", lambda self: cut.set())
    hosts = build_hosts("m1", "m2")
    try:
        answers = hosts.ask({"m1": [SHOULD_RUN], "m2": [SHOULD_RUN]})
    finally:
        free.set()
    assert answers["m1"][0].unknown is True
    assert answers["m2"][0].ok is True
    assert cut.is_set() is True
    golden(answers["m1"][0].err)


def test_nothing_to_do_needs_no_connection() -> None:
    hosts = build_hosts("m1")
    assert hosts.ask({"m1": []}) == {"m1": ()}
    assert hosts.act({"m1": []}, "k", Quiet()) == {"m1": Result(0)}
    hosts.close()


def test_a_key_that_names_no_file_is_the_callers_error() -> None:
    with pytest.raises(ValueError, match=r"'\.\./k\.0'"):
        build_hosts("m1").act({"m1": [SHOULD_RUN]}, "../k", Quiet())


@pytest.mark.parametrize("again", [Retry.LATER, Retry.NEVER])
def test_an_early_connection_that_failed_temporarily_is_retried_once(
    monkeypatch: pytest.MonkeyPatch, again: Retry
) -> None:
    """A host that was starting then may be up now; a refused key stays refused."""
    dialed: list[str] = []

    def dial(self: Link) -> None:
        dialed.append(self.address.name)
        raise Unreachable(self.address, HostFailure(f"attempt {len(dialed)}"), again)

    monkeypatch.setattr(Link, "_connect", dial)
    address = Address("m1", "m1")
    connection.start_connecting(address, lambda _: True)
    link = connection.link_to(address)
    assert connection.link_to(address) is not link, "it is given once"
    while not (link._pending_login and link._pending_login.done()):
        time.sleep(0.01)
    with pytest.raises(Unreachable, match="attempt 2" if again is Retry.LATER else "attempt 1"):
        link.start("true")


def test_a_link_that_is_cut_while_it_is_dialed_is_not_left_open(monkeypatch: pytest.MonkeyPatch) -> None:
    going, cut = threading.Event(), threading.Event()

    def dial(self: Link) -> None:
        going.set()
        cut.wait(10)
        self._sockets.append(ours)

    ours, theirs = socket.socketpair()
    monkeypatch.setattr(Link, "_connect", dial)
    link = Link(Address("m1", "m1"))
    link.start_connecting()
    assert going.wait(5)
    link.drop()
    cut.set()
    theirs.settimeout(5)
    assert theirs.recv(1) == b""
    ours.close()
    theirs.close()


def test_a_connection_that_is_reset_while_it_is_made_is_made_again(monkeypatch: pytest.MonkeyPatch) -> None:
    """A host whose cable was put in again does that once (seen on the lab); one that refuses is not asked again."""
    attempts: list[object] = []

    def connect(where: object, timeout: float) -> socket.socket:
        attempts.append(where)
        raise (
            ConnectionResetError(104, "Connection reset by peer")
            if len(attempts) < 3
            else ConnectionRefusedError(111, "Connection refused")
        )

    monkeypatch.setattr(socket, "create_connection", connect)
    with pytest.raises(Unreachable, match="Connection refused"):
        Link(Address("m1", "127.0.0.1", known_hosts_file="/dev/null")).start("true")
    assert len(attempts) == 3


@pytest.mark.parametrize(
    ("user", "is_reused"),
    [pytest.param("root", True, id="the same user"), pytest.param("ops", False, id="another user")],
)
def test_a_login_is_handed_over_to_the_same_user_under_any_name(
    monkeypatch: pytest.MonkeyPatch, user: str, is_reused: bool
) -> None:
    monkeypatch.setattr(connection, "_PRECONNECTED", {})
    kept = Link(Address("10.0.0.1", "10.0.0.1", named_by="--host"))
    connection.keep_open(kept)
    link = connection.link_to(Address("m1", "10.0.0.1", user))
    assert (link is kept) == is_reused
    assert link.address.name == "m1"


def open_link(monkeypatch: pytest.MonkeyPatch, address: Address) -> Link:
    """Return a link that counts as connected until it is dropped."""
    monkeypatch.setattr(connection, "_PRECONNECTED", {})
    monkeypatch.setattr(Link, "is_alive", property(lambda link: not link._was_dropped))
    return Link(address)


def test_a_released_link_is_borrowed_again_only_while_logins_are_shared(monkeypatch: pytest.MonkeyPatch) -> None:
    link = open_link(monkeypatch, Address("10.0.0.1", "10.0.0.1"))
    with connection.sharing_logins():
        connection.release(link)
        assert connection.borrow(Address("m1", "10.0.0.1")) is link
        assert connection.borrow(Address("m1", "10.0.0.1")) is not link, "it has one user at a time"
        with connection.sharing_logins():
            connection.release(link)
        assert link.is_alive
    assert not link.is_alive


def test_a_released_link_is_dropped_if_logins_are_not_shared(monkeypatch: pytest.MonkeyPatch) -> None:
    link = open_link(monkeypatch, Address("m1", "10.0.0.1"))
    connection.release(link)
    assert not link.is_alive


def test_a_link_for_which_a_thread_waits_is_not_shared(monkeypatch: pytest.MonkeyPatch) -> None:
    link = open_link(monkeypatch, Address("m1", "10.0.0.1"))
    link.extend_deadline()
    with connection.sharing_logins():
        connection.release(link)
        assert not link.is_alive


def test_a_kept_link_keeps_the_user_that_was_chosen_for_it(monkeypatch: pytest.MonkeyPatch) -> None:
    without_user = Address("m1", "10.0.0.1", user_is_default=True)
    link = open_link(monkeypatch, without_user)
    link.log_in_as(Address("m1", "10.0.0.1", "ops", user_replaces_root=True))
    connection.keep_open(link)
    assert connection.link_to(without_user) is link
    assert link.address.user == "ops"
    assert link.address.uses_sudo


@pytest.mark.parametrize(
    ("printed", "numbers"),
    [pytest.param("", [2], id="an empty list"), pytest.param("work", [0, 1, 2], id="a list with work")],
)
def test_an_empty_upload_spares_the_host_the_needless_actions(
    monkeypatch: pytest.MonkeyPatch, printed: str, numbers: list[int]
) -> None:
    keys = []

    def run_action(self: SshHosts, link: Link, action: Action, key: str, call: object) -> Result:
        keys.append(key)
        return Result(0)

    monkeypatch.setattr(remote_command, "ask", lambda *_: [Result(0, printed)])
    monkeypatch.setattr(SshHosts, "_run_action", run_action)
    upload = Upload("/list", "", source_command=Command(("look",), changes=False), needless_if_empty=2)
    assert build_hosts("m1").act({"m1": [upload, SHOULD_RUN, SHOULD_RUN]}, "step", Quiet())["m1"].ok
    assert keys == [f"step.{number}" for number in numbers]
