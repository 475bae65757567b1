"""Bundles, and the stores that contain them."""

import base64
import json

import yaml
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from runbook.control_plane.supervisors.kubeadm import fit
from runbook.lab.layout import Host
from runbook.lab.manifests import manifests
from runbook.lab.pki import ClusterPki
from runbook.plan.bundle import Bundle, File
from tests.support.snapshot_file import keyspace, snapshot

HOST, TOP, KEY = Host("m1", "cp1", "10.0.1.10", False), "/etc/kubernetes", b"k" * 32
CLUSTER = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n"
SECRET = b"/registry/secrets/default/known"


def keys(name: str = "one", value: bytes = KEY) -> bytes:
    provider = {"aesgcm": {"keys": [{"name": name, "secret": base64.b64encode(value).decode()}]}}
    resources = [{"resources": ["secrets"], "providers": [provider]}]
    return json.dumps({"kind": "EncryptionConfiguration", "resources": resources}).encode()


def files_of_a_cluster() -> dict[str, bytes]:
    pods, flag = manifests(HOST, [HOST]), f"    - --encryption-provider-config={TOP}/pki/keys.yaml\n"
    pods["kube-apiserver.yaml"] = pods["kube-apiserver.yaml"].replace("    - --secure", f"{flag}    - --secure")
    own = {f"manifests/{name}": text.encode() for name, text in pods.items()}
    return ClusterPki().control_plane(HOST) | own | {"pki/keys.yaml": keys()}


OURS, OTHERS = files_of_a_cluster(), files_of_a_cluster()
TRUSTS = {key: OURS[f"pki/{name}.crt"].decode() for name, key in fit.PUBLISHED_CAS.items()}
PUBLISHED = json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": TRUSTS}).encode()
ENCRYPTED = b"k8s:enc:aesgcm:v1:one:" + bytes(12) + AESGCM(KEY).encrypt(bytes(12), b"{}", SECRET)
DATA = snapshot(keyspace([(7, b"/registry" + fit.PUBLISHED_CAS_KEY.encode(), PUBLISHED), (8, SECRET, ENCRYPTED)]))


def bundle(changed: dict[str, bytes] | None = None) -> Bundle:
    files = tuple(File(f"{TOP}/{name}", data) for name, data in (OURS | (changed or {})).items())
    return Bundle("m1", f"{TOP}/manifests", files, CLUSTER)


def mounting(name: str, path: str, kind: str) -> dict[str, bytes]:
    """Return the manifest of this pod with one more volume, as a file of a bundle."""
    file = f"manifests/{name}.yaml"
    unknown_pod = {"kind": "Pod", "metadata": {"name": name}, "spec": {"containers": [{"name": name, "image": name}]}}
    pod = yaml.safe_load(OURS[file]) if file in OURS else unknown_pod
    pod["spec"].setdefault("volumes", []).append({"name": "added", "hostPath": {"path": path, "type": kind}})
    pod["spec"]["containers"][0].setdefault("volumeMounts", []).append({"name": "added", "mountPath": path})
    return {file: json.dumps(pod).encode()}
