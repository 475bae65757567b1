"""A question that spares the start of a large program has the same answer as the long way."""

import json
import os
import shutil
import subprocess

import pytest
import yaml

from runbook.control_plane.facts.collectors import kubelet
from runbook.control_plane.supervisors.observing import parse_rows
from runbook.control_plane.supervisors.static_pods import observer
from runbook.control_plane.supervisors.static_pods.container_logs import parse_statuses
from runbook.hosts.programs import tools
from tests.support.healthy_cluster import PLAN, four_manifests


@pytest.fixture
def run(tmp_path):
    """Return a function that runs a script with stand-ins for programs. Each call of these is noted in `calls`."""

    def run_script(script, *arguments, **programs):
        (tmp_path / "calls").touch()
        for name, text in programs.items():
            (tmp_path / name).write_text(f'#!/bin/sh\necho {name} "$@" >> calls\n{text}\n')
            (tmp_path / name).chmod(0o755)
        words = ["sh", "-c", script, "runbook", *arguments]
        return subprocess.check_output(words, cwd=tmp_path, env={"PATH": f"{tmp_path}:{os.environ['PATH']}"}, text=True)

    return run_script


def count_calls(tmp_path):
    return len((tmp_path / "calls").read_text().splitlines())


def describe(container):
    return {"status": {"id": container, "exitCode": 1}, "info": {"mounts": [{}, {}]}}


@pytest.mark.parametrize(
    "output",
    [
        pytest.param(json.dumps([describe("a"), describe("b")], indent=2), id="a list"),
        pytest.param("\n".join(json.dumps(describe(name), indent=2) for name in "ab"), id="one after the other"),
        pytest.param("\n".join([json.dumps(describe("a")), "{}", json.dumps(describe("b"))]), id="one is unreadable"),
    ],
)
def test_the_statuses_of_several_containers_are_read_in_each_form_of_crictl(output):
    assert list(parse_statuses(output)) == ["a", "b"]


def test_a_removed_container_does_not_hide_the_others(run):
    crictl = """shift 5; case "$*" in *gone*) exit 1 ;; esac; printf '{"status": {"id": "%s"}}\\n' "$@" """
    assert list(parse_statuses(run(observer.INSPECT, "a", "gone", "b", crictl=crictl))) == ["a", "b"]


def test_a_log_is_read_from_its_file_as_crictl_would_print_it(run, tmp_path):
    lines = ["stderr F first  error", "stderr F I0409 routine", "stdout P panic: a lo", "stdout F ng line", "stderr F"]
    (tmp_path / "0.log").write_text("".join(f"2026-04-09T14:03:00.5Z {line}\n" for line in lines))
    assert run(observer.LAST_EXIT, "a", "0.log", crictl="") == "first  error\npanic: a long line\n"
    assert count_calls(tmp_path) == 0


@pytest.mark.parametrize("path", ["docker.log", "missing.log", ""])
def test_crictl_reads_every_other_log(run, tmp_path, path):
    (tmp_path / "docker.log").write_text('{"log":"panic: x\\n","stream":"stderr"}\n')
    assert run(observer.LAST_EXIT, "a", path, crictl="echo 'panic: x' >&2") == "panic: x\n"


@pytest.mark.parametrize(
    ("old", "new", "is_plain"),
    [
        pytest.param("", "", True, id="kubeadm's layout"),
        pytest.param("  containers:\n", "  initContainers:\n  - image: etcd:9.9.9\n  containers:\n", False, id="two"),
        pytest.param("  containers:\n", "  initContainers:\n", False, id="no container's"),
        pytest.param("    image: ", "    image: &name ", False, id="an anchor"),
        pytest.param("    image: ", "    image: >-\n      ", False, id="a folded value"),
        pytest.param("\n    imagePullPolicy", "\n      more\n    imagePullPolicy", False, id="a continued value"),
    ],
)
def test_kubectl_reads_the_image_unless_the_manifest_is_plain(run, tmp_path, old, new, is_plain):
    manifest = four_manifests(PLAN.nodes[0])["etcd.yaml"]
    assert old in manifest
    (tmp_path / "etcd.yaml").write_text(manifest.replace(old, new))
    image = run(f"{tools.FIND}\nmanifests=. && images_of_manifest", kubectl="echo by kubectl").strip()
    assert image == (yaml.safe_load(manifest)["spec"]["containers"][0]["image"] if is_plain else "by kubectl")


@pytest.mark.parametrize("scope", ["all", "start"])
def test_one_call_of_systemctl_shows_the_kubelet_and_the_runtimes(run, tmp_path, scope):
    shutil.copy(shutil.which("echo"), tmp_path / "kubelet")
    units = [
        f"ExecStart={{ path={tmp_path}/kubelet ; argv[]=kubelet --config=/ours }}\nId=kubelet.service",
        "Id=crio.service\nLoadState=not-found",
        "ExecStart={ path=/bin/containerd ; argv[]=x --config=/theirs }\nId=containerd.service\nLoadState=loaded",
    ]
    (tmp_path / "units").write_text("\n\n".join(units))
    (tmp_path / "swaps").write_text("Filename Type\n")
    rows = parse_rows(run(kubelet.SETTINGS.replace("/proc/swaps", "swaps"), scope, systemctl="cat units"))
    assert rows["runtime"] == ["containerd.service"]
    assert rows["file"] == ["/ours"]
    assert ("version" in rows) == (scope == "all")
    assert count_calls(tmp_path) == 1

    (tmp_path / "swaps").write_text("Filename Type\n/swap file\n")
    assert "version" in parse_rows(run(kubelet.SETTINGS.replace("/proc/swaps", "swaps"), scope))
