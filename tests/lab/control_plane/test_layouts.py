"""One contract for every layout and both supervisors. Each plan is the one that `init` or `triage` writes.

A client's log of acknowledged writes is the truth, and etcd is asked for it on every member.
"""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from runbook.lab import Lab
from tests.lab.conftest import NAME
from tests.lab.faults.triage.damage import expire
from tests.lab.large_databases import enlarged
from tests.lab.moments import RESUMED, ROLLED_BACK, SEEDED, Moments
from tests.lab.repair_runs import on, writing
from tests.support.driver.witness import BUMP, NAMESPACE, takes_writes
from tests.support.journal_commands import begins
from tests.support.lab_operator import Operator
from tests.support.patience import eventually

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]
LAYOUTS = {
    "stacked-ipv6": {"ipv6": True},
    "external": {"api_hosts": 2},
    "etcd-unit": {"units": "etcd"},
    "all-units": {"units": "all"},
}
with_units = pytest.mark.parametrize("layout", ["etcd-unit", "all-units"], indirect=True)
RUNNING = "pgrep -x 'etcd|kube-apiserver' || :"


@pytest.fixture(scope="module", params=LAYOUTS)
def layout(request: pytest.FixtureRequest) -> Iterator[Lab]:
    try:
        yield enlarged(Lab.up(f"{NAME}-layout", wait=180, **LAYOUTS[request.param]))
    finally:
        Lab(f"{NAME}-layout").down()


@pytest.fixture
def responder(layout: Lab, tmp_path: Path) -> Operator:
    found = Operator(layout, tmp_path)
    layout.wait_healthy(180)
    found.take_snapshot()
    return found


@pytest.mark.parametrize("part", RESUMED)
@pytest.mark.gate("kills", most=2, only={"part": SEEDED})
def test_a_restore_and_its_rollback_are_resumed_after_each_command(responder: Operator, part: str) -> None:
    before, shown = responder.files(), responder.revision("m1")
    with writing(responder, "m1") as writes:
        responder.init(responder.snapshot)
    for words, era in ((("run", responder.plan, "--yes"), "kept"), (("rollback", "--discard-writes"), "lost")):
        seen, command = Moments(part), words
        while responder.killed_at_a_new_moment(command, seen):
            command = ("resume",)
        responder.runbook("resume")
        seen.assert_swept(16)
        responder.serves(era)
        assert responder.revision("m1") > shown + BUMP // 2
        shown = responder.revision("m1")
        lost = set(writes.acknowledged) if era == "kept" else set()
        assert [writes.missing(responder, node.name) for node in responder.lab.nodes] == [lost] * 3
    responder.runbook("finish", "--yes")
    assert responder.files() == before


@pytest.mark.sweep
@pytest.mark.parametrize("part", ROLLED_BACK)
@pytest.mark.gate("kills", most=1, only={"part": SEEDED})
def test_a_restore_is_rolled_back_after_each_command(responder: Operator, part: int | str) -> None:
    before, seen = responder.files(), Moments(part)
    while not seen.is_over:
        responder.lab.snapshot(responder.snapshot)
        responder.put("era", era := f"after snapshot {len(seen.tried)}")
        responder.init(responder.snapshot)
        responder.forget_runs()
        found = responder.killed_at_a_new_moment(("run", responder.plan, "--yes"), seen)
        responder.runbook("rollback", "--discard-writes")
        responder.serves(era)
        if not responder.status()["closed"]:
            responder.runbook("finish", "--yes")
        assert responder.files() == before, found
    seen.assert_swept(16)


@pytest.mark.gate("labs", group="other-clusters", only={"layout": "etcd-unit"})
def test_a_reboot_starts_nothing_and_another_machine_takes_over(responder: Operator) -> None:
    before, lab = responder.files(), responder.lab
    responder.init(responder.snapshot)
    responder.kill_at(("run", responder.plan, "--yes"), begins("SwapData"))
    lab.crash("m2")
    lab.boot("m2")
    eventually("m2 answers", lambda: lab.status()["hosts"][1]["ssh"], every=1)
    on(responder, "m3", "systemctl restart kubelet etcd kube-apiserver || :")
    (home := responder.home / "elsewhere").mkdir()
    other = Operator(lab, home)
    other.runbook("adopt", *responder.logins())
    assert [b"raft" in log for log in other.diagnosed_logs()] == [True] * 3
    assert {on(responder, host.name, RUNNING) for host in lab.hosts} == {""}
    other.runbook("resume")
    responder.serves("kept")
    other.runbook("finish", "--yes")
    assert responder.files() == before


