"""Two teams get the same application and later work. One makes a mistake, and a revert must make them equal again."""

import contextlib
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import UTC, datetime

import pytest

from tests.cluster.real import encryption
from tests.cluster.real.api import is_ready, namespace, unique
from tests.cluster.real.judge import NOTES, eventually
from tests.cluster.real.quick_api import QuickApi
from tests.cluster.real.twin.colleague import Shift, Work, draw_shift, prepare_desk
from tests.cluster.real.twin.judge import ORDER, Field, Observer, State, compare, is_named, list_live_pods, list_objects
from tests.cluster.real.twin.mistakes import KINDS, Mistake
from tests.cluster.real.twin.responder import Ending, Lines, read_history, revert_on_a_terminal, revert_with_yes
from tests.cluster.real.twin.team import Team
from tests.support import seeds
from tests.support.driver.real import RealDriver

pytestmark = [pytest.mark.real, pytest.mark.nodes(1)]

QUIET_SECONDS = 25
"""The installation has the same manager and namespace as the mistake, so it must be more than seconds before it."""
SETTLING_SECONDS = 15
"""How long the pods of the two teams may still differ after the revert."""


@dataclass(frozen=True)
class Outcome:
    """What became of one mistake. ``undone`` are the fields of the colleague's work that the team has lost."""

    mistake: Mistake
    lines: Lines
    ending: Ending
    differences: set[Field]
    unnamed: set[Field]
    undone: set[Field]

    @property
    def is_perfect(self) -> bool:
        return self.ending.exit_code == 0 and not self.differences

    @property
    def should_be_one_choice(self) -> bool:
        return self.mistake.is_recorded or self.lines.is_in_one_namespace

    @property
    def is_one_choice(self) -> bool:
        return len(self.lines.numbers) == 1 and not self.ending.questions

    def __str__(self) -> str:
        facts = [
            f"lines {len(self.lines.numbers)}" + (" (one is expected)" if self.should_be_one_choice else ""),
            f"questions {self.ending.questions}",
            f"exit code {self.ending.exit_code}",
            f"differs in {_list_objects(self.differences)}" if self.differences else "equal",
        ]
        if self.differences:
            facts.append(f"NOT NAMED: {_list_objects(self.unnamed)}" if self.unnamed else "all named")
        if self.undone:
            facts.append(f"THE COLLEAGUE'S WORK IS UNDONE: {_list_objects(self.undone)}")
        return f"{self.mistake.title}: {'; '.join(facts)}"


def _list_objects(fields: set[Field]) -> str:
    return ", ".join(sorted({f"{field.kind}/{field.name}" for field in fields}))


@pytest.fixture(scope="module")
def outcomes() -> Iterator[list[Outcome]]:
    """Collect the outcomes. If all cases have run, nine in ten must be as good as they can be."""
    found: list[Outcome] = []
    yield found
    if len(found) == len(KINDS):
        perfect = [outcome for outcome in found if outcome.is_perfect]
        assert len(perfect) >= 0.9 * len(found)
        simple = [outcome for outcome in found if outcome.should_be_one_choice]
        assert sum(outcome.is_one_choice for outcome in simple) >= 0.9 * len(simple)


@pytest.fixture
def api(responder: RealDriver) -> Iterator[QuickApi]:
    """The API server, which encrypts Secrets."""
    if not encryption.is_on(responder.lab):
        encryption.use_keys(responder.lab, *encryption.keys(responder.lab))
    with contextlib.closing(QuickApi(responder.lab)) as opened:
        yield opened


@contextlib.contextmanager
def open_teams(responder: RealDriver, mistake: Mistake) -> Iterator[list[Team]]:
    """Yield two teams with the mistake's application."""

    def install(team: Team) -> None:
        team.home.mkdir()
        team.send("create", objects=[namespace(name) for name in team.namespaces])
        prepare_desk(team)
        mistake.application.install(team)

    stem = unique("twin")
    names = (f"{stem}-a", f"{stem}-b")
    teams = [Team(responder.lab, name, responder.home / name, mistake.helm_version) for name in names]
    try:
        with ThreadPoolExecutor() as pool:
            list(pool.map(install, teams))
        yield teams
    finally:
        responder.api.delete("namespace", *(name for team in teams for name in team.namespaces))
        responder.api.delete("clusterrole,clusterrolebinding", *names)
        responder.api.delete("crd", *(f"topics.{team.group}" for team in teams))


