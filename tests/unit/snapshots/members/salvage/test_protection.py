"""A missing object destroys no other."""

import json

import pytest

from runbook.base.errors import Refused
from runbook.hosts.programs.kubeadm_objects import PHASES
from runbook.snapshots.etcd_files.objects import editing
from runbook.snapshots.etcd_files.objects.decoding import decode
from runbook.snapshots.etcd_files.objects.encryption import PROVIDERS, EncryptionKey, decrypt
from runbook.snapshots.etcd_files.wal.records import encode_message
from tests.support.objects import run_command
from tests.unit.snapshots.members.salvage.disks import History

CLAIM, VOLUME = "persistentvolumeclaims/n/data", "persistentvolumes/disk"


def build_object(kind, name, spec=None, **metadata):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "uid": name, **metadata}, "spec": spec or {}}


def build_owner(name):
    return {"kind": "Deployment", "name": name, "uid": name}


BOUND = {"claimRef": {"namespace": "n", "name": "data", "uid": "data"}, "persistentVolumeReclaimPolicy": "Delete"}


def save_and_lose(place, objects, *lost):
    disk = History(place)
    for name, value in objects.items():
        disk.put(name, value)
    return disk.compact().purge_log().save().lose(*(f"/registry/{name}".encode() for name in lost))


@pytest.mark.parametrize(
    ("claim", "lost", "policy"),
    [
        pytest.param({}, [], "Delete", id="the claim is safe"),
        pytest.param({}, [CLAIM], "Retain", id="the claim is lost"),
        pytest.param({"uid": "another"}, [], "Retain", id="the claim was replaced"),
        pytest.param({"deletionTimestamp": "2026-01-01T00:00:00Z"}, [], "Retain", id="the claim is being deleted"),
        pytest.param({"ownerReferences": [build_owner("gone")]}, [], "Retain", id="the claim's owner is gone"),
    ],
)
def test_a_volume_is_retained_unless_its_claim_is_safe(tmp_path, claim, lost, policy):
    both = {
        VOLUME: build_object("PersistentVolume", "disk", BOUND),
        CLAIM: build_object("PersistentVolumeClaim", "data", **claim),
    }
    objects, notes = save_and_lose(tmp_path, both, *lost).salvage()
    assert json.loads(objects[VOLUME])["spec"]["persistentVolumeReclaimPolicy"] == policy
    assert ("retained" in notes) == (policy == "Retain")


@pytest.mark.parametrize("provider", PROVIDERS)
def test_an_encrypted_dependent_loses_only_its_missing_owner(tmp_path, provider):
    key, name = EncryptionKey(provider, "k", bytes(32)), b"/registry/secrets/n/s"
    plain = json.dumps(build_object("Secret", "s", ownerReferences=[build_owner("a"), build_owner("b")])).encode()
    stored = {f"deployments/n/{one}": build_object("Deployment", one) for one in "ab"}
    stored["secrets/n/s"] = f"k8s:enc:{provider}:v1:k:".encode() + key.seal(name, plain)
    disk = save_and_lose(tmp_path, stored, "deployments/n/a")
    objects, notes = disk.salvage([key])
    assert objects["secrets/n/s"].startswith(b"k8s:enc:")
    assert json.loads(decrypt(name, objects["secrets/n/s"], [key]))["metadata"]["ownerReferences"] == [build_owner("b")]
    assert notes["orphaned"]["names"] == ["secrets/n/s"]
    assert notes["missing"]["names"] == ["deployments/n/a"]
    assert disk.salvage([key])[0] == objects
    objects, notes = disk.salvage([EncryptionKey(provider, "k", b"w" * 32)])
    assert objects["secrets/n/s"] == stored["secrets/n/s"]
    assert notes["unprotected"]["names"] == ["secrets/n/s"]


def test_volumes_that_cannot_be_read_need_their_own_consent(tmp_path):
    disk = save_and_lose(tmp_path, {VOLUME: b"k8s:enc:kms:v2:vault:sealed"})
    with pytest.raises(Refused) as refused:
        disk.salvage(force=True)
    assert refused.value.reference == "salvage-unprotected"
    assert disk.salvage(accepts_unprotected=True)[1]["unprotected"]["names"] == [VOLUME]


