"""Snapshots of clusters in every state that matters for their identity."""

import json
import time
from datetime import UTC, datetime

from tests.support.snapshot_file import keyspace, snapshot, text, varint

UID, OTHER_UID = "0b5c1f6e-7d1a-4c57-9d0e-3f6a2b8c4d11", "f2e4a6c8-1b3d-4f5a-8c7e-9a0b1c2d3e4f"
YEAR_AGO = int(time.time()) - 365 * 86400
NAMESPACE, CONFIG = b"/registry/namespaces/kube-system", b"/registry/configmaps/kube-system/kubeadm-config"
ENCRYPTED = b"k8s:enc:aescbc:v1:key1:" + bytes(range(64))
Keys = dict[bytes, bytes]


def namespace(uid: str = UID, created: int = YEAR_AGO) -> bytes:
    """kube-system in protobuf, as an API server stores it."""
    meta = text(1, b"kube-system") + text(5, uid.encode()) + text(8, b"\x08" + varint(created))
    return b"k8s\0" + text(1, text(1, b"v1") + text(2, b"Namespace")) + text(2, text(1, meta))


def namespace_json(uid: str = UID, created: int = YEAR_AGO) -> str:
    stamp = datetime.fromtimestamp(created, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    return json.dumps({"metadata": {"name": "kube-system", "uid": uid, "creationTimestamp": stamp}})


def objects(kind: str, count: int) -> Keys:
    return {f"/registry/{kind}/default/o{number}".encode(): b"{}" for number in range(count)}


def empty_cluster_keys(uid: str = OTHER_UID, created: int = 0) -> Keys:
    """What an API server writes into an empty etcd."""
    return {NAMESPACE: namespace(uid, created or int(time.time()))} | objects("configmaps", 2) | objects("leases", 3)


def real_cluster_keys(uid: str = UID, created: int = YEAR_AGO) -> Keys:
    return empty_cluster_keys(uid, created) | {CONFIG: b"{}"} | objects("secrets", 20) | objects("deployments", 5)


def without_keys(keys: Keys, *gone: bytes) -> Keys:
    return {key: value for key, value in keys.items() if key not in gone}


def snapshot_of(keys: Keys, revision: int = 1000) -> bytes:
    first = revision - len(keys) + 1
    return snapshot(keyspace([(first + number, *pair) for number, pair in enumerate(keys.items())]))