@pytest.mark.every_series(layout="etcd-unit")
def test_a_followed_backup_has_every_write(responder: Operator, monkeypatch: pytest.MonkeyPatch) -> None:
    file, store = responder.home / "backup.yaml", responder.home / "store"
    store.mkdir(mode=0o700)
    identity = responder.home / "identity.txt"
    plan = yaml.safe_load(responder.runbook("init", "--kind=backup", "--key", identity, *responder.logins()).stdout)
    monkeypatch.setenv("RUNBOOK_AGE_IDENTITY", str(identity))
    plan["spec"] |= {"store": {"url": f"file://{store}"}}
    file.write_text(yaml.safe_dump(plan))
    responder.runbook("snapshot", "save", file)
    responder.runbook("snapshot", "follow", file, "--once")
    responder.put("era", "followed")
    responder.runbook("snapshot", "follow", file, "--once")
    responder.put("era", "too late")
    responder.init(f"file://{store}?latest")
    responder.runbook("run", responder.plan, "--yes")
    responder.serves("followed")
    responder.runbook("finish", "--yes")


def test_triage_undoes_a_deletion(responder: Operator) -> None:
    responder.put(NAMESPACE, json.dumps({"metadata": {"name": "payments"}}))
    on(responder, responder.lab.api_hosts[0].name, "kubectl --kubeconfig=/etc/kubernetes/admin.conf delete ns payments")
    responder.put("era", "after the deletion")
    said = responder.triage("-o", "plans")
    assert said["recommended"] == "nothing"
    responder.runbook("run", responder.home / said["ways"]["point-in-time"]["plan"], "--yes")
    responder.runbook("finish", "--yes")
    responder.serves("lost")
    assert responder.get("m3", NAMESPACE)


@with_units
def test_triage_replaces_a_member_and_starts_what_is_stopped(responder: Operator) -> None:
    with writing(responder, "m1") as writes:
        on(responder, "m2", "systemctl stop etcd; rm -r /var/lib/etcd/member; systemctl start etcd")
        on(responder, "m3", "systemctl stop --no-block kube-apiserver || systemctl stop kubelet")
        on(responder, "m3", "pkill -KILL -x kube-apiserver || :")
        assert sorted(responder.mend()) == ["replace-member", "restart"]
    responder.serves("lost")
    assert not writes.missing(responder, "m2")


@pytest.mark.parametrize("layout", ["external", "etcd-unit"], indirect=True)
def test_triage_renews_certificates(responder: Operator) -> None:
    api = responder.lab.api_hosts[-1].name
    expire(("etcd/server.crt", "etcd/peer.crt"), responder, "m2")
    expire(("apiserver.crt",), responder, api)
    on(responder, api, "crictl stop --timeout 0 $(crictl ps -q --name kube-apiserver)")
    with writing(responder, "m1") as writes:
        assert responder.mend() == ["renew-certificates"]
    responder.serves("lost")
    assert not writes.missing(responder, "m2")


@with_units
def test_triage_prefers_the_last_disk_to_a_majority_that_has_started_empty(responder: Operator) -> None:
    with writing(responder, "m3") as writes:
        responder.serves("lost")
    for node in responder.lab.nodes:
        on(responder, node.name, "systemctl stop etcd")
    for name in ("m1", "m2"):
        on(responder, name, "rm -r /var/lib/etcd/member; sed -i s/STATE=existing/STATE=new/ /etc/etcd.env")
        on(responder, name, "systemctl start etcd")
    takes_writes(responder, "m1")
    assert not responder.get("m1", "era")
    responder.runbook("run", responder.home / responder.triage("-o", "first")["ways"]["fence"]["plan"], "--yes")
    responder.runbook("finish", "--yes")
    assert [on(responder, name, "pgrep -x etcd || :") for name in ("m1", "m2")] == ["", ""]
    assert responder.mend() == ["survivor"]
    responder.serves("lost")
    assert not writes.missing(responder, "m1")
