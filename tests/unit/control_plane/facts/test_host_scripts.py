"""The collectors of a host, with their real scripts. systemctl and journalctl are stand-ins."""

import os
import subprocess
import time
from dataclasses import replace

import pytest

from runbook.control_plane.facts.collecting import Visit
from runbook.control_plane.facts.collectors import disks, kubelet
from runbook.control_plane.facts.records.machine import DirectoryUse
from runbook.control_plane.supervisors.static_pods import manifest_files, pod_manifest
from runbook.control_plane.supervisors.static_pods.observer import manifests
from runbook.control_plane.supervisors.systemd import state
from runbook.hosts.commands import read_only_script
from runbook.plan.step import Result, Target
from runbook.restore.checks.runner import run_locally
from tests.support.healthy_cluster import PLAN, RUN_INPUTS, manifests_output


@pytest.fixture
def program(tmp_path, monkeypatch):
    def write(name, text):
        (tmp_path / name).write_text(f"#!/bin/sh\ncd {tmp_path}\n{text}\n")
        (tmp_path / name).chmod(0o755)

    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    write("journalctl", "cat log")
    return write


def test_a_directory_has_the_file_system_of_its_nearest_parent(tmp_path):
    places = [(DirectoryUse.DATA, f"{tmp_path}/not/yet there"), (DirectoryUse.PODS, str(tmp_path))]
    real = os.statvfs(tmp_path)
    for disk in disks.parse_answer(places, run_locally(disks.question(places))):
        assert (disk.number, disk.size, disk.defect) == (tmp_path.stat().st_dev, real.f_blocks * real.f_frsize, "")


def test_a_unit_that_is_active_between_two_crashes_has_failed(program, tmp_path):
    (tmp_path / "log").write_text('E0409 14:03:00.0 7 run.go:72] "command failed" err=<\n\tline 3:\n\tmaxPods\n >\n')
    with subprocess.Popen(["/bin/sleep", "60"]) as process:
        program("systemctl", f"printf 'LoadState=loaded\\nActiveState=active\\nNRestarts=9\\nMainPID={process.pid}\\n'")
        program("sleep", f"kill {process.pid}; /bin/sleep 0.1")  # it ends only once it is watched
        daemon = kubelet.parse_daemon("kubelet.service", run_locally(state.state_question("kubelet.service")))
        process.kill()
    assert (daemon.is_active, daemon.restarts) == (False, 9)
    assert "line 3: maxPods" in daemon.last_words[-1]


BEFORE = "ExecStartPre={ path=/bin/x ; argv[]=/bin/x -w ; ignore_errors=%s ; pid=9 ; code=exited ; status=%s }"


@pytest.mark.parametrize(
    ("active", "fact", "why"),
    [
        ("activating", BEFORE % ("no", 255), "ExecStartPre=/bin/x -w fails with status 255"),
        ("activating", BEFORE % ("yes", 255), ""),
        ("activating", BEFORE % ("no", 0), ""),
        ("inactive", BEFORE % ("no", 255), ""),
        ("inactive", "Requires=system.slice setup.service", "it requires setup.service, which has failed"),
        ("inactive", "Requires=system.slice", ""),
    ],
)
def test_a_unit_whose_program_is_not_reached_is_not_merely_stopped(program, tmp_path, active, fact, why):
    (tmp_path / "log").write_text("kubelet.service: Job kubelet.service/start failed with result 'dependency'.\n")
    (tmp_path / "facts").write_text(f"LoadState=loaded\nActiveState={active}\nMainPID=0\n{fact}\n")
    program("systemctl", 'if [ "$2" = is-failed ]; then [ "$4" = setup.service ]; else cat facts; fi')
    daemon = kubelet.parse_daemon("kubelet.service", run_locally(state.state_question("kubelet.service")))
    assert daemon.last_words == ((f"systemd does not start it: {why}",) if why else ())


def test_a_flood_of_errors_does_not_hide_the_one_about_a_static_pod(program, tmp_path):
    head = time.strftime("E%m%d %H:%M:%S.000000 7")
    syncing = f'{head} pod_workers.go:1] "Error syncing pod, skipping" err="ErrImagePull" pod="%s"\n'
    flood = [syncing % f"shop/web-{number}" + f"{head} reflector.go:2] try {number}\n" for number in range(500)]
    (tmp_path / "log").write_text("".join([syncing % "kube-system/etcd-m1", *flood]))
    found = kubelet.parse_complaints(run_locally(read_only_script(kubelet.ERRORS_SCRIPT, "7")).out)
    assert [(one.service, one.line) for one in found] == [("etcd", "ErrImagePull"), ("", "try 499")]


