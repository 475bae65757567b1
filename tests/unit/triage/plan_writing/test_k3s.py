"""The refusal of k3s and RKE2. The real scripts run on directories that are laid out like their servers."""

import os
import re
import subprocess
from collections.abc import Mapping
from pathlib import Path

import pytest

from runbook.base.errors import Refused
from runbook.control_plane.facts.discovering import setup
from runbook.hosts.programs import distributions, k3s_server
from runbook.restore.checks.preflight import distribution
from tests.support.discovered_hosts import Machine, cluster, draft_plan
from tests.support.golden import golden
from tests.support.healthy_cluster import NODES, four_manifests

SECRET = "hunter2"
K3S, RKE2 = "var/lib/rancher/k3s/server", "var/lib/rancher/rke2/server"
CONFIG = "etc/rancher/k3s/config.yaml"
MEMBER = {f"{K3S}/token": SECRET, f"{K3S}/db/etcd/member/wal/0.wal": ""}
JOINED = MEMBER | {CONFIG: f"token: {SECRET}\nserver: https://10.0.1.11:6443"}
SNAPSHOT = {f"{K3S}/db/snapshots/etcd-snapshot-m2-1719006129.zip": ""}


def asked(root: Path, files: Mapping[str, str], script: str, *words: str, options: str = "") -> list[str]:
    """Run a script on a host below ``root``. ``options`` are those in the unit of k3s."""
    unit = f"ExecStart={{ path=/opt/bin/k3s ; argv[]=/opt/bin/k3s server {options} ; ignore_errors=no ; pid=0 }}"
    for name, text in {**files, "bin/systemctl": f'#!/bin/sh\n[ "$3" = k3s ] && echo "{unit}"'}.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text.replace("ROOT", str(root)))
    (root / "bin/systemctl").chmod(0o755)
    text = re.sub(r"""(?<=[ ="-])(?=/(etc|var/lib|root|tmp|proc|usr/local)/)""", str(root), script)
    env = os.environ | {"PATH": f"{root}/bin:{os.environ['PATH']}"}
    argv = ["sh", "-c", text, "runbook", *(word.replace("ROOT", str(root)) for word in words)]
    done = subprocess.run(argv, capture_output=True, text=True, check=True, env=env)
    assert SECRET not in done.stdout + done.stderr
    return done.stdout.replace(str(root), "").splitlines()


def look(root: Path, files: Mapping[str, str], options: str = "") -> list[str]:
    signs = "|".join(f"ROOT{sign}" for sign in distributions.SIGNS)
    return asked(root, files, setup.READ_SETUP, signs, "ROOT/etc/kubernetes/manifests", options=options)


def machine(root: Path, name: str, files: Mapping[str, str], options: str = "") -> Machine:
    lines = [line for line in look(root / name, files, options) if line.startswith(("rancher ", "sign "))]
    return Machine(name, files={"other.yaml": "x"}, more=lines)


def server(root: Path, files: Mapping[str, str], options: str = "") -> k3s_server.K3sServer:
    found = k3s_server.parse_server(line.removeprefix("rancher ") for line in look(root, files, options))
    assert found
    return found


def refused(*machines: Machine) -> Refused:
    with pytest.raises(Refused) as caught:
        draft_plan(machines)
    assert caught.value.reference == "distribution-unsupported"
    return caught.value


def commands(error: Refused) -> list[str]:
    return [line.removeprefix("ssh root@") for line in error.by_hand if not line.startswith("#")]


@pytest.mark.slow
def test_the_order_has_the_names_of_this_cluster(tmp_path: Path) -> None:
    hosts = {"m1": JOINED, "m2": MEMBER | SNAPSHOT, "m3": JOINED, "w1": {CONFIG: "server: https://10.0.1.11:6443"}}
    error = refused(*(machine(tmp_path, name, files) for name, files in hosts.items()))
    reset = f"/opt/bin/k3s server --cluster-reset --cluster-reset-restore-path=/{K3S}/db/snapshots/SNAPSHOT"
    assert commands(error) == [
        f"10.0.1.11 ls -lt /{K3S}/db/snapshots",
        *(f"10.0.1.{n} systemctl stop k3s" for n in (10, 11, 12)),
        f"10.0.1.11 {reset} --etcd-s3=false",
        "10.0.1.11 systemctl start k3s",
        *(f"10.0.1.{n} mv -T /{K3S}/db /{K3S}/db.before-restore" for n in (10, 12)),
        *(f"10.0.1.{n} systemctl start k3s" for n in (10, 12)),
    ]
    golden(error)


