"""Without manifests in the backup, the snapshot's mirror pods supply hand edits and the other static pods."""

import base64
import copy
import json
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from runbook.control_plane.supervisors.kubeadm import (
    carry_over,
    control_plane,
    mirror_pods,
    mounted_paths,
    new_manifests,
)
from runbook.control_plane.supervisors.kubeadm.newcomer import Newcomer
from runbook.plan.bundle import Bundle
from runbook.plan.mirrored_pod import MirroredPod
from runbook.plan.plan import Node
from tests.support.stored_bundles import HOST
from tests.unit.triage.plan_writing.test_keys_beside_a_snapshot import KUBEADMS, WITHOUT_LIST, Machines, data, pki, read

pytestmark = pytest.mark.slow

MANIFESTS = "/etc/kubernetes/manifests"
SECRET = "hidden-value"


def build_kubeadm_pod(name: str, *flags: str, **fields: object) -> dict:
    pod = yaml.safe_load(KUBEADMS[f"{name}.yaml"])
    get_main_container(pod)["command"] += flags
    get_main_container(pod).update(fields)
    return pod


def build_other_pod(name: str = "kube-vip", **fields: object) -> dict:
    container = {"name": name, "image": f"example.org/{name}:1", **fields}
    metadata = {"name": name, "namespace": "kube-system"}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": [container]}}


def get_main_container(pod: dict) -> dict:
    return pod["spec"]["containers"][0]


def add_mount(pod: dict, path: str, kind: str = "DirectoryOrCreate", name: str = "added", **fields: object) -> dict:
    pod["spec"].setdefault("volumes", []).append({"name": name, "hostPath": {"path": path, "type": kind}})
    get_main_container(pod).setdefault("volumeMounts", []).append({"name": name, "mountPath": path, **fields})
    return pod


def build_mirror_pod(manifest: dict, host: str = "m1", **metadata: object) -> tuple[str, dict]:
    """Return the pod with all that a kubelet and an API server add."""
    pod = copy.deepcopy(manifest)
    name = f"{pod['metadata']['name']}-{host}"
    annotations = {f"kubernetes.io/config.{key}": "1" for key in ("mirror", "hash", "seen", "source")}
    pod["metadata"] |= {
        "name": name,
        "annotations": pod["metadata"].get("annotations", {}) | annotations,
        "ownerReferences": [{"apiVersion": "v1", "kind": "Node", "name": host, "uid": f"uid-{host}"}],
        **metadata,
    }
    pod["spec"] |= {
        "nodeName": host,
        "tolerations": [{"effect": "NoExecute", "operator": "Exists"}],
        "priority": 0,
    }
    pod["spec"] = {"dnsPolicy": "ClusterFirst", "securityContext": {}} | pod["spec"]
    get_main_container(pod).setdefault("terminationMessagePolicy", "File")
    for probe in (value for key, value in get_main_container(pod).items() if key.endswith("Probe")):
        probe.setdefault("successThreshold", 1)
    return f"pods/{pod['metadata']['namespace']}/{name}", pod


def build_backup(folder: Path, *pods: dict | tuple[str, dict], files: dict[str, bytes] | None = None) -> Bundle:
    """Each of kubeadm's pods has a mirror pod without edits, unless it is given."""
    unedited = [build_mirror_pod(yaml.safe_load(text)) for text in KUBEADMS.values()]
    objects = dict([*unedited, *(build_mirror_pod(pod) if isinstance(pod, dict) else pod for pod in pods)])
    return read(folder, pki("pki/") | {"etcd.db": data(*objects.items())} | (files or {}))


def add_manifests_as_init(bundle: Bundle) -> Bundle:
    return new_manifests.add_to(bundle, Machines(), ["new"])


def add_manifests_as_run(bundle: Bundle, entries: tuple[MirroredPod, ...] | None) -> Bundle:
    return new_manifests.add_to(bundle, Machines(), ["new"], replace(WITHOUT_LIST, from_mirror_pods=entries))