@pytest.mark.parametrize(
    ("config", "flags", "refuses_swap", "error"),
    [
        ("kind: X", "", True, ""),
        ("failSwapOn: false", "", False, ""),
        ("failSwapOn: true", "--fail-swap-on=false", False, ""),
        ("a: b\n c: d", "", None, "line 2"),
        ("", "", None, "empty"),
    ],
)
def test_the_settings_for_the_kubelets_next_start_are_read_without_starting_it(
    program, tmp_path, config, flags, refuses_swap, error
):
    (tmp_path / "config").write_text(config)
    (tmp_path / "env").write_text(f'# --fail-swap-on=false\nARGS="--config {tmp_path}/config {flags}"\n')
    program("kubelet", "touch started")
    unit = f"ExecStart={{ path={tmp_path}/kubelet ; argv[]=kubelet $ARGS }}\n"
    unit += f"EnvironmentFiles={tmp_path}/env (ignore_errors=yes)"
    program("systemctl", f"echo '{unit}'")
    collecting = kubelet.KUBELET.collect(Visit(Target(PLAN, RUN_INPUTS, PLAN.nodes[0])))
    settings = run_locally(next(collecting)["settings"])
    with pytest.raises(StopIteration) as end:
        collecting.send({"settings": settings, "errors": Result(0), "unit": Result(0, "Process=9 S\n----\n")})
    found = end.value.value
    assert (found.refuses_swap, error in found.config_error, bool(found.config_error)) == (
        refuses_swap,
        True,
        bool(error),
    )
    assert not (tmp_path / "started").exists()


def kubelet_of(program, unit, node=PLAN.nodes[0]):
    program("systemctl", f"echo '{unit}'")
    collecting = kubelet.KUBELET.collect(Visit(Target(PLAN, RUN_INPUTS, node)))
    asked, given = next(collecting), {"errors": Result(0), "unit": Result(0, "Process=9 S\n----\n")}
    while True:
        try:
            asked = collecting.send({name: given.get(name) or run_locally(one) for name, one in asked.items()})
        except StopIteration as end:
            return end.value


@pytest.mark.parametrize(
    ("command", "variables"),
    [
        ("kubelet --config=RIGHT", ""),  # kubeadm's guide to an external etcd
        ("kubelet $CONFIG_ARGS --config RIGHT", ""),
        ("kubelet $ARGS", 'ARGS="--node-labels A=b \\\n--config=RIGHT \\\n"\nOLD=--config=/old'),
        ("kubelet $CONFIG_ARGS", "CONFIG_ARGS = --config=RIGHT"),
        ("kubelet --config=${FILE}", "FILE=RIGHT"),
        ("wrapper", "ARGS=--config=RIGHT"),
    ],
)
def test_a_variable_counts_only_where_the_kubelets_command_has_it(program, tmp_path, command, variables):
    (right := tmp_path / "right").write_text("maxPods: 9")
    (tmp_path / "env").write_text(variables.replace("RIGHT", str(right)))
    unit = f"ExecStart={{ path={tmp_path}/{command.split()[0]} ; argv[]={command.replace('RIGHT', str(right))} ; }}\n"
    unit += 'Environment="LOGIN_ARGS=--kubeconfig=/a --v=2" CONFIG_ARGS=--config=/not/there\n'
    found = kubelet_of(program, f"{unit}EnvironmentFiles={tmp_path}/env (ignore_errors=yes)")
    assert (found.config_file, found.config_error) == (str(right), "")


@pytest.mark.parametrize(("named", "taken"), [("link", "manifests"), ("other", "other")])
def test_a_link_to_the_manifests_is_no_other_directory(program, tmp_path, named, taken):
    (tmp_path / "manifests").mkdir()
    (tmp_path / "link").symlink_to("manifests")
    (tmp_path / "config").write_text(f"staticPodPath: {tmp_path}/{named}")
    node = replace(PLAN.nodes[0], paths=replace(PLAN.nodes[0].paths, manifests=f"{tmp_path}/manifests"))
    found = kubelet_of(program, f"ExecStart={{ path={tmp_path}/kubelet ; argv[]=k --config={tmp_path}/config }}", node)
    assert found.static_pod_path == f"{tmp_path}/{taken}"


POD = """
kind: Pod
metadata: {name: kube-scheduler}
spec:
  containers:
  - name: kube-scheduler
    image: scheduler:2
    command: [kube-scheduler, --v=2]
    ports: [{name: probe-port, containerPort: 10259}]
    livenessProbe: {httpGet: {host: 127.0.0.1, port: probe-port, scheme: HTTPS, path: /livez}}
"""


def described(text):
    return manifests.service_from_manifest(
        "kube-scheduler", "/m", manifest_files.parse_files(manifests_output({"kube-scheduler.yaml": text}))
    )


@pytest.mark.parametrize(
    ("old", "new", "is_served"),
    [("", "", True), ("10259", "10251", False), ("HTTPS", "HTTP", False), ("--v=2", "--secure-port=1", False)],
)
def test_a_probe_is_compared_with_the_flags(old, new, is_served):
    assert [probe.is_served for probe in described(POD.replace(old, new)).probes] == [is_served]


def test_a_probe_that_misses_has_the_flag_that_moved_the_port():
    (probe,) = described(POD.replace("--v=2", "--secure-port=1")).probes
    assert probe.listens_by == "--secure-port=1"


def test_only_what_the_kubelet_refuses_too_is_invalid():
    assert "line 11" in described(f"{POD} - oops: [\n").invalid
    assert not described(f"{POD}    <<: {{tty: false}}\n").invalid


def test_the_process_is_compared_with_its_manifest():
    pod = pod_manifest.parse_manifest(POD)
    assert not manifests.describe_differences(pod, "scheduler:2", [["another", "--x"], ["kube-scheduler", "--v=2"]])
    image, flag = manifests.describe_differences(pod, "scheduler:1", [["kube-scheduler", "--v=1"]])
    assert "scheduler:1" in image
    assert "--v=2" in flag
