"""The names that kubeadm's configuration gives an API server's certificate. That server may be down for want of it."""

import base64
import contextlib
import functools
import re
from collections.abc import Iterator

from runbook.base.errors import Refused
from runbook.base.shell import Script, load
from runbook.base.untrusted import ParseError, Untrusted, from_json, from_yaml
from runbook.control_plane.supervisors.mixed import in_turn
from runbook.hosts.programs import clients
from runbook.hosts.programs.commands import script
from runbook.hosts.programs.identity import KUBEADM_CONFIG
from runbook.plan.network_address import host_and_port
from runbook.plan.step import Command, Target
from runbook.snapshots.etcd_files.objects.decoding import decode

SERVICE = "kubernetes.default.svc"
_DOMAIN = "cluster.local"
_TIMEOUT = 5
_AS_LINE_SCRIPT = Script("kubeadm.AS_LINE", 'printf "%s " "$1"; shift; "$@" 2>/dev/null | tr -d "\\n"; echo')
_STORED_SCRIPT = Script(
    "kubeadm.STORED",
    f"{clients.FIND_PREFIX_SCRIPT}key_below_prefix={KUBEADM_CONFIG}\n" + load(__file__, "stored_config"),
)


def names_question(target: Target) -> Command:
    """Return the question to the kubelet's file, to any other API server, and to the host's etcd. It never fails."""
    path = "/api/v1/namespaces/kube-system/configmaps/kubeadm-config"
    commands: dict[str, tuple[str, ...]] = {
        "kubelet": ("grep", "^clusterDomain:", "/var/lib/kubelet/config.yaml"),
        "served": (*clients.with_kubeconfig(target.node.paths.kubeconfig, _TIMEOUT), "get", "--raw", path),
    }
    if target.node.is_member:
        etcdctl = (*clients.etcdctl_words(target, _TIMEOUT), f"--endpoints={target.node.client_urls[0]}")
        commands["stored"] = ("sh", "-c", _STORED_SCRIPT, "runbook", *etcdctl)
    lines = (
        script(_AS_LINE_SCRIPT, name, *words, timeout=4 * _TIMEOUT, changes=False) for name, words in commands.items()
    )
    return functools.reduce(in_turn, lines)


def parse_names(answer: str) -> list[str]:
    """Return the Service's name in the cluster's domain, and the endpoint and the certSANs if they can be read."""
    outputs = {name: text for name, _, text in (line.partition(" ") for line in answer.splitlines())}
    for config_map in _config_maps(outputs):
        with contextlib.suppress(ParseError):
            config = Untrusted(
                from_yaml(config_map.optional_child("data").text("ClusterConfiguration")), "kubeadm-config"
            )
            endpoint = host_and_port(f"https://{config.text('controlPlaneEndpoint', '')}", 0)
            domain = config.optional_child("networking").text("dnsDomain", "") or _DOMAIN
            return [
                f"{SERVICE}.{domain}",
                *(endpoint[:1] if endpoint else ()),
                *config.optional_child("apiServer").texts("certSANs"),
            ]
    kubelet_domain = re.match(r"""clusterDomain:[ "']*([\w.-]*\w)""", outputs.get("kubelet", ""))
    return [f"{SERVICE}.{kubelet_domain[1] if kubelet_domain else _DOMAIN}"]


def _config_maps(outputs: dict[str, str]) -> Iterator[Untrusted]:
    with contextlib.suppress(ParseError):
        yield Untrusted(from_json(outputs.get("served", ""), "kubeadm-config"), "kubeadm-config")
    with contextlib.suppress(ParseError, Refused, ValueError):
        for pair in Untrusted(from_json(outputs.get("stored", ""), "etcd"), "etcd").children("kvs"):
            yield Untrusted(decode(base64.b64decode(pair.text("value"))).body, "kubeadm-config")
