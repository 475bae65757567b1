"""Read a cluster's identity from its two keys, in a snapshot or in a running etcd."""

import base64
import contextlib
import re
from collections.abc import Mapping, Sequence

from runbook.base import untrusted
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.hosts.programs.identity import (
    CLUSTER_INFO,
    KUBE_SYSTEM,
    KUBEADM_CONFIG,
    PUBLISHED_CAS_KEY,
    Identity,
    is_kubeadm_config,
)
from runbook.plan.step import Result
from runbook.snapshots.etcd_files.format.protobuf import parse_uid_and_creation

_CERTIFICATE = re.compile(rb"-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]+-----END CERTIFICATE-----")
_CA_DATA = re.compile(rb"certificate-authority-data: ([A-Za-z0-9+/=]+)")
_KUBERNETES_VERSION = re.compile(rb"kubernetesVersion: (v[0-9]{1,3}\.[0-9]{1,3}\.[0-9]{1,3})")


def identity_of(values: Mapping[bytes, bytes]) -> Identity:
    """Return the identity, given the values of all keys that end like the two.

    Other objects' keys may end like the namespace's, such as that of a ConfigMap kube-system in a namespace
    ``namespaces``. They are all longer.
    """
    configured = any(map(is_kubeadm_config, values))
    keys = [key for key in values if key.endswith(KUBE_SYSTEM.encode())]
    if not keys:
        return Identity(False, configured)
    return Identity(True, configured, *parse_uid_and_creation(values[min(keys, key=len)]))


def prefix_of(values: Mapping[bytes, object]) -> str:
    """Return what stands before the namespace's key. If clusters share the etcd, none is preferred to the default."""
    keys = [key.decode(errors="replace") for key in values if key.endswith(KUBE_SYSTEM.encode())]
    return keys[0].removesuffix(KUBE_SYSTEM) if len(keys) == 1 else ETCD_PREFIX


def authorities_of(values: Mapping[bytes, bytes]) -> tuple[str, ...]:
    """Return the CAs that the API servers have published, in PEM. Their ConfigMap may be protobuf or JSON."""
    texts = (value.replace(b"\\n", b"\n") for key, value in values.items() if key.endswith(PUBLISHED_CAS_KEY.encode()))
    return tuple(pem.decode() for text in texts for pem in _CERTIFICATE.findall(text))


def join_authorities_of(values: Mapping[bytes, bytes]) -> tuple[str, ...]:
    """Return the CAs in the kubeconfig of cluster-info, in PEM; none if that is missing or encrypted."""
    for key, value in values.items():
        # An annotation may have an older copy. The data comes after it.
        if key.endswith(CLUSTER_INFO.encode()) and (encoded := _CA_DATA.findall(value)):
            with contextlib.suppress(ValueError):
                return tuple(pem.decode() for pem in _CERTIFICATE.findall(base64.b64decode(encoded[-1])))
    return ()


def kubernetes_version_of(values: Mapping[bytes, bytes]) -> str:
    """Return the version of Kubernetes in kubeadm-config; "" if that is missing or encrypted."""
    for key, value in values.items():
        # An annotation may have an older copy. The data comes after it.
        if is_kubeadm_config(key) and (versions := _KUBERNETES_VERSION.findall(value)):
            return str(versions[-1].decode())
    return ""


def etcdctl_arguments(prefix: str, revision: int = 0) -> list[tuple[str, ...]]:
    """Return the arguments of the etcdctl commands for :func:`parse_identity`.

    They need no quorum. Revision 0 is now.
    """
    options = (f"--rev={revision}", "--consistency=s", "-w", "json")
    return [("get", prefix + KUBE_SYSTEM, *options), ("get", prefix + KUBEADM_CONFIG, "--keys-only", *options)]


def parse_identity(results: Sequence[Result]) -> Identity | None:
    """Return the identity of a running etcd; None unless it has answered all :func:`etcdctl_arguments`."""
    values = {}
    try:
        for result, line in ((reply, text) for reply in results for text in reply.out.splitlines() or [""]):
            answer = untrusted.load(line)
            if not result.ok or not isinstance(answer, dict) or "header" not in answer:
                return None
            for pair in answer.get("kvs", ()):
                values[base64.b64decode(pair["key"])] = base64.b64decode(pair.get("value", ""))
    except ValueError, KeyError, TypeError:
        return None
    return identity_of(values) if results else None
