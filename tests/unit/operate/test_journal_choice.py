"""Which copy of a journal wins, on copies in memory. ``test_adopt.py`` and ``test_forgeries.py`` use signed files."""

import hashlib
import json
import re
from collections.abc import Iterable
from dataclasses import replace
from typing import Any

import pytest

from runbook.base.errors import Halted
from runbook.engine.runs.journal import Line
from runbook.engine.runs.replicas import JOURNAL_FILE
from runbook.engine.runs.signing import PUBLIC_KEY_FIELD
from runbook.operate.adopt import journal_choice
from runbook.operate.adopt.host_copies import (
    NO_RUN_DIRECTORY,
    PLAN_FILE,
    SETTINGS_FILE,
    EngineClaim,
    HostCopy,
)
from runbook.operate.adopt.journal_choice import IDENTICAL_SUFFIX, MAX_EPOCH, NORMAL_LAG_SUFFIX, JournalChoice
from runbook.plan.transport import HOST_LOCK_PATH
from tests.support.driver.in_process import pretend_typed
from tests.support.errors import advice
from tests.support.golden import golden

AGAIN = "runbook adopt --host h --run r"
SUM = hashlib.sha256(b"text").hexdigest()


def line(event: str, epoch: int = 1, **fields: Any) -> Line:
    return {"event": event, "epoch": epoch, "at": "2026-04-09T14:00:00Z", **fields}


HEAD = line("run", 0, run="r", nodes=["m1", "m2", "m3"], plan_sha256=SUM) | {PUBLIC_KEY_FIELD: "key"}
BASE = (HEAD, line("engine", owner="a"))
WORK = line("begin")
SECOND, THIRD = line("engine", 2, owner="b"), line("engine", 3, owner="c")
TAKEOVER = line("adopted", 4, owner="d") | {PUBLIC_KEY_FIELD: "other"}


def raw(*lines: Line) -> bytes:
    return b"".join(json.dumps(each).encode() + b"\n" for each in lines)


def copy(*lines: Line, **more: Any) -> HostCopy:
    files = {JOURNAL_FILE: raw(*lines) + b"torn", PLAN_FILE: b"text", **more.pop("files", {})}
    return HostCopy(files, lines=lines, valid_bytes=len(raw(*lines)), **more)


def choose(**copies: HostCopy | str) -> JournalChoice:
    pretend_typed(*AGAIN.split()[1:])
    return journal_choice.choose_journal(copies, "r")


def refusal(**copies: HostCopy | str) -> Halted:
    with pytest.raises(Halted) as caught:
        choose(**copies)
    return caught.value


def facts(notes: Iterable[str]) -> list[str]:
    """Return the hosts, numbers and faults (in capitals) that each note names."""
    return [" ".join(re.findall(r"\bm?\d+\b|\b[A-Z]{3,}\b|\bNone\b", note)) for note in notes]


PLAIN = copy(*BASE)


def test_equal_copies_are_accepted_without_notes() -> None:
    choice = choose(m1=PLAIN, m2=PLAIN, m3=PLAIN)
    assert choice == JournalChoice("m1", raw(*BASE), b"text", b"", choice.history, 1, (), (), is_end_confirmed=True)
    assert choice.history.owners == ("a",)


