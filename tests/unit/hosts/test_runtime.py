"""The kubelet's files name the runtime. The scripts run in real shells, without any program on PATH."""

import re
import shutil
import subprocess

import pytest

from runbook.hosts import container_runtime
from runbook.hosts.address import Address
from runbook.hosts.commands import runtime_command
from runbook.hosts.programs.tools import STORE_OF
from tests.support.healthy_cluster import NODES

CRIO, OTHER = "unix:///var/run/crio/crio.sock", "unix:///run/containerd/containerd.sock"
FLAG, KEY = "--container-runtime-endpoint", "containerRuntimeEndpoint"
CONFIG, FLAGS = "/var/lib/kubelet/config.yaml", "/var/lib/kubelet/kubeadm-flags.env"
OWN = "/etc/systemd/system/kubelet.service.d/20-own.conf"
KUBEADM = {
    "/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf": f"""[Service]
Environment="KUBELET_CONFIG_ARGS=--config={CONFIG}"
EnvironmentFile=-{FLAGS}
EnvironmentFile=-/etc/default/kubelet
ExecStart=
ExecStart=/usr/bin/kubelet $KUBELET_CONFIG_ARGS $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS
""",
    CONFIG: f"{KEY}: {OTHER}\n",
}
NAMED = {
    "config": {CONFIG: f"{KEY}: '{CRIO}' # ours\r\n# {KEY}: {OTHER}"},
    "json": {CONFIG: f'{{"a":1,"{KEY}":"{CRIO}","b":"/c"}}'},
    "instance": {CONFIG: f'{KEY}: ""', "/var/lib/kubelet/instance-config.yaml": f'{KEY}: "{CRIO}"'},
    "flag": {FLAGS: f'KUBELET_KUBEADM_ARGS="{FLAG}={CRIO} --v=2"\n#KUBELET_KUBEADM_ARGS={FLAG}={OTHER}'},
    "later flag": {
        FLAGS: f"KUBELET_KUBEADM_ARGS={FLAG}={OTHER}",
        "/etc/default/kubelet": f'KUBELET_EXTRA_ARGS="--v=2 \\\n  {FLAG} /var/run/crio/crio.sock"\r\n',
    },
    "drop-ins": {
        OWN: 'Environment="A=b" "KUBELET_EXTRA_ARGS=--config-dir=/etc/k"',
        "/etc/k/1.conf": f"{KEY}: {OTHER}",
        "/etc/k/2/a.conf": f"{KEY}: {CRIO}",
        "/etc/k/3.bak": f"{KEY}: {OTHER}",
    },
    "order of drop-ins": {
        FLAGS: f"KUBELET_KUBEADM_ARGS={FLAG}={CRIO}",
        OWN.replace("20-", "0-"): f"ExecStart=/usr/bin/kubelet {FLAG}={OTHER}",
    },
    "variable": {OWN: f"Environment=EP={CRIO}\nExecStart=/usr/bin/kubelet {FLAG}=${{EP}}"},
    "own command": {
        FLAGS: f"KUBELET_KUBEADM_ARGS={FLAG}={OTHER}",
        OWN: "Environment=OWN=/etc/own\nExecStart=\nExecStart=/usr/bin/kubelet \\\n\t--config ${OWN}",
        "/etc/own": f"{KEY}: {CRIO}",
    },
}
FIND = container_runtime.FIND_ENDPOINT_SCRIPT + 'echo "$CONTAINER_RUNTIME_ENDPOINT,$KUBELET_RUNTIME,$news"'


@pytest.fixture(params=["sh", "bash"])
def run(request, tmp_path):
    def moved(text):
        return re.sub(r"/etc/|/var/lib/kubelet/|/usr/lib/|/run/systemd/", rf"{tmp_path}\g<0>", text)

    def with_files(script, files):
        for name, text in files.items():
            (tmp_path / name[1:]).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name[1:]).write_text(moved(text))
        argv = [shutil.which(request.param), "-c", moved(script)]
        return subprocess.check_output(argv, env={"PATH": "/none"}, stderr=subprocess.STDOUT, text=True).strip()

    return with_files


@pytest.mark.parametrize("where", NAMED)
def test_the_endpoint_is_the_one_that_the_kubelet_would_take(run, where):
    assert run(FIND, KUBEADM | NAMED[where]) == f"{CRIO},crio,{CRIO}"


def test_people_need_the_endpoint_only_where_crictl_would_ask_another(run):
    assert run(FIND, {}) == ",,"
    assert run(FIND, KUBEADM) == f"{OTHER},containerd,"
    assert run(FIND, {"/etc/crictl.yaml": f"runtime-endpoint: {CRIO}"}) == f"{OTHER},containerd,{OTHER}"


@pytest.mark.parametrize(
    ("name", "file", "text"),
    [
        ("crio", "/etc/containers/storage.conf", 'graphroot = "/data"\nrunroot = "/run/a"'),
        ("crio", "/etc/crio/crio.conf.d/10.conf", 'root="/data"\nruntime_root = "/run/crun"'),
        ("cri-docker", "/etc/docker/daemon.json", '{"data-root": "/data"}'),
        ("containerd", "/etc/containerd/config.toml", "root = '/data'\n  root_path = '/a'\n[plugins.a]\nroot = '/b'"),
    ],
)
def test_a_relocated_store_of_the_runtime_is_read_from_its_configuration(run, name, file, text):
    assert run(f'{STORE_OF}store_of {name}; echo "$value"', {file: text}) == "/data"


def test_a_printed_crictl_has_the_endpoint_of_its_host(monkeypatch):
    monkeypatch.setattr(container_runtime, "_CUSTOM_ENDPOINTS", {})
    for node, news in zip(NODES, (CRIO, "0", "unix:///a;b"), strict=True):
        container_runtime.record_endpoint(Address.from_ssh(node.name, node.host, node.ssh), news)
    assert ["unix:" in runtime_command(node, "crictl", "ps") for node in NODES] == [True, False, False]