def test_what_others_refer_to_is_named_and_a_node_is_replaced(tmp_path):
    lost = ["minions/w1", "namespaces/n", "apiextensions.k8s.io/customresourcedefinitions/books.example.org"]
    stored = dict.fromkeys(lost, b"lost") | {"example.org/books/n/b": build_object("Book", "b", namespace="n")}
    stored["pods/n/p"] = build_object("Pod", "p", {"nodeName": "w1", "nodeSelector": {"disk": "ssd"}})
    objects, notes = save_and_lose(tmp_path, stored, *lost).salvage()
    assert notes["missing"]["names"] == [
        "customresourcedefinitions.apiextensions.k8s.io/books.example.org",
        "namespaces/n",
        "nodes/w1",
    ]
    node = json.loads(objects["minions/w1"])
    assert node["metadata"]["labels"]["disk"] == "ssd"
    assert node["spec"] == {"unschedulable": True}
    assert notes["placeholder"]["names"] == ["nodes/w1"]


def test_an_old_deletion_does_not_empty_a_new_namespace(tmp_path):
    disk = History(tmp_path).put(
        "namespaces/n", build_object("Namespace", "n", deletionTimestamp="2026-01-01T00:00:00Z")
    )
    disk.put("namespaces/n", None).put("namespaces/n", build_object("Namespace", "n", uid="second"))
    disk.put("pods/n/p", build_object("Pod", "p")).purge_log().save().lose(b"t\n\x16/registry/namespaces/n", b"second")
    objects, notes = disk.salvage()
    assert list(objects) == ["pods/n/p"]
    assert notes["missing"]["names"] == ["namespaces/n"]


@pytest.mark.parametrize("byte", [pytest.param(0, id="its opening brace"), pytest.param(13, id="a colon inside it")])
def test_a_value_that_does_not_decode_is_left_out(tmp_path, byte):
    disk = save_and_lose(tmp_path, {f"pods/n/{name}": build_object("Pod", name) for name in "abc"})
    value = json.dumps(build_object("Pod", "b")).encode()
    objects, notes = disk.change(disk.database, value, value[:byte] + b";" + value[byte + 1 :]).salvage()
    assert sorted(objects) == ["pods/n/a", "pods/n/c"]
    assert notes["missing"]["names"] == ["pods/n/b"]


def test_an_edit_of_protobuf_changes_nothing_else():
    owners = b"".join(encode_message(*[0] * 12, encode_message(0, 0, 0, uid)) for uid in (b"gone", b"there"))
    owners += encode_message(*[0] * 98, b"new")
    volume = b"k8s\0" + encode_message(
        encode_message(b"v1", b"PersistentVolume"), encode_message(owners, encode_message(0, 0, 0, 0, b"Delete"))
    )
    found = decode(
        editing.with_annotation(
            editing.with_retain_policy(editing.without_owners(volume, {"gone"}), "Delete"), "a", "b"
        )
    )
    edited = found.body
    annotations = {"runbook/reclaim-policy": "Delete", "a": "b"}
    assert found.unknown == [(".metadata.#99", b"new")]
    assert edited["metadata"] == {"ownerReferences": [{"uid": "there"}], "annotations": annotations}
    assert edited["spec"] == {"persistentVolumeReclaimPolicy": "Retain"}


def test_objects_can_be_extracted_and_compared(tmp_path):
    stored = {f"configmaps/n/{name}": build_object("ConfigMap", name, namespace="n") for name in ("kept", "lost")}
    save_and_lose(tmp_path / "whole", stored).salvage()
    url = f"file://{save_and_lose(tmp_path, stored, 'configmaps/n/lost').place}/?salvage=true"
    done = run_command("extract", url, "configmap/n/kept")
    assert "name: kept" in done.stdout
    assert "revision 4" in done.stderr
    assert "n/lost" in run_command("diff", tmp_path / "whole/built.db", url).stdout


def test_a_changed_name_of_the_key_is_damage(tmp_path):
    key = EncryptionKey("aescbc", "key1", bytes(32))
    sealed = {name: key.seal(b"", json.dumps(build_object("Secret", name)).encode()) for name in "abc"}
    disk = save_and_lose(tmp_path, {f"secrets/n/{name}": b"k8s:enc:aescbc:v1:key1:" + sealed[name] for name in sealed})
    disk.change(disk.database, b"key1:" + sealed["b"], b"kex1:" + sealed["b"])
    assert disk.salvage([key])[1]["missing"]["names"] == ["secrets/n/b"]


