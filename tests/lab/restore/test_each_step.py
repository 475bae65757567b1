"""Each step of the procedure by itself, on a real lab over real SSH: ready, done, twice, undone, twice.

One lab walks through the steps, forward and then backward; whatever a step changed must be as it was, to the byte,
once it is undone (``step_walk.Walk`` compares). What goes wrong is in ``test_trouble_at_a_step.py``.
"""

from collections.abc import Callable, Iterator

import pytest

from runbook.plan.step import Probe, Step, Target
from runbook.restore.actions.cluster import probe_api_ready
from runbook.restore.actions.data import remove_run_files
from runbook.restore.actions.member_probes import probe_same_data_everywhere
from runbook.restore.procedure import probe_may_roll_back
from runbook.restore.steps.outage import (
    StartApiServers,
    StartControllers,
    StartEtcd,
    StopApiServers,
    StopEtcd,
    SwapData,
)
from runbook.restore.steps.prepare import CheckEverything, LockHosts, RestoreAside, SaveManifests, StageSnapshot
from runbook.restore.steps.verify import RestartKubelets, RestartWorkerKubelets, VerifyCluster
from tests.lab.restore.rig import DATA, MANIFESTS, objection, on_all, said, sh, succeeded
from tests.lab.restore.step_walk import FORWARD, Walk, a_walk, all_object, index_of, key, keys_of, objected, put

pytestmark = [pytest.mark.lab, pytest.mark.gate("labs")]


@pytest.fixture(scope="module")
def walk(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Walk]:
    """One lab for all of this module."""
    with a_walk("steps", tmp_path_factory.mktemp("steps")) as walk:
        yield walk


# --- forward and backward ---

NOT_READY: dict[type[Step], tuple[type[Step], str | Callable[[Target], Probe]]] = {
    RestoreAside: (StageSnapshot, "snapshot.db"),
    StopApiServers: (RestoreAside, "the restore was not completed"),
    StopEtcd: (StopApiServers, f"{MANIFESTS}/kube-apiserver.yaml is still there"),
    SwapData: (StopEtcd, f"{MANIFESTS}/etcd.yaml is still there"),
    StartEtcd: (SwapData, "the new data was not moved"),
    StartApiServers: (StartEtcd, probe_same_data_everywhere),
    StartControllers: (StartApiServers, probe_api_ready),
}
"""For each step that asks, the step before it, at which it must still say no, and why.

The reason is what a script prints, or the probe that gets no answer.
"""


def test_every_step_with_a_precondition_has_a_case_in_which_it_is_not_ready() -> None:
    asks = {type(step) for step in FORWARD if type(step).ready is not Step.ready}
    assert asks == set(NOT_READY)
    assert all(index_of(before) + 1 == index_of(step) for step, (before, _) in NOT_READY.items())


@pytest.mark.parametrize("kind", [type(s) for s in FORWARD], ids=lambda kind: kind.__name__)
def test_each_step_is_done_only_after_its_commands_and_can_be_repeated(walk: Walk, kind: type[Step]) -> None:
    step = walk.to(kind)
    following = FORWARD[walk.at + 1] if walk.at + 1 < len(FORWARD) else None
    if following and type(following) in NOT_READY:
        _, why = NOT_READY[type(following)]
        all_object(objected(walk, following), why if isinstance(why, str) else objection(why(walk.rig.nodes[0])))
    said(walk.rig.wait(walk.probes(step.ready, step)))
    all_object(objected(walk, step, "done"), "")
    assert all(objected(walk, step, "done").values()), "it is done before it was done"
    walk.carry_out(step)
    walk.do(step)
    said(walk.rig.wait(walk.probes(step.done, step)))


def test_the_restored_data_serves(walk: Walk) -> None:
    walk.to(RestartKubelets)
    assert {target.name: key(walk.lab, target.name) for target in walk.rig.nodes} == {
        "m1": "then",
        "m2": "then",
        "m3": "then",
    }
    walk.lab.wait_healthy(60)


UNDOABLE = [type(s) for s in FORWARD if type(s).undo is not Step.undo]


@pytest.mark.parametrize("kind", list(reversed(UNDOABLE)), ids=lambda kind: kind.__name__)
def test_the_undo_of_each_step_restores_the_earlier_state_and_can_be_repeated(walk: Walk, kind: type[Step]) -> None:
    """``take_back`` compares the hosts with what they were: manifests, data, the old revision and every key."""
    if walk.spent and index_of(kind) > index_of(SwapData):
        walk.to(LockHosts)
    step = FORWARD[index_of(kind)]
    while walk.at <= index_of(kind):
        walk.to(type(FORWARD[walk.at + 1]))
    while walk.at > index_of(kind) + 1:
        walk.take_back(FORWARD[walk.at - 1])
    undone = objected(walk, step, "undone")
    assert all(undone.values()), "it is undone before it was undone"
    if kind is StartApiServers:
        put(walk.lab, "/test/later", "of the restored cluster")
    walk.take_back(step)
    walk.undo(step)
    said(walk.rig.wait(walk.probes(step.undone, step)))
    assert walk.scene(step) == walk.scenes[walk.at]


def test_what_is_left_after_all_was_undone(walk: Walk) -> None:
    """The restored data that etcd ran on is kept as `discarded`, the old cluster serves, and `sweep` takes the rest."""
    if not walk.spent:  # nothing was undone before this test
        walk.to(RestartKubelets)
        put(walk.lab, "/test/later", "of the restored cluster")
    walk.to(LockHosts)
    rig, lab = walk.rig, walk.lab
    run = rig.inputs.run
    hidden = on_all((target.name for target in rig.nodes), lambda h: sh(lab, h, f"ls -A {DATA}").split())
    assert hidden == {target.name: [f".{run}.discarded", "member"] for target in rig.nodes}
    lab.wait_healthy(60)
    assert {target.name: key(lab, target.name) for target in rig.nodes} == {"m1": "now", "m2": "now", "m3": "now"}
    assert all(
        not any(b"/test/later" in repr(kv).encode() for kv in keys_of(lab, target.name)["kvs"]) for target in rig.nodes
    )
    said(rig.ask({target.name: probe_may_roll_back(target) for target in rig.nodes}))
    names = (f".{run}.discarded", f"{run}.manifests")
    succeeded(rig.act({target.name: remove_run_files(target, names) for target in (*rig.nodes, *rig.workers)}, "sweep"))
    script = 'ls -A /var/lib/etcd-runbook /var/lib/etcd-runbook.lock 2> /dev/null || :; ls -A "$1"; ls -A "$2"'
    left = on_all((target.name for target in rig.nodes), lambda h: sh(lab, h, script, DATA, MANIFESTS).split())
    names = ["member", "etcd.yaml", "kube-apiserver.yaml", "kube-controller-manager.yaml", "kube-scheduler.yaml"]
    assert left == {target.name: names for target in rig.nodes}


def test_every_step_is_tested_here() -> None:
    """The checks' steps act on nothing."""
    acting = {type(s) for s in FORWARD}
    assert acting == {
        LockHosts,
        SaveManifests,
        StageSnapshot,
        RestoreAside,
        StopApiServers,
        StopEtcd,
        SwapData,
        StartEtcd,
        StartApiServers,
        StartControllers,
        RestartKubelets,
        RestartWorkerKubelets,
    }
    assert not acting & {CheckEverything, VerifyCluster}
