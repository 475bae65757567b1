"""The crash sweep: something goes wrong at every moment, and one resume, or one rollback, must make it well again.

CI plays a sample: every eleventh moment at which the engine is killed, resumed and rolled back, on three
nodes, and a wider stride of the rest: a separate WAL directory, one node, power cuts in three kinds, a host that falls
silent, two accidents in a row. ``make sweep`` (marker ``sweep``) plays every moment of every kind, also with
hosts at uneven paces, and 4,000 pairs of accidents.
The release gate plays ``test_sweep_places.py``.
"""

import itertools

import pytest

from runbook.control_plane.supervisors.static_pods import scripts as pod_scripts
from runbook.plan.transport import HOST_LOCK_PATH
from runbook.restore.steps.prepare import RestoreAside
from tests.support.fake import mutations
from tests.support.fake.hosts import FaultInjector
from tests.support.fake.sessions import RUN, Simulation, plan
from tests.support.fake.sweep import (
    KINDS,
    PARTS,
    WAYS,
    Case,
    assert_all_end_well,
    count_moments,
    double_accident_cases,
    effect,
    late_rollback_cases,
    no_checks,
    part_of,
    play_one_case,
    single_accident_cases,
)
from tests.support.fake.world import MANIFEST
from tests.support.golden import golden
from tests.support.patching import everywhere

OTHERS = ("power", "blackout", "brownout", "silent")

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")]


@pytest.fixture(autouse=True)
def _without_checks(monkeypatch: pytest.MonkeyPatch) -> None:
    everywhere(monkeypatch, "runbook.operate.consent.checking.inspect", lambda *_args, **_kwargs: [])


# Accidents.

WAL_LAYOUTS = [
    pytest.param(False, id="one directory"),
    pytest.param(True, id="own WAL directory", marks=pytest.mark.costly),
]


@pytest.mark.timeout(900)
@pytest.mark.parametrize("wal", WAL_LAYOUTS)
def test_the_engine_may_be_killed_at_every_moment(wal: bool) -> None:
    assert_all_end_well(single_accident_cases(17 if wal else 11, ("engine",), wal=wal))


@pytest.mark.timeout(900)
@pytest.mark.parametrize("wal", WAL_LAYOUTS)
def test_hosts_may_lose_power_or_fall_silent(wal: bool) -> None:
    assert_all_end_well(
        itertools.chain(*(single_accident_cases(193, (kind,), wal=wal, start=23 * i) for i, kind in enumerate(OTHERS)))
    )


@pytest.mark.long
def test_one_node_is_the_same_procedure() -> None:
    assert_all_end_well(
        itertools.chain(
            single_accident_cases(17, ("engine",), nodes=1), single_accident_cases(61, OTHERS, nodes=1, wal=True)
        )
    )


@pytest.mark.long
def test_a_dead_cluster_is_the_same_procedure() -> None:
    """Etcd and the API servers in a crash loop: nothing runs, and the next container may start at any moment."""
    assert_all_end_well(
        itertools.chain(
            single_accident_cases(41, ("engine",), broken=True), single_accident_cases(191, OTHERS, broken=True)
        )
    )


def test_two_accidents_in_a_row() -> None:
    assert_all_end_well(double_accident_cases(40, seed=2))


@pytest.mark.sampled
@pytest.mark.timeout(900)
@pytest.mark.parametrize("what", ["backward", "restored"])
def test_a_rollback_that_restores_may_be_cut_off(what: str) -> None:
    """Resumed, typed again, or turned around: the data is one or the other, above all that was shown."""
    others = (
        late_rollback_cases(what, 397, (kind,), start=31 * i, wal=bool(i % 2)) for i, kind in enumerate(KINDS[1:])
    )
    assert_all_end_well(itertools.chain(late_rollback_cases(what, 97, ("engine",)), *others))


@pytest.mark.sweep
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("part", range(PARTS))
@pytest.mark.parametrize("wal", [False, True], ids=["one directory", "own WAL directory"])
@pytest.mark.parametrize("what", ["backward", "restored"])
def test_every_accident_at_every_moment_of_a_rollback_that_restores(what: str, wal: bool, part: int) -> None:
    assert_all_end_well(part_of(late_rollback_cases(what, wal=wal), part))


