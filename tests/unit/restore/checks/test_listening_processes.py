"""The script that finds whose the listening processes are, with the real ``sh``."""

import os
import subprocess

import pytest

from runbook.restore.checks.static_pods import listeners

CRICTL = 'case $1 in ps) echo 0a1b ;; inspect) touch "$0.inspected"; echo 70 ;; esac'
SS = """echo 'LISTEN 0 4096 *:2379 *:* users:(("etcd",pid=77,fd=6))'"""


@pytest.mark.parametrize(
    ("group", "parent", "is_inspected", "is_etcd"),
    [("/kubepods/cri-containerd-0a1b.scope", 1, False, True), ("/", 70, True, True), ("/other-0a2b", 1, True, False)],
)
def test_the_container_runtime_is_asked_about_a_process_only_if_its_cgroup_does_not_identify_it(
    tmp_path, group, parent, is_inspected, is_etcd
):
    for name, text in (("crictl", CRICTL), ("ss", SS)):
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    (tmp_path / "77").mkdir()
    (tmp_path / "77/cgroup").write_text(f"0::{group}\n")
    (tmp_path / "77/status").write_text(f"PPid:\t{parent}\n")
    argv = ["sh", "-c", listeners.LISTENERS_SCRIPT.replace("/proc/", f"{tmp_path}/"), "runbook", "2379", "etcd"]
    output = subprocess.check_output(argv, env={"PATH": f"{tmp_path}:{os.environ['PATH']}"}, text=True)
    assert listeners.parse_listening_sockets(output).is_container(77, "etcd") is is_etcd
    assert (tmp_path / "crictl.inspected").exists() is is_inspected
