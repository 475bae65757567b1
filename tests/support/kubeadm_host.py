"""A control plane's files in a temporary directory, for the real scripts that read a bundle."""

import base64
import json
import re
from dataclasses import replace
from functools import cache
from pathlib import Path

import yaml

from runbook.lab.layout import Host
from runbook.lab.manifests import manifests
from runbook.lab.pki import ClusterPki
from runbook.plan.sequels import ask_one
from runbook.plan.step import Result
from tests.support.acting import run

TOP = "/etc/kubernetes"
MANIFESTS, API = f"{TOP}/manifests", f"{TOP}/manifests/kube-apiserver.yaml"
FLAGS = "/var/lib/kubelet/kubeadm-flags.env"
CLUSTER = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration"
_PROVIDER = {"aescbc": {"keys": [{"name": "one", "secret": base64.b64encode(b"\xff" * 32).decode()}]}}
KEYS = json.dumps(
    {"kind": "EncryptionConfiguration", "resources": [{"resources": ["secrets"], "providers": [_PROVIDER]}]}
)


@cache
def _pki():
    return ClusterPki().control_plane(Host("m1", "cp1", "10.0.1.10", False))


def pod(name, mounts=(), **container) -> str:
    """Return a manifest in flow style. ``mounts`` has the host's path for each of the container's."""
    spec = {"containers": [{"name": name, "image": name, **container}]}
    _mount(spec, dict(mounts))
    whole = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": "kube-system"}, "spec": spec}
    return "# a comment\n" + yaml.safe_dump(whole, default_flow_style=True)


def _mount(spec, mounts):
    for number, (inside, outside) in enumerate(mounts.items()):
        spec["containers"][0].setdefault("volumeMounts", []).append({"name": f"v{number}", "mountPath": inside})
        spec.setdefault("volumes", []).append({"name": f"v{number}", "hostPath": {"path": outside}})


class KubeadmHost:
    """The host m1, m2 or m3 of the tests' plans. Every path of a command is moved below its directory."""

    def __init__(self, home: Path, number: int = 1, *, blank: bool = False):
        self.name, self.root = f"m{number}", home / f"m{number}"
        self.kubectl = f'case $* in *kubeadm-config*) echo "{CLUSTER}" ;; esac'
        host = Host(self.name, f"cp{number}", f"10.0.1.{number + 9}", False)
        if not blank:
            self.put({f"{TOP}/{name}": content for name, content in _pki().items()})
            self.put({f"{MANIFESTS}/{name}": text for name, text in manifests(host, [host]).items()})

    def at(self, path: str) -> Path:
        return self.root / path.lstrip("/")

    def put(self, files):
        for path, content in files.items():
            self.at(path).parent.mkdir(parents=True, exist_ok=True)
            self.at(path).write_bytes(content if isinstance(content, bytes) else content.encode())

    def api_server(self, args, mounts=()):
        """Add to the API server's manifest. Each of its lines gets a comment."""
        data = yaml.safe_load(self.at(API).read_text())
        data["spec"]["containers"][0]["args"] = args
        _mount(data["spec"], dict(mounts))
        self.put({API: yaml.safe_dump(data, width=1000).replace("\n", "  # added\n")})

    def ask(self, command) -> Result:
        return ask_one(self._run, command)

    def _run(self, command) -> Result:
        _, _, text, *words = command.argv
        text = re.sub(r"(?<= )/(etc|var|run)/", rf"{self.root}\g<0>", text)
        words = [f"{self.root}{word}" if word.startswith("/") else word for word in words]
        if "kubectl" in words:
            words[words.index("kubectl") :] = ["sh", "-c", self.kubectl, "kubectl"]
        said = run(replace(command, argv=("sh", "-c", text, *words)))
        return replace(said, out=said.out.replace(str(self.root), ""))
