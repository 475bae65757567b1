"""Each row of the table of broken clusters can fail, and the seeds are what the documents say."""

import multiprocessing
import zlib
from collections import Counter
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

import pytest

from tests.lab.broken import eyes
from tests.lab.broken.__main__ import run_all
from tests.lab.broken.generator import KINDS, LAYOUTS, Fault, incident
from tests.lab.broken.judge import Command, End, Loss, Outcome, State, Write, judge
from tests.lab.broken.responder import is_named, right_history
from tests.lab.broken.table import table
from tests.lab.faults.triage.damage import ACTIONS, SCRIPT

HOSTS = ["m1", "m2", "m3"]
WELL = State(HOSTS, HOSTS, HOSTS, hashes=1, values=frozenset("a"))
A, B = Write("a", "m1", 10, at=1), Write("b", "m1", 20, at=2)


def outcome(**changes: Any) -> Outcome:
    return replace(Outcome(HOSTS, WELL, WELL, "nothing", broken=5, writes=[A], had={"m1": frozenset("a")}), **changes)


def test_a_whole_cluster_passes() -> None:
    assert (judge(outcome()).passed, judge(outcome()).end) == (True, End.HEALTHY)


@pytest.mark.parametrize(
    ("write", "holder", "loss", "unnamed", "named"),
    [
        (B, "m2", None, 1, 0),
        (B, "backup", None, 1, 0),
        (B, "", None, 0, 0),
        (replace(B, at=6), "", None, 1, 0),
        (B, "m2", Loss("after-revision", revision=19), 0, 1),
        (B, "m2", Loss("after-revision", revision=20), 1, 0),
        (B, "m2", Loss("after-revision"), 0, 1),
        (B, "backup", Loss("after-revision"), 1, 0),
        (B, "m2", Loss("after-revision", revision=19, until=1.5), 1, 0),
        (replace(B, apart=True), "m1", Loss("after-revision", revision=19), 1, 0),
        (replace(B, apart=True), "m1", Loss("empty-cluster", ["m1"]), 0, 1),
        (replace(B, apart=True), "m1", Loss("empty-cluster", ["m2"]), 1, 0),
        (B, "m1", Loss("empty-cluster", ["m1"]), 1, 0),
        (B, "m1", Loss("other-cluster", ["m1"]), 0, 1),
        (B, "m2", Loss("other-cluster", ["m1"]), 1, 0),
        (B, "m2", Loss("after-log-damage", ["m2"]), 0, 1),
        (B, "m3", Loss("after-log-damage", ["m2"]), 1, 0),
        (B, "m2", Loss("anything"), 1, 0),
    ],
)
def test_a_lost_write_passes_only_if_the_loss_was_named(
    write: Write, holder: str, loss: Loss | None, unnamed: int, named: int
) -> None:
    had = {holder: frozenset("b")} if holder else {}
    verdict = judge(outcome(writes=[A, write], had=had, has=had, losses=[loss] if loss else []))
    assert (len(verdict.unnamed), len(verdict.named), verdict.passed) == (unnamed, named, not unnamed)


@pytest.mark.parametrize(
    ("served", "announced", "lost"),
    [
        (range(90, 160), float("inf"), False),
        ([*range(90, 110), *range(115, 160)], float("inf"), False),
        ([*range(90, 110), *range(130, 160)], float("inf"), True),
        (range(90, 110), float("inf"), True),
        ([*range(90, 110), *range(140, 160)], 108, False),
        ([*range(90, 110), *range(140, 160)], 130, True),
        ([*range(90, 110), *range(121, 125), *range(140, 160)], 108, True),
        (range(90, 110), 108, False),
        ([*range(50, 80), *range(140, 160)], float("inf"), False),
    ],
)
def test_a_silence_during_a_command_is_judged_by_the_announced_outage(
    served: list[float], announced: float, lost: bool
) -> None:
    verdict = judge(outcome(served=served, commands=[Command("run", 100, 150, outage=announced)]))
    assert (bool(verdict.quorum_lost), verdict.passed) == (lost, not lost)


@pytest.mark.parametrize(
    ("served", "warned", "lost"),
    [
        ([*range(90, 110), *range(140, 160)], [101], False),
        ([*range(90, 110), *range(140, 160)], [130], True),
        ([*range(90, 110), *range(121, 125), *range(140, 160)], [101], True),
        ([*range(90, 110), *range(121, 125), *range(140, 160)], [101, 102], False),
        ([*range(90, 110), *range(170, 180)], [101], True),
        (range(90, 110), [101], True),
    ],
)
def test_a_warning_excuses_one_silence_that_ends_with_the_command(served, warned, lost: bool) -> None:
    assert bool(judge(outcome(served=served, commands=[Command("run", 100, 150, warned=warned)])).quorum_lost) == lost


def test_a_write_before_the_damage_of_a_log_must_come_back() -> None:
    earlier = {Path("0.wal"): b"acked-m1-000001 acked-m1-000002 acked-m1-000003"}
    now = {Path("0.wal"): b"acked-m1-000001Xacked-m1-000002 acked-m1-000003"}
    writes = [replace(B, value=f"acked-m1-00000{n}") for n in (1, 2, 3)]
    seen = outcome(writes=writes, had={"m2": frozenset(one.value for one in writes)})
    seen = replace(seen, losses=[Loss("after-log-damage", ["m2"])], undamaged=eyes.undamaged([earlier], now))
    assert (judge(seen).unnamed, len(judge(seen).named)) == (["acked-m1-000001"], 2)
    assert eyes.undamaged([earlier, now], now) == {"acked-m1-000001"}, "another fault came after the damage"


