"""Scenarios with etcd under systemd. The last ones change the cluster for good."""

import json

import pytest
import yaml

from runbook.control_plane.supervisors.systemd import unit
from tests.cluster.real import kubespray, layouts, members, repairs, schedules
from tests.cluster.real.api import Api
from tests.cluster.real.judge import eventually, servers_not_ready, watches_end
from tests.cluster.real.kubespray import UNITS, sh, write
from tests.cluster.real.schedules import machine, s3  # noqa: F401 - fixtures
from tests.cluster.real.writer import Writer
from tests.support.driver.real import RealDriver
from tests.support.driver.witness import BUMP
from tests.support.expiry import EXPIRE
from tests.support.journal_commands import begins
from tests.support.remedies import type_remedy
from tests.support.units import DEBIAN
from tests.unit.control_plane.supervisors.unit_texts import CASES

pytestmark = [pytest.mark.real, pytest.mark.etcd_units]
EVENTS = "systemctl show -p InvocationID etcd-events"


def left(responder: RealDriver) -> tuple[dict[str, str], list[str]]:
    """What a run could leave behind, in the units too."""
    look = f"find {UNITS} | sort; sha256sum {UNITS}/etcd.service /etc/etcd.env; systemctl show -p DropInPaths etcd"
    return responder.left(), [sh(responder.lab, host, look) for host in responder.lab.nodes]


def prepared(responder: RealDriver) -> tuple[Writer, Writer]:
    """Write a plan. Return the writers before and after its snapshot."""
    early, late = responder.snapshot_between_writers()
    responder.runbook("init", *responder.hosts(), "--snapshot", responder.snapshot, "-o", responder.plan)
    assert "WARNING" not in responder.plan.read_text()
    return early, late


def roll_back(responder: RealDriver, early: Writer, late: Writer) -> None:
    assert (responder.era(), early.stored(), late.stored()) == ("kept", early.acknowledged, {})
    with responder.outage("rollback"):
        responder.runbook("rollback", "--discard-writes")
    responder.judge("rollback")
    assert (responder.era(), early.stored(), late.stored()) == ("lost", early.acknowledged, late.acknowledged)
    responder.runbook("finish", "--yes")


def test_unit_syntax(responder: RealDriver) -> None:
    """Systemd starts each text of the unit tests with the arguments and variables that they expect."""
    host = responder.lab.nodes[0]
    sh(responder.lab, host, "mkdir -p /opt/probe; cp /usr/bin/yes /opt/probe/etcd")
    try:
        for name, case in CASES.items():
            sh(responder.lab, host, f"rm -rf {UNITS}/probe.service* /etc/probe*")
            for path, text in case.files.items():
                write(responder.lab, host, path, text)
            write(
                responder.lab,
                host,
                f"{UNITS}/probe.service.d/0.conf",
                "[Service]\nType=exec\nStandardOutput=null\nCPUQuota=1%\n",
            )
            sh(responder.lab, host, "systemctl daemon-reload; systemctl restart probe")
            said = responder.lab.exec(host.name, list(unit.read("probe.service").unmasked_argv()), check=True).stdout
            sh(responder.lab, host, "systemctl stop probe")
            probe = unit.parse_units(said)["probe.service"]
            assert probe.process, name
            assert case.of(probe.process) == case.of(probe.start) == case.expected, name
    finally:
        sh(
            responder.lab,
            host,
            f"systemctl stop probe; rm -rf {UNITS}/probe.service* /etc/probe*; systemctl daemon-reload",
        )


@pytest.mark.gate("real", group="rebuilds")
def test_kubespray(responder: RealDriver) -> None:
    """A restore is killed. A colleague starts etcd, and a host reboots. It is resumed, then rolled back."""
    lab, before = responder.lab, left(responder)
    first, second, third = lab.nodes
    events = sh(lab, first, EVENTS)
    early, late = prepared(responder)
    assert "etcd-events.service is another etcd" in responder.plan.read_text()
    assert set(responder.warnings()) - {"EtcdVersion"} == {
        "ApiAddress",
        "ApiServerManifest",
        "WhatIsLost",
        "RestoreNeeded",
    }
    with watches_end(lab), responder.outage("run, reboot and resume"):
        responder.kill_at(("run", responder.plan, "--yes"), begins("SwapData"))
        sh(lab, second, "systemctl start etcd; systemctl restart etcd")
        lab.crash(third.name)
        lab.boot(third.name)
        sh(lab, third, "until systemctl is-active etcd-events; do sleep 1; done")
        assert {sh(lab, host, "systemctl show -p MainPID etcd") for host in lab.nodes} == {"MainPID=0\n"}
        responder.runbook("resume")
    responder.judge("resume")
    roll_back(responder, early, late)
    assert (left(responder), sh(lab, first, EVENTS)) == (before, events)


