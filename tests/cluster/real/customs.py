"""A cluster as people have it: with encrypted Secrets, a fifth static pod, and manifests that were edited by hand."""

import base64

from runbook.lab import Lab
from runbook.lab.layout import Host
from tests.cluster.real import encryption, members
from tests.cluster.real.api import Api
from tests.cluster.real.building import PAUSE_IMAGE
from tests.cluster.real.judge import eventually, servers_not_ready

MANIFESTS = "/etc/kubernetes/manifests"
SETTINGS = "/etc/fifth/.settings"
FIFTH = f"""\
# Like kube-vip, it mounts admin.conf as a file.
apiVersion: v1
kind: Pod
metadata: {{name: "kube-vip", namespace: 'kube-system'}}
spec:
  hostNetwork: true  # the address belongs to the host
  containers:
  - name: kube-vip
    image: "{PAUSE_IMAGE}"  # a stand-in
    command: [pause]
    args: ["--config", "/settings/.settings"]
    volumeMounts:
    - {{name: kubeconfig, mountPath: /etc/kubernetes/admin.conf}}
    - {{name: settings, mountPath: "/settings", readOnly: true}}
  volumes:
  - name: kubeconfig
    hostPath: {{path: '/etc/kubernetes/admin.conf', type: File}}
  - name: settings
    hostPath:
      path: "/etc/fifth"  # add this line
      type: Directory
"""
COMMENT_AND_QUOTE = r"""
cd "$0"
for name in etcd kube-apiserver; do
  sed -E 's/^( *- )(--(name|initial-cluster|advertise-address|listen-peer-urls)=[^#]*)$/\1"\2"  # checked/
          s/^( *- --encryption-provider-config=[^#]*)$/\1  # add this line/
          s/^( *path: )(\/(etc|var)[^#]*)$/\1"\2"  # add this line/' $name.yaml > .new
  mv .new $name.yaml
done
"""
"""The pods stay the same, so the kubelet restarts none."""


def customise(lab: Lab) -> None:
    """Give every control plane all three, unless it has them."""
    if all(fifth_pod(lab, host) for host in lab.nodes):
        return
    encryption.use_keys(lab, encryption.keys(lab)[0])
    encryption.write_again(Api(lab))
    for host in lab.nodes:
        text = f"mkdir -p /etc/fifth; echo on > {SETTINGS}; cd {MANIFESTS}; cat > .new; mv .new kube-vip.yaml"
        lab.exec(host.name, ["sh", "-ec", text], FIFTH, check=True)
        lab.exec(host.name, ["sh", "-ec", COMMENT_AND_QUOTE, MANIFESTS], check=True)
    eventually("the API servers are ready", lambda: servers_not_ready(lab))
    assert_customised(lab)


def fifth_pod(lab: Lab, host: Host) -> str:
    """The ID of its running container, or ""."""
    return lab.exec(host.name, ["crictl", "ps", "-q", "--name", "^kube-vip$"], check=True).stdout.strip()


def assert_customised(lab: Lab) -> None:
    """Each host runs the fifth pod with its file, and reads a Secret that etcd has only encrypted."""
    eventually("the fifth pod runs", lambda: ", ".join(host.name for host in lab.nodes if not fifth_pod(lab, host)))
    key = base64.b64encode(b"/registry/secrets/default/known").decode()
    for host in lab.nodes:
        assert lab.exec(host.name, ["cat", SETTINGS]).stdout == "on\n"
        (stored,) = members.ask(lab, host, "kv/range", {"key": key})["kvs"]
        assert base64.b64decode(stored["value"]).startswith(b"k8s:enc:aescbc:")
        secret = Api(lab, host).get("/api/v1/namespaces/default/secrets/known")
        assert base64.b64decode(secret["data"]["value"]) == b"value"
