"""Change a manifest on a fake host during a halt."""

import hashlib

from tests.support.fake.sessions import RUN
from tests.support.fake.world import FakeHost

MANIFESTS, SAVED = "/etc/kubernetes/manifests", f"/var/lib/etcd-runbook/{RUN}/manifests"
POD = """\
apiVersion: v1
kind: Pod
metadata: {{name: {0}, namespace: kube-system}}
spec: {{containers: [{{name: {0}, image: x, command: [{0}, --password=hunter22]}}]}}
"""


def edit(host: FakeHost, name: str = "etcd.yaml") -> str:
    text = POD.format(name.removesuffix(".yaml"))
    host.world.edited[host.name, name] = text
    host.world.sums[text] = hashlib.sha256(text.encode()).hexdigest()
    host.put(f"{MANIFESTS}/{name}", text)
    return text
