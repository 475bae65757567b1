"""Create and delete an application on the lab, and check that it is back."""

import json

from tests.lab.real_api import kubectl
from tests.support.driver.lab import LabDriver

SHOP = """
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 2}}
---
{apiVersion: v1, kind: Secret, metadata: {name: db}, data: {password: c2VjcmV0}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {volumeName: shop}}
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: shop},
  spec: {persistentVolumeReclaimPolicy: Delete, claimRef: {namespace: shop, name: data, uid: old}}}
"""


def get(responder: LabDriver, name: str) -> dict:
    return json.loads(kubectl(responder.lab, "get", "-nshop", name, "-ojson", "--ignore-not-found") or "{}")


def open_shop(responder: LabDriver) -> None:
    kubectl(responder.lab, "delete", "namespace/shop", "pv/shop", "--ignore-not-found")
    kubectl(responder.lab, "create", "-nshop", "--validate=false", "-f-", input=f"---{SHOP}")
    owner = {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "name": "web",
        "uid": get(responder, "deploy/web")["metadata"]["uid"],
    }
    kubectl(
        responder.lab,
        "patch",
        "-nshop",
        "secret/db",
        "--type=merge",
        "-p",
        json.dumps({"metadata": {"ownerReferences": [owner]}}),
    )


def delete(responder: LabDriver) -> None:
    kubectl(responder.lab, "delete", "namespace", "shop")


def compact(responder: LabDriver) -> None:
    responder.put("era", "kept")
    responder.etcdctl("m1", "compact", "--physical", str(responder.revision("m1")))


def assert_back(responder: LabDriver) -> None:
    secret = get(responder, "secret/db")
    assert secret["data"] == {"password": "c2VjcmV0"}
    assert [one["uid"] for one in secret["metadata"]["ownerReferences"]] == [
        get(responder, "deploy/web")["metadata"]["uid"]
    ]
    free = {"persistentVolumeReclaimPolicy": "Retain", "claimRef": {"namespace": "shop", "name": "data"}}
    assert get(responder, "pv/shop")["spec"] == free