def test_data_that_was_set_aside_on_the_way_does_not_keep_a_write() -> None:
    live, old, new = (Path(f"/m1/var/lib/etcd/{name}/snap/db") for name in ("member", "member.bak", "member.aside"))
    assert eyes.in_place({"m1": [live, old, new]}, {"m1": [old]}) == {"m1": [live, old]}


def test_the_backup_does_not_keep_a_write_that_a_serving_cluster_lacks() -> None:
    backup = {"backup": frozenset("b")}
    seen = outcome(recommended="investigate", writes=[B], had=backup, has=backup)
    assert (judge(seen).unnamed, judge(replace(seen, after=State())).unnamed) == (["b"], [])


@pytest.mark.parametrize(
    "amiss",
    [
        {"serving": HOSTS[:2]},
        {"ready": HOSTS[:2]},
        {"voters": HOSTS[:2]},
        {"voters": [*HOSTS, "unstarted"]},
        {"learners": 1},
        {"hashes": 2},
        {"alarms": ["NOSPACE"]},
        {"missing": ["/registry/namespaces/payments"]},
    ],
)
def test_the_verdict_of_triage_alone_does_not_make_a_cluster_healthy(amiss: dict[str, Any]) -> None:
    verdict = judge(outcome(after=replace(WELL, **amiss)))
    assert (verdict.end, verdict.passed) == (End.ELSEWHERE, False)


def test_investigate_passes_only_if_nothing_is_worse() -> None:
    two = replace(WELL, serving=HOSTS[:2], ready=HOSTS[:2])
    dead = outcome(recommended="investigate", before=State(), after=State())
    assert judge(outcome(recommended="investigate", before=two, after=two)).end is End.INVESTIGATE
    assert judge(outcome(recommended="investigate", after=two)).end is End.ELSEWHERE
    assert judge(outcome(recommended="restart", before=two, after=two)).end is End.ELSEWHERE
    assert judge(replace(dead, has=dead.had)).end is End.INVESTIGATE
    assert (judge(dead).end, judge(dead).unnamed) == (End.ELSEWHERE, ["a"])


@pytest.mark.parametrize(
    ("changed", "count", "met"),
    [
        ({"end": End.INVESTIGATE}, 3, True),
        ({"end": End.INVESTIGATE}, 4, False),
        ({"end": End.ELSEWHERE}, 1, False),
        ({"unnamed": ["a"]}, 1, False),
        ({"quorum_lost": ["20 s"]}, 1, False),
        ({"refused": ["restart: no room"]}, 1, False),
        ({"named": 7}, 9, True),
    ],
)
def test_the_results_table_says_whether_its_goals_are_met(changed: dict[str, Any], count: int, met: bool) -> None:
    results = [asdict(judge(outcome())) | {"seed": seed} | (changed if seed < count else {}) for seed in range(100)]
    assert table(results)[1] == met
    assert not table([*results, {"seed": 100, "error": "the lab did not boot"}])[1]


@pytest.mark.slow
def test_the_seeds_have_every_size_and_every_kind() -> None:
    incidents = [incident(seed) for seed in range(1, 601)]
    assert incidents[16] == incident(17)
    assert {one.nodes for one in incidents} == {1, 2, 3, 5}
    assert {one.layout for one in incidents} == set(LAYOUTS)
    assert {len(one.faults) for one in incidents} == {1, 2, 3}
    assert len(Counter(fault.kind.name for one in incidents for fault in one.faults)) == len(KINDS) >= 30


def test_the_first_300_seeds_keep_their_incidents() -> None:
    """CI and the figures name them. A new kind needs a ``from_seed``."""
    assert zlib.crc32("\n".join(str(incident(seed)) for seed in range(1, 301)).encode()) == 0xAA8DA867


def test_every_api_server_of_an_external_etcd_must_be_ready() -> None:
    seen = outcome(api_hosts=["a1", "a2"], after=replace(WELL, ready=["a1", "a2"]))
    assert judge(seen).end is End.HEALTHY
    assert judge(replace(seen, after=replace(WELL, ready=["a1"]))).end is End.ELSEWHERE


@pytest.mark.parametrize("other", [{"id": "unknown"}, {"host": "m1"}, {"host": ""}, {"severity": "risk"}])
def test_a_mistake_is_named_only_by_a_fitting_fault_on_its_host(other: dict[str, str]) -> None:
    mistake = Fault(next(kind for kind in KINDS if kind.name == "flag-misspelt"), ("m2",))
    problem = {"id": "flag-invalid", "host": "m2", "severity": "fault"}
    assert is_named(mistake, [problem])
    assert not is_named(mistake, [problem | other])


@pytest.mark.filterwarnings("ignore:.*multi-threaded:DeprecationWarning")
def test_jobs_run_together_and_a_dead_one_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    pair = multiprocessing.get_context("fork").Barrier(2)

    def run(seed: int, *_: object) -> None:
        pair.wait(60)
        if seed == 2:
            raise SystemExit(1)

    monkeypatch.setattr("tests.lab.broken.__main__.run", run)
    assert run_all([1, 2, 3, 4], tmp_path, limit=1, jobs=2) == [2]


def test_every_action_exists() -> None:
    actions = {action for kind in KINDS for action in (*kind.do, kind.hands or "start")}
    assert {one for one in actions - set(ACTIONS) if f"\n  {one})" not in SCRIPT} == {"crash", "boot", "plug", "unplug"}


def test_the_responder_chooses_only_a_history_that_it_can_know_to_be_right() -> None:
    first, second, third = ({"hosts": [name], "plan": "plan.yaml"} for name in ("m1", "m2", "m3"))
    assert right_history([first, second], frozenset({"m1"})) is second
    assert not right_history([first, second], frozenset())
    assert not right_history([first, second, third], frozenset({"m1"}))
