"""Scenarios of the repairs. Only `triage` and the plans that it writes are typed. A writer's log is the truth."""

from __future__ import annotations

import datetime
import json
import shutil
from collections.abc import Callable
from operator import attrgetter

import pytest

from runbook.lab.layout import Host
from tests.real import gobuild, members
from tests.real.api import Api
from tests.real.client import Client
from tests.real.desk import RealDesk
from tests.real.judge import NOTES
from tests.real.recoveries import assert_nothing_lost
from tests.real.writer import Writer

pytestmark = pytest.mark.real


def loop(desk: RealDesk) -> list[str]:
    """Run triage's plans until it recommends nothing, and return its ways."""
    ways: list[str] = []
    while len(ways) < 6:
        report = json.loads(desk.runbook("triage", *desk.hosts(), "-o", desk.home / "plans", "--output=json").stdout)
        if report["recommended"] == "nothing":
            break
        ways.append(report["recommended"])
        (plan,) = (way["plan"] for way in report["ways"] if way["id"] == ways[-1])
        assert plan, ways
        desk.runbook("run", plan, "--yes")
    desk.over = datetime.datetime.now(datetime.UTC)
    NOTES.append(f"ways: {', '.join(ways)}")
    return ways


def assert_whole(desk: RealDesk, writer: Writer, member: Callable[[Host], str] = attrgetter("name")) -> None:
    lab = desk.lab
    desk.judge("the repair")
    assert_nothing_lost(writer)
    voters = members.ask(lab, lab.nodes[0], "cluster/member/list", {})["members"]
    assert sorted(each["name"] for each in voters if not each.get("isLearner")) == list(map(member, lab.nodes))
    revision = members.status(lab, lab.nodes[0]).revision
    assert (
        len({members.ask(lab, host, "maintenance/hashkv", {"revision": revision})["hash"] for host in lab.nodes}) == 1
    )
    for run in json.loads(desk.runbook("runs", "--output=json").stdout)["runs"]:
        desk.runbook("finish", run["run"], "--yes")


def assert_a_control_plane(desk: RealDesk, host: Host) -> None:
    """As after `kubeadm join`: the Node has its role, and the kubelet uses the certificate that it rotates."""
    labels = Api(desk.lab).get(f"/api/v1/nodes/{host.name}")["metadata"]["labels"]
    assert "node-role.kubernetes.io/control-plane" in labels
    assert "kubelet-client-current.pem" in desk.lab.exec(host.name, ["cat", "/etc/kubernetes/kubelet.conf"]).stdout


def test_corrupt_member(desk: RealDesk) -> None:
    """A member's database is ruined. It is replaced, and a client behind the load balancer keeps getting answers."""
    lab = desk.lab
    desk.seen = desk.revision_shown()
    with Writer(lab, lab.nodes[0]) as writer:
        members.kill(lab, lab.nodes[1], members.RUIN_DATABASE)
        writer.wait_for(20)
        with Client(lab) as client:
            assert loop(desk) == ["replace-member"]
    desk.figures["longest time without an answer"] = client.outage
    assert_whole(desk, writer)


def test_reset_host(desk: RealDesk) -> None:
    """`kubeadm reset` on one host, which removes its member. The repair issues its files, and adds it."""
    lab, host = desk.lab, desk.lab.nodes[2]
    desk.seen = desk.revision_shown()
    with Writer(lab, lab.nodes[0]) as writer:
        members.reset(lab, host)
        writer.wait_for(20)
        assert loop(desk) == ["replace-member"]
    assert_whole(desk, writer)
    assert_a_control_plane(desk, host)


def test_later_kubeadm(desk: RealDesk) -> None:
    """A reset host has a later patch of kubeadm, whose certificate for the kubelets needs a binding that is missing.

    Only a cluster of 1.34.3 has such a patch here. On a newer one, the binding is deleted instead.
    """
    lab, host = desk.lab, desk.lab.nodes[2]
    desk.seen = desk.revision_shown()
    desk.api.delete("clusterrolebinding", "kubeadm:apiserver-kubelet-client")
    with Writer(lab, lab.nodes[0]) as writer:
        members.reset(lab, host)
        if lab.spec["kubernetes"].startswith("v1.34."):
            shutil.copy(gobuild.LATER_KUBEADM.programs()["kubeadm"], f"/proc/{lab.host_pid(host.name)}/root/root")
            lab.exec(host.name, ["mount", "--bind", "/root/kubeadm", "/usr/bin/kubeadm"], check=True)
        writer.wait_for(20)
        assert loop(desk) == ["replace-member"]
    subject = ["openssl", "x509", "-noout", "-subject", "-in", "/etc/kubernetes/pki/apiserver-kubelet-client.crt"]
    assert "admins" not in lab.exec(host.name, subject, check=True).stdout
    assert_whole(desk, writer)


def test_phantom_voter(desk: RealDesk) -> None:
    """A voter was added and never started. Then one host loses its files, so two of four voters have no quorum."""
    lab, host = desk.lab, desk.lab.nodes[2]
    with Writer(lab, lab.nodes[0]) as writer:
        members.add_voter(lab, "https://10.0.1.50:2380")
        writer.wait_for(20)
        desk.seen = desk.revision_shown()
        members.reset(lab, host, leaves=False)
    assert loop(desk) == ["survivor", "replace-member"]
    assert_whole(desk, writer)


def test_expired(desk: RealDesk) -> None:
    """The certificates of all three hosts have expired, and their control planes have restarted since."""
    lab = desk.lab
    with Writer(lab) as writer:
        writer.wait_for(20)
    desk.seen = desk.revision_shown()
    for host in lab.nodes:
        members.expire(lab, host)
    assert loop(desk)[0] == "renew-certificates"
    assert_whole(desk, writer)


def put_old_data_back(desk: RealDesk) -> Writer:
    """Leave the only member stopped on a copy from before the writer's last writes. The newer data lies beside it."""
    lab, (host,) = desk.lab, desk.lab.nodes
    # A kubelet that starts beside an API server without etcd waits minutes for it.
    stop = f"systemctl stop kubelet{members.KILL_WITH_API}cd /var/lib"
    with Writer(lab) as writer:
        lab.exec(host.name, ["sh", "-ec", f"{stop}; cp -a etcd/member stale; systemctl start kubelet"], check=True)
        writer.wait_for(20)
    desk.seen = desk.revision_shown()
    exchange = "newer=$(mktemp -d etcd-XXXX); mv etcd/member $newer; mv stale etcd/member"
    lab.exec(host.name, ["sh", "-ec", f"{stop}; {exchange}"], check=True)
    return writer


@pytest.mark.nodes(1)
def test_renewal_with_old_data(desk: RealDesk) -> None:
    """The renewal must not start the old data, or the newer writes would be another history."""
    writer = put_old_data_back(desk)
    members.expire(desk.lab, desk.lab.nodes[0])
    assert loop(desk) == ["renew-certificates", "survivor"]
    assert_whole(desk, writer)


def test_last_disk(desk: RealDesk) -> None:
    """Two hosts lose all their files, and the third host's certificates have expired. It grows back to three."""
    lab, (*lost, last) = desk.lab, desk.lab.nodes
    with Writer(lab, last) as writer:
        writer.wait_for(40)
    desk.seen = desk.revision_shown()
    members.expire(lab, last)
    for host in lost:
        members.reset(lab, host, leaves=False)
    assert loop(desk) == ["renew-certificates", "survivor", "replace-member"]
    assert_whole(desk, writer)
    for host in lost:
        assert_a_control_plane(desk, host)
