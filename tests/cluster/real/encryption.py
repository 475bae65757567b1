"""Secrets encrypted at rest on the real cluster: keys made, switched on, rotated and taken away as a person does it."""

import base64
import json
import os

import yaml

from runbook.lab import Lab
from runbook.lab.build import write_private
from runbook.lab.layout import Host
from tests.cluster.real.api import Api
from tests.cluster.real.judge import eventually, servers_not_ready

FOLDER = "/etc/kubernetes/encryption"
FILE = f"{FOLDER}/config.yaml"
MANIFEST = "/etc/kubernetes/manifests/kube-apiserver.yaml"
START_ANEW = """
pkill -9 -x kube-apiserver
sleep 1
crictl rm $(crictl ps -a -q --state exited --name '^kube-apiserver$')
"""
"""Without the dead container the kubelet knows of no crash, and starts the next one at once."""
FLAG = f"--encryption-provider-config={FILE}"


def keys(lab: Lab) -> tuple[dict[str, str], dict[str, str]]:
    """An old key and a new one for aescbc: the same ones as long as the cluster lives, which has Secrets of both."""
    file = lab.dir / "encryption-keys.json"
    if not file.exists():
        made = [{"name": name, "secret": base64.b64encode(os.urandom(32)).decode()} for name in ("old", "new")]
        write_private(file, json.dumps(made).encode())
    old, new = json.loads(file.read_text())
    return old, new


def use_keys(lab: Lab, *keys: dict[str, str]) -> None:
    """Secrets are written with the first key and read with all, on every host; its API server is started anew."""
    providers = [{"aescbc": {"keys": list(keys)}}, {"identity": {}}]
    config = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration"}
    text = yaml.safe_dump({**config, "resources": [{"resources": ["secrets"], "providers": providers}]})
    for host in lab.nodes:
        script = f"umask 077; mkdir -p {FOLDER}; cat > {FILE}"
        lab.exec(host.name, ["sh", "-c", script], text, check=True)
        if not _switched_on(lab, host):
            lab.exec(host.name, ["sh", "-c", START_ANEW], check=True)
    eventually("the kubelets start API servers with that option", lambda: _without_option(lab))
    eventually("the API servers are ready", lambda: servers_not_ready(lab))


def is_on(lab: Lab) -> bool:
    """Return True if every API server runs with an encryption configuration."""
    return not _without_option(lab)


def _switched_on(lab: Lab, host: Host) -> bool:
    """Add the option and its directory to the API server's manifest; False where they are there."""
    pod = yaml.safe_load(lab.exec(host.name, ["cat", MANIFEST], check=True).stdout)
    (container,) = pod["spec"]["containers"]
    if FLAG in container["command"]:
        return False
    container["command"].append(FLAG)
    container["volumeMounts"].append({"name": "encryption", "mountPath": FOLDER, "readOnly": True})
    pod["spec"]["volumes"].append({"name": "encryption", "hostPath": {"path": FOLDER, "type": "Directory"}})
    beside = "/etc/kubernetes/kube-apiserver.new"
    script = f"cat > {beside} && mv {beside} {MANIFEST}"
    lab.exec(host.name, ["sh", "-c", script], yaml.safe_dump(pod, sort_keys=False), check=True)
    return True


def _without_option(lab: Lab) -> str:
    running = ["pgrep", "-f", f"kube-apiserver.*{FLAG}"]
    return ", ".join(host.name for host in lab.nodes if lab.exec(host.name, running).returncode != 0)


def write_again(api: Api) -> None:
    """Write every Secret as it is, so that the first key encrypts it."""
    secrets = json.loads(api.kubectl("get", "secrets", "--all-namespaces", "-o", "json"))
    api.persist("replace", "-f", "-", input=json.dumps(secrets))
