"""Every step of the procedure: pure, in order, with plan text only where it belongs, undone within its own marks."""

import builtins
import os
import shlex
import socket
import subprocess
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from runbook.base import shell
from runbook.control_plane.supervisors import fence
from runbook.control_plane.supervisors.static_pods import scripts as pod_scripts
from runbook.control_plane.supervisors.static_pods.crictl_timeout import SET_CRICTL_TIMEOUT
from runbook.hosts.programs import clients, file_edits, open_database, tools
from runbook.plan.plan import Cluster, Node, Paths, Plan, RestorePlan, Snapshot, Tools, Verify, Worker
from runbook.plan.services import COMPONENTS
from runbook.plan.step import Action, Command, Effect, Phase, Probe, RunInputs, Scope, Step, Target, Upload
from runbook.plan.transport import HOST_LOCK_PATH
from runbook.restore import scripts
from runbook.restore import steps as kubeadm
from runbook.restore.actions import data
from runbook.restore.steps.outage import CONTROLLERS, StopApiServers
from tests.support.examples import examples
from tests.support.fake.sessions import RUN, RUN_INPUTS, plan
from tests.support.step_scripts import HOMES, all_scripts

STEPS = kubeadm.STEPS
TEXTS = set(all_scripts().values())
TEXTS |= {'"$@" > /dev/null', clients.ONCE_ALLOWED_SCRIPT, clients.WITHOUT_ETCD_SCRIPT}
TEXTS |= {
    open_database.SAVE,
    open_database.IF_IT_CAN_SEND,
    tools.RUN_SCRIPT,
    tools.GATHER_SCRIPT,
    tools.WITH_CRICTL_SCRIPT,
    file_edits.BEGIN_EDIT,
    file_edits.END_EDIT,
    fence.LIFT_SCRIPT,
    fence.LEFT_SCRIPT,
}
"""The shell texts that a command may hold: constants, every one."""

PROGRAMS = ("sh", "rm", "cat", "crictl", "ss", "kubectl", "systemctl", "test")
"""The first words of the procedure's commands, beside etcd's own tools."""

ids = [step.id() for step in STEPS]


def rich() -> Plan:
    """A plan that uses every part of the vocabulary."""
    base = plan(wal=True)
    return replace(
        base,
        workers=(Worker("w1"),),
        tools=Tools(upload=Path("/srv/tools")),
        verify=Verify(secrets=("default/known",)),
    )


def targets(step: Step, of: Plan) -> list[Target]:
    places: Sequence[Node | Worker] = of.workers if step.on is Scope.WORKERS else of.nodes
    return [Target(of, RUN_INPUTS, place) for place in places]


def probes(step: Step, target: Target) -> list[Probe]:
    return [step.ready(target), step.done(target), step.undone(target)]


def changes(step: Step, target: Target) -> list[Action]:
    return [*step.do(target), *step.undo(target)]


def commands(step: Step, target: Target) -> Iterator[Command]:
    yield from (a for a in changes(step, target) if isinstance(a, Command))
    for probe in probes(step, target):
        yield from (q.command for q in probe.questions)


# Words and order.


@pytest.mark.parametrize("step", STEPS, ids=ids)
def test_every_step_has_a_docstring_and_a_readable_title(step: Step) -> None:
    assert type(step).__doc__
    title = step.title()
    assert title[0].isupper()
    assert not title.endswith(".")
    assert "\n" not in title
    assert title != step.id(), "a title is for people"
    assert len(title) <= 130


def test_the_titles_and_ids_of_steps_are_unique() -> None:
    assert len({s.title() for s in STEPS}) == len({s.id() for s in STEPS}) == len(STEPS)


def test_the_phases_come_in_their_order() -> None:
    order = [Phase.PREPARE, Phase.OUTAGE, Phase.VERIFY]
    phases = [s.phase for s in STEPS]
    assert phases == sorted(phases, key=order.index)
    assert set(phases) == set(order)