def install_manifests(bundle: Bundle) -> dict[str, dict]:
    """Return the manifests that the machine cp9 at 10.9.9.9 gets."""
    node = Node("cp9", "10.9.9.9", ("https://10.9.9.9:2380",), ("https://10.9.9.9:2379",))
    lines = Newcomer(bundle, HOST.ip, node, "cp9=https://10.9.9.9:2380", 6443).pack().splitlines()
    files = [line.split() for line in lines if line.startswith("manifest ")]
    return {name.removesuffix(".yaml"): yaml.safe_load(base64.b64decode(text[1:])) for _, text, name in files}


def describe_left_out(bundle: Bundle) -> str:
    return "; ".join(carry_over.describe_left_out(bundle))


def edit_api_server() -> dict:
    flags = ("--audit-log-path", "/var/log/audit/log", f"--oidc-client-id={SECRET}", "--service-account-issuer=second")
    pod = build_kubeadm_pod("kube-apiserver", *flags, image="example.org/kube-apiserver:v1.30.9")
    get_main_container(pod)["env"] = [{"name": "HTTPS_PROXY", "value": SECRET}]
    get_main_container(pod)["command"].remove("--authorization-mode=Node,RBAC")
    get_main_container(pod)["livenessProbe"] = {"tcpSocket": {"host": HOST.ip, "port": 6443}}
    pod["spec"]["hostAliases"] = [{"ip": HOST.ip, "hostnames": ["api.internal"]}]
    return add_mount(pod, "/var/log/audit")


def test_a_default_cluster_gets_kubeadms_manifests_and_an_empty_list(tmp_path: Path) -> None:
    bundle = add_manifests_as_init(build_backup(tmp_path))
    assert bundle.mirrored == ()
    assert describe_left_out(bundle) == ""
    assert {f"{name}.yaml": file.text for name, file in bundle.pods.items()} == KUBEADMS


def test_edits_are_listed_without_their_values_and_carried_over(tmp_path: Path) -> None:
    stored = build_backup(tmp_path, edit_api_server())
    (entry,) = add_manifests_as_init(stored).mirrored
    assert entry.lists == {
        "images": ("example.org/kube-apiserver:v1.30.9",),
        "flags": ("--service-account-issuer", "--audit-log-path", "--oidc-client-id"),
        "removed_flags": ("--authorization-mode",),
        "env": ("HTTPS_PROXY",),
        "host_paths": ("/var/log/audit",),
        "host_aliases": ("api.internal",),
        "probes": ("livenessProbe",),
    }
    bundle = add_manifests_as_run(stored, (entry,))
    got = install_manifests(bundle)["kube-apiserver"]["spec"]
    del got["containers"][0]["livenessProbe"]["successThreshold"]
    wanted = json.loads(json.dumps(edit_api_server()).replace(HOST.ip, "10.9.9.9"))["spec"]
    assert sorted(got["containers"][0].pop("command")) == sorted(wanted["containers"][0].pop("command"))
    assert got == wanted
    assert describe_left_out(bundle) == ""


def test_only_what_is_listed_is_installed_and_the_rest_is_named(tmp_path: Path) -> None:
    stored = build_backup(tmp_path, edit_api_server(), build_other_pod())
    entry = next(entry for entry in add_manifests_as_init(stored).mirrored if entry.is_component)
    bundle = add_manifests_as_run(stored, (MirroredPod(entry.manifest, entry.checksum, flags=("--audit-log-path",)),))
    assert yaml.safe_load(bundle.pods["kube-apiserver"].text) == build_kubeadm_pod(
        "kube-apiserver", "--audit-log-path", "/var/log/audit/log"
    )
    assert "kube-vip" not in install_manifests(bundle)
    assert all(
        name in describe_left_out(bundle) for name in ("kube-vip", "--oidc-client-id", "HTTPS_PROXY", "/var/log/audit")
    )
    assert SECRET not in describe_left_out(bundle)


def test_a_plan_without_a_list_gets_kubeadms_own_manifests(tmp_path: Path) -> None:
    bundle = add_manifests_as_run(build_backup(tmp_path, edit_api_server(), build_other_pod()), None)
    assert {f"{name}.yaml": file.text for name, file in bundle.pods.items()} == KUBEADMS


