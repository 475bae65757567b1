"""The crash sweep by places, the faults that sweeps have found, and the proof that this one can fail."""

import multiprocessing
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass, replace

import pytest

from runbook.operate.replay import replay
from runbook.restore.steps.outage import StartEtcd
from tests.support.fake import mutations
from tests.support.fake.hosts import FaultInjector
from tests.support.fake.places import EARLY_UNDO, LAYOUTS, OWN_WAL, UNDO, Census, draw_cases, list_accidents
from tests.support.fake.sweep import Case, assert_all_end_well, double_accident_cases, play_one_case
from tests.support.patching import everywhere
from tests.support.seeds import SEED, random_for

pytestmark = [pytest.mark.slow, pytest.mark.long, pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")]


@pytest.fixture(autouse=True)
def _without_checks(monkeypatch: pytest.MonkeyPatch) -> None:
    everywhere(monkeypatch, "runbook.operate.consent.checking.inspect", lambda *_args, **_kwargs: [])


LONG_STORIES = ("rollback", "return", "own-steps-rollback")
"""Each of their cases begins with a whole restore. The gate plays one share of each, and the soak has the others."""
SHARES = 8


@pytest.mark.sweep
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("story", [story for story in LAYOUTS if story not in LONG_STORIES])
@pytest.mark.gate("sweep")
def test_each_accident_at_each_place(story: str) -> None:
    assert_all_end_well(draw_cases(list_accidents(LAYOUTS[story]), SEED).values())


@pytest.mark.sweep
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("share", range(SHARES))
@pytest.mark.parametrize("story", LONG_STORIES)
@pytest.mark.gate("sweep", most=2, only={"story": "rollback"})
@pytest.mark.gate("sweep", most=1, only={"story": "return"})
@pytest.mark.gate("sweep", most=1, only={"story": "own-steps-rollback"})
def test_each_share_of_the_accidents_ends_well(story: str, share: int) -> None:
    cases = list(draw_cases(list_accidents(LAYOUTS[story]), SEED).values())
    random_for(story, SEED).shuffle(
        cases
    )  # neighbours differ only in the kind of accident, so a stride would miss kinds
    assert_all_end_well(cases[share::SHARES])


@pytest.mark.sweep
@pytest.mark.timeout(3600)
@pytest.mark.gate("sweep")
def test_pairs_of_accidents() -> None:
    assert_all_end_well(double_accident_cases(300, SEED))


@pytest.mark.gate("proof")
def test_a_late_rollback_that_is_stuck_in_its_undo_says_that_resume_does_not_roll_back() -> None:
    case = Case(776, "laptop", "backward", wal=True, pace=1, second=175, second_kind="silent")
    simulation = case.simulation()
    simulation.session("forward", FaultInjector(case.at, case.kind, seed=case.pace))
    simulation.adopt()
    simulation.session("backward", FaultInjector(case.second, case.second_kind))
    assert replay(simulation.lines).is_undoing_generation
    assert simulation.error.next[0].note.startswith("undoes the rollback, which you can then start again")
    assert play_one_case(case) == []


@dataclass(frozen=True)
class Part:
    """Some accidents of the sweep. Without a script, those of the whole step."""

    story: str
    step: str
    kind: str
    then: str
    script: str = ""

    def census(self, *layouts: Case) -> Census:
        found = {
            accident: moments
            for accident, moments in list_accidents(layouts or LAYOUTS[self.story], [self.step]).items()
            if (accident.kind, accident.then) == (self.kind, self.then) and self.script in ("", accident.place.script)
        }
        assert found, f"the sweep has no {self}"
        return found


REGRESSIONS = {
    "a marker of the swap stayed": (UNDO, Part("undo", "SwapData", "power", "backward", "SWAP_BACK")),
    "the restored WAL was forgotten": (EARLY_UNDO, Part("undo", "RestoreAside", "power", "backward", "UNRESTORE")),
    "the snapshot's figures were lost": (OWN_WAL, Part("restore", "StageSnapshot", "blackout", "forward", "FIGURES")),
    "an empty directory came back": (EARLY_UNDO, Part("undo", "CheckEverything", "blackout", "backward", "SWEEP")),
}


@pytest.mark.parametrize(("layout", "part"), REGRESSIONS.values(), ids=REGRESSIONS)
@pytest.mark.gate("proof")
def test_a_fault_that_a_sweep_has_found_stays_mended(layout: Case, part: Part) -> None:
    assert_all_end_well(draw_cases(part.census(layout), SEED).values())


Mutation = Callable[[], None]
CANCELLED_ROLLBACK = Part("rollback", "SwapData", "power", "restored", "MOVE_DIRECTORY")
DEAD_STOP = Part("crash-loop", "StopApiServers", "engine", "forward")
NOTICED: dict[Mutation, tuple[Part, str]] = {
    mutations.no_settling: (Part("restore", "RestoreAside", "engine", "forward"), "another command still runs"),
    mutations.no_marker: (Part("restore", "RestoreAside", "power", "forward", "RESTORE"), StartEtcd.short_title),
    mutations.no_aside_marker: (Part("restore", "SwapData", "engine", "backward"), ".old"),
    mutations.no_barrier: (Part("restore", "SwapData", "silent", "forward"), "did not suffice"),
    mutations.undo_unproven: (Part("undo", "SwapData", "silent", "backward"), ", not old m"),
    mutations.journal_after_acting: (Part("restore", "StopEtcd", "engine", "backward"), "run-continued-elsewhere"),
    mutations.no_ready: (Part("api-put-back", "SwapData", "engine", "forward"), "data moved under a running"),
    mutations.containers_only: (Part("crash-loop-apart", "StopEtcd", "engine", "forward"), "moved under a wanted"),
    mutations.no_new_kubelet: (DEAD_STOP, "data moved under a wanted"),
    mutations.dead_etcd_stays_dead: (replace(DEAD_STOP, story="late-start"), "under a running ['etcd']"),
    mutations.dead_etcd_stays_parked: (replace(DEAD_STOP, then="backward"), "etcd.yaml is still there"),
    mutations.no_guard_at_the_start: (Part("api-put-back", "StartEtcd", "engine", "forward"), "under the API server"),
    mutations.no_syncs: (Part("restore", "SwapData", "blackout", "forward"), "torn"),
    mutations.local_success_forgotten: (Part("own-steps", "OwnStep-1", "engine", "forward"), "ran 2 times"),
    mutations.custom_beginning_not_durable: (Part("own-steps", "OwnStep-2", "blackout", "backward"), "was lost"),
    mutations.partial_edits_stay: (Part("restore", "SwapData", "power", "backward", "END_EDIT"), ".part"),
    mutations.upload_after_the_last_change: (Part("restore", "SwapData", "power", "forward", "upload"), ".part"),
    mutations.blocker_not_rewritten: (CANCELLED_ROLLBACK, "block"),
    mutations.markers_in_the_wrong_order: (CANCELLED_ROLLBACK, "block"),
}
"""For each safeguard that is taken away, where the sweep notices that, and words of the fault."""


def notice(mutation: Mutation) -> None:
    """Break the program in this process. With each seed, play the sweep's own cases until one has the fault."""
    mutation()
    part, words = NOTICED[mutation]
    accidents = part.census()
    for seed in (1, 2, 3):
        seen: list[str] = []
        for case in draw_cases(accidents, seed).values():
            seen += (found := play_one_case(case))
            if any(words in fault for fault in found):
                print(f"seed {seed}: {case.where}: {found[0]}", flush=True)
                break
        else:
            raise AssertionError(f"seed {seed} does not notice it. Other faults: {seen[:5]}")


@pytest.mark.parametrize("mutation", NOTICED)
@pytest.mark.gate("proof", most=6)
def test_the_sweep_notices_each_injected_bug(mutation: Mutation) -> None:
    with ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as child:
        child.submit(notice, mutation).result()