def wait_for_rollouts(api: QuickApi, team: Team) -> None:
    def find_unfinished() -> str:
        kinds = ("deployments", "statefulsets")
        workloads = [one for kind in kinds for one in api.items(f"/apis/apps/v1/namespaces/{team.name}/{kind}")]
        for one in workloads:
            status = one["status"]
            counts = {status.get(name, 0) for name in ("replicas", "updatedReplicas", "readyReplicas")}
            if status.get("observedGeneration") != one["metadata"]["generation"] or counts != {one["spec"]["replicas"]}:
                return f"{one['metadata']['name']}: {status}"
        return " ".join(pod["metadata"]["name"] for pod in list_live_pods(api, team) if not is_ready(pod))

    eventually(f"the workloads of {team.name} have rolled out", find_unfinished, 300)


def make_mistake(responder: RealDriver, team: Team, mistake: Mistake, shift: Shift) -> tuple[range, list[Work]]:
    """Return the revisions during which the mistake was made, and the work that the colleague could do."""
    shift.before.do(team)
    time.sleep(shift.pause)
    first = responder.revision_shown() + 1
    with ThreadPoolExecutor() as pool:
        meanwhile = pool.submit(shift.during.do, team)
        mistake.make(team)
        meanwhile.result()
    time.sleep(shift.pause)
    revisions = range(first, responder.revision_shown() + 1)
    done = [shift.before, shift.during]
    for work in shift.after:
        if work.is_possible(team):
            work.do(team)
            done.append(work)
    return revisions, done


def read_states(api: QuickApi, observers: list[Observer]) -> list[State]:
    everything = list_objects(api)
    return [observer.read_objects(everything) | observer.read_releases() for observer in observers]


def read_settled_pods(observers: list[Observer]) -> list[State]:
    limit = time.monotonic() + SETTLING_SECONDS
    while True:
        pods = [observer.read_pods() for observer in observers]
        if not compare(*pods) or time.monotonic() > limit:
            return pods
        time.sleep(2)


@pytest.mark.parametrize("case", range(len(KINDS)))
@pytest.mark.gate("real", most=2)
def test_twin(responder: RealDriver, api: QuickApi, outcomes: list[Outcome], case: int) -> None:
    chance = seeds.random_for(f"twin {case}")
    mistake = KINDS[case](chance)
    shift = draw_shift(chance, mistake.manager, may_share_tool=mistake.spans_namespaces)
    print(f"RUNBOOK_SEED={seeds.SEED}: {mistake.title}")
    with open_teams(responder, mistake) as (team, twin):
        since = datetime.now(UTC)
        quiet_until = time.monotonic() + QUIET_SECONDS
        wait_for_rollouts(api, team)
        wait_for_rollouts(api, twin)
        observers = [Observer(api, team), Observer(api, twin)]
        installed, twin_installed = read_states(api, observers)
        assert not compare(installed, twin_installed), "the teams must begin as equals"
        time.sleep(max(quiet_until - time.monotonic(), 0))

        revisions, done = make_mistake(responder, team, mistake, shift)
        print(f"the mistake is in {revisions}; the colleague's work: {[work.title for work in done]}")
        for work in done:
            work.do(twin)
        lines = read_history(responder, team, since, revisions)
        ending = chance.choice([revert_on_a_terminal, revert_with_yes])(responder, lines)

        wait_for_rollouts(api, twin)
        pods, twin_pods = read_settled_pods(observers)
        state, twin_state = read_states(api, observers)
        if ending.exit_code in (0, 7):
            responder.runbook("finish", "--yes", *(["--accept"] if ending.exit_code else []))

    good_work = {field for field in compare(twin_installed, twin_state) if not field.path.endswith(ORDER)}
    state, twin_state = state | pods, twin_state | twin_pods
    differences = compare(state, twin_state)
    for field in sorted(differences):
        print(f"{' '.join(field)}: {state.get(field)!s:.200}, but the twin has {twin_state.get(field)!s:.200}")
    unnamed = {field for field in differences if not is_named(field, team, ending.result)}
    outcome = Outcome(mistake, lines, ending, differences, unnamed, undone=differences & good_work)
    outcomes.append(outcome)
    NOTES.append(str(outcome))
    print(f"outcome: {outcome}")
    assert not outcome.undone
    assert not outcome.unnamed
    assert ending.exit_code in (0, 7)