def test_another_value_than_the_plan_was_written_for_is_refused(tmp_path: Path) -> None:
    entries = add_manifests_as_init(build_backup(tmp_path / "a", build_other_pod(args=["--address=1"]))).mirrored
    with pytest.raises(new_manifests.NotWritten):
        add_manifests_as_run(build_backup(tmp_path / "b", build_other_pod(args=["--address=2"])), entries)


def test_another_static_pod_is_not_restored_with_a_host_path_that_is_not_listed(tmp_path: Path) -> None:
    stored = build_backup(tmp_path, add_mount(build_other_pod(), "/root"))
    (entry,) = add_manifests_as_init(stored).mirrored
    with pytest.raises(new_manifests.NotWritten, match="/root"):
        add_manifests_as_run(stored, (replace(entry, host_paths=()),))


def test_another_static_pod_gets_the_new_name_and_address_and_nothing_of_the_api_server(tmp_path: Path) -> None:
    def build_pod(name: str, address: str) -> dict:
        variables = [{"name": "node", "value": name}, {"name": "arp", "value": "y"}, {"name": "n", "value": "1e5"}]
        return build_other_pod(args=[f"-p{SECRET}", f"--bind={address}:80"], env=variables)

    bundle = add_manifests_as_init(build_backup(tmp_path, build_pod("m1", HOST.ip)))
    assert install_manifests(bundle)["kube-vip"] == build_pod("cp9", "10.9.9.9")
    assert bundle.mirrored[0].flags == ("--bind",)
    assert '"y"' in bundle.pods["kube-vip"].text, "the kubelet would take a plain y for true"


def test_what_belongs_to_the_old_member_is_never_carried_over(tmp_path: Path) -> None:
    flags = ("--force-new-cluster", "--initial-cluster-token=old", "--listen-metrics-urls=http://192.168.7.7:2381")
    variables = [{"name": "ETCD_FORCE_NEW_CLUSTER", "value": "true"}, {"name": "GOGC", "value": "50"}]
    etcd = build_kubeadm_pod("etcd", *flags, "--quota-backend-bytes=8589934592", env=variables)
    api = build_kubeadm_pod("kube-apiserver", "--etcd-servers=https://10.0.1.11:2379,https://10.0.1.12:2379")
    stored = build_backup(tmp_path, etcd, api)
    (entry,) = add_manifests_as_init(stored).mirrored
    assert entry.lists == {"flags": ("--quota-backend-bytes",), "env": ("GOGC",)}
    by_hand = replace(entry, flags=tuple(flag.partition("=")[0] for flag in flags), env=("ETCD_FORCE_NEW_CLUSTER",))
    bundle = add_manifests_as_run(stored, (by_hand,))
    assert yaml.safe_load(bundle.pods["etcd"].text) == build_kubeadm_pod("etcd")
    assert all(flag in describe_left_out(bundle) for flag in ("--listen-metrics-urls", "--etcd-servers"))


@pytest.mark.parametrize(
    "words",
    [
        pytest.param(("-force-new-cluster",), id="a single dash"),
        pytest.param(("-initial-cluster-token", "old"), id="a single dash and a separate value"),
        pytest.param(("$(HIDDEN)",), id="a variable as the flag"),
        pytest.param(("--force-$(PART)-cluster=true",), id="a variable inside the flag"),
    ],
)
def test_no_spelling_of_a_bootstrap_flag_passes_as_part_of_another_flag(tmp_path: Path, words: tuple[str, ...]) -> None:
    variables = [{"name": "HIDDEN", "value": "--force-new-cluster"}, {"name": "PART", "value": "new"}]
    bundle = add_manifests_as_init(
        build_backup(tmp_path, build_kubeadm_pod("etcd", "--max-wals=9", *words, "-debug", env=variables))
    )
    assert yaml.safe_load(bundle.pods["etcd"].text) == build_kubeadm_pod(
        "etcd", "--max-wals=9", "-debug", env=variables
    )
    assert bundle.mirrored[0].flags == ("--max-wals", "-debug")


@pytest.mark.parametrize(
    "padding", [pytest.param("=", id="one padding character"), pytest.param("==", id="two padding characters")]
)
def test_a_base64_value_that_begins_with_a_dash_is_not_listed_as_a_flag(tmp_path: Path, padding: str) -> None:
    bundle = add_manifests_as_init(
        build_backup(tmp_path, build_other_pod(args=["--token", f"-{SECRET}{padding}", "-port=80"]))
    )
    assert bundle.mirrored[0].flags == ("--token", "-port")


