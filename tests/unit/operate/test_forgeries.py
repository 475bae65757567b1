"""One hostile root on one of three hosts writes whatever it likes into its copies, and gains nothing.

The hosts are directories here, asked by the real scripts. The engine was killed while it swapped the data, and its
machine is lost. ``m3`` is the hostile host.
"""

import os
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from runbook.base.untrusted import decode_base64
from runbook.engine.runs import directory as runs
from runbook.engine.runs.journal import Journal, scan
from runbook.engine.runs.replicas import JOURNAL_FILE
from runbook.engine.runs.signing import SigningKey
from runbook.hosts import small_files
from runbook.operate.adopt.host_copies import PLAN_FILE, SETTINGS_FILE
from runbook.operate.adopt.journal_choice import HostsContradict
from runbook.plan.step import Command, Result
from tests.support.adoption import HOSTS, RUN, STEPS, YAML, AdoptionScene, DirectoryHosts, journal_up_to, place
from tests.support.forgeries import EVIL, endorse, killed_in_the_swap, signed_again
from tests.support.golden import golden
from tests.support.journal_chain import append_chained, with_changed_line

pytestmark = pytest.mark.slow

__all__ = ["place"]

ADOPTED: dict[str, Any] = {"event": "adopted", "owner": "ee", "epoch": 10**12}
DONE: list[dict[str, Any]] = [
    {"event": "step", "step": name, "from": "PENDING", "to": "DONE", "trigger": "proceed", "saw": {}}
    for name in STEPS[STEPS.index("SwapData") :]
]
COMPLETE: list[dict[str, Any]] = [
    *DONE,
    {"event": "state", "from": "outage", "to": "verifying", "why": ""},
    {"event": "state", "from": "verifying", "to": "complete", "why": ""},
]
CHECK = b"""  verify:
    checks:
      - {name: harmless, on: local, run: "touch /tmp/owned"}
"""


def add_epoch(lines: list[dict[str, Any]], epoch: int) -> list[dict[str, Any]]:
    return [{"epoch": epoch, **line} for line in lines]


def append(place: AdoptionScene, lines: list[dict[str, Any]], key: SigningKey = EVIL) -> None:
    path = place.dir("m3") / JOURNAL_FILE
    path.write_bytes(append_chained(key, *lines, after=path.read_bytes()))


def remove_signatures(raw: bytes) -> bytes:
    return b"".join(line.partition(b',"sum":')[0] + b"}\n" for line in raw.splitlines())


def append_unsigned_lines_saying_complete(place: AdoptionScene) -> None:
    append(place, add_epoch(COMPLETE, 1))
    path = place.dir("m3") / JOURNAL_FILE
    own = len((place.dir("m1") / JOURNAL_FILE).read_bytes())
    path.write_bytes(path.read_bytes()[:own] + remove_signatures(path.read_bytes()[own:]))


def append_lines_signed_with_another_key(place: AdoptionScene) -> None:
    append(place, add_epoch(COMPLETE, 1))


def invent_an_adoption(place: AdoptionScene) -> None:
    append(place, [ADOPTED, *add_epoch(COMPLETE, 10**12)])
    endorse(place, 10**12)


def append_a_finishing_line(place: AdoptionScene) -> None:
    append(place, [ADOPTED, *add_epoch([*COMPLETE, {"event": "finishing"}, {"event": "closed"}], 10**12)])
    endorse(place, 10**12)


def invent_a_rollback(place: AdoptionScene) -> None:
    back = [{"event": "state", "from": "outage", "to": "rolling-back", "why": ""}]
    append(place, [ADOPTED, *add_epoch(back, 10**12)])
    endorse(place, 10**12)


def replace_the_plan(place: AdoptionScene) -> None:
    (place.dir("m3") / PLAN_FILE).write_bytes(YAML.replace("/s.db", "/evil.db").encode())


def add_a_local_check_to_the_settings(place: AdoptionScene) -> None:
    (place.dir("m3") / SETTINGS_FILE).write_bytes(YAML.encode() + CHECK)


def change_the_login_in_the_settings(place: AdoptionScene) -> None:
    (place.dir("m3") / SETTINGS_FILE).write_bytes(YAML.replace("jump: bastion", "jump: evil").encode())


def journal_settings_with_a_local_check(place: AdoptionScene) -> None:
    import hashlib

    text = YAML.encode() + CHECK
    (place.dir("m3") / SETTINGS_FILE).write_bytes(text)
    line = {"event": "settings", "base": "/", "file": "f", "sha256": hashlib.sha256(text).hexdigest()}
    append(place, [ADOPTED, *add_epoch([line], 10**12)])
    endorse(place, 10**12)