@pytest.mark.sweep
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("part", range(PARTS))
@pytest.mark.parametrize("pace", [-1, 0])
@pytest.mark.parametrize("wal", [False, True], ids=["one directory", "own WAL directory"])
def test_every_accident_at_every_moment(wal: bool, pace: int, part: int) -> None:
    assert_all_end_well(part_of(single_accident_cases(wal=wal, pace=pace), part))


@pytest.mark.sweep
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("part", range(PARTS))
def test_every_accident_at_every_moment_on_one_node(part: int) -> None:
    assert_all_end_well(
        part_of(itertools.chain(single_accident_cases(nodes=1), single_accident_cases(nodes=1, wal=True)), part)
    )


@pytest.mark.sweep
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("part", range(PARTS))
def test_many_pairs_of_accidents(part: int) -> None:
    assert_all_end_well(part_of(double_accident_cases(4000, seed=3), part))


# Longer stories.


@pytest.mark.costly
@pytest.mark.parametrize("part", [0.15, 0.4, 0.55, 0.7, 0.9])
@pytest.mark.parametrize("way", WAYS)
def test_a_host_stays_silent_over_two_engines_and_comes_back(part: float, way: str) -> None:
    at, total, gone = int(count_moments() * part), count_moments(), list[str]()
    while not gone and at < total:  # not every moment is a host's: some are the journal's
        simulation = Simulation(plan())
        simulation.session("forward", FaultInjector(at, "silent"))
        gone = [name for name, host in simulation.world.hosts.items() if not host.reachable]
        at += 1
    if simulation.state == "rolled-back":
        return
    assert gone
    for _ in range(2):
        ended = simulation.session(way, silent=gone)
        assert ended.startswith("Halted: "), ended
        assert not simulation.world.violations
        assert simulation.error
        assert gone[0] in str(simulation.error)
    assert simulation.session(way) == {"forward": "complete", "backward": "rolled-back"}[way]
    assert not simulation.faults(restored=way == "forward")


@pytest.mark.parametrize("part", [0.05, 0.25, 0.45, 0.65, 0.85])
def test_three_engines_die_in_a_row(part: float) -> None:
    simulation = Simulation(plan(wal=True))
    simulation.session("forward", FaultInjector(int(count_moments(wal=True) * part)))
    for second in (3, 11, 29):
        simulation.session("forward", FaultInjector(second))
    assert simulation.session("forward") == "complete"
    assert not simulation.faults(restored=True)


@pytest.mark.costly
def test_the_engine_may_die_anywhere_in_a_rollback() -> None:
    simulation = started()
    simulation.session("backward")
    total = simulation.moments
    assert total > 100
    for index in range(0, total, 19):
        simulation = started()
        assert simulation.session("backward", FaultInjector(index)) in ("killed", "rolled-back")
        # Killed while still asking whether it may, nothing has begun; or when all was done, and only told.
        going_on = simulation.state not in ("outage", "rolled-back")
        then = "forward" if index % 2 and going_on else "backward"
        assert simulation.session(then) == "rolled-back", "resume goes on with a rollback too"
        assert not simulation.faults(restored=False)
        for host in simulation.world.hosts.values():
            discarded = host.read(f"{host.node.paths.data_dir}/.{RUN}.discarded/member/snap/db")
            assert discarded == f"restored {RUN}", "what etcd ran on is kept until finish"


@pytest.mark.costly
@pytest.mark.parametrize("way", ["complete", "swapped back", "restored back"])
def test_the_engine_may_die_anywhere_in_finish(way: str) -> None:
    before = "complete" if way == "complete" else "rolled-back"

    def ended() -> Simulation:
        simulation = started() if way == "swapped back" else complete()
        if before == "rolled-back":
            simulation.session("backward")
        return simulation

    simulation = ended()
    simulation.session("finish")
    wanted = simulation.tree()
    for index in range(0, simulation.moments, 17):
        simulation = ended()
        assert simulation.session("finish", FaultInjector(index)) in ("killed", before)
        assert not simulation.after_finish()
        assert simulation.tree() == wanted
    if way == "swapped back":
        assert wanted == Simulation(plan()).tree(), "not a byte is left, and none is missing"


def started() -> Simulation:
    """Etcd runs on the restored data, and no API server was started: a rollback is a swap back."""
    simulation = Simulation(plan())
    simulation.until("StartEtcd")
    return simulation


