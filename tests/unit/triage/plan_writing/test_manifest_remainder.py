"""Each edit of one of kubeadm's manifests reaches the new machines, or the dry run names it."""

import json
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import pytest
import yaml
from hypothesis import Phase, given, settings
from hypothesis import strategies as st

from runbook.control_plane.supervisors.kubeadm import carry_over, hand_edits, mirror_pods
from runbook.control_plane.supervisors.kubeadm.newcomer import Newcomer
from runbook.plan.bundle import Bundle
from runbook.plan.mirrored_pod import MirroredPod
from runbook.plan.plan import Node
from runbook.plan.services import COMPONENTS
from tests.support.stored_bundles import HOST
from tests.unit.triage.plan_writing.test_mirror_pods import (
    SECRET,
    add_manifests_as_init,
    add_manifests_as_run,
    build_backup,
    build_kubeadm_pod,
    build_mirror_pod,
    build_other_pod,
    describe_left_out,
    get_main_container,
    install_manifests,
)

MAIN = ("spec", "containers", 0)
ADDITIONS = {
    ("metadata", "labels", "team"): SECRET,
    ("metadata", "annotations", "example.org/scrape"): SECRET,
    ("metadata", "annotations", "container.apparmor.security.beta.kubernetes.io/main"): SECRET,
    ("spec", "dnsPolicy"): "ClusterFirstWithHostNet",
    ("spec", "dnsConfig"): {"searches": [SECRET]},
    ("spec", "terminationGracePeriodSeconds"): 0,
    ("spec", "enableServiceLinks"): False,
    ("spec", "hostPID"): True,
    ("spec", "fieldOfALaterKubernetes"): SECRET,
    (*MAIN, "fieldOfALaterKubernetes"): {"key": SECRET},
    (*MAIN, "lifecycle"): {"preStop": {"exec": {"command": [SECRET]}}},
    (*MAIN, "securityContext"): {"runAsUser": 7},
    (*MAIN, "ports"): [{"containerPort": 9000, "hostPort": 9000, "protocol": "TCP"}],
    (*MAIN, "workingDir"): "/srv",
    (*MAIN, "resources", "limits"): {"memory": "8Gi"},
    (*MAIN, "livenessProbe", "terminationGracePeriodSeconds"): 90,
    (*MAIN, "livenessProbe", "httpGet", "httpHeaders"): [{"name": "Token", "value": SECRET}],
    (*MAIN, "volumeMounts", 0, "mountPropagation"): "HostToContainer",
    (*MAIN, "volumeMounts", 0, "subPath"): "inner",
}
APPENDED = {
    "the-variable": ((*MAIN, "env"), {"name": "the-variable", "value": SECRET}),
    "--the-flag": ((*MAIN, "command"), f"--the-flag={SECRET}"),
    "the-alias": (("spec", "hostAliases"), {"ip": "192.0.2.1", "hostnames": ["the-alias"]}),
    "the-sidecar": (("spec", "containers"), {"name": "the-sidecar", "image": "sidecar"}),
    "the-init": (("spec", "initContainers"), {"name": "the-init", "image": "init"}),
    "the-volume": (("spec", "volumes"), {"name": "the-volume", "emptyDir": {"medium": "Memory"}}),
}
NOT_EDITED = ("apiVersion", "kind", "name", "namespace", "creationTimestamp", "status", "priority", "mountPath")
"""These identify the pod or one of its items, or they have no effect on a static pod."""
MEMBER_FLAGS = ("--name", "--initial-cluster")


@dataclass(frozen=True)
class Edit:
    """Sets the value at a path, or removes it if the value is None. A warning about the edit must have the name."""

    name: str
    path: tuple
    value: object

    def apply(self, pod: dict) -> None:
        parent = pod
        for key in self.path[:-1]:
            parent = parent.setdefault(key, {}) if isinstance(parent, dict) else parent[key]
        if self.value is None:
            parent.pop(self.path[-1], None)
        else:
            parent[self.path[-1]] = self.value

    def is_in(self, pod: dict) -> bool:
        return look_up(pod, self.path) == self.value


@dataclass(frozen=True)
class ListEdit:
    """Removes one item from the list at a path, and appends another. Either may be None."""

    name: str
    path: tuple
    removed: object
    added: object

    def apply(self, pod: dict) -> None:
        items = [*(look_up(pod, self.path) or ()), self.added]
        Edit(self.name, self.path, [item for item in items if item not in (self.removed, None)]).apply(pod)

    def is_in(self, pod: dict) -> bool:
        items = look_up(pod, self.path) or ()
        return self.removed not in items and (self.added is None or self.added in items)


