"""The crash sweep of the repairs, on real members: killed between any two commands, then resumed or rolled back.

A client writes all the time through m1. After each kill, m1 must still have a quorum.
"""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import pytest

from runbook.lab.layout import NETWORK_IPV6
from tests.lab.addresses import move
from tests.lab.faults.triage.damage import do
from tests.lab.moments import RESUMED, ROLLED_BACK, SEEDED, Moment, Moments
from tests.lab.repair_runs import LEFT, furnished, members, on, plan, restore_alone, writing
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import takes_writes
from tests.support.repair_kills import killed_at_a_new_moment

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]
FILES = "cd /etc/kubernetes; find . -type f ! -name 'etcd.yaml' -exec cksum {} + | sort"
OLD, NEW = f"{NETWORK_IPV6}12", f"{NETWORK_IPV6}22"


def removed(responder: LabDriver) -> None:
    responder.runbook("run", plan(responder, {"remove": "m3"}), "--yes")
    responder.runbook("finish", "--yes")


def edited(responder: LabDriver) -> None:
    """The former manifests of etcd and the scheduler differ from those in place, which work."""
    on(responder, "m3", "rm -rf /root/before; cp -a /etc/kubernetes/manifests /root/before")
    on(responder, "m3", "cd /root/before; sed -i 's/cpu: 1/cpu: 2/' etcd.yaml kube-scheduler.yaml")


@dataclass(frozen=True)
class Case:
    """``mends`` makes the cluster whole again from wherever a rollback has left it."""

    entry: dict[str, object]
    breaks: Callable[[LabDriver], object] = id
    mends: str = "replace"
    first: tuple[dict[str, str], ...] = ()
    ipv6: bool = False


CASES = {
    "replace": Case({"replace": "m3"}),
    "remove": Case({"remove": "m3"}),
    "add": Case({"add": "m3"}, removed),
    "reset": Case({"replace": "m3"}, lambda responder: do(responder, "reset m3")),
    "history": Case(
        {"replace": "m3", "discardWrites": True},
        lambda responder: restore_alone(responder, "m3"),
        first=({"fence": "m3"},),
    ),
    "restart": Case({"restart": "m3"}, lambda responder: do(responder, "stop m3", "force-new-cluster m3"), "restart"),
    "prepare": Case(
        {"prepareRestore": "m3"}, lambda responder: do(responder, "stop m3", "force-new-cluster m3"), "restart"
    ),
    "renew": Case({"renewCertificates": "m3"}, mends=""),
    "revert": Case({"revertManifests": "m3", "from": "/root/before"}, edited, ""),
    "reissue": Case({"reissueCertificates": "m3"}, mends=""),
    "readdress": Case({"readdress": "m3"}, lambda responder: move(responder.lab, m3=NEW), "readdress", ipv6=True),
    "alarm": Case({"clearAlarm": "NOSPACE"}, lambda responder: do(responder, "space_alarm m1"), ""),
}


@pytest.fixture
def responder(fresh_lab, tmp_path: Path, name: str) -> LabDriver:
    found = furnished(LabDriver(fresh_lab(ipv6=CASES[name].ipv6), tmp_path))
    found.stops_between_commands = True
    return found


def with_the_old_address(responder: LabDriver, found: Moment, first):
    """Return the rollback of a move. If m3 serves, the first one is refused, until it has its old address."""
    if len(found) < 2 or found[0] != "StartMoved-1":  # within that step, etcd may or may not serve yet
        serves = any((line.get("step"), line.get("to")) == ("StartMoved-1", "DONE") for line in responder.lines())
        assert first.returncode == (3 if serves else 0), (found, first)
    if not first.returncode:
        return first
    assert '"undo-unsafe"' in first.stdout, (found, first)
    assert responder.get("m3", "era") == "kept"
    on(responder, "m3", f"ip addr add {OLD}/128 dev eth0 nodad")
    second = responder.runbook("rollback")
    assert not [line for line in responder.lines() if "WriteAddress" in line.get("key", "") and line.get("code")]
    move(responder.lab, m3=NEW)  # the boot takes the old address away
    return second


def assert_clean(responder: LabDriver) -> None:
    responder.runbook("finish", "--yes")
    assert [on(responder, host, LEFT) for host in ("m1", "m2")] == ["", ""]


@pytest.mark.parametrize("part", RESUMED)
@pytest.mark.parametrize("name", CASES)
@pytest.mark.gate("kills", most=1, only={"part": SEEDED})
def test_resumed_after_each_command(responder: LabDriver, name: str, part: str) -> None:
    case, seen = CASES[name], Moments(part)
    with writing(responder, "m1") as writes:
        case.breaks(responder)
        words, after = ("run", plan(responder, *case.first, case.entry), "--yes"), 0
        responder.forget_runs()
        while killed_at_a_new_moment(responder, words, seen, after):
            words, after = ("resume",), len(responder.lines())
        responder.runbook("resume")
    seen.assert_swept(5)
    if name == "revert":
        on(responder, "m3", "diff -r /root/before /etc/kubernetes/manifests")
    if name == "remove":
        assert set(members(responder)) == {"m1", "m2"}
    else:
        responder.assert_whole()
        assert not any(member.get("isLearner") for member in members(responder).values())
    assert not writes.missing(responder, "m2" if name == "remove" else "m3")
    assert_clean(responder)


@pytest.mark.sweep
@pytest.mark.parametrize("part", ROLLED_BACK)
@pytest.mark.parametrize("name", CASES)
@pytest.mark.gate("kills", most=3, only={"part": SEEDED})
def test_rolled_back_after_each_command(responder: LabDriver, name: str, part: int | str) -> None:
    """Without ``--give-up``, members and files are as before. With it, the next repair makes the cluster whole."""
    case, seen, whole = CASES[name], Moments(part), True
    with writing(responder, "m1") as writes:
        while True:
            if whole:
                case.breaks(responder)
            before = members(responder), on(responder, "m3", FILES)
            responder.forget_runs()
            found = killed_at_a_new_moment(responder, ("run", plan(responder, *case.first, case.entry), "--yes"), seen)
            # The first drawn command can usually be undone. The later ones share a run, which is resumed between them.
            while part == SEEDED and len(seen.tried) > 1 and not seen.is_over:
                found = killed_at_a_new_moment(responder, ("resume",), seen, len(responder.lines()))
            undone = responder.runbook("rollback", "--output", "json", code=None)
            if name == "readdress":
                undone = with_the_old_address(responder, found, undone)
            if undone.returncode:
                assert '"no-undo"' in undone.stdout + undone.stderr, (found, undone)
                responder.runbook("rollback", "--give-up")
            else:
                assert (members(responder), on(responder, "m3", FILES)) == before, found
            assert not any(member.get("isLearner") for member in members(responder).values())
            assert_clean(responder)
            whole = bool(undone.returncode) or case.mends == "restart" or not found
            if whole and case.mends:
                mending = case.entry if case.mends in case.entry else {case.mends: "m3"}
                responder.runbook("run", plan(responder, mending), "--yes")
                responder.runbook("finish", "--yes")
            if whole and seen.is_over:
                seen.assert_swept(6)
                break
        responder.etcdctl("m1", "alarm", "disarm")
        takes_writes(responder, "m3")
    responder.assert_whole()
    assert not writes.missing(responder, "m3")
