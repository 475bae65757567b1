"""A lab on whose first node the API server, the controller manager and kubectl are real. No pod ever runs."""

import base64
import contextlib
import json
import os
import subprocess
from collections.abc import Iterator

import yaml

from runbook.drill.level_cluster import ENCRYPTION_CONFIG_PATH, install
from runbook.lab import Lab
from tests.cluster.real.building import program
from tests.cluster.real.releases import DEFAULT
from tests.support.patience import eventually

ADMIN = "--kubeconfig=/etc/kubernetes/admin.conf"
MANIFEST = "/etc/kubernetes/manifests/kube-apiserver.yaml"
BUILT = program(DEFAULT, "kube-controller-manager").exists()
CONTROLLERS = (
    "namespace,garbagecollector,serviceaccount,root-ca-cert-publisher,endpoint,endpointslice,persistentvolume-binder,"
    "pvc-protection,pv-protection,deployment,replicaset,statefulset,job,resourcequota"
)


def kubectl(lab: Lab, *words: str, input: str | None = None) -> str:
    return lab.exec("m1", ["kubectl", ADMIN, *words], input, timeout=600, check=True).stdout


@contextlib.contextmanager
def real_api(name: str, nodes: int = 1) -> Iterator[Lab]:
    """Secrets are encrypted, and only the test compacts; no cache keeps what it has compacted."""
    with contextlib.ExitStack() as held:
        held.callback(Lab(name).down)
        lab = Lab.up(name, nodes=nodes)

        def start(component: str, *flags: str) -> None:
            with program(DEFAULT, component).open("rb") as file, (lab.dir / f"{component}.log").open("w") as log:
                process = lab.popen("m1", ["/proc/self/fd/0", *flags], stdin=file, stdout=log, stderr=subprocess.STDOUT)
            held.callback(process.wait)
            held.callback(process.kill)

        lab.exec("m1", ["sh", "-ec", "systemctl stop kubelet; crictl stop $(crictl ps -q --name kube-)"], check=True)
        swap = 'cat >/root/kubectl; chmod +x /root/kubectl; mount --bind /root/kubectl "$(command -v kubectl)"'
        assert lab.exec_bytes("m1", ["sh", "-ec", swap], program(DEFAULT, "kubectl").read_bytes()).returncode == 0
        key = {"name": "one", "secret": base64.b64encode(os.urandom(32)).decode()}
        secrets = {"resources": ["secrets"], "providers": [{"aescbc": {"keys": [key]}}, {"identity": {}}]}
        config = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration", "resources": [secrets]}
        install(lab, "m1", ENCRYPTION_CONFIG_PATH, json.dumps(config))
        pod = yaml.safe_load(lab.exec("m1", ["cat", MANIFEST], check=True).stdout)
        command = pod["spec"]["containers"][0]["command"]
        command[command.index("--authorization-mode=Node,RBAC")] = "--authorization-mode=AlwaysAllow"
        command += [
            f"--encryption-provider-config={ENCRYPTION_CONFIG_PATH}",
            "--etcd-compaction-interval=0",
            "--feature-gates=ListFromCacheSnapshot=false",
        ]
        install(lab, "m1", MANIFEST, yaml.safe_dump(pod))
        start(*command)
        eventually("ready", lambda: lab.exec("m1", ["kubectl", ADMIN, "get", "--raw=/readyz"]).stdout == "ok", 180)
        flags = ("--secure-port=0", "--leader-elect=false", "--root-ca-file=/etc/kubernetes/pki/ca.crt")
        start("kube-controller-manager", ADMIN, *flags, f"--controllers={CONTROLLERS}")
        yield lab