def look_up(value, path: tuple):
    for key in path:
        if value is not None:
            value = value.get(key) if isinstance(value, dict) else value[key]
    return value


def walk(value, path: tuple = ()) -> Iterator[tuple[tuple, object]]:
    """Yield the path and the value of each field that holds a single value."""
    if not isinstance(value, dict | list):
        yield path, value
        return
    for key, inner in value.items() if isinstance(value, dict) else enumerate(value):
        if key not in (*NOT_EDITED, "command"):
            yield from walk(inner, (*path, key))


def name_field(pod: dict, path: tuple) -> str:
    """Return the word by which a user knows the field at this path."""
    if "volumeMounts" in path:
        return look_up(pod, path[:5])["mountPath"]
    if "volumes" in path:
        return look_up(pod, path[:3])["hostPath"]["path"]
    if path[:3] == MAIN:
        return path[3]
    return path[-1] if path[0] == "metadata" else path[1]


def change_value(value: object) -> object:
    """Return another value of the same type. kubeadm writes a boolean only if it is true, so a boolean is removed."""
    if isinstance(value, bool):
        return None
    return value + 7 if isinstance(value, int) else f"{value}-edited"


def list_edits(component: str) -> list[Edit | ListEdit]:
    pod = build_kubeadm_pod(component)
    edits = [Edit(name_field(pod, path), path, value) for path, value in ADDITIONS.items()]
    edits += [Edit(name_field(pod, path), path, change_value(value)) for path, value in walk(pod)]
    edits += [ListEdit(name, path, None, item) for name, (path, item) in APPENDED.items()]
    for word in get_main_container(pod)["command"][1:]:
        flag = word.partition("=")[0]
        if flag not in MEMBER_FLAGS:
            edits += [ListEdit(flag, (*MAIN, "command"), word, added) for added in (None, f"{word}0")]
    return edits


@st.composite
def draw_edits(draw) -> tuple[str, list[Edit | ListEdit]]:
    """Draw edits with different names, so that a warning about one edit cannot cover another."""
    component = draw(st.sampled_from(COMPONENTS))
    edits = st.sampled_from(EDITS[component])
    return component, draw(st.lists(edits, min_size=1, max_size=8, unique_by=lambda edit: edit.name))


EDITS = {component: list_edits(component) for component in COMPONENTS}


@pytest.fixture(scope="module")
def unedited(tmp_path_factory: pytest.TempPathFactory) -> Bundle:
    return add_manifests_as_init(build_backup(tmp_path_factory.mktemp("backup")))


def replace_mirror_pod(bundle: Bundle, pod: dict) -> Bundle:
    """Return a bundle in which only this pod's manifest is new."""
    name = pod["metadata"]["name"]
    manifest = json.dumps(mirror_pods.restore_manifest(name, build_mirror_pod(pod)[1]))
    return replace(bundle, new_manifests=(name,), lost_host=replace(bundle.lost_host, manifests=((name, manifest),)))


def install_at_old_address(bundle: Bundle, name: str) -> dict:
    node = Node("m1", HOST.ip, (HOST.url(2380),), (HOST.url(2379),))
    return yaml.safe_load(Newcomer(bundle, HOST.ip, node, f"m1={HOST.url(2380)}", 6443).manifest(name))


def sort_volumes(pod: dict) -> dict:
    """Return the pod with the volume of each mount at the mount's own index, as kubeadm writes them."""
    volumes = {volume["name"]: volume for volume in pod["spec"]["volumes"]}
    mounted = [volumes.pop(mount["name"]) for mount in get_main_container(pod)["volumeMounts"]]
    return pod | {"spec": pod["spec"] | {"volumes": [*mounted, *volumes.values()]}}


@pytest.mark.slow
@settings(max_examples=40, phases=[Phase.generate])  # shrinking would take minutes
@given(draw_edits(), st.sets(st.sampled_from(["flags", "env", "host_paths", "probes", "fields"]), max_size=2))
def test_each_random_edit_is_carried_over_or_named(unedited: Bundle, drawn, emptied_lists: set[str]) -> None:
    component, edits = drawn
    pod = build_kubeadm_pod(component)
    for edit in edits:
        edit.apply(pod)
    stored = replace_mirror_pod(unedited, pod)
    entries = [replace(entry, **dict.fromkeys(emptied_lists, ())) for entry in carry_over.list_available(stored)]
    bundle = carry_over.add_listed(stored, entries)

    finished = sort_volumes(install_at_old_address(bundle, component))
    warning = describe_left_out(bundle)
    assert [edit for edit in edits if not edit.is_in(finished) and edit.name not in warning] == []
    assert SECRET not in f"{warning} {entries}"