def complete() -> Simulation:
    simulation = Simulation(plan())
    assert simulation.session("forward") == "complete"
    return simulation


@pytest.mark.costly
def test_a_failed_preparation_leaves_no_trace_wherever_the_engine_dies() -> None:
    """``etcdutl`` fails on one host: everything is taken back by itself, and no host is changed."""
    untouched = Simulation(plan(wal=True)).tree()
    whole = failing()
    ended = whole.session("forward")
    assert ended.startswith("Refused: m2: ")
    assert RestoreAside.short_title in ended
    assert whole.error
    assert whole.error.code == 3
    assert whole.tree() == untouched
    assert whole.state == "rolled-back"
    for index in range(0, whole.moments, 19):
        simulation = failing()
        simulation.session("forward", FaultInjector(index))
        if simulation.state != "rolled-back":
            simulation.session("forward")
        assert simulation.state == "rolled-back", index
        assert simulation.tree() == untouched, index
        assert not simulation.world.violations


def failing() -> Simulation:
    simulation = Simulation(plan(wal=True))
    simulation.world.etcdutl_fails = "m2"
    return simulation


@pytest.mark.costly
def test_a_forgotten_engine_that_wakes_up_changes_nothing() -> None:
    """The old engine sleeps, a new one completes the run; the old one wakes up and is refused by every host."""
    total = count_moments()
    first = next(index for index in range(total) if locked_everywhere(index))
    for position in range(first, total, 29):
        simulation = Simulation(plan())
        after: dict[str, object] = {}

        def another(simulation: Simulation = simulation, after: dict[str, object] = after) -> None:
            other = Simulation(simulation.plan, list(simulation.lines))
            other.world = simulation.world
            if other.state != "complete":
                after["ended"] = other.session("forward")
                after["tree"] = simulation.tree()

        woken = simulation.session("forward", FaultInjector(position, "sleep", meanwhile=another))
        if simulation.state == "complete" and not after:
            continue  # it slept when all was done, and only its own last line was not yet on the hosts
        assert after["ended"] == "complete", (position, after)
        assert simulation.tree() == after["tree"], f"{position}: the old engine changed something, and ended {woken}"
        assert not simulation.world.violations
        assert not simulation.faults(restored=True)


def locked_everywhere(at: int) -> bool:
    """Before the locks the wrapper, which knows the epochs, has no place to live: see ``Command.skips_wrapper``."""
    simulation = Simulation(plan())
    simulation.session("forward", FaultInjector(at))
    return all(host.exists(HOST_LOCK_PATH) for host in simulation.world.hosts.values())


@pytest.mark.costly
@pytest.mark.parametrize("name", ["etcd.yaml", "kube-apiserver.yaml"])
def test_somebody_puts_a_manifest_back_by_hand(name: str) -> None:
    """Data is never moved under what then runs, on the way on nor on the way back; and no API server precedes etcd."""
    assert_all_end_well(
        Case(index, "engine", way, meddle=name) for index in range(330, count_moments(), 17) for way in WAYS
    )


def test_an_edited_manifest_is_never_parked() -> None:
    """Somebody edits a manifest after it was saved: it stays, the run stops and says so, and can be rolled back."""
    simulation = edited_after_saving("etcd.yaml")
    host = simulation.world.hosts["m2"]
    before = host.read(f"{host.node.paths.manifests}/etcd.yaml")
    golden(simulation.session("forward"))
    golden(simulation.session("forward"))
    assert not simulation.world.violations
    assert simulation.session("backward") == "rolled-back"
    assert host.read(f"{host.node.paths.manifests}/etcd.yaml") == before
    assert not simulation.after_finish(), "nothing of the run is left"


def edited_after_saving(name: str) -> Simulation:
    simulation = Simulation(plan())
    at = next(at for at in itertools.count(0, 5) if saved_everywhere(simulation := Simulation(plan()), at))
    assert at
    host = simulation.world.hosts["m2"]
    text = MANIFEST.format(name=name) + " and edited"
    simulation.world.edited["m2", name] = text
    host.put(f"{host.node.paths.manifests}/{name}", text)
    host.sync(f"{host.node.paths.manifests}/{name}")
    return simulation