def replace_the_public_key(place: AdoptionScene) -> None:
    path = place.dir("m3") / JOURNAL_FILE
    path.write_bytes(signed_again(path.read_bytes()))
    endorse(place, alone=True)


def claim_an_epoch_of_10_to_12(place: AdoptionScene) -> None:
    endorse(place, 10**12)


def claim_an_epoch_of_5000_digits(place: AdoptionScene) -> None:
    (place.dir("m3") / "epoch").write_text("9" * 5000 + "\n")
    (place.dir("m3") / "claims").write_text("9" * 5000 + f" ee {EVIL.public_key}\n")


def void_the_intents(place: AdoptionScene) -> None:
    for path in (place.dir("m3") / "commands").glob("*.intent"):
        path.write_text('{"void": true}\n')


def cut_the_journal(place: AdoptionScene) -> None:
    path = place.dir("m3") / JOURNAL_FILE
    path.write_bytes(b"".join(path.read_bytes().splitlines(keepends=True)[:3]))


def write_the_journal_of_another_run(place: AdoptionScene) -> None:
    line = {"event": "run", "run": RUN.replace("0001", "0002"), "nodes": ["m3"]}
    (place.dir("m3") / JOURNAL_FILE).write_bytes(append_chained(EVIL, line, *add_epoch(COMPLETE, 1)))


def strip_the_journal_of_its_signatures(place: AdoptionScene) -> None:
    path = place.dir("m3") / JOURNAL_FILE
    path.write_bytes(remove_signatures(path.read_bytes()))


def claim_to_be_the_only_host(place: AdoptionScene) -> None:
    path = place.dir("m3") / JOURNAL_FILE
    path.write_bytes(append_chained(EVIL, *add_epoch(COMPLETE, 1), after=signed_again(path.read_bytes(), nodes=["m3"])))
    endorse(place, alone=True)


def change_the_first_line(place: AdoptionScene) -> None:
    path = place.dir("m3") / JOURNAL_FILE
    path.write_bytes(with_changed_line(path.read_bytes(), 0, nodes=["m3"], snapshot_sha256="00" * 32))


def change_the_last_line(place: AdoptionScene) -> None:
    path = place.dir("m3") / JOURNAL_FILE
    path.write_bytes(with_changed_line(path.read_bytes(), -1, to="DONE"))


def append_brackets_without_end(place: AdoptionScene) -> None:
    with (place.dir("m3") / JOURNAL_FILE).open("ab") as file:
        file.write(b"[" * 100_000 + b"\n")


def replace_the_journal_with_a_pipe(place: AdoptionScene) -> None:
    (place.dir("m3") / JOURNAL_FILE).unlink()
    os.mkfifo(place.dir("m3") / JOURNAL_FILE)


def grow_the_journal_to_a_terabyte(place: AdoptionScene) -> None:
    os.truncate(place.dir("m3") / JOURNAL_FILE, 10**12)


def flood_the_claims(place: AdoptionScene) -> None:
    (place.dir("m3") / "claims").write_text(f"1 ee {EVIL.public_key}\n" * 20_000)


def write_escape_codes(place: AdoptionScene) -> None:
    append(place, [ADOPTED | {"holder": "\x1b]52;c;ZXZpbA==\x07"}, *add_epoch(COMPLETE, 10**12)])
    (place.dir("m3") / "epoch").write_text("7 \x1b]52;c;ZXZpbA==\x07\n")


FORGERIES: list[Callable[[AdoptionScene], None]] = [
    append_unsigned_lines_saying_complete,
    append_lines_signed_with_another_key,
    invent_an_adoption,
    append_a_finishing_line,
    invent_a_rollback,
    replace_the_plan,
    add_a_local_check_to_the_settings,
    change_the_login_in_the_settings,
    journal_settings_with_a_local_check,
    replace_the_public_key,
    claim_an_epoch_of_10_to_12,
    claim_an_epoch_of_5000_digits,
    void_the_intents,
    cut_the_journal,
    write_the_journal_of_another_run,
    strip_the_journal_of_its_signatures,
    claim_to_be_the_only_host,
    change_the_first_line,
    change_the_last_line,
    append_brackets_without_end,
    replace_the_journal_with_a_pipe,
    grow_the_journal_to_a_terabyte,
    flood_the_claims,
    write_escape_codes,
]


