"""What a host's manifests and its kubelet's settings become on another host, and which runtime that one uses."""

import json
import socket
import subprocess
from dataclasses import replace

import pytest
import yaml

from runbook.control_plane.supervisors.kubeadm import kubelet, needs, new_machine, scripts
from runbook.control_plane.supervisors.kubeadm.newcomer import Newcomer
from runbook.control_plane.supervisors.static_pods import pod_manifest, repair_scripts
from runbook.lab.layout import Host
from runbook.lab.manifests import manifests
from runbook.plan.bundle import Bundle, File
from tests.support.kubeadm_host import CLUSTER, MANIFESTS, pod
from tests.support.repair_plans import plan

OLD, NEW = Host("m1", "cp1", "10.0.1.1", False), Host("m2", "cp2", "10.0.1.11", False)
MEMBERS = "m1=https://10.0.1.1:2380,m2=https://10.0.1.11:2380"


def two_words(text):
    data = yaml.safe_load(text)
    container = data["spec"]["containers"][0]
    program, *flags = container["command"]
    pairs = ([flag] if flag.endswith(("true", "false")) else flag.split("=", 1) for flag in flags)
    container.update(command=[program], args=[word for pair in pairs for word in pair])
    return yaml.safe_dump(data)


FORMS = {
    "comments": lambda text: text.replace("\n", "  # a comment\n"),
    "flow": lambda text: yaml.safe_dump(yaml.safe_load(text), default_flow_style=True),
    "json": lambda text: json.dumps(yaml.safe_load(text)),
    "two words": two_words,
}


def newcomer(*more, form=str, **fields):
    files = (File(f"{MANIFESTS}/{name}", form(text).encode()) for name, text in manifests(OLD, [OLD]).items())
    bundle = replace(Bundle("m1", MANIFESTS, (*files, *more), CLUSTER), **fields)
    return Newcomer(bundle, OLD.ip, plan("add: m2").node("m2"), MEMBERS, 6443)


def init(new):
    return next(yaml.safe_load_all(new.kubeadm_config()))


@pytest.mark.slow
@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("name", ["etcd", "kube-apiserver"])
def test_a_manifest_in_any_form_gets_the_settings_of_the_other_host(form, name):
    made, wanted = newcomer(form=FORMS[form]).manifest(name), manifests(NEW, [OLD, NEW])[f"{name}.yaml"]
    assert pod_manifest.parse_manifest(made).settings == pod_manifest.parse_manifest(wanted).settings
    assert made.count(NEW.ip) == wanted.count(NEW.ip)


@pytest.mark.parametrize(
    ("version", "flags"), [("v1beta3", {"node-ip": NEW.ip}), ("v1beta4", [{"name": "node-ip", "value": NEW.ip}])]
)
def test_the_kubelet_gets_its_own_node_ip(version, flags):
    new = newcomer(kubelet_flags=(("node-ip", OLD.ip),), cluster_configuration=CLUSTER.replace("v1beta4", version))
    assert init(new)["nodeRegistration"]["kubeletExtraArgs"] == flags


@pytest.mark.parametrize(("text", "applied"), [("maxPods: 200", True), (f"address: {OLD.ip}", False)])
def test_patches_for_the_kubelet_are_applied_or_named(text, applied):
    new = newcomer(File(f"{needs.PATCHES}/kubeletconfiguration0+merge.yaml", text.encode()))
    assert ("patches" in init(new), not list(kubelet.settings_not_passed_on(new.bundle, OLD.ip))) == (applied, applied)


@pytest.mark.parametrize("name", ["admin", "super-admin"])
def test_super_admin_is_issued_only_for_a_pod_that_mounts_it(name):
    text = pod("kube-vip", {"/kubeconfig": f"/etc/kubernetes/{name}.conf"}) + "# super-admin.conf"
    packed = newcomer(File(f"{MANIFESTS}/kube-vip.yaml", text.encode())).pack()
    assert packed.endswith(" super-admin\n") == (name == "super-admin")


@pytest.mark.parametrize(
    ("serves", "configuration", "wanted"),
    [
        ("cri-dockerd.sock", "", "cri-dockerd.sock"),
        ("no-crictl", "", "cri-dockerd.sock"),
        (".sock", "timeout: 2", "containerd.sock"),
        (".sock", "runtime-endpoint: '/own.sock' # ours", "unix:///own.sock"),
    ],
)
def test_on_a_host_with_docker_the_kubelet_gets_the_endpoint_of_crictl(
    tmp_path, monkeypatch, serves, configuration, wanted
):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "containerd").mkdir()
    (tmp_path / "crictl.yaml").write_text(configuration)
    for path in ("containerd/containerd.sock", "cri-dockerd.sock"):
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(path)
    crictl = f"crictl() {{ case $2 in *{serves}) ;; *) return 1 ;; esac; }}"
    text = crictl + scripts.FIND_RUNTIME.replace(" /run/", " ./").replace(" /etc/", " ./")
    assert new_machine.parse_runtime_socket(subprocess.check_output(["sh", "-c", text], text=True)).endswith(wanted)


def test_a_repair_starts_docker_although_its_containerd_runs():
    host = """
    sleep() { :; }
    crictl() { [ "$started" = "start docker cri-docker" ]; }
    systemctl() {
      case $* in show*) echo UnitFileState=enabled ;; start*) started=$* ;; is-active*docker) return 3 ;; esac
    }
    """
    assert subprocess.run(["sh", "-c", host + repair_scripts.RUNTIME], check=False).returncode == 0


@pytest.mark.parametrize("named", ["", "cri-docker"])
def test_a_repair_starts_dockers_shim_by_the_name_that_kubespray_gives_it(named):
    host = """
    sleep() { :; }
    crictl() { [ "$started" = "start docker cri-dockerd" ]; }
    systemctl() {
      case $* in
        show*cri-dockerd*) echo LoadState=loaded; echo UnitFileState=enabled ;;
        start*) started=$* ;;
        is-active*cri-docker*) return 3 ;;
      esac
    }
    """
    script = f"KUBELET_RUNTIME={named}{host}{repair_scripts.RUNTIME}"
    assert subprocess.run(["sh", "-c", script], check=False).returncode == 0
