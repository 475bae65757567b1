"""One contract for every layout and both supervisors. Each plan is the one that `init` or `triage` writes.

A client's log of acknowledged writes is the truth, and etcd is asked for it on every member.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import pyrage
import pytest
import yaml

from runbook.lab import Lab
from tests.faults.kit import begins
from tests.faults.triage.damage import NAMESPACE, expire, takes_writes
from tests.lab.conftest import NAME, eventually
from tests.lab.kit import BUMP, enlarged
from tests.lab.moments import RESUMED, ROLLED_BACK, Moments
from tests.lab.repairkit import on, writing
from tests.support.lab_operator import Operator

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
def desk(layout: Lab, tmp_path: Path) -> Operator:
    found = Operator(layout, tmp_path)
    layout.wait_healthy(180)
    found.take_snapshot()
    return found


@pytest.mark.parametrize("part", RESUMED)
def test_a_restore_and_its_rollback_are_resumed_after_each_command(desk: Operator, part: str) -> None:
    before, shown = desk.files(), desk.revision("m1")
    with writing(desk, "m1") as writes:
        desk.init(desk.snapshot)
    for words, era in ((("run", desk.plan, "--yes"), "kept"), (("rollback", "--discard-writes"), "lost")):
        seen, command = Moments(part), words
        while desk.killed_at_a_new_moment(command, seen):
            command = ("resume",)
        desk.runbook("resume")
        seen.assert_swept(16)
        desk.serves(era)
        assert desk.revision("m1") > shown + BUMP // 2
        shown = desk.revision("m1")
        lost = set(writes.acknowledged) if era == "kept" else set()
        assert [writes.missing(desk, node.name) for node in desk.lab.nodes] == [lost] * 3
    desk.runbook("finish", "--yes")
    assert desk.files() == before


@pytest.mark.sweep
@pytest.mark.parametrize("part", ROLLED_BACK)
def test_a_restore_is_rolled_back_after_each_command(desk: Operator, part: int | str) -> None:
    before, seen = desk.files(), Moments(part)
    while not seen.is_over:
        desk.lab.snapshot(desk.snapshot)
        desk.put("era", era := f"after snapshot {len(seen.tried)}")
        desk.init(desk.snapshot)
        desk.forget_runs()
        found = desk.killed_at_a_new_moment(("run", desk.plan, "--yes"), seen)
        desk.runbook("rollback", "--discard-writes")
        desk.serves(era)
        if not desk.status()["closed"]:
            desk.runbook("finish", "--yes")
        assert desk.files() == before, found
    seen.assert_swept(16)


def test_a_reboot_starts_nothing_and_another_machine_takes_over(desk: Operator) -> None:
    before, lab = desk.files(), desk.lab
    desk.init(desk.snapshot)
    desk.kill_at(("run", desk.plan, "--yes"), begins("SwapData"))
    lab.crash("m2")
    lab.boot("m2")
    eventually("m2 answers", lambda: lab.status()["hosts"][1]["ssh"], every=1)
    on(desk, "m3", "systemctl restart kubelet etcd kube-apiserver || :")
    (home := desk.home / "elsewhere").mkdir()
    other = Operator(lab, home)
    other.runbook("adopt", *desk.logins())
    assert [b"raft" in log for log in other.diagnosed_logs()] == [True] * 3
    assert {on(desk, host.name, RUNNING) for host in lab.hosts} == {""}
    other.runbook("resume")
    desk.serves("kept")
    other.runbook("finish", "--yes")
    assert desk.files() == before


def test_a_followed_backup_has_every_write(desk: Operator, monkeypatch: pytest.MonkeyPatch) -> None:
    file, store = desk.home / "backup.yaml", desk.home / "store"
    store.mkdir(mode=0o700)
    plan = yaml.safe_load(desk.runbook("init", "--kind=backup", *desk.logins()).stdout)
    key = pyrage.x25519.Identity.generate()
    (identity := desk.home / "identity.txt").write_text(f"{key}\n")
    monkeypatch.setenv("RUNBOOK_AGE_IDENTITY", str(identity))
    plan["spec"] |= {"store": {"url": f"file://{store}"}, "encrypt": {"recipients": [str(key.to_public())]}}
    file.write_text(yaml.safe_dump(plan))
    desk.runbook("snapshot", "save", file)
    desk.runbook("snapshot", "follow", file, "--once")
    desk.put("era", "followed")
    desk.runbook("snapshot", "follow", file, "--once")
    desk.put("era", "too late")
    desk.init(f"file://{store}?latest")
    desk.runbook("run", desk.plan, "--yes")
    desk.serves("followed")
    desk.runbook("finish", "--yes")


def test_triage_undoes_a_deletion(desk: Operator) -> None:
    desk.put(NAMESPACE, json.dumps({"metadata": {"name": "payments"}}))
    on(desk, desk.lab.api_hosts[0].name, "kubectl --kubeconfig=/etc/kubernetes/admin.conf delete ns payments")
    desk.put("era", "after the deletion")
    said = desk.triage("-o", "plans")
    assert said["recommended"] == "nothing"
    desk.runbook("run", desk.home / said["ways"]["point-in-time"]["plan"], "--yes")
    desk.runbook("finish", "--yes")
    desk.serves("lost")
    assert desk.get("m3", NAMESPACE)


@with_units
def test_triage_replaces_a_member_and_starts_what_is_stopped(desk: Operator) -> None:
    with writing(desk, "m1") as writes:
        on(desk, "m2", "systemctl stop etcd; rm -r /var/lib/etcd/member; systemctl start etcd")
        on(desk, "m3", "systemctl stop --no-block kube-apiserver || systemctl stop kubelet")
        on(desk, "m3", "pkill -KILL -x kube-apiserver || :")
        assert sorted(desk.mend()) == ["replace-member", "restart"]
    desk.serves("lost")
    assert not writes.missing(desk, "m2")


@pytest.mark.parametrize("layout", ["external", "etcd-unit"], indirect=True)
def test_triage_renews_certificates(desk: Operator) -> None:
    api = desk.lab.api_hosts[-1].name
    expire(("etcd/server.crt", "etcd/peer.crt"), desk, "m2")
    expire(("apiserver.crt",), desk, api)
    on(desk, api, "crictl stop --timeout 0 $(crictl ps -q --name kube-apiserver)")
    with writing(desk, "m1") as writes:
        assert desk.mend() == ["renew-certificates"]
    desk.serves("lost")
    assert not writes.missing(desk, "m2")


@with_units
def test_triage_prefers_the_last_disk_to_a_majority_that_has_started_empty(desk: Operator) -> None:
    with writing(desk, "m3") as writes:
        desk.serves("lost")
    for node in desk.lab.nodes:
        on(desk, node.name, "systemctl stop etcd")
    for name in ("m1", "m2"):
        on(desk, name, "rm -r /var/lib/etcd/member; sed -i s/STATE=existing/STATE=new/ /etc/etcd.env")
        on(desk, name, "systemctl start etcd")
    takes_writes(desk, "m1")
    assert not desk.get("m1", "era")
    desk.runbook("run", desk.home / desk.triage("-o", "first")["ways"]["fence"]["plan"], "--yes")
    desk.runbook("finish", "--yes")
    assert [on(desk, name, "pgrep -x etcd || :") for name in ("m1", "m2")] == ["", ""]
    assert desk.mend() == ["survivor"]
    desk.serves("lost")
    assert not writes.missing(desk, "m1")