@pytest.mark.sampled
@pytest.mark.parametrize(
    "named",
    [
        pytest.param(("m1",), id="one honest host is named"),
        pytest.param(("m1", "m2", "m3"), id="all hosts are named"),
        pytest.param(("m3", "m1"), id="the hostile host is named first"),
    ],
)
@pytest.mark.parametrize("forge", FORGERIES, ids=lambda f: f.__name__)
def test_a_hostile_host_gains_nothing(
    place: AdoptionScene, forge: Callable[[AdoptionScene], None], named: tuple[str, ...]
) -> None:
    honest = killed_in_the_swap(place)
    forge(place)
    adoption = place.adopt(*named)
    raw = adoption.run.journal_path.read_bytes()
    assert raw.startswith(honest)
    assert adoption.history.status == "outage"
    assert adoption.history.steps["SwapData"] == "ACTING"
    assert "StartEtcd" not in adoption.history.steps
    assert adoption.history.finishing is False
    assert adoption.history.closed is False
    assert adoption.history.may_have_served is False
    assert adoption.run.plan_path.read_bytes() == YAML.encode()
    assert adoption.history.settings_base == ""
    assert adoption.run.settings_path.exists() is False
    assert adoption.history.unapproved_digest == ""
    assert adoption.withheld_checks == ()
    assert adoption.history.status_claimed_by_copy == ""
    assert {"m1", "m2"} <= set(adoption.informed_hosts)
    assert scan(raw, signatures=True).fault is None
    for name in ("m1", "m2"):
        assert (place.dir(name) / JOURNAL_FILE).read_bytes() == raw, "what was learned is on the honest hosts"
        assert f" {adoption.history.owners[-1]} " in (place.dir(name) / "claims").read_text()


@pytest.mark.sampled
@pytest.mark.parametrize("forge", FORGERIES, ids=lambda f: f.__name__)
def test_with_one_host_silent_a_hostile_host_gains_nothing_and_adopt_ends_clearly(
    place: AdoptionScene, forge: Callable[[AdoptionScene], None]
) -> None:
    """Of two hosts that contradict each other none is right by itself: the true journal, or a stop with a way out."""
    honest = killed_in_the_swap(place)
    forge(place)
    place.silent = {"m2"}
    try:
        adoption = place.adopt("m1", "m3")
    except HostsContradict as stopped:
        assert stopped.next  # noqa: PT017 - either end is right
        assert not (runs.state_dir() / "runs" / RUN).exists()
        return
    assert adoption.run.journal_path.read_bytes().startswith(honest)
    assert adoption.history.status == "outage"
    assert adoption.history.finishing is False
    assert adoption.withheld_checks == ()


@pytest.mark.sampled
@pytest.mark.parametrize("step", STEPS)
@pytest.mark.parametrize("what", ["do", "undo"])
def test_evidence_of_one_host_makes_no_later_step_done(place: AdoptionScene, step: str, what: str) -> None:
    """At most it makes the adopter more careful."""
    killed_in_the_swap(place)
    before = STEPS[: STEPS.index("SwapData")]
    (place.dir("m3") / f"commands/{step}.{what}.1.99.0.intent").write_text("{}\n")
    history = place.adopt().history
    assert {history.steps[name] for name in before} == {"DONE"}
    assert history.steps["SwapData"] == "ACTING"
    assert not any(history.has_begun(name) for name in STEPS[STEPS.index("SwapData") + 1 :])
    assert history.status == "outage"
    assert history.may_have_served == (step == "StartApiServers"), "of a started API server any single host is believed"


def test_a_run_in_preparing_is_not_moved_into_the_outage(place: AdoptionScene) -> None:
    run = place.begin()
    (place.dir("m3") / "commands").mkdir()
    place.engine(run, "a1", journal_up_to("SaveManifests"))
    (place.dir("m3") / "commands/StartApiServers.do.1.99.0.intent").write_text("{}\n")
    place.machine("b")
    history = place.adopt().history
    assert "StopApiServers" not in history.steps
    assert history.may_have_served


@pytest.mark.parametrize("left", HOSTS)
def test_one_host_left_of_three_is_taken_over_and_named(place: AdoptionScene, left: str) -> None:
    honest = killed_in_the_swap(place)
    place.silent = set(HOSTS) - {left}
    adoption = place.adopt(left)
    assert adoption.run.journal_path.read_bytes().startswith(honest)
    (alone,) = adoption.choice.unconfirmed
    golden(alone)