def test_turning_back_with_units(responder: RealDriver) -> None:
    """A changed setting halts the run. A rollback in the outage does not start a member that was stopped."""
    lab, before = responder.lab, left(responder)
    first, _, third = lab.nodes
    early, late = prepared(responder)
    sh(lab, third, "systemctl stop etcd")
    responder.kill_at(("run", responder.plan, "--yes"), begins("SwapData"))
    sh(lab, first, "echo ETCD_FORCE_NEW_CLUSTER=true >> /etc/etcd.env")
    assert "+ETCD_FORCE_NEW_CLUSTER" in responder.runbook("resume", code=4).stderr
    refused = responder.runbook("resume", "--accept-manifest", kubespray.member(first), "--output=json", code=4)
    error = json.loads(refused.stdout.splitlines()[-1])
    assert error["reference"] == "manifest-not-accepted"
    sh(lab, first, "\n".join(error["by_hand"][1:]))
    responder.runbook("rollback")
    assert sh(lab, third, "systemctl show -p ActiveState etcd") == "ActiveState=inactive\n"
    sh(lab, third, "systemctl start etcd")
    eventually("the API servers answer", lambda: servers_not_ready(lab))
    assert (responder.era(), early.stored(), late.stored()) == ("lost", early.acknowledged, late.acknowledged)
    responder.runbook("finish", "--yes")
    assert left(responder) == before


def test_units_timers(responder: RealDriver, s3, machine) -> None:  # noqa: F811
    schedules.rendered_units(responder, s3, machine)


def test_replaced_unit(responder: RealDriver) -> None:
    """One member's database is ruined. Later a member is stopped, with force-new-cluster. Triage mends both."""
    lab, (first, second, third) = responder.lab, responder.lab.nodes
    responder.seen, events = responder.revision_shown(), sh(lab, second, EVENTS)
    with Writer(lab, first) as writer:
        sh(lab, second, f"{members.RUIN_DATABASE}; systemctl kill -s KILL etcd")
        writer.wait_for(20)
        assert repairs.loop(responder) == ["replace-member"]
        sh(lab, third, "systemctl stop etcd; echo ETCD_FORCE_NEW_CLUSTER=true >> /etc/etcd.env")
        assert repairs.loop(responder) == ["restart"]
    repairs.assert_whole(responder, writer, kubespray.member)
    assert sh(lab, second, EVENTS) == events
    assert {sh(lab, host, "systemctl show -p DropInPaths etcd") for host in lab.nodes} == {"DropInPaths=\n"}
    sh(lab, third, "sed -i /FORCE_NEW_CLUSTER=false/d /etc/etcd.env")


def test_expired_beside_units(responder: RealDriver) -> None:
    """On all hosts, the certificates of etcd, of the control plane and of the kubelet have expired."""
    lab = responder.lab
    with Writer(lab) as writer:
        writer.wait_for(20)
    responder.seen = responder.revision_shown()
    expire = EXPIRE.replace("2592000", "999999999")
    places = (kubespray.SSL, "/etc/kubernetes/pki", "/etc/kubernetes", "/root/valid", "/root/kubelet")
    for host in lab.nodes:
        lab.exec(host.name, ["sh", "-c", expire, "expire", *places], timeout=300, check=True)
        sh(lab, host, "systemctl restart --no-block etcd; pkill -KILL -x kube-apiserver")
    assert repairs.loop(responder) == ["renew-certificates"]
    repairs.assert_whole(responder, writer, kubespray.member)


def test_units_taken_over(responder: RealDriver) -> None:
    layouts.taken_over(responder)


def test_control_plane_units(responder: RealDriver) -> None:
    """The API servers and the controllers are units too."""
    kubespray.control_plane_as_units(responder.lab)
    eventually("the API servers answer", lambda: servers_not_ready(responder.lab))
    before = left(responder)
    early, late = prepared(responder)
    assert yaml.safe_load(responder.plan.read_text())["spec"]["controlPlane"] == {"runsAs": "systemd"}
    with watches_end(responder.lab), responder.outage("run"):
        responder.runbook("run", responder.plan, "--yes")
    responder.judge("run")
    roll_back(responder, early, late)
    assert left(responder) == before


