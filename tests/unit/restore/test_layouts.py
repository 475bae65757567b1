"""The steps know a host's services only through its supervisor, and tell members from API hosts."""

import contextlib
from annotationlib import Format, get_annotations
from dataclasses import replace
from unittest import mock

import pytest

from runbook.base.errors import UsageError
from runbook.base.shell import Script
from runbook.control_plane.supervisors.base import EditingSupervisor
from runbook.control_plane.supervisors.static_pods import blank_host
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.nodes.absent_hosts import require_api_servers_stopped
from runbook.operate.registry import RESTORE, procedure_for_plan, procedure_of_run
from runbook.plan.check import CheckStep
from runbook.plan.plan import RunsAs
from runbook.plan.states import StepState
from runbook.plan.step import EMPTY_PROBE, Command, Step, Target
from runbook.restore.steps.protect import with_edit_steps
from tests.support import repair_plans
from tests.support.fake.sessions import RUN_INPUTS, plan

APART = plan(apis=1)
TARGETS = [Target(APART, RUN_INPUTS, node) for node in APART.nodes]


def list_words(step: Step, target: Target) -> list[str]:
    asked = [
        q.command
        for probe in (step.ready(target), step.done(target), step.undone(target), step.probe_failure_clue(target))
        for q in probe.questions
    ]
    return [
        word
        for one in (*step.do(target), *step.undo(target), *asked)
        if isinstance(one, Command)
        for word in one.unmasked_argv()
    ]


def test_each_step_acts_on_the_hosts_of_its_service_and_all_hosts_are_locked() -> None:
    hosts = {step.id(): " ".join(target.name for target in step.select_targets(TARGETS, ())) for step in RESTORE.steps}
    assert {hosts[step] for step in ("RestoreAside", "StopEtcd", "SwapData", "StartEtcd")} == {"m1 m2 m3"}
    assert {hosts[step] for step in ("StopApiServers", "StartApiServers", "StartControllers")} == {"a1"}
    assert {hosts[step] for step in ("LockHosts", "SaveManifests")} == {"m1 m2 m3 a1"}
    assert APART.members == APART.nodes[:3]
    assert APART.api_hosts == APART.nodes[3:]
    assert APART.initial_cluster == plan().initial_cluster


def test_a_host_saves_and_stops_only_its_own_services() -> None:
    member, api = TARGETS[0], TARGETS[3]
    assert [w for w in list_words(RESTORE.step("SaveManifests"), member) if w.startswith("kube-")] == []
    assert [w for w in list_words(RESTORE.step("StopEtcd"), member) if w.startswith("kube-")] == []
    assert "etcd.yaml" not in list_words(RESTORE.step("SaveManifests"), api)


def test_a_check_asks_etcd_only_on_a_member_and_the_api_only_on_its_host() -> None:
    wrong = {
        check.id()
        for checks in RESTORE.check_lists
        for check in checks
        for target, tool in ((TARGETS[0], "kubectl"), (TARGETS[3], "etcdctl"))
        if any(word.endswith(tool) for command in check.all_host_commands(target) for word in command.unmasked_argv())
    }
    assert not wrong


@pytest.mark.parametrize(
    "entries",
    [
        pytest.param("", id="a restore"),
        pytest.param("restart: m1; renewCertificates: m1; replace: m2", id="a restart, a renewal and a replacement"),
        pytest.param("remove: m3", id="a removal"),
    ],
)
def test_with_another_supervisor_no_step_handles_a_pod(entries: str, monkeypatch: pytest.MonkeyPatch) -> None:
    other, command = mock.create_autospec(EditingSupervisor, instance=True), Command(("other",))
    for name in EditingSupervisor.__abstractmethods__:
        returns = get_annotations(getattr(EditingSupervisor, name), format=Format.STRING)["return"]
        answers = {"Command": command, "Probe": EMPTY_PROBE}
        getattr(other, name).return_value = answers.get(
            returns, [command] if "Command" in returns or "Action" in returns else ["other"]
        )
    monkeypatch.setattr("runbook.control_plane.supervisors.registry.StaticPods", lambda _: other)
    made = repair_plans.plan(entries) if entries else plan()
    targets = [Target(made, RUN_INPUTS, node) for node in made.nodes]
    steps = [step for step in procedure_for_plan(made).steps if not isinstance(step, CheckStep)]
    sent = {word for step in steps for target in step.select_targets(targets, ()) for word in list_words(step, target)}
    assert "other" in sent
    # etcdctl may come from etcd's image, whatever runs the services.
    # Issuing the files of a blank host is kubeadm's work.
    sent -= {value for value in vars(blank_host).values() if isinstance(value, Script)}
    about_pods = {getattr(word, "name", word) for word in sent if "crictl" in word or "etcd.yaml" in word}
    assert about_pods <= {"tools.RUN", "GATHER_TOOLS"}


def test_a_restore_of_units_handles_no_pod_and_has_the_same_steps() -> None:
    made = replace(plan(apis=1), runs_as=RunsAs("systemd", "systemd", "etcd.service"))
    procedure, targets = procedure_for_plan(made), [Target(made, RUN_INPUTS, node) for node in made.nodes]
    assert [step.id() for step in procedure.steps] == [step.id() for step in with_edit_steps(RESTORE).steps]
    assert procedure_of_run({"procedure": procedure.name, "protects": True}) is procedure
    sent = {
        word
        for step in procedure.steps
        for target in step.select_targets(targets, ())
        for word in list_words(step, target)
    }
    assert "/etc/kubernetes/manifests" not in sent
    assert not [word for word in sent if word.endswith(".yaml") and not word.endswith("plan.yaml")]


@pytest.mark.parametrize(
    ("stop", "state", "unit", "refused"),
    [
        pytest.param(StepState.UNKNOWN, "halted", "etcd.service", True, id="the result of the stop is unknown"),
        pytest.param(StepState.PENDING, "halted", "etcd.service", True, id="the stop has not begun"),
        pytest.param(StepState.DONE, "halted", "etcd.service", False, id="the stop is done"),
        pytest.param(StepState.UNDOING, "stuck", "etcd.service", False, id="a rollback is stuck"),
        pytest.param(StepState.UNKNOWN, "halted", "", False, id="etcd is stacked"),
    ],
)
def test_a_resume_leaves_out_no_api_server_that_uses_the_other_members(stop, state, unit, refused) -> None:
    made = replace(plan(), runs_as=RunsAs("systemd" if unit else "static-pod", etcd_unit=unit))
    history = RunHistory(RESTORE.effects, "r", state, steps={"LockHosts": StepState.DONE, "StopApiServers": stop})
    with pytest.raises(UsageError, match="has not stopped") if refused else contextlib.nullcontext():
        require_api_servers_stopped(made, history, ["m3"])