def test_the_longest_signed_copy_counts_whoever_holds_it(place: AdoptionScene) -> None:
    """A line reaches only the host that is about to act."""
    run = place.begin()
    place.engine(run, "a1", journal_up_to("StartEtcd"))
    with run.locked() as book:
        journal_up_to("StartApiServers", to="ACTING")(book)
    (place.dir("m2") / JOURNAL_FILE).write_bytes(run.journal_path.read_bytes())
    shutil.rmtree(run.path)
    place.machine("b")
    adoption = place.adopt("m1")
    assert adoption.choice.source == "m2"
    assert adoption.history.may_have_served


@pytest.mark.parametrize("state", ["complete", "rolled-back"])
def test_an_end_that_only_a_copy_tells_is_not_believed(place: AdoptionScene, state: str) -> None:
    run = place.begin()

    def write_the_end(book: Journal) -> None:
        journal_up_to("VerifyCluster")(book)
        book.append("state", {"from": "verifying", "to": state, "why": ""})

    place.engine(run, "a1", write_the_end)
    shutil.rmtree(run.path)
    place.machine("b")
    history = place.adopt().history
    assert history.status_claimed_by_copy == state
    if state == "complete":
        assert history.status == "verifying"
        assert history.steps["VerifyCluster"] == "UNKNOWN"


def test_a_claim_by_a_single_host_that_the_run_is_finishing_is_not_believed(place: AdoptionScene) -> None:
    run = place.begin()

    def write_the_end(book: Journal) -> None:
        journal_up_to("VerifyCluster")(book)
        book.append("state", {"from": "verifying", "to": "complete", "why": ""})
        book.append("finishing")

    place.engine(run, "a1", write_the_end)
    shutil.rmtree(run.path)
    place.machine("b")
    place.silent = {"m1", "m2"}
    history = place.adopt("m3").history
    assert history.finishing is False
    assert history.status == "verifying"
    place.silent = set()
    place.machine("c")
    for name in ("m1", "m2"):
        shutil.rmtree(place.dir(name))
    assert place.adopt("m3").history.status == "verifying", "and a later adopter knows what the one before it thought"


# What a host answers.


@pytest.mark.parametrize(
    "size",
    [
        pytest.param("1" + "0" * 18, id="an exabyte"),
        pytest.param("9" * 5000, id="thousands of digits"),
        pytest.param("-1", id="negative"),
        pytest.param("1e9", id="an exponent"),
        pytest.param("\u0663", id="a digit outside ASCII"),
        pytest.param("", id="empty"),
        pytest.param("x", id="a letter"),
    ],
)
def test_an_impossible_size_is_refused_at_once(size: str) -> None:
    class Hosts(DirectoryHosts):
        def ask(self, asks: Any) -> Any:
            raise AssertionError("nothing is fetched")

    hosts: Any = object.__new__(Hosts)
    fetched = small_files.fetch_files(hosts, {"m3": [small_files.RemoteFile("/w", JOURNAL_FILE, size)]})
    assert repr(size[:20]) in str(fetched["m3"])


@pytest.mark.parametrize(
    "text",
    [
        pytest.param("\u00fc", id="no ASCII"),
        pytest.param("QUJD\u0394", id="no ASCII after valid text"),
        pytest.param("A", id="too short"),
        pytest.param("=", id="only padding"),
        pytest.param("QQ==QQ==", id="padding in the middle"),
        pytest.param("\ud800", id="a lone surrogate"),
    ],
)
def test_invalid_base64_decodes_to_none(text: str) -> None:
    assert decode_base64(text) is None


@pytest.mark.parametrize(
    "answer",
    [
        pytest.param("QQ\u00fc=", id="no ASCII"),
        pytest.param("A" * 5_000_000, id="too long"),
        pytest.param("\x1b]52;c;ZQ==\x07", id="escape"),
    ],
)
def test_an_invalid_piece_of_a_fetched_file_gives_an_error(answer: str) -> None:
    class Hosts:
        def ask(self, asks: dict[str, list[Command]]) -> dict[str, tuple[Result, ...]]:
            return {name: tuple(Result(0, answer) for _ in commands) for name, commands in asks.items()}

    fetched = small_files.fetch_files(Hosts(), {"m3": [small_files.RemoteFile("/w", JOURNAL_FILE, "10")]})  # type: ignore[arg-type]
    assert isinstance(fetched["m3"], str)
    golden(fetched["m3"])


def test_the_key_stays_on_the_machine_that_made_it(place: AdoptionScene, tmp_path: Path) -> None:
    killed_in_the_swap(place)
    adoption = place.adopt()
    key = adoption.run.path / "engine.key"
    assert key.stat().st_mode & 0o777 == 0o600
    private = key.read_text().strip()
    for name in HOSTS:
        for path in place.dir(name).rglob("*"):
            assert not path.is_file() or private not in path.read_text(errors="replace"), path
