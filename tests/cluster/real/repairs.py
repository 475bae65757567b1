"""Scenarios of the repairs. Only `triage` and the plans that it writes are typed. A writer's log is the truth."""

import datetime
import json
import shutil
from collections.abc import Callable
from operator import attrgetter

import pytest

from runbook.lab.layout import Host
from tests.cluster.real import gobuild, members
from tests.cluster.real.api import Api
from tests.cluster.real.client import Client
from tests.cluster.real.judge import NOTES
from tests.cluster.real.recoveries import assert_nothing_lost
from tests.cluster.real.writer import Writer
from tests.support.driver.real import RealDriver

pytestmark = pytest.mark.real


def loop(responder: RealDriver) -> list[str]:
    """Run triage's plans until it recommends nothing, and return its ways."""
    ways: list[str] = []
    while len(ways) < 6:
        report = json.loads(
            responder.runbook("triage", *responder.hosts(), "-o", responder.home / "plans", "--output=json").stdout
        )
        if report["recommended"] == "nothing":
            break
        ways.append(report["recommended"])
        (plan,) = (way["plan"] for way in report["ways"] if way["id"] == ways[-1])
        assert plan, ways
        responder.runbook("run", plan, "--yes")
    responder.over = datetime.datetime.now(datetime.UTC)
    NOTES.append(f"ways: {', '.join(ways)}")
    return ways


def assert_whole(responder: RealDriver, writer: Writer, member: Callable[[Host], str] = attrgetter("name")) -> None:
    lab = responder.lab
    responder.judge("the repair")
    assert_nothing_lost(writer)
    voters = members.ask(lab, lab.nodes[0], "cluster/member/list", {})["members"]
    assert sorted(each["name"] for each in voters if not each.get("isLearner")) == list(map(member, lab.nodes))
    revision = members.status(lab, lab.nodes[0]).revision
    assert (
        len({members.ask(lab, host, "maintenance/hashkv", {"revision": revision})["hash"] for host in lab.nodes}) == 1
    )
    for run in json.loads(responder.runbook("runs", "--output=json").stdout)["runs"]:
        responder.runbook("finish", run["run"], "--yes")


def assert_a_control_plane(responder: RealDriver, host: Host) -> None:
    """As after `kubeadm join`: the Node has its role, and the kubelet uses the certificate that it rotates."""
    labels = Api(responder.lab).get(f"/api/v1/nodes/{host.name}")["metadata"]["labels"]
    assert "node-role.kubernetes.io/control-plane" in labels
    assert "kubelet-client-current.pem" in responder.lab.exec(host.name, ["cat", "/etc/kubernetes/kubelet.conf"]).stdout


def test_corrupt_member(responder: RealDriver) -> None:
    """A member's database is ruined. It is replaced, and a client behind the load balancer keeps getting answers."""
    lab = responder.lab
    responder.seen = responder.revision_shown()
    with Writer(lab, lab.nodes[0]) as writer:
        members.kill(lab, lab.nodes[1], members.RUIN_DATABASE)
        writer.wait_for(20)
        with Client(lab) as client:
            assert loop(responder) == ["replace-member"]
    responder.figures["longest time without an answer"] = client.outage
    assert_whole(responder, writer)


def test_reset_host(responder: RealDriver) -> None:
    """`kubeadm reset` on one host, which removes its member. The repair issues its files, and adds it."""
    lab, host = responder.lab, responder.lab.nodes[2]
    responder.seen = responder.revision_shown()
    with Writer(lab, lab.nodes[0]) as writer:
        members.reset(lab, host)
        writer.wait_for(20)
        assert loop(responder) == ["replace-member"]
    assert_whole(responder, writer)
    assert_a_control_plane(responder, host)


