"""Scenarios about which data comes back. A writer's log of acknowledged writes is the truth."""

import base64
import datetime
import json
import secrets
import shlex

import pytest
import yaml

from tests.cluster.real import members, workloads
from tests.cluster.real.api import secret, unique
from tests.cluster.real.judge import NOTES, eventually, kubelet_of_worker, watches_end
from tests.cluster.real.writer import Writer
from tests.support.driver.real import RealDriver
from tests.support.driver.witness import BUMP
from tests.support.journal_commands import begins
from tests.support.lab_follower import metric, running_follower

pytestmark = pytest.mark.real
NOT_COUNTED = ("/registry/leases/", "/registry/masterleases/", "/registry/peerserverleases/", "/registry/events/")


def lose_two_members(responder: RealDriver, writer: Writer, second_damage: str) -> None:
    """The second member fails, the writes go on, and the first is wiped. It starts alone, and looks the freshest."""
    lab, (first, second, third) = responder.lab, responder.lab.nodes
    before = members.status(lab, first)
    members.kill(lab, second, second_damage)
    writer.wait_for(40)
    term = members.status(lab, third).term
    # A first node that has just started may vote for the third, and then gets its data back. So the third is away.
    lab.unplug(third.name)
    try:
        last = members.status(lab, first)
        members.kill(lab, first, members.WIPE)
        members.outgrow(lab, first, term, max(last.index, last.revision))
    finally:
        lab.plug(third.name)
    eventually("the third member is back", lambda: "it leads" if members.status(lab, third).leads else "")
    empty, intact = members.status(lab, first), members.status(lab, third)
    responder.seen = intact.revision
    assert (empty.term > term, empty.index > intact.index, empty.revision > intact.revision) == (True, True, True)
    assert (empty.cluster, empty.member) == (intact.cluster, before.member)
    assert "/registry/secrets/default/known" not in members.created(lab)
    NOTES.extend([f"wiped: {empty}", f"intact, with entries up to term {term}: {intact}"])


def assert_nothing_lost(writer: Writer) -> None:
    assert writer.lost() == set()
    NOTES.append(f"all {len(writer.acknowledged)} acknowledged writes are there")


def wait_until_shipped(responder: RealDriver) -> None:
    revision = responder.revision_shown()
    eventually(
        "the follower ships", lambda: "" if metric(responder, "revision") >= revision else f"not {revision}", 120
    )


def write_followed_backup(responder: RealDriver) -> None:
    responder.store.mkdir(mode=0o700)
    responder.write_backup(
        tools={"upload": str(responder.tools())}, follow={"every": "2s"}, metrics=str(responder.home)
    )


def free_address() -> str:
    """For a Service: in the part of kubeadm's range that Kubernetes keeps for pinned addresses."""
    return f"10.96.0.{20 + secrets.randbelow(230)}"


