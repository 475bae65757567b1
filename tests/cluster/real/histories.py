"""One control plane was restored by hand, and serves a cluster of its own."""

import json

import pytest

from tests.cluster.real import members
from tests.cluster.real.judge import eventually
from tests.cluster.real.repairs import assert_whole, loop
from tests.cluster.real.writer import Writer
from tests.support.driver.real import RealDriver

pytestmark = pytest.mark.real
RESTORE_ALONE = """
etcd=$(crictl ps -q --name '^etcd$') pki=/etc/kubernetes/pki/etcd
crictl exec "$etcd" etcdctl --endpoints=https://127.0.0.1:2379 --cacert=$pki/ca.crt --cert=$pki/server.crt \\
  --key=$pki/server.key snapshot save /var/lib/etcd/own.db
crictl exec "$etcd" etcdutl snapshot restore /var/lib/etcd/own.db --data-dir=/var/lib/etcd/new \\
  --name={name} --initial-cluster={name}={url} --initial-advertise-peer-urls={url}
cd /var/lib/etcd; rm -r own.db member; mv new/member .; rmdir new
"""


def test_two_histories(responder: RealDriver) -> None:
    """Both plans pass their checks. That of the majority runs, and none of its clients' requests fails."""
    lab, (first, _, third) = responder.lab, responder.lab.nodes
    responder.seen = responder.revision_shown()
    with Writer(lab, first) as writer:
        members.kill(lab, third, RESTORE_ALONE.format(name=third.name, url=f"https://{third.ip}:2380"))
        eventually("it leads", lambda: "" if members.status(lab, third).leads else "not yet")
        assert members.status(lab, third).cluster != members.status(lab, first).cluster
        writer.wait_for(10)
        written, unanswered = max(writer.acknowledged.copy()), set(writer.unanswered)
        report = json.loads(
            responder.runbook("triage", *responder.hosts(), "-o", responder.home / "plans", "--output=json").stdout
        )
        alone, majority = sorted(report["histories"], key=lambda one: len(one["hosts"]))
        assert (report["recommended"], alone["hosts"]) == ("investigate", [third.name])
        assert alone["id"] == majority["id"] == "replace-member"
        assert f"configmaps/{writer.namespace}/{written}" in majority["only"]["names"]
        assert majority["newest_object"] > alone["newest_object"] > ""
        responder.runbook("preview", "--check", alone["plan"])
        responder.runbook("run", majority["plan"], "--yes")
        writer.wait_for(10)
    assert writer.unanswered <= unanswered
    assert loop(responder) == []
    for host in lab.hosts:  # as the way's steps say
        lab.exec(host.name, ["systemctl", "restart", "kubelet"], check=True)
    assert_whole(responder, writer)