def test_the_founder_has_lost_its_data_and_a_host_is_silent(tmp_path: Path) -> None:
    hosts = [machine(tmp_path, "m1", {f"{K3S}/token": SECRET}), machine(tmp_path, "m2", JOINED | SNAPSHOT)]
    error = refused(*hosts, Machine("m3", up=False))
    assert [line.split()[0] for line in commands(error) if "--cluster-reset" in line] == ["10.0.1.11"]
    golden(error)


def test_the_commands_for_a_single_rke2_server_use_its_own_data_directory(tmp_path: Path) -> None:
    files = {"etc/rancher/rke2/config.yaml": "data-dir: ROOT/srv/rke2", "srv/rke2/server/db/etcd/member/x": ""}
    reset = "rke2 server --cluster-reset --cluster-reset-restore-path=/srv/rke2/server/db/snapshots/SNAPSHOT"
    assert commands(refused(machine(tmp_path, "m1", files))) == [
        "10.0.1.10 systemctl stop rke2-server",
        f"10.0.1.10 {reset} --etcd-s3=false --data-dir=/srv/rke2",
        "10.0.1.10 systemctl start rke2-server",
    ]


@pytest.mark.parametrize(
    "files",
    [{f"{K3S}/db/state.db": ""}, {f"{K3S}/token": "", CONFIG: f"datastore-endpoint: mysql://a:{SECRET}@tcp(db)/k3s"}],
    ids=["sqlite", "external"],
)
def test_without_etcd_there_is_no_order(files: Mapping[str, str], tmp_path: Path) -> None:
    error = refused(machine(tmp_path, "m1", files))
    assert error.by_hand == ()
    golden(error.meaning)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("files", "options", "joins"),
    [
        ({CONFIG: "# server: https://a:6443\ntls-san:\n  - server: a"}, f"--cluster-init --token {SECRET}", False),
        ({CONFIG: '"server": "https://a:6443"'}, "", True),
        ({f"{CONFIG}.d/50-rancher.yaml": '{\n  "server": "https://a:6443",\n  "x": 1\n}'}, "", True),
        ({CONFIG: "server: https://a:6443", f"{CONFIG}.d/9.yaml": 'server: ""  # not now'}, "", False),
        ({f"{CONFIG}.d/9.yaml.bak": "server: https://a:6443"}, "", False),
        ({"etc/systemd/system/k3s.service.env": f"K3S_TOKEN='{SECRET}'\nK3S_URL='https://a:6443'"}, "", True),
        ({}, f"--token={SECRET} --server=https://a:6443", True),
        ({}, "-s https://a:6443", True),
    ],
    ids=["none", "quoted", "json", "overridden", "ignored file", "environment", "option", "short option"],
)
def test_the_join_setting_is_found_in_each_place_where_it_may_be(
    files: Mapping[str, str], options: str, joins: bool, tmp_path: Path
) -> None:
    assert server(tmp_path, MEMBER | dict(files), options).joins is joins


def test_the_newest_snapshot_in_the_directory_of_the_unit(tmp_path: Path) -> None:
    (tmp_path / "b").mkdir()
    for name, at in (("a", 1), ("b", 3), ("c", 2)):
        (tmp_path / "b" / name).touch()
        os.utime(tmp_path / "b" / name, (at, at))
    found = server(tmp_path, MEMBER | {CONFIG: "etcd-snapshot-dir: /a"}, "--etcd-snapshot-dir ROOT/b")
    assert (found.snapshots, found.newest) == ("/b", "b")


def test_the_static_pods_of_rke2_are_not_taken_for_kubeadms(tmp_path: Path) -> None:
    pods = "var/lib/rancher/rke2/agent/pod-manifests"
    files = {
        "etc/rancher/rke2/config.yaml": "",
        f"{RKE2}/db/etcd/member/x": "",
        f"{pods}/etcd.yaml": four_manifests(NODES[0])["etcd.yaml"] or "",
        "proc/7/comm": "kubelet\n",
        "proc/7/cmdline": f"kubelet\0--pod-manifest-path=ROOT/{pods}\0",
    }
    assert {"manifests /etc/kubernetes/manifests", "sign /etc/rancher/rke2"} <= set(look(tmp_path, files))
    lines = asked(tmp_path, files, distribution.SIGNS_SCRIPT, f"ROOT/{pods}", "ROOT/etc/rancher/rke2")
    assert distribution.find_refusal("\n".join(lines))


def test_what_k3s_has_left_on_a_host_of_kubeadm_is_ignored(tmp_path: Path) -> None:
    assert len(draft_plan(cluster(m1={"more": machine(tmp_path, "m1", MEMBER).more})).nodes) == 3
