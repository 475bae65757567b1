"""A bundle gets kubeadm's settings from etcd if the API server does not answer."""

import base64
import json

from runbook.backup import kubeadm_settings
from runbook.plan.bundle import Bundle
from runbook.plan.step import Result


def stored(value):
    return Result(0, json.dumps({"kvs": [{"value": base64.b64encode(value).decode()}]}))


def test_only_unencrypted_kubeadm_settings_from_etcd_go_into_the_bundle():
    config_map = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {}, "data": {"ClusterConfiguration": "a: b"}}
    answers = [stored(json.dumps(config_map).encode()), stored(b"k8s:enc:aescbc:v1:key:\xff")]
    empty = Bundle(host="m1", manifests="/m", files=(), cluster_configuration="", kubelet_configuration="")
    bundle = kubeadm_settings.with_settings(empty, answers)
    assert bundle.cluster_configuration == "a: b"
    assert bundle.kubelet_configuration == ""
    assert kubeadm_settings.with_settings(empty, [Result(None), Result(0, "{}")]) == empty
