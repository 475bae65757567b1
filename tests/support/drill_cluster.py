"""A real etcd and kube-apiserver that write a snapshot for drills."""

import base64
import contextlib
import json
import os
import socket
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from runbook.drill import level_api, programs
from runbook.drill.api_objects import DEFINITIONS
from runbook.drill.record import Json
from runbook.lab import toolchain
from runbook.lab.guest.jsonhttp import Client
from tests.support.drills import source
from tests.support.patience import eventually

VALUE = "c3dvcmRmaXNo"


@dataclass
class Cluster:
    """``webhook`` listens at the address of the cluster's conversion webhook."""

    snapshot: bytes
    keys: Path
    webhook: socket.socket


def encryption(file: Path) -> Path:
    key = {"name": "one", "secret": base64.b64encode(os.urandom(32)).decode()}
    resources = [{"resources": ["secrets"], "providers": [{"aescbc": {"keys": [key]}}]}]
    head = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration"}
    file.write_text(yaml.safe_dump({**head, "resources": resources}))
    return file


def definition(port: int) -> Json:
    schema = {"openAPIV3Schema": {"type": "object"}}
    webhook = {"conversionReviewVersions": ["v1"], "clientConfig": {"url": f"https://127.0.0.1:{port}"}}
    spec = {
        "group": "example.org",
        "scope": "Cluster",
        "names": {"plural": "widgets", "kind": "Widget"},
        "versions": [{"name": v, "served": True, "storage": v == "v2", "schema": schema} for v in ("v1", "v2")],
        "conversion": {"strategy": "Webhook", "webhook": webhook},
    }
    return {"metadata": {"name": "widgets.example.org"}, "spec": spec}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    if not programs.cached_apiserver().exists():
        pytest.skip("needs a real kube-apiserver: make kube-apiserver")
    keys = encryption(tmp_path_factory.mktemp("keys") / "encryption.yaml")
    with socket.create_server(("127.0.0.1", 0)) as webhook:
        with source(programs.series_of(toolchain.ensure().etcd_version())) as etcd:
            etcd.etcdctl("del", "--prefix", "/")
            url = level_api.start(etcd.box, etcd.tls, programs.cached_apiserver(), etcd.url, keys, locked=False)
            objects = [
                ("/api/v1/namespaces/kube-system/secrets", {"metadata": {"name": "known"}, "data": {"word": VALUE}}),
                ("/api/v1/nodes", {"metadata": {"name": "cp1"}}),
                (DEFINITIONS, definition(webhook.getsockname()[1])),
            ]
            for name in ("kube-scheduler", "kube-controller-manager"):
                objects += [
                    ("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases", {"metadata": {"name": name}})
                ]
            with contextlib.closing(Client(url, etcd.tls, 60)) as client:
                assert {client.request("POST", path, body)[0] for path, body in objects} == {201}
                eventually("served", lambda: client.request("GET", "/apis/example.org/v2/widgets")[0] == 200)
            old = {"apiVersion": "example.org/v1", "kind": "Widget", "metadata": {"name": "old"}}
            etcd.etcdctl("put", "/registry/example.org/widgets/old", json.dumps(old))
            taken = etcd.snapshot()
        yield Cluster(taken, keys, webhook)
