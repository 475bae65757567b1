"""Read kubeadm's two ConfigMaps from etcd, for the bundle of a cluster whose API server does not answer."""

import base64
from collections.abc import Sequence
from dataclasses import replace

from runbook.base import untrusted
from runbook.base.errors import Refused
from runbook.hosts.programs import clients
from runbook.plan.bundle import Bundle
from runbook.plan.step import Command, Result, Target
from runbook.snapshots.etcd_files.objects.decoding import decode


def questions(target: Target, prefix: str) -> list[Command]:
    """Return the questions for :func:`with_settings`. ``prefix`` is the API server's ``--etcd-prefix``."""
    keys = (f"{prefix}/configmaps/kube-system/{name}" for name in ("kubeadm-config", "kubelet-config"))
    return [clients.etcdctl(target, "get", key, "--consistency=s", "-w", "json", early=True) for key in keys]


def with_settings(bundle: Bundle, answers: Sequence[Result]) -> Bundle:
    """Return the bundle with the settings that it lacks, as far as etcd has shown them."""
    kubeadm_answer, kubelet_answer = answers
    return replace(
        bundle,
        cluster_configuration=bundle.cluster_configuration or _parse_setting(kubeadm_answer, "ClusterConfiguration"),
        kubelet_configuration=bundle.kubelet_configuration or _parse_setting(kubelet_answer, "kubelet"),
    )


def _parse_setting(answer: Result, key: str) -> str:
    """Return "" if the ConfigMap is missing or encrypted."""
    try:
        value = base64.b64decode(untrusted.load(answer.out)["kvs"][0]["value"])
        return str(decode(value).body["data"][key])
    except Refused, ValueError, LookupError, TypeError:
        return ""