def test_later_kubeadm(responder: RealDriver) -> None:
    """A reset host has a later patch of kubeadm, whose certificate for the kubelets needs a binding that is missing.

    Only a cluster of 1.34.3 has such a patch here. On a newer one, the binding is deleted instead.
    """
    lab, host = responder.lab, responder.lab.nodes[2]
    responder.seen = responder.revision_shown()
    responder.api.delete("clusterrolebinding", "kubeadm:apiserver-kubelet-client")
    with Writer(lab, lab.nodes[0]) as writer:
        members.reset(lab, host)
        if lab.spec["kubernetes"].startswith("v1.34."):
            shutil.copy(gobuild.LATER_KUBEADM.programs()["kubeadm"], f"/proc/{lab.host_pid(host.name)}/root/root")
            lab.exec(host.name, ["mount", "--bind", "/root/kubeadm", "/usr/bin/kubeadm"], check=True)
        writer.wait_for(20)
        assert loop(responder) == ["replace-member"]
    subject = ["openssl", "x509", "-noout", "-subject", "-in", "/etc/kubernetes/pki/apiserver-kubelet-client.crt"]
    assert "admins" not in lab.exec(host.name, subject, check=True).stdout
    assert_whole(responder, writer)


def test_phantom_voter(responder: RealDriver) -> None:
    """A voter was added and never started. Then one host loses its files, so two of four voters have no quorum."""
    lab, host = responder.lab, responder.lab.nodes[2]
    with Writer(lab, lab.nodes[0]) as writer:
        members.add_voter(lab, "https://10.0.1.50:2380")
        writer.wait_for(20)
        responder.seen = responder.revision_shown()
        members.reset(lab, host, leaves=False)
    assert loop(responder) == ["survivor", "replace-member"]
    assert_whole(responder, writer)


@pytest.mark.gate("real", group="rebuilds")
def test_expired(responder: RealDriver) -> None:
    """The certificates of all three hosts have expired, and their control planes have restarted since."""
    lab = responder.lab
    with Writer(lab) as writer:
        writer.wait_for(20)
    responder.seen = responder.revision_shown()
    for host in lab.nodes:
        members.expire(lab, host)
    assert loop(responder)[0] == "renew-certificates"
    assert_whole(responder, writer)


def put_old_data_back(responder: RealDriver) -> Writer:
    """Leave the only member stopped on a copy from before the writer's last writes. The newer data lies beside it."""
    lab, (host,) = responder.lab, responder.lab.nodes
    # A kubelet that starts beside an API server without etcd waits minutes for it.
    stop = f"systemctl stop kubelet{members.KILL_WITH_API}cd /var/lib"
    with Writer(lab) as writer:
        lab.exec(host.name, ["sh", "-ec", f"{stop}; cp -a etcd/member stale; systemctl start kubelet"], check=True)
        writer.wait_for(20)
    responder.seen = responder.revision_shown()
    exchange = "newer=$(mktemp -d etcd-XXXX); mv etcd/member $newer; mv stale etcd/member"
    lab.exec(host.name, ["sh", "-ec", f"{stop}; {exchange}"], check=True)
    return writer


@pytest.mark.nodes(1)
def test_renewal_with_old_data(responder: RealDriver) -> None:
    """The renewal must not start the old data, or the newer writes would be another history."""
    writer = put_old_data_back(responder)
    members.expire(responder.lab, responder.lab.nodes[0])
    assert loop(responder) == ["renew-certificates", "survivor"]
    assert_whole(responder, writer)


def test_last_disk(responder: RealDriver) -> None:
    """Two hosts lose all their files, and the third host's certificates have expired. It grows back to three."""
    lab, (*lost, last) = responder.lab, responder.lab.nodes
    with Writer(lab, last) as writer:
        writer.wait_for(40)
    responder.seen = responder.revision_shown()
    members.expire(lab, last)
    for host in lost:
        members.reset(lab, host, leaves=False)
    assert loop(responder) == ["renew-certificates", "survivor", "replace-member"]
    assert_whole(responder, writer)
    for host in lost:
        assert_a_control_plane(responder, host)