LONG, NEW = copy(*BASE, WORK, WORK), copy(*BASE, SECOND)
WINNERS: dict[str, tuple[list[HostCopy | str], list[str]]] = {
    "longer": ([PLAIN, LONG, copy(*BASE, WORK)], ["m1 2", "m3 1"]),
    "undamaged": ([replace(PLAIN, fault="BAD"), PLAIN, "OFF"], ["m1 3 BAD", "m3 OFF"]),
    "longer but damaged": (
        [HostCopy(fault="BAD"), replace(LONG, fault="CUT"), HostCopy()],
        ["m2 5 CUT", "m1 BAD", "m3"],
    ),
    "most agree": ([copy(*BASE, WORK, line("end")), LONG, LONG], ["m1 4 4 1"]),
    "newer engine": ([LONG, NEW, LONG], ["m1 m3 3 4 1"]),
    "engine of the majority": ([copy(*BASE, THIRD), NEW, NEW], ["m1 3", "m1 3 3 3"]),
    "majority by epoch file": ([copy(*BASE, THIRD), NEW, HostCopy(epoch=2, owner="b")], ["m1 3", "m1 3 3 3", "m3"]),
    "majority by bare epochs": (
        [copy(*BASE, THIRD), replace(NEW, epoch=2), HostCopy(epoch=2)],
        ["m1 3", "m1 3 3 3", "m3"],
    ),
    "majority by claims": ([copy(*BASE, THIRD, claims=(EngineClaim(2, "b", "key"),)), NEW], ["m1 3", "m1 3 3 3"]),
    "host before this machine": ([replace(PLAIN, is_local=True), PLAIN], []),
    "engine that no host accepted": ([replace(NEW, is_local=True), LONG, LONG], ["m1 3 3 2"]),
    "key of one host": ([copy(*BASE, TAKEOVER, WORK, WORK, fault="BAD"), LONG, LONG], ["m1 3", "m1 2"]),
    "forged from the start": ([copy(HEAD | {PUBLIC_KEY_FIELD: "other"}), PLAIN, PLAIN], ["m1 1", "m1 1 1 0"]),
    "key of two hosts": ([PLAIN, copy(*BASE, TAKEOVER), copy(*BASE, TAKEOVER)], ["m1 1"]),
}


@pytest.mark.parametrize("name", WINNERS)
def test_the_better_copy_wins_and_the_differences_are_noted(name: str) -> None:
    copies, notes = WINNERS[name]
    choice = choose(**{f"m{number}": each for number, each in enumerate(copies, 1)})
    assert (choice.source, facts(choice.differences)) == ("m2", notes)


def test_only_a_host_is_expected_to_lag() -> None:
    host, here = choose(m1=LONG, m2=PLAIN, m3=replace(PLAIN, is_local=True)).differences
    assert (host.endswith(NORMAL_LAG_SUFFIX), here.endswith(IDENTICAL_SUFFIX)) == (True, True)


def test_a_lost_journal_is_not_reported_like_an_outvoted_one() -> None:
    lost = choose(m1=NEW, m2=NEW, m3=HostCopy(epoch=3, owner="c")).differences[0]
    outvoted = choose(m1=NEW, m2=NEW, m3=copy(*BASE, THIRD)).differences[0]
    assert facts([lost, outvoted]) == ["m3 3", "m3 3"]
    assert lost != outvoted


def test_hosts_that_know_only_other_engines_are_noted_as_differences() -> None:
    choice = choose(m0=replace(PLAIN, is_local=True), m1=HostCopy(epoch=1, owner="x"), m2=HostCopy(epoch=5, owner="y"))
    assert facts(choice.differences) == ["m2 5", "m1 1", "", "m1 m2"]


REFUSED = line("superseded", 2, adopt="a")


@pytest.mark.parametrize(
    ("more", "kept"),
    [
        ((WORK, SECOND, REFUSED, THIRD), 1),
        ((SECOND, WORK, REFUSED, THIRD), 2),
        ((REFUSED, TAKEOVER, WORK), 3),
        ((TAKEOVER, REFUSED), 1),
    ],
)
def test_lines_after_a_refusal_are_dropped_from_this_machines_copy(more: tuple[Line, ...], kept: int) -> None:
    choice = choose(m0=copy(*BASE, *more, is_local=True))
    assert (choice.journal, choice.differences) == (raw(*BASE, *more[:kept]), ())
    assert choose(m1=copy(*BASE, *more)).journal == raw(*BASE, *more)


@pytest.mark.parametrize(
    ("epochs", "used"),
    [((1, 7, 1), 7), ((1, MAX_EPOCH), MAX_EPOCH), ((1, 2**60), 1), ((1, 1, 2**60), 1), ((1, 2**61, 2**60), 2**60)],
)
def test_a_huge_epoch_counts_only_if_most_hosts_have_it(epochs: tuple[int, ...], used: int) -> None:
    assert choose(**{f"m{n}": replace(PLAIN, epoch=epoch) for n, epoch in enumerate(epochs)}).epoch == used