@pytest.mark.parametrize(
    "source",
    [
        pytest.param({"image": {"reference": "example.org/unlisted:1"}}, id="an image"),
        pytest.param({"nfs": {"server": "192.0.2.1", "path": "/bin"}}, id="NFS"),
    ],
)
def test_a_volume_that_the_plan_cannot_list_is_reported_and_left_out(tmp_path: Path, source: dict) -> None:
    pods = [add_mount(pod, "/usr/local/bin") for pod in (build_kubeadm_pod("etcd", "--max-wals=9"), build_other_pod())]
    for pod in pods:
        pod["spec"]["volumes"][-1] = {"name": "added", **source}
    bundle = add_manifests_as_init(build_backup(tmp_path, *pods))
    assert yaml.safe_load(bundle.pods["etcd"].text) == build_kubeadm_pod("etcd", "--max-wals=9")
    assert "kube-vip" not in bundle.pods
    assert describe_left_out(bundle).count("volume added") == 2


@pytest.mark.parametrize(
    "metadata",
    [
        pytest.param({"ownerReferences": []}, id="no owner"),
        pytest.param(
            {"ownerReferences": [{"kind": "Node", "name": "m1", "uid": "guessed"}]}, id="a Node with another UID"
        ),
        pytest.param(
            {"ownerReferences": [{"kind": "DaemonSet", "name": "m1", "uid": "uid-m1"}]}, id="an owner that is no Node"
        ),
        pytest.param({"namespace": "default"}, id="another namespace"),
    ],
)
def test_a_pod_that_may_be_forged_is_only_named(tmp_path: Path, metadata: dict) -> None:
    bundle = add_manifests_as_init(
        build_backup(
            tmp_path, build_mirror_pod(build_other_pod(), **metadata), build_mirror_pod(edit_api_server(), **metadata)
        )
    )
    assert bundle.mirrored == ()
    assert "kube-vip-m1" in describe_left_out(bundle)


@pytest.mark.parametrize(
    "command",
    [
        pytest.param(["/usr/local/bin/etcd"], id="started directly"),
        pytest.param(["sh", "-c", "exec etcd --force-new-cluster"], id="started by a shell"),
    ],
)
def test_a_second_etcd_is_only_named(tmp_path: Path, command: list[str]) -> None:
    bundle = add_manifests_as_init(
        build_backup(
            tmp_path, build_other_pod("rescue", command=command), build_other_pod("backup", command=["etcdctl"])
        )
    )
    assert [entry.name for entry in bundle.mirrored] == ["backup"]
    assert "rescue-m1" in describe_left_out(bundle)


def test_a_snapshot_without_mirror_pods_gives_kubeadms_manifests(tmp_path: Path) -> None:
    stored = read(tmp_path, pki("pki/"))
    assert add_manifests_as_init(stored).pods == add_manifests_as_run(stored, None).pods
    assert "etcd.yaml" in describe_left_out(add_manifests_as_init(stored))


def test_a_manifest_in_the_backup_wins(tmp_path: Path) -> None:
    own = {
        "manifests/etcd.yaml": KUBEADMS["etcd.yaml"].encode(),
        "manifests/vip.yaml": json.dumps(build_other_pod()).encode(),
    }
    bundle = add_manifests_as_init(
        build_backup(tmp_path, build_kubeadm_pod("etcd", "--debug"), build_other_pod(args=["--old"]), files=own)
    )
    assert bundle.mirrored == ()
    assert describe_left_out(bundle) == ""
    assert [bundle.pods[name].content for name in ("etcd", "vip")] == list(own.values())


def test_pods_and_flags_that_only_another_control_plane_had_are_reported(tmp_path: Path) -> None:
    labels = {"node-role.kubernetes.io/control-plane": ""}
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "m2", "uid": "uid-m2", "labels": labels}}
    pods = [
        build_mirror_pod(build_other_pod("haproxy"), "m2"),
        build_mirror_pod(build_kubeadm_pod("etcd", "--max-wals=9", "--name=m2"), "m2"),
    ]
    text = describe_left_out(add_manifests_as_init(build_backup(tmp_path, ("minions/m2", node), *pods)))
    assert "haproxy" in text
    assert "--max-wals" in text
    assert "--name" not in text


