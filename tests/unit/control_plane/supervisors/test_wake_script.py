"""Starting the kubelet for a repair: an API server is ended only if it cannot serve."""

import os
import subprocess

import pytest

from runbook.control_plane.supervisors.static_pods import repair_scripts

OWN = "https://127.0.0.1:2379"
CRICTL = 'case $* in stop*) echo "$*" >&2 ;; *=etcd) printf "$ETCD" ;; *) echo api ;; esac'


@pytest.mark.parametrize(
    ("servers", "etcd", "ended"), [(OWN, "", True), (OWN, "runs", False), (f"{OWN},https://10.0.1.11:2379", "", False)]
)
def test_an_api_server_without_its_only_etcd_is_ended(tmp_path, servers, etcd, ended):
    for name, text in (("crictl", CRICTL), ("systemctl", ":")):
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    (tmp_path / "cmdline").write_text(f"kube-apiserver\0--etcd-servers={servers}\0--other=a,b\0")
    script = repair_scripts.SERVICES.replace("/proc/$pid/", "")
    argv = ["sh", "-c", script, "runbook", "renewed", "started", ":", ".", "etcd", "kube-apiserver"]
    env = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "ETCD": etcd}
    done = subprocess.run(argv, cwd=tmp_path, env=env, capture_output=True, text=True, check=True)
    assert done.stderr == ("stop --timeout 0 api\n" if ended else "")