def tune_etcd() -> dict:
    pod = build_kubeadm_pod("etcd", resources={"limits": {"memory": "8Gi"}})
    get_main_container(pod)["startupProbe"]["failureThreshold"] = 240
    pod["spec"] |= {"dnsConfig": {"nameservers": [HOST.ip]}, "terminationGracePeriodSeconds": 135}
    return pod


def test_timing_resources_and_dns_settings_are_carried_over(tmp_path: Path) -> None:
    bundle = add_manifests_as_init(build_backup(tmp_path, tune_etcd()))
    etcd = install_manifests(bundle)["etcd"]
    assert get_main_container(etcd)["startupProbe"]["failureThreshold"] == 240
    assert get_main_container(etcd)["resources"] == {"limits": {"memory": "8Gi"}}
    assert etcd["spec"]["dnsConfig"] == {"nameservers": ["10.9.9.9"]}
    assert etcd["spec"]["terminationGracePeriodSeconds"] == 135
    assert describe_left_out(bundle) == ""


def test_a_plan_of_0_9_0_gets_only_what_it_lists(tmp_path: Path) -> None:
    pod = tune_etcd()
    get_main_container(pod)["command"].append("--max-wals=9")
    stored = build_backup(tmp_path, pod)
    (entry,) = add_manifests_as_init(stored).mirrored
    bundle = add_manifests_as_run(stored, (MirroredPod(entry.manifest, entry.checksum, flags=("--max-wals",)),))
    assert yaml.safe_load(bundle.pods["etcd"].text) == build_kubeadm_pod("etcd", "--max-wals=9")
    assert "startupProbe" in describe_left_out(bundle)
    assert "container.resources" in describe_left_out(bundle)


@pytest.mark.parametrize(
    ("urls", "is_flag_listed", "port"),
    [
        pytest.param("http://0.0.0.0:2399", True, 2399, id="the listener is carried over"),
        pytest.param("http://0.0.0.0:2399", False, 2381, id="the plan does not list the listener"),
        pytest.param("http://127.0.0.1:2399,http://192.0.2.7:2399", True, 2381, id="the listener is not portable"),
    ],
)
def test_a_probe_keeps_its_timing_and_asks_where_etcd_listens(unedited: Bundle, urls, is_flag_listed, port) -> None:
    pod = build_kubeadm_pod("etcd")
    get_main_container(pod)["command"].remove("--listen-metrics-urls=http://127.0.0.1:2381")
    get_main_container(pod)["command"].append(f"--listen-metrics-urls={urls}")
    get_main_container(pod)["livenessProbe"]["httpGet"]["port"] = 2399
    get_main_container(pod)["livenessProbe"]["timeoutSeconds"] = 60
    stored = replace_mirror_pod(unedited, pod)
    (entry,) = carry_over.list_available(stored)
    bundle = carry_over.add_listed(stored, [entry if is_flag_listed else replace(entry, flags=())])
    probe = get_main_container(install_at_old_address(bundle, "etcd"))["livenessProbe"]
    assert probe["httpGet"]["port"] == port
    assert probe["timeoutSeconds"] == 60


def test_a_probe_that_only_another_control_plane_had_is_named(tmp_path: Path) -> None:
    labels = {"node-role.kubernetes.io/control-plane": ""}
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "m2", "uid": "uid-m2", "labels": labels}}
    pod = json.loads(json.dumps(build_kubeadm_pod("kube-apiserver")).replace(HOST.ip, "10.0.1.77"))
    get_main_container(pod)["startupProbe"]["failureThreshold"] = 240
    warning = describe_left_out(
        add_manifests_as_init(build_backup(tmp_path, ("minions/m2", node), build_mirror_pod(pod, "m2")))
    )
    assert "startupProbe.failureThreshold" in warning
    assert "httpGet" not in warning, "each host's probe asks its own address"


@pytest.mark.parametrize(
    ("name", "value", "wanted"),
    [
        pytest.param("PEERS", "10.0.1.10,10.0.1.11", "10.0.1.10,10.0.1.11", id="the list has the new address"),
        pytest.param("BIND", "127.0.0.1,10.0.1.10", "127.0.0.1,10.0.1.11", id="the host's own address"),
        pytest.param("no_proxy", "10.0.1.10,10.0.1.12", "10.0.1.10,10.0.1.12,10.0.1.11", id="no_proxy only grows"),
    ],
)
def test_a_list_of_addresses_stays_whole(name: str, value: str, wanted: str) -> None:
    pod = json.dumps(build_other_pod(env=[{"name": name, "value": value}]))
    moved = hand_edits.move_to_host(pod, ("m1", "10.0.1.10"), ("m2", "10.0.1.11"), with_flags=True)
    assert get_main_container(json.loads(moved))["env"][0]["value"] == wanted