def test_repaired_control_plane_units(responder: RealDriver) -> None:
    """On that control plane, a member loses its data, and an API server is stopped."""
    lab, (first, *others) = responder.lab, responder.lab.nodes
    if sh(lab, first, "ls /etc/kubernetes/manifests"):
        kubespray.control_plane_as_units(lab)
        eventually("the API servers answer", lambda: servers_not_ready(lab))
    responder.seen = responder.revision_shown()
    # A wiped leader needs no repair: the next leader expects no entries of it, and sends it all data.
    second, third = sorted(others, key=lambda host: members.status(lab, host).leads)
    with Writer(lab, first) as writer:
        sh(lab, second, f"{members.WIPE}; systemctl kill -s KILL etcd")
        sh(lab, third, "systemctl stop --no-block kube-apiserver; systemctl kill -s KILL kube-apiserver || :")
        writer.wait_for(20)
        assert repairs.loop(responder) == ["replace-member", "restart"]
    repairs.assert_whole(responder, writer, kubespray.member)


def test_surviving_unit(responder: RealDriver) -> None:
    """Two hosts are lost. The third member's own data is restored, with every acknowledged write."""
    lab, (first, *lost) = responder.lab, responder.lab.nodes
    with Writer(lab, first) as writer:
        writer.wait_for(10)
    for host in lost:
        lab.crash(host.name)
    one = ("--host", f"root@{first.ip}", *responder.hosts()[-4:])
    responder.runbook("init", *one, "--snapshot", f"member://{kubespray.member(first)}", "-o", responder.plan)
    plan = yaml.safe_load(responder.plan.read_text())
    plan["spec"]["verify"]["pods"] = False  # those of the lost hosts
    responder.plan.write_text(yaml.safe_dump(plan))
    # As the documents say. The cluster for events has no quorum either, and runbook does not restore it.
    servers = f"s|--etcd-servers=[^ ]*|--etcd-servers=https://{first.ip}:2379|; /--etcd-servers-overrides/d"
    edit = f"if [ -e {UNITS}/kube-apiserver.service ]; then f={UNITS}/kube-apiserver.service"
    edit += "; else f=/etc/kubernetes/manifests/kube-apiserver.yaml; fi"
    sh(lab, first, f"{edit}; sed -i '{servers}' $f; systemctl daemon-reload")
    responder.runbook("run", responder.plan, "--yes")
    assert writer.stored_on(first) == writer.acknowledged


def test_member_beside_a_worker(responder: RealDriver) -> None:
    """Two control planes and three members. The third host is off when the plan is written, and catches up later."""
    lab, (*planes, third) = responder.lab, responder.lab.nodes
    sh(lab, third, "rm /etc/kubernetes/manifests/* /etc/kubernetes/admin.conf; pkill -KILL kube-apiserver")
    sh(lab, third, f"sed -i 's|server: .*|server: https://{planes[0].ip}:6443|' /etc/kubernetes/kubelet.conf")
    api = Api(lab, planes[0])
    api.kubectl("label", "node", third.name, "node-role.kubernetes.io/control-plane-")
    with Writer(lab, planes[0]) as early:
        early.wait_for(5)
    lab.snapshot(responder.snapshot)
    with Writer(lab, planes[0]) as late:
        late.wait_for(5)
    lab.crash(third.name)
    responder.runbook("init", *responder.hosts(), "--snapshot", responder.snapshot, "-o", responder.plan)
    hosts = yaml.safe_load(responder.plan.read_text())["spec"]["controlPlane"]["hosts"]
    assert [one["host"] for one in hosts] == [host.ip for host in planes]
    responder.runbook("run", responder.plan, "--yes", "--without", kubespray.member(third))
    lab.boot(third.name)
    sh(lab, third, "until systemctl is-active etcd-events; do sleep 1; done")
    responder.runbook("resume")
    assert all(members.status(lab, host).revision > BUMP for host in lab.nodes)
    assert [(early.stored_on(host), late.stored_on(host)) for host in planes] == [(early.acknowledged, {})] * 2
    responder.runbook("finish", "--yes")
    lab.crash(third.name)  # the next scenario needs a new cluster


