"""The commands of ``plans/gitops.yaml``, in a real shell, with stand-ins for the programs that they call."""

import os
import re
import subprocess
from pathlib import Path

import pytest

from runbook.plan.file.load import load

EXAMPLE = Path(__file__).parents[3] / "plans" / "gitops.yaml"
APPLICATION_SETS = "argocd-applicationset-controller"
STAND_INS = {
    "kubectl": 'echo "$*" >> calls; printf %s "$LISTED"; exit "$CODE"',
    "systemctl": "",
    "crictl": 'echo "$*" >> calls; case $1 in pods) echo $LISTED ;; ps) echo "${4#pod}" ;; stopp) exit 1 ;; esac',
}


@pytest.fixture(scope="module")
def steps():
    return {step.name: step for step in load(EXAMPLE).steps}


@pytest.fixture
def shell(tmp_path):
    for name, text in STAND_INS.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)

    def run(text, listed="", code=0):
        """Return the ended process, and the arguments of each call of kubectl and crictl."""
        env = {"PATH": f"{tmp_path}:{os.defpath}", "LISTED": listed, "CODE": str(code)}
        done = subprocess.run(["sh", "-c", text], cwd=tmp_path, env=env, capture_output=True, text=True, check=False)
        return done, (tmp_path / "calls").read_text().splitlines()

    return run


def test_the_application_set_controller_is_scaled_down_in_the_old_cluster(steps, shell):
    _, calls = shell(steps["scale down in the old cluster"].run)
    assert f"-n argocd scale deployment {APPLICATION_SETS} --replicas=0" in calls


def test_no_step_depends_on_one_node_or_on_this_machine(steps):
    assert {step.on for step in steps.values() if step.run} == {"any", "workers"}


def test_the_pods_of_the_application_set_controller_are_stopped_with_the_kubelets(steps, shell):
    _, calls = shell(steps["stop the kubelets"].run)
    pattern = calls[0].removeprefix("pods -q --name ")
    assert re.search(pattern, f"{APPLICATION_SETS}-5b8d7c9f4-x2x7k")
    assert not re.search(pattern, "argocd-server-5b8d7c9f4-x2x7k")


def test_containers_are_stopped_and_no_sandbox_whose_network_may_need_the_api(steps, shell):
    done, calls = shell(steps["stop the kubelets"].run, "pod1 pod pod2")  # the second has no running container
    assert done.returncode == 0
    assert [call for call in calls if call.startswith("stop")] == ["stop 1", "stop 2"]


def test_the_application_set_controller_is_scaled_down_in_the_restored_data(steps, shell):
    _, calls = shell(steps["scale down in the restored data"].run)
    label = f"app.kubernetes.io/name={APPLICATION_SETS}"
    assert [call for call in calls if APPLICATION_SETS in call] == [
        f"-n argocd scale deployment {APPLICATION_SETS} --replicas=0",
        f"-n argocd scale replicasets -l {label} --replicas=0",
        f"-n argocd delete pods -l {label} --force",
    ]


def test_the_last_step_and_a_rollback_scale_the_controller_up_again(steps, shell):
    _, calls = shell(steps["scale up"].run)
    assert f"-n argocd scale deployment {APPLICATION_SETS} --replicas=1" in calls
    assert steps["scale down in the old cluster"].undo == steps["scale up"].run


def test_the_listing_stands_between_the_pause_and_the_last_step(steps):
    pause, listing, last = list(steps.values())[-3:]
    assert pause.pause
    assert (listing.name, last.name) == ("no Application is being deleted", "scale up")
    assert pause.at == listing.at == last.at
    assert listing.on_failure == "halt"


@pytest.mark.parametrize(
    ("listed", "code", "halts"),
    [("", 0, False), (" argocd/shop team/db", 0, True), ("", 1, True)],
    ids=["none is being deleted", "two are being deleted", "the listing fails"],
)
def test_only_an_empty_listing_lets_the_run_go_on(steps, shell, listed, code, halts):
    done, (call,) = shell(steps["no Application is being deleted"].run, listed, code)
    assert call.startswith("get applications.argoproj.io --all-namespaces ")
    assert (done.returncode != 0) is halts
    assert listed in done.stdout + done.stderr