def test_the_procedure_is_stop_all_swap_all_start_all() -> None:
    wanted = ["StopApiServers", "StopEtcd", "SwapData"]
    wanted += ["StartEtcd", "StartApiServers", "StartControllers"]
    assert [s.id() for s in STEPS if s.phase is Phase.OUTAGE] == wanted
    assert [s.id() for s in STEPS if Effect.EXPOSES_DATA in s.effects] == ["StartApiServers"]


def test_the_lock_comes_before_anything_is_changed() -> None:
    first = next(s for s in STEPS if s.do(targets(s, plan())[0]))
    assert first.id() == "LockHosts"


# Purity.


@pytest.mark.parametrize("step", STEPS, ids=ids)
def test_building_the_commands_of_a_step_has_no_side_effects(step: Step, monkeypatch: pytest.MonkeyPatch) -> None:
    found = targets(step, rich())
    assert found

    def refuse(*args: object, **kwargs: object) -> object:
        raise AssertionError(f"a step must not touch the machine: {args}")

    with monkeypatch.context() as patched:
        for owner, name in ((builtins, "open"), (os, "open"), (os, "stat"), (os, "listdir"), (os, "urandom")):
            patched.setattr(owner, name, refuse)
        for owner, name in ((subprocess, "Popen"), (socket, "socket"), (os, "system"), (os, "fork")):
            patched.setattr(owner, name, refuse)
        seen = [(list(commands(step, target)), changes(step, target)) for target in found]
        again = [(list(commands(step, target)), changes(step, target)) for target in found]
    assert seen == again, "the same plan, the same words"


# Words of the plan in command lines.

NASTY = st.text(st.sampled_from("ab$`()'\"\\ ;&|<>*?\n\t#~!-{}%é"), min_size=1, max_size=12).map(lambda s: f"q{s}z")


@given(NASTY, NASTY, NASTY)
@settings(max_examples=examples(60), deadline=None)
@pytest.mark.slow
def test_plan_text_is_never_part_of_a_script(one: str, two: str, three: str) -> None:
    """Whatever it holds: it is (part of) a word of its own, and every shell text is a constant."""
    paths = Paths(
        manifests=f"/m{one}", data_dir=f"/d{two}", wal_dir=f"/w{three}", workspace=f"/s{one}", kubeconfig=f"/k{two}"
    )
    nodes = tuple(
        Node(f"m{i}{one}", "h", (f"https://10.0.0.{i}:2380/{two}",), (f"https://10.0.0.{i}:2379",), paths=paths)
        for i in (1, 2, 3)
    )
    nasty = RestorePlan(
        "p",
        nodes,
        snapshot=Snapshot("file:///s", Path(f"/srv/{three}")),
        cluster=Cluster(token=f"t{one}"),
        tools=Tools(etcdctl=f"/b{two}/etcdctl", etcdutl=f"/b{three}/etcdutl"),
        owner=f"u{one}:g",
        verify=Verify(secrets=(f"ns{two}/s{three}",)),
        workers=(Worker("w1", paths=paths),),
    )
    for step in STEPS:
        for target in targets(step, nasty):
            for command in commands(step, target):
                words = command.unmasked_argv()
                for index, word in enumerate(words):
                    if word == "-c" and words[index - 1] == "sh":
                        assert words[index + 1] in TEXTS, f"{step.id()}: a shell text that is not a constant"
                        assert words[index + 2] == "runbook"
                assert words[0] in {*PROGRAMS, nasty.tools.etcdctl, nasty.tools.etcdutl}
                assert shlex.split(shlex.join(words)) == list(words)


def test_a_word_of_the_plan_that_begins_with_a_dash_is_no_option() -> None:
    """Run directories and files stand behind ``--`` wherever a program takes options."""
    for step in STEPS:
        for target in targets(step, rich()):
            for command in (a for a in changes(step, target) if isinstance(a, Command)):
                if command.argv[0] in ("rm", "install", "mkdir", "touch"):
                    assert "--" in command.argv, command.argv