@pytest.mark.nodes(1)
def test_package_without_tls(responder: RealDriver, monkeypatch: pytest.MonkeyPatch) -> None:
    """One member as Debian's package runs it: as another user, on its default URLs. Then etcd's data is lost."""
    lab, (host,) = responder.lab, responder.lab.nodes
    kubespray.control_plane_as_units(lab)
    sh(lab, host, "systemctl stop etcd; mkdir /var/lib/etcd/default; mv /var/lib/etcd/member /var/lib/etcd/default")
    write(
        lab, host, f"{UNITS}/etcd.service", DEBIAN.replace("User=etcd", "User=daemon").replace("/usr/", "/usr/local/")
    )
    plain = r"s|--etcd-servers=[^ ]*|--etcd-servers=http://127.0.0.1:2379|; /--etcd-\(servers-overrides\|.*file\)/d"
    sh(lab, host, f"sed -i '{plain}' {UNITS}/kube-apiserver.service; chown -R daemon: /var/lib/etcd")
    sh(lab, host, "systemctl daemon-reload; systemctl start etcd; systemctl kill -s KILL kube-apiserver")
    eventually("the API server answers", lambda: servers_not_ready(lab))
    with Writer(lab) as writer:
        writer.wait_for(5)
    assert repairs.loop(responder) == []
    responder.store.mkdir(mode=0o700)
    responder.write_backup()
    responder.runbook("snapshot", "follow", responder.backup, "--once")
    sh(lab, host, "systemctl stop etcd; rm -r /var/lib/etcd/default/member")
    monkeypatch.setenv("RUNBOOK_AGE_IDENTITY", str(responder.identity))
    responder.runbook(
        "run", responder.plan_from_triage("snapshot", "--snapshot", f"file://{responder.store}?latest"), "--yes"
    )
    assert writer.stored() == writer.acknowledged
    responder.runbook("finish", "--yes")
    lab.crash(host.name)  # the next scenario needs a new cluster


@pytest.mark.nodes(1)
def test_own_user_with_log_inside(responder: RealDriver) -> None:
    """A plan by hand for `User=etcd`, with the log in the data directory, is killed, resumed and rolled back."""
    lab = responder.lab
    (host,) = lab.nodes
    pair = f"{kubespray.SSL}/member-{host.name}"
    sh(lab, host, "systemctl stop etcd; id etcd || useradd --system etcd; mv /var/lib/etcd/member/wal /var/lib/etcd")
    sh(lab, host, "echo ETCD_WAL_DIR=/var/lib/etcd/wal >> /etc/etcd.env; chown -R etcd: /var/lib/etcd /etc/ssl/etcd")
    sh(lab, host, rf"sed -i 's|^User=root|User=etcd\nWorkingDirectory=/var/lib/etcd|' {UNITS}/etcd.service")
    sh(lab, host, "chown -R root: /var/lib/etcd; systemctl daemon-reload; systemctl start etcd || :")
    report = json.loads(responder.runbook("triage", *responder.hosts(), "--output=json").stdout)
    assert report["problems"][0]["id"] == "permission-denied", report["problems"]
    type_remedy(lab, report["problems"][0]["remedy"])
    eventually("the API server answers", lambda: servers_not_ready(lab))

    before = left(responder)
    early, late = responder.snapshot_between_writers()
    paths = {"etcdCA": f"{kubespray.SSL}/ca.pem", "etcdCert": f"{pair}.pem", "etcdKey": f"{pair}-key.pem"}
    responder.write_plan(
        nodes=[{"name": kubespray.member(host), "host": host.ip, "peerURLs": [host.url(2380)]}],
        etcd={"runsAs": "systemd"},
        paths={"walDir": "/var/lib/etcd/wal", **paths},
        verify={},
    )
    sh(lab, host, f"chown root {kubespray.SSL}/ca.pem")
    findings = json.loads(responder.runbook("preview", "--check", responder.plan, "--output=json", code=3).stdout)[
        "findings"
    ]
    (blocker,) = [finding for finding in findings if finding["severity"] == "blocks"]
    type_remedy(lab, blocker["do"])
    with watches_end(lab), responder.outage("run and resume"):
        responder.kill_at(("run", responder.plan, "--yes"), begins("SwapData"))
        responder.runbook("resume")
    responder.judge("resume")
    roll_back(responder, early, late)
    assert left(responder) == before
    assert sh(lab, host, "find /var/lib/etcd ! -user etcd -o -name '.*' -o -path '*/member/wal'") == ""
    lab.crash(host.name)  # the next scenario needs a new cluster