def test_a_deleted_node_may_have_joined_again(tmp_path):
    disk = (
        History(tmp_path)
        .put("minions/w1", build_object("Node", "w1"))
        .put("minions/w1", None)
        .put("minions/w1", b"again")
    )
    disk.put("pods/n/p", build_object("Pod", "p", {"nodeName": "w1"})).purge_log().save().lose(b"again")
    assert disk.salvage()[1]["placeholder"]["names"] == ["nodes/w1"]


def test_a_volume_whose_binding_is_lost_is_retained(tmp_path):
    disk = History(tmp_path).put(
        VOLUME, build_object("PersistentVolume", "disk", {"persistentVolumeReclaimPolicy": "Delete"})
    )
    disk.put(VOLUME, build_object("PersistentVolume", "disk", BOUND)).purge_log().save().lose(b"claimRef")
    assert disk.salvage()[1]["retained"]["names"] == [VOLUME]


def test_the_endpoints_of_a_lost_service_stay(tmp_path):
    stored = {"services/specs/n/db": b"lost", "services/endpoints/n/db": build_object("Endpoints", "db", namespace="n")}
    stored["masterleases/10.0.0.1"] = build_object("Endpoints", "")
    objects, notes = save_and_lose(tmp_path, stored, "services/specs/n/db").salvage()
    assert b"control-plane.alpha.kubernetes.io/leader" in objects["services/endpoints/n/db"]
    assert notes["missing"]["names"] == ["namespaces/n", "services/n/db"]


def build_terms(*rules):
    """Each rule, such as ``zone In a b``, is a term of its own."""
    parsed = ({"key": key, "operator": how, "values": values} for key, how, *values in map(str.split, rules))
    return {"nodeSelectorTerms": [{"matchExpressions": [rule]} for rule in parsed]}


def build_affinity(*rules):
    return {"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": build_terms(*rules)}}}


def test_a_placeholder_matches_its_pods_their_daemon_sets_and_their_volumes(tmp_path):
    wishes = [["zone In a b"], ["zone NotIn a"], ["cores Gt 7"], ["spot DoesNotExist"], ["spot Exists", "gpu Exists"]]
    stored = {
        f"pods/n/{at}": build_object("Pod", str(at), {"nodeName": "m1", **build_affinity(*one)})
        for at, one in enumerate(wishes)
    }
    mounts = {"nodeName": "m1", "volumes": [{"persistentVolumeClaim": {"claimName": "data"}}]}
    stored |= {
        "minions/m1": b"lost",
        "pods/kube-system/kube-apiserver-m1": build_object("Pod", "kube-apiserver-m1", {"nodeName": "m1"}),
        "daemonsets/n/d": build_object("DaemonSet", "d", {"template": {"spec": build_affinity("pool In x")}}),
        "pods/n/p": build_object(
            "Pod", "p", mounts, namespace="n", ownerReferences=[build_owner("d") | {"kind": "DaemonSet"}]
        ),
        CLAIM: build_object("PersistentVolumeClaim", "data", {"volumeName": "disk"}),
        VOLUME: build_object("PersistentVolume", "disk", {"nodeAffinity": {"required": build_terms("rack In 3")}}),
    }
    objects, _ = save_and_lose(tmp_path, stored, "minions/m1").salvage()
    wanted = {"zone": "b", "cores": "8", "gpu": "", "pool": "x", "rack": "3"}
    wanted |= {"kubernetes.io/hostname": "m1", "node-role.kubernetes.io/control-plane": ""}
    assert json.loads(objects["minions/m1"])["metadata"]["labels"] == wanted


def test_kubeadms_lost_objects_are_named_with_their_commands(tmp_path):
    lost = ["clusterrolebindings/kubeadm:cluster-admins", "configmaps/kube-system/kubeadm-config"]
    keys = [key[1:] for phase in PHASES if not phase.optional for key in phase.keys]
    _, notes = save_and_lose(
        tmp_path, {key: build_object("Any", key.rpartition("/")[2]) for key in keys}, *lost
    ).salvage()
    assert notes["kubeadm"]["names"] == lost
    assert [task["command"].split()[0] for task in notes["kubeadm"]["tasks"]] == ["kubectl", "kubeadm"]