# Time and marks.


@pytest.mark.parametrize("step", STEPS, ids=ids)
def test_every_command_of_a_step_has_a_timeout(step: Step) -> None:
    for target in targets(step, rich()):
        for action in changes(step, target):
            assert 0 < action.timeout <= target.plan.timeouts.restore, action
            assert not isinstance(action, Command) or action.changes, "what changes runs detached, under the epoch"
        for probe in probes(step, target):
            for question in probe.questions:
                assert 0 < question.command.timeout <= target.plan.timeouts.restore
                assert not question.command.changes, f"{question.claim}: a question changes nothing"
                assert question.claim


@pytest.mark.parametrize("step", STEPS, ids=ids)
def test_an_undo_touches_only_the_paths_of_its_own_run(step: Step) -> None:
    """Every path that an undo gets: with the run's id, or a manifest in its directory, or the lock, or their parent."""
    for target in targets(step, rich()):
        places = (
            set()
            if step.on is Scope.WORKERS
            else {target.node.paths.manifests, target.node.paths.data_dir, target.node.paths.wal_dir}
        )
        for action in step.undo(target):
            assert isinstance(action, Command), "an undo uploads nothing"
            words = list(action.unmasked_argv())
            if words[:2] == ["sh", "-c"]:
                if words[2] == scripts.LEADER_LAST:
                    continue  # it waits
                assert any(RUN in word for word in words[4:]), words
                words = words[4:]
            asks = next((i for i, w in enumerate(words) if w.endswith(("etcdctl", "kubectl"))), len(words))
            for word in words[:asks]:
                if word.startswith("/"):
                    assert RUN in word or word == HOST_LOCK_PATH or word in places, word


@pytest.mark.parametrize("step", STEPS, ids=ids)
def test_every_change_before_the_verification_has_an_undo(step: Step) -> None:
    for target in targets(step, rich()):
        if step.do(target) and step.phase is not Phase.VERIFY:
            assert step.undo(target)
            assert step.undone(target).questions, "and the undo is proven on the host"


def stopped_by(actions: Sequence[Action]) -> set[str]:
    """The components that these actions stop."""
    stops = [a for a in actions if isinstance(a, Command) and pod_scripts.STOP in a.argv]
    told = [stop.unmasked_argv()[stop.argv.index(pod_scripts.STOP) + 10 :] for stop in stops]
    return {word.partition("/")[0] for words in told for word in words}


def test_undoing_a_start_stops_what_the_procedure_had_stopped() -> None:
    by_name = {s.id(): s for s in STEPS}
    target = targets(STEPS[1], plan())[0]
    for stop, starts in (("StopApiServers", ("StartControllers", "StartApiServers")), ("StopEtcd", ("StartEtcd",))):
        told = [stopped_by(by_name[start].undo(target)) for start in starts]
        assert stopped_by(by_name[stop].do(target)) >= set().union(*told)
        assert set().union(*told) <= set(COMPONENTS)


def test_nothing_of_a_procedure_removes_data_before_finish() -> None:
    for step in STEPS:
        for target in targets(step, rich()):
            for action in changes(step, target):
                if isinstance(action, Command) and "rm" in action.argv[:1]:
                    assert all(RUN in w for w in action.unmasked_argv() if w.startswith("/"))


def test_the_final_cleanup_skips_the_wrapper_and_removes_only_this_runs_files() -> None:
    for target in (*targets(STEPS[1], rich()), Target(rich(), RUN_INPUTS, Worker("w1"))):
        (command,) = data.remove_run_files(target)
        assert command.skips_wrapper, "the wrapper lives in what it removes"
        assert RUN in command.unmasked_argv()
        assert command.unmasked_argv()[-2] == f"/var/lib/etcd-runbook/{RUN}"


# What the plan decides.


def restore_words(of: Plan) -> list[str]:
    step = next(s for s in STEPS if s.id() == "RestoreAside")
    target = Target(of, RUN_INPUTS, of.nodes[0])
    return next(list(a.unmasked_argv()) for a in step.do(target) if isinstance(a, Command))