@pytest.mark.gate("real")
def test_round_trip(responder: RealDriver) -> None:
    """A client writes all the time. A restore is killed in its outage and resumed, and later it is rolled back."""
    before = responder.left()
    with Writer(responder.lab) as writer:
        writer.wait_for(10)
        before_snapshot = writer.between(0)
        revision = responder.take_snapshot()
        responder.init()
        with responder.outage("run and resume"):
            responder.kill_at(("run", responder.plan, "--yes"), begins("SwapData"))
            responder.runbook("resume")
        writer.wait_for(10)
    old, new = writer.between(0, revision + BUMP // 2), writer.between(revision + BUMP // 2)
    later = old & writer.between(revision + 1)
    assert later
    assert new
    assert later <= writer.lost() <= old - before_snapshot
    assert responder.era() == "kept"
    responder.judge("resume")
    with watches_end(responder.lab), responder.outage("rollback"):
        responder.runbook("rollback", "--discard-writes")
    assert writer.lost() == new
    assert responder.era() == "lost", "the old data, with what came after the snapshot"
    NOTES.append(f"all {len(old)} writes to the old cluster are back, and the {len(new)} later ones are discarded")
    responder.judge("rollback")
    responder.runbook("finish", "--yes")
    assert responder.left() == before


@pytest.mark.never_restored
@pytest.mark.parametrize("second", ["wiped", "ruined"])
def test_wiped_rollback(responder: RealDriver, second: str) -> None:
    """A snapshot is restored over a wiped first node and one intact member. The rollback returns that member's data.

    The second member is down: wiped too, or with a ruined database and a log that lacks the last writes.
    """
    with Writer(responder.lab, responder.lab.nodes[2]) as writer:
        writer.wait_for(10)
        before_snapshot = writer.between(0)
        revision = responder.take_snapshot()
        writer.wait_for(40)
        lose_two_members(responder, writer, members.WIPE if second == "wiped" else members.RUIN_DATABASE)
    responder.init()
    with responder.outage("run"):
        responder.runbook("run", responder.plan, "--yes")
    responder.judge("run")
    assert writer.between(revision + 1) <= writer.lost() <= writer.between(0) - before_snapshot
    with responder.outage("rollback"):
        tried = responder.runbook("rollback", "--discard-writes", code=None)
        if tried.returncode:  # fewer than a majority of the members is intact
            assert (tried.returncode, "--keep-uncertain" in tried.stderr) == (3, True)
            offer = f"runbook finish {responder.lines()[0]['run']}"
            assert offer not in tried.stderr + tried.stdout, "that would remove the only good copy"
            responder.runbook("rollback", "--discard-writes", "--keep-uncertain")
    assert_nothing_lost(writer)
    responder.judge("rollback")
    assert responder.era() == "lost", "the old data, with what came after the snapshot"
    responder.runbook("finish", "--yes")


@pytest.mark.never_restored
@pytest.mark.gate("real")
def test_survivor(responder: RealDriver) -> None:
    """Two members are wiped, and the first serves an empty cluster. Triage's plan restores the third's data."""
    with Writer(responder.lab, responder.lab.nodes[2]) as writer:
        writer.wait_for(40)
        lose_two_members(responder, writer, members.WIPE)
    plan, kubelet = responder.plan_from_triage("survivor"), kubelet_of_worker(responder.lab)
    spec = yaml.safe_load(plan.read_text())["spec"]
    assert spec["snapshot"]["from"] == "member://freshest"
    with responder.outage("run"):
        responder.runbook("run", plan, "--yes")
    assert_nothing_lost(writer)
    responder.judge("run")
    responder.runbook("finish", "--yes")
    assert spec["workers"] == [responder.lab.hosts[-1].ip]
    assert kubelet_of_worker(responder.lab) != kubelet, "the worker's kubelet was restarted"


@pytest.mark.never_restored
def test_wiped_first(responder: RealDriver) -> None:
    """Only the first node is wiped. It serves an empty cluster with its old IDs, and then meets the other members.

    Triage's commands replace it, and nothing is lost.
    """
    lab, (first, second, third) = responder.lab, responder.lab.nodes
    with Writer(lab, third) as writer:
        writer.wait_for(20)
        responder.seen = responder.revision_shown()
        if members.status(lab, first).leads:  # a new leader expects nothing of it, and would send it all data again
            members.ask(lab, first, "maintenance/transfer-leadership", {"targetID": members.status(lab, second).member})
        with members.apart(lab, first):
            members.kill(lab, first, members.WIPE)
            members.outgrow(lab, first, term=0, entries=0)
            assert "/registry/secrets/default/known" not in members.created(lab)
            writer.wait_for(20)
        writer.wait_for(40)
        for step in responder.recommended("replace-member")["steps"]:
            if step["command"]:
                responder.paste(step["command"])
        responder.over = datetime.datetime.now(datetime.UTC)
        writer.wait_for(10)
    responder.judge("the commands")
    assert_nothing_lost(writer)
    voters = members.ask(lab, second, "cluster/member/list", {})["members"]
    assert sorted(each["name"] for each in voters if not each.get("isLearner")) == [host.name for host in lab.nodes]
    assert (
        json.loads(responder.runbook("triage", *responder.hosts(), "--output=json").stdout)["recommended"] == "nothing"
    )
    responder.runbook("finish", "--yes")


def test_point_in_time(responder: RealDriver) -> None:
    """A namespace is deleted. Later a Job completes and an account is revoked, and a client writes up to the outage."""
    lab, api, shop, office = responder.lab, responder.api, unique("shop"), unique("office")
    revoked = {"serviceaccount": "contractor", "rolebinding": "audit-access", "secret": "leaked-key"}
    api.apply(*workloads.within(office, *workloads.account("contractor", "audit-access"), secret("leaked-key", "x")))
    workloads.start_job(lab, office, "stocktaking")
    workloads.complete_job(lab, office, "stocktaking")
    lab.snapshot(responder.snapshot)
    with Writer(lab) as writer:
        workloads.open_shop(api, shop, free_address())
        workloads.start_job(lab, office, "payroll")
        objects = workloads.uids(api, shop)
        deletion = workloads.delete_namespace(api, shop)
        workloads.complete_job(lab, office, "payroll")
        api.kubectl("delete", "-n", office, *(f"{kind}/{name}" for kind, name in revoked.items()))
        plan = responder.plan_from_triage("point-in-time", "--snapshot", responder.snapshot)
        summary = responder.summary(plan)
        others = [
            key
            for key, revision in members.created(lab).items()
            if revision >= deletion and not key.startswith(NOT_COUNTED) and writer.name not in key
        ]
        with responder.outage("run"):
            responder.runbook("run", plan, "--yes")
        writer.wait_for(10)
    lost, stored = writer.lost(), writer.stored()
    assert lost == writer.between(deletion, deletion + BUMP // 2)
    assert workloads.uids(api, shop) == objects
    api.kubectl("get", "-n", office, *(f"{kind}/{name}" for kind, name in revoked.items()))
    workloads.wait_for_shop(api, shop)
    responder.judge("run")
    counted, truth = responder.status()["lost"]["created"], len(lost) + len(others)
    unknown = len(writer.unanswered - stored.keys())
    NOTES.append(f"{truth} new objects are lost, and {unknown} writes had no answer; runbook counted {counted}")
    responder.runbook("finish", "--yes")
    api.kubectl("delete", "namespace", shop, office, "--wait=false")
    assert truth <= counted <= truth + unknown
    assert [name for name in ("payroll", *revoked.values()) if name not in summary] == []
    assert "stocktaking" not in summary, "that Job is complete in the restored data too"


def test_followed(responder: RealDriver) -> None:
    """The follower outlives a restore. Then all disks are lost, and its log has the writes to the restored cluster."""
    write_followed_backup(responder)
    with running_follower(responder) as follower:
        responder.take_snapshot()
        wait_until_shipped(responder)
        responder.init()
        with responder.outage("run"):
            responder.runbook("run", responder.plan, "--yes")
        responder.judge("run")
        responder.runbook("finish", "--yes")
        assert follower.poll() is None, "the restore has ended the follower"
        wait_until_shipped(responder)  # the new base is there, so only the log can have the next writes
        with Writer(responder.lab) as writer:
            writer.wait_for(60)
        wait_until_shipped(responder)
        responder.seen = responder.revision_shown()
        responder.destroy()
        responder.init(f"file://{responder.store}?latest", identity=responder.identity)
        with responder.outage("run from the log"):
            responder.runbook("run", responder.plan, "--yes")
    assert_nothing_lost(writer)
    responder.judge("run from the log")
    responder.runbook("finish", "--yes")


def test_new_directory(responder: RealDriver) -> None:
    """The real kubelet starts etcd on a new directory, the follower finds it, and a rollback returns to the old one."""
    before = responder.left()
    write_followed_backup(responder)
    with running_follower(responder) as follower:
        with Writer(responder.lab) as writer:
            writer.wait_for(10)
            before_snapshot = writer.between(0)
            revision = responder.take_snapshot()
            writer.wait_for(10)
            wait_until_shipped(responder)
            responder.init()
            plan = yaml.safe_load(responder.plan.read_text())
            plan["spec"].setdefault("restore", {})["strategy"] = "new-directory"
            responder.plan.write_text(yaml.safe_dump(plan, sort_keys=False))
            with responder.outage("run"):
                responder.runbook("run", responder.plan, "--yes")
            writer.wait_for(10)
        old, new = writer.between(0, revision + BUMP // 2), writer.between(revision + BUMP // 2)
        assert old & writer.between(revision + 1) <= writer.lost() <= old - before_snapshot
        for host in responder.lab.nodes:
            mounts = "crictl inspect $(crictl ps -q --name '^etcd$')"
            used = responder.lab.exec(host.name, ["sh", "-c", mounts], check=True).stdout
            assert f'"hostPath": "/var/lib/etcd-{responder.lines()[0]["run"]}"' in used
        responder.judge("run")
        assert follower.poll() is None, "the restore has ended the follower"
        wait_until_shipped(responder)
        with responder.outage("rollback"):
            responder.runbook("rollback", "--discard-writes")
        assert writer.lost() == new
        NOTES.append(f"all {len(old)} writes to the old cluster are back, and the {len(new)} later ones are discarded")
        responder.judge("rollback")
        wait_until_shipped(responder)
    responder.runbook("finish", "--yes")
    assert responder.left() == before


def test_extract(responder: RealDriver) -> None:
    """A deleted namespace returns from the members' own data with kubectl: no snapshot, no outage, no other loss."""
    api, shop, address, back = responder.api, unique("shop"), free_address(), responder.home / "back.yaml"
    responder.init("member://freshest")
    workloads.open_shop(api, shop, address)
    with Writer(responder.lab) as elsewhere:
        with Writer(responder.lab, into=shop) as writer:
            writer.wait_for(20)
        workloads.delete_namespace(api, shop)
        volume = f"/api/v1/persistentvolumes/{shop}"
        eventually("it is Released", lambda: "" if api.get(volume)["status"]["phase"] == "Released" else "not yet")
        source = f"member://freshest?until=before-delete:namespace/{shop}"
        done = responder.runbook(
            "snapshot", "extract", source, "--plan", responder.plan, "--namespace", shop, "-o", back
        )
        extracted = {(each["kind"], each["metadata"]["name"]) for each in yaml.safe_load_all(back.read_text()) if each}
        assert not extracted & {("ConfigMap", "kube-root-ca.crt"), ("Endpoints", "web")}, "controllers make these"
        api.kubectl("apply", "-f", str(back))
        (frees,) = (line[line.index("kubectl patch") :] for line in done.stderr.splitlines() if "kubectl patch" in line)
        api.kubectl(*shlex.split(frees)[1:])
        workloads.wait_for_shop(api, shop)
    assert_nothing_lost(elsewhere)
    values = [{name: write.value for name, write in each.items()} for each in (writer.acknowledged, writer.stored())]
    assert values[0].items() <= values[1].items()
    inside = f"/api/v1/namespaces/{shop}"
    assert api.get(f"{inside}/services/web")["spec"]["clusterIP"] == address
    assert base64.b64decode(api.get(f"{inside}/secrets/password")["data"]["value"]) == b"sesame"
    assert api.get(f"{inside}/persistentvolumeclaims/data-database-0")["spec"]["volumeName"] == shop
    responder.seen, responder.over = responder.revision_shown(), datetime.datetime.now(datetime.UTC)
    responder.judge("apply")
    workloads.delete_namespace(api, shop)
