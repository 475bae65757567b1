"""A wiped host serves an empty cluster behind the load balancer. Only what runbook prints is typed."""

import datetime
import json
import shlex

import pytest

from tests.cluster.real import customs, members
from tests.cluster.real.cluster import is_serving
from tests.cluster.real.judge import NOTES, eventually, servers_not_ready
from tests.cluster.real.repairs import assert_whole, loop
from tests.cluster.real.writer import Writer
from tests.support.driver.real import RealDriver

pytestmark = [pytest.mark.real, pytest.mark.never_restored]


def list_only_itself(responder: RealDriver) -> None:
    """Give the first node the etcd.yaml of `kubeadm init` or `upgrade` again, if a replacement has changed it."""
    lab, first, file = responder.lab, responder.lab.nodes[0], f"{customs.MANIFESTS}/etcd.yaml"
    alone = f"--initial-cluster={first.name}=https://{first.ip}:2380"
    edit = f'/--initial-cluster-state/d; s|--initial-cluster=[^" ]*|{alone}|'
    lab.exec(first.name, ["sh", "-ec", 'sed "$0" "$1" > /root/new; mv /root/new "$1"', edit, file], check=True)
    runs = ["pgrep", "-f", f"^etcd .*{alone} "]
    eventually("etcd runs with it", lambda: "" if lab.exec(first.name, runs).stdout else "not yet")
    eventually("the API servers are ready", lambda: servers_not_ready(lab))


def start_empty(responder: RealDriver) -> None:
    """Wipe the first node, whose manifest lists only itself, and wait until it leads a cluster of its own."""
    lab, first = responder.lab, responder.lab.nodes[0]
    members.kill(lab, first, members.WIPE)
    members.outgrow(lab, first, term=0, entries=0)
    assert "/registry/secrets/default/known" not in members.created(lab)


def follow(responder: RealDriver, *triage: str) -> list[str]:
    """Type triage, then the commands of its way, until it recommends nothing. Return the ways."""
    ways: list[str] = []
    while len(ways) < 5:
        report = json.loads(responder.runbook(*triage, "--output=json").stdout)
        if report["recommended"] == "nothing":
            break
        ways.append(report["recommended"])
        for command in filter(None, (step["command"] for step in report["ways"][0]["steps"])):
            program, *words = shlex.split(command)
            if [program, *words[:1]] == ["runbook", "triage"]:
                triage = tuple(words)
            elif [program, *words[:1]] == ["runbook", "run"]:
                responder.runbook(*words, "--yes")
            else:
                responder.paste(command)
    responder.over = datetime.datetime.now(datetime.UTC)
    NOTES.append(f"ways: {', '.join(ways)}")
    return ways


def test_one_host_named(responder: RealDriver) -> None:
    """The first node is wiped. The responder names only that host, and an old snapshot."""
    lab, (first, second, third) = responder.lab, responder.lab.nodes
    customs.customise(lab)
    list_only_itself(responder)
    responder.take_snapshot()
    named = ("--host", f"root@{first.ip}", *map(str, responder.hosts()[-4:]), "--snapshot", str(responder.snapshot))
    with Writer(lab, third) as writer:
        writer.wait_for(20)
        if members.status(lab, first).leads:  # a new leader expects nothing of it, and would send it all data again
            members.ask(lab, first, "maintenance/transfer-leadership", {"targetID": members.status(lab, second).member})
        with members.apart(lab, first):
            start_empty(responder)
            writer.wait_for(20)
        ways = follow(responder, "triage", *named, "-o", str(responder.home / "plans"))
        writer.wait_for(10)
    assert "snapshot" not in ways
    assert len({members.status(lab, host).cluster for host in lab.nodes}) == 1
    assert responder.era() == "lost", "what came after the snapshot is still there"
    customs.assert_customised(lab)
    assert_whole(responder, writer)


def test_fenced_first(responder: RealDriver) -> None:
    """Two disks are wiped, and the third host's certificates have expired. The first run ends the empty cluster."""
    lab, (first, second, third) = responder.lab, responder.lab.nodes
    customs.customise(lab)
    list_only_itself(responder)
    # The namespace `default` exists in an empty cluster too.
    with Writer(lab, third) as before, Writer(lab, into="default") as anywhere:
        before.wait_for(40)
        responder.seen = responder.revision_shown()
        members.kill(lab, second, members.WIPE)
        before.wait_for(10)
        members.expire(lab, third)
        start_empty(responder)
        let_the_admin_in(responder)
        anywhere.wait_for(5)
        report = json.loads(
            responder.runbook("triage", *responder.hosts(), "-o", responder.home / "plans", "--output=json").stdout
        )
        responder.runbook("run", report["ways"][0]["plan"], "--yes")
        until_then = set(anywhere.acknowledged)
        assert not is_serving(lab, first)
        assert not customs.fifth_pod(lab, first), "it would keep the virtual IP"
        lab.crash(first.name)
        lab.boot(first.name)
        loop(responder)
        anywhere.wait_for(20)
    assert anywhere.lost(), "the empty cluster did take writes"
    assert anywhere.lost() <= until_then
    NOTES.append(f"{len(anywhere.lost())} writes to the empty cluster are lost, none after the first run")
    customs.assert_customised(lab)
    assert_whole(responder, before)


def let_the_admin_in(responder: RealDriver) -> None:
    """Restart the API server on the empty etcd, and give the writer its rights there, which kubeadm had bound."""
    lab, first = responder.lab, responder.lab.nodes[0]
    lab.exec(first.name, ["sh", "-c", members.KILL.replace("^etcd$", "^kube-apiserver$")], check=True)
    kubectl = ["kubectl", "--kubeconfig=/etc/kubernetes/super-admin.conf", f"--server=https://{first.ip}:6443"]
    bind = ["create", "clusterrolebinding", "admins", "--clusterrole=cluster-admin", "--group=kubeadm:cluster-admins"]
    eventually("the empty cluster takes a write", lambda: lab.exec(first.name, [*kubectl, *bind]).stderr)