def test_the_restore_is_the_guides_command_with_a_new_identity() -> None:
    words = restore_words(plan())
    assert words[words.index("--initial-cluster-token") + 1] == RUN
    assert words[words.index("--data-dir") + 1] == data.DATA_OUTPUT_DIR
    assert words[words.index("--initial-cluster") + 1].count("https://") == 3
    assert words[words.index("--bump-revision") + 1] == "1000000000"
    assert "--mark-compacted" in words
    assert "--skip-hash-check" not in words
    assert "--wal-dir" not in words


def test_the_restore_follows_the_plan() -> None:
    base = plan(wal=True)
    words = restore_words(replace(base, cluster=Cluster(bump_revision=0, mark_compacted=False)))
    assert "--bump-revision" not in words
    assert "--mark-compacted" not in words
    assert words[words.index("--wal-dir") + 1] == data.WAL_OUTPUT_DIR
    raw = replace(base, snapshot=replace(base.snapshot, allow_missing_trailer=True))
    assert "--skip-hash-check" in restore_words(raw)
    named = replace(base, cluster=Cluster(token="prod-$RUN"))
    assert f"prod-{RUN}" in restore_words(named)


def test_a_preview_shows_the_placeholders_and_nothing_else_differs() -> None:
    """What was approved is what is run: only the run's id and the snapshot's sum are filled in later."""
    of = plan()
    inputs = RunInputs(RUN, "ab" * 32, "ops@here")
    for step in STEPS:
        for shown, real in zip(targets(step, of), targets(step, of), strict=True):
            before = list(step.do(replace(shown, inputs=RunInputs())))
            after = list(step.do(replace(real, inputs=inputs)))
            assert len(before) == len(after)
            for a, b in zip(before, after, strict=True):
                if isinstance(a, Command) and isinstance(b, Command):
                    filled = [w.replace("$RUN", RUN).replace("$SHA256", "ab" * 32) for w in a.unmasked_argv()]
                    assert [w.replace("$HOLDER", "ops@here") for w in filled] == list(b.unmasked_argv())
                else:
                    assert isinstance(a, Upload)
                    assert isinstance(b, Upload)


def test_a_rollback_waits_for_the_services_that_served_before() -> None:
    """The API server for its etcd, then controllers and kubelet for the API server; each only where it was noted."""
    for target in targets(StopApiServers(), rich()):
        note, _ = (a.unmasked_argv() for a in StopApiServers().do(target) if isinstance(a, Command))
        undo_ = StopApiServers().undo(target)
        member, first, start, last, others, kubelet = (a.unmasked_argv() for a in undo_ if isinstance(a, Command))
        wanted = (scripts.AWAIT, pod_scripts.START, scripts.AWAIT, pod_scripts.START)
        assert (first[2], start[2], last[2], others[2]) == wanted
        assert member[-1] == "etcd", "the step may have parked a dead member"
        assert (start[-1], others[-2:]) == ("kube-apiserver", CONTROLLERS)
        assert note[4] == last[4] == f"{target.run_dir}/api-answered"
        assert first[4] == f"{target.run_dir}/etcd-answered"
        assert (kubelet[2], kubelet[4]) == (scripts.WAKE_KUBELET, f"{target.run_dir}/api-answered")


@pytest.mark.parametrize("name", sorted(HOMES))
def test_a_script_stops_at_an_unset_variable(name: str) -> None:
    """A forgotten argument must never become an empty path."""
    text: str = all_scripts()[name]
    if name == "DIGEST":
        return  # read-only, one word
    text = text.removeprefix(SET_CRICTL_TIMEOUT)
    for functions in ("must", *shell.FUNCTIONS):
        text = text.removeprefix(shell.load(shell.__file__, functions))
    first_command = next(line for line in text.splitlines() if line and not line.startswith("#"))
    assert first_command.startswith(("set -eu", "set -u"))