def test_what_a_webhook_added_is_left_out() -> None:
    manifest = build_other_pod(env=[{"name": "own", "value": "1"}])
    _, pod = build_mirror_pod(add_mount(copy.deepcopy(manifest), "/injected"))
    get_main_container(pod)["env"].append({"name": "injected", "value": "1"})
    get_main_container(pod)["resources"] = {"requests": {"memory": "11Mi"}}
    pod["spec"]["containers"].append({"name": "sidecar", "image": "sidecar"})
    variables = {'k:{"name":"own"}': {".": {}, "f:name": {}, "f:value": {}}}
    container = {".": {}, "f:name": {}, "f:image": {}, "f:resources": {}, "f:env": variables}
    fields = {"f:spec": {"f:containers": {'k:{"name":"kube-vip"}': container}}}
    pod["metadata"]["managedFields"] = [{"manager": "kubelet", "fieldsV1": fields}]
    assert mirror_pods.restore_manifest("kube-vip", pod) == manifest


def test_a_volume_with_another_path_keeps_its_name(tmp_path: Path) -> None:
    etcd = build_kubeadm_pod("etcd")
    (volume,) = (volume for volume in etcd["spec"]["volumes"] if volume["name"] == "etcd-data")
    volume["hostPath"]["path"] = "/var/lib/etcd-from-backup"
    manifests = install_manifests(add_manifests_as_init(build_backup(tmp_path, etcd)))
    assert {volume["name"] for volume in manifests["etcd"]["spec"]["volumes"]} == {"etcd-data", "etcd-certs"}


def test_a_file_in_one_of_kubeadms_volumes_is_mounted_once(tmp_path: Path) -> None:
    stored = build_backup(
        tmp_path, build_kubeadm_pod("kube-apiserver", "--encryption-provider-config=/etc/ssl/certs/keys.yaml")
    )
    entries = add_manifests_as_init(stored).mirrored
    planned = replace(WITHOUT_LIST, from_mirror_pods=entries)
    assert "extraVolumes" not in new_manifests.write_configuration(stored, planned)
    assert "encryption" not in new_manifests.write_configuration(stored, replace(planned, from_mirror_pods=()))


def test_missing_paths_are_told_apart(tmp_path: Path) -> None:
    keys = {"resources": [{"providers": [{"kms": {"endpoint": "unix:///run/kms/socket"}}]}]}
    flags = ("--encryption-provider-config=/etc/kubernetes/enc/keys.yaml", "--audit-policy-file=/srv/policy.yaml")
    api = build_kubeadm_pod("kube-apiserver", *flags, "--audit-log-path=/var/log/audit/log")
    for name, path, kind in (
        ("keys", "/etc/kubernetes/enc", "Directory"),
        ("kms", "/run/kms", "DirectoryOrCreate"),
        ("policy", "/srv/policy.yaml", "FileOrCreate"),
        ("log", "/var/log/audit", "Directory"),
    ):
        add_mount(api, path, kind, name)
    haproxy = add_mount(build_other_pod("haproxy"), "/etc/haproxy/haproxy.cfg", "FileOrCreate")
    keepalived = add_mount(build_other_pod("keepalived"), "/etc/keepalived", "")
    stored = build_backup(tmp_path, api, haproxy, keepalived, files={"enc/keys.yaml": json.dumps(keys).encode()})
    plane = control_plane.parse_control_plane(add_manifests_as_init(stored))
    assert {mounted.path: (mounted.kind.name, mounted.is_vital) for mounted in mounted_paths.find_expected(plane)} == {
        "/srv/policy.yaml": ("FILE", True),
        "/run/kms/socket": ("SOCKET", False),
        "/etc/haproxy/haproxy.cfg": ("FILE", False),
        "/etc/keepalived": ("SETTINGS", False),
    }
    assert mounted_paths.find_directories(plane) == ["/etc/haproxy", "/etc/keepalived", "/srv", "/var/log/audit"]