def saved_everywhere(simulation: Simulation, at: int) -> bool:
    simulation.session("forward", FaultInjector(at))
    return any(line.get("step") == "RestoreAside" for line in simulation.lines)


# A safeguard that no accident reaches.


@pytest.mark.sampled
def test_the_sweep_notices_if_manifests_are_no_longer_compared(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pod_scripts, "PARK", pod_scripts.PARK)  # put back afterwards
    mutations.no_compare()
    simulation = edited_after_saving("kube-scheduler.yaml")
    simulation.session("forward")
    at_first = simulation.world.violations
    assert not at_first, "the precondition compares too"
    simulation = complete()
    host = simulation.world.hosts["m2"]
    text = MANIFEST.format(name="etcd.yaml") + " and edited"
    simulation.world.edited["m2", "etcd.yaml"] = text
    host.put(f"{host.node.paths.manifests}/etcd.yaml", text)
    golden(simulation.session("backward"))  # what is asked before anything is undone compares too
    assert not simulation.world.violations
    monkeypatch.setattr(pod_scripts, "UNCHANGED", "set -u\n:\n")
    golden(simulation.session("backward"))  # and so does the look at changed manifests
    everywhere(
        monkeypatch,
        "runbook.operate.nodes.changed_manifests.require_unchanged_or_accept",
        lambda *_args, **_kwargs: None,
    )
    simulation.session("backward")
    assert any("gone is" in violation for violation in simulation.world.violations)


# The fake itself must be able to see.


def test_the_fake_hosts_report_each_violated_invariant() -> None:
    no_checks()
    simulation = Simulation(plan())
    host = simulation.world.hosts["m1"]
    host.rename(host.member, f"{host.node.paths.data_dir}/.elsewhere")
    assert any("data moved under a running" in violation for violation in simulation.world.violations)
    simulation = Simulation(plan())
    host = simulation.world.hosts["m1"]
    host.drop(f"{host.member}/wal/1.wal")
    simulation.world.check(host)
    assert any("the old data is" in violation for violation in simulation.world.violations)
    simulation = Simulation(plan())
    host = simulation.world.hosts["m1"]
    host.put(f"{host.node.paths.manifests}/etcd.yaml", "kind: P")
    simulation.world.check(host)
    assert any("half a manifest" in violation for violation in simulation.world.violations)


def test_the_fake_sees_etcd_start_on_bad_data() -> None:
    for spoil, sort in (("owner", "wrong owner"), ("wal", "etcd started on nothing"), ("torn", "broken")):
        simulation = Simulation(plan())
        host = simulation.world.hosts["m3"]
        wals = [f"{host.member}/wal/{i}.wal" for i in (0, 1)]
        if spoil == "owner":
            host.nodes[wals[0]].owner = "root"
        elif spoil == "wal":
            for wal in wals:
                host.nodes.pop(wal)
        else:
            host.nodes[wals[0]].content = "something else"
        host.reboot()
        assert any(sort in violation for violation in simulation.world.violations), simulation.world.violations


def test_a_blackout_takes_back_what_was_not_synced() -> None:
    host = Simulation(plan()).world.hosts["m1"]
    host.put("/x/a", "1")
    host.sync("/x")
    host.rename("/x/a", "/x/b")
    host.put("/x/c", "2", synced=False)
    host.power_cut()
    assert host.read("/x/b") == "1"
    assert host.read("/x/c") != "2", "the content was not synced"
    host.rename("/x/b", "/x/d")
    host.power_cut(lambda mount: True)
    assert host.exists("/x/b")
    assert not host.exists("/x/d"), "the rename was not made durable"


def test_power_cuts_count_as_one_case_only_if_they_leave_the_same_files() -> None:
    for unsynced, different in (((), 1), (("/x",), 2), (("/x", "/var/lib/etcd/.x"), 3)):
        trees: dict[object, object] = {}
        for kind in ("power", "blackout", "brownout"):
            host = Simulation(plan()).world.hosts["m1"]
            for path in unsynced:
                host.put(path, "1")
            key = effect(Case(7, kind, "forward"), host)
            host.reboot(FaultInjector(7, kind).forgets)
            assert trees.setdefault(key, host.tree()) == host.tree()
        assert len(trees) == different


def test_a_case_can_be_played_alone() -> None:
    assert play_one_case(Case(count_moments() // 2, "power", "forward")) == []