def test_the_epoch_of_an_ignored_journal_is_not_used_again() -> None:
    assert choose(m1=PLAIN, m2=PLAIN, m3=copy(*BASE, TAKEOVER)).epoch == 4
    assert choose(m0=copy(*BASE, line("engine", 2**60), is_local=True)).epoch == 2**60


def test_a_journal_without_owners_has_its_last_epoch() -> None:
    assert journal_choice.list_engines([HEAD, line("engine"), line("engine", 2)]) == [(2, "")]
    assert journal_choice.list_engines([*BASE, TAKEOVER]) == [(1, "a"), (4, "d")]


def test_one_host_confirms_nothing() -> None:
    choice = choose(m1=PLAIN, m2="OFF", m0=replace(PLAIN, is_local=True))
    assert (facts(choice.unconfirmed), choice.is_end_confirmed) == (["m1 m1 m2 m3"], False)
    assert choose(m1=PLAIN, m2=NO_RUN_DIRECTORY).is_end_confirmed
    assert choose(m1=PLAIN, m2=PLAIN).unconfirmed == ()
    half = choose(m1=copy(HEAD | {"nodes": ["m1", "m2"]}))
    assert (facts(half.unconfirmed), half.is_end_confirmed) == (["m1 m1 m2"], False)
    assert choose(m1=copy(HEAD | {"nodes": []})).is_end_confirmed


def test_settings_must_match_the_journal() -> None:
    lines = (*BASE, line("settings", base="/", sha256=SUM))
    forged = copy(*lines, files={SETTINGS_FILE: b"forged"})
    choice = choose(m1=forged, m2=copy(*lines, files={SETTINGS_FILE: b"text"}))
    assert (choice.settings, facts(choice.differences)) == (b"text", ["m1"])
    choice = choose(m1=forged)
    assert (choice.settings, SUM in choice.differences[1]) == (b"", True)


def test_the_plan_must_match_the_journal() -> None:
    forged = copy(*BASE, files={PLAN_FILE: b"forged"})
    assert choose(m1=forged, m2=PLAIN).plan == b"text"
    assert advice(refusal(m1=forged)) == ("no-plan-on-hosts", ["runbook adopt --host HOST --run r"])
    useless: dict[str, HostCopy | str] = {"a": forged, "b": "OFF", "c": HostCopy(), "d": copy(HEAD | {"run": "x"})}
    assert journal_choice.find_valid_plans(useless, "r") == []
    assert journal_choice.find_valid_plans(useless | {"m1": PLAIN, "m2": PLAIN}, "r") == [b"text"]


def test_two_hosts_that_contradict_each_other_halt_the_adoption() -> None:
    error = refusal(m1=PLAIN, m2=copy(HEAD | {PUBLIC_KEY_FIELD: "other"}))
    reference, (more, last) = advice(error)
    assert (reference, more, last.endswith(AGAIN)) == ("hosts-contradict", f"{AGAIN} --host HOST", True)
    assert facts([error.message]) == ["m1 m2"]


@pytest.mark.parametrize("other", ["OFF", HostCopy(command_keys=("StopEtcd.do.1",)), copy(HEAD | {"run": "x"})])
def test_removing_the_lock_is_advised_only_if_nothing_else_was_done(other: HostCopy | str) -> None:
    locked = HostCopy(command_keys=("LockHosts.do.1",), fault="BAD")
    reference, (more, last) = advice(refusal(m1=locked))
    assert (reference, more, last.endswith(HOST_LOCK_PATH)) == ("no-journal-on-hosts", f"{AGAIN} --host HOST", True)
    golden(last)
    error = refusal(m1=locked, m2=other)
    assert advice(error) == (reference, [more, "runbook adopt --host h --run r --workspace DIR"])
    assert facts([error.message]) == ["m1 BAD m2" + " OFF" * (other == "OFF")]
