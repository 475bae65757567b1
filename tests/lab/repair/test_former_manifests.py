"""Triage finds former manifests in each kind of source, and its plan brings the control plane back."""

from pathlib import Path

import pytest
import yaml

from tests.lab.faults.triage.damage import do
from tests.lab.repair_runs import LEFT, MANIFESTS, furnished, on, plan
from tests.support.driver.lab import LabDriver

pytestmark = pytest.mark.lab
WAY = "revert-manifests"
SUMS = f"cksum {MANIFESTS}/*"
BACKUP = "/etc/kubernetes/tmp/kubeadm-backup-manifests-2026-04-09-14-00-0"
TYPO, UPGRADE = "$a\\ - oops: [", "s/:v1.30.14/:v1.31.2/"
WRONG_FLAG = "s/--snapshot-count/--snapshot-cuont/"


@pytest.fixture
def responder(fresh_lab, tmp_path: Path) -> LabDriver:
    return furnished(LabDriver(fresh_lab(nodes=1), tmp_path))


def edit(responder: LabDriver, name: str, change: str, host: str = "m1") -> None:
    """As after a reboot, the old pod is gone."""
    end = f"crictl pods -q --label component={name} | xargs -r crictl stopp"
    on(
        responder,
        host,
        f"systemctl stop kubelet; {end}; sed -i '{change}' {MANIFESTS}/{name}.yaml; systemctl start kubelet",
    )


def until_it_fails(responder: LabDriver, host: str = "m1") -> None:
    logs = "crictl ps -a -q --name etcd | xargs -rn 1 crictl logs 2>&1"
    on(responder, host, f"until {logs} | grep -q 'not defined'; do sleep 0.3; done")


def recommended(responder: LabDriver, *more: str) -> tuple[str, list[dict]]:
    found = responder.triage(*more)
    assert found["recommended"] == WAY, found["ways"][WAY]
    file = found["ways"][WAY]["plan"]
    assert file, found["ways"][WAY]
    return file, yaml.safe_load(Path(file).read_text())["spec"]["repair"]


def test_the_only_etcd_yaml_comes_back_from_a_copy_and_a_rollback_undoes_that(responder: LabDriver) -> None:
    sound = on(responder, "m1", f"cp {MANIFESTS}/etcd.yaml /root/etcd.yaml.bak; {SUMS}")
    edit(responder, "etcd", TYPO)
    broken = on(responder, "m1", SUMS)
    print(screen := responder.runbook("triage", *responder.logins("root", "")).stdout)
    assert "etcd.yaml on m1 is invalid" in " ".join(screen.splitlines()[-24:])
    file, entries = recommended(responder)
    assert entries == [{"revertManifests": "m1", "from": "/root/etcd.yaml.bak", "components": ["etcd"]}]
    print(preview := responder.runbook("preview", "--check", file).stdout)
    assert "\n- - oops: [\n" in preview
    responder.runbook("run", file, "--yes")
    assert on(responder, "m1", SUMS) == sound
    responder.assert_whole()

    on(responder, "m1", f"echo '# later' >> {MANIFESTS}/etcd.yaml")
    assert "undo-unsafe" in responder.runbook("rollback", code=3).stderr
    on(responder, "m1", f"cp /root/etcd.yaml.bak {MANIFESTS}/etcd.yaml")
    responder.runbook("rollback")
    responder.runbook("finish", "--yes")
    assert (on(responder, "m1", SUMS), on(responder, "m1", LEFT)) == (broken, "")


def test_an_upgrade_that_was_tried_twice_goes_back_to_both_backups(responder: LabDriver) -> None:
    sound = on(responder, "m1", f"mkdir -p {BACKUP}1 {BACKUP}2; cp {MANIFESTS}/kube-apiserver.yaml {BACKUP}1; {SUMS}")
    edit(responder, "kube-apiserver", UPGRADE)
    responder.lab.wait_healthy(120)
    found = responder.triage()
    assert (found["recommended"], bool(found["ways"][WAY]["plan"])) == ("nothing", True), found["ways"][WAY]
    on(responder, "m1", f"cp {MANIFESTS}/*.yaml {BACKUP}2")
    edit(responder, "kube-controller-manager", f"{UPGRADE}; {TYPO}")
    file, entries = recommended(responder)
    sources = {entry["from"]: entry["components"] for entry in entries}
    assert sources == {f"{BACKUP}1": ["kube-apiserver"], f"{BACKUP}2": ["kube-controller-manager"]}
    etcd = on(responder, "m1", "crictl ps -q --name etcd")
    responder.runbook("run", file, "--yes")
    assert (on(responder, "m1", SUMS), on(responder, "m1", "crictl ps -q --name etcd")) == (sound, etcd)


def test_a_bundle_and_a_run_have_manifests_too(responder: LabDriver, monkeypatch: pytest.MonkeyPatch) -> None:
    keeper, sound = LabDriver(responder.lab, responder.home), on(responder, "m1", SUMS)
    keeper.write_backup(bundle=True)
    keeper.store.mkdir()
    keeper.save()
    monkeypatch.setenv("RUNBOOK_AGE_IDENTITY", str(keeper.identity))
    edit(responder, "etcd", WRONG_FLAG)
    until_it_fails(responder)
    file, (entry,) = recommended(responder, f"--snapshot=file://{keeper.store}?latest")
    assert Path(entry["from"].removeprefix("file://")).stat().st_mode & 0o077 == 0
    responder.runbook("run", file, "--yes")

    responder.runbook("run", plan(responder, {"renewCertificates": "m1"}), "--yes")
    edit(responder, "kube-apiserver", "d")
    file, (entry,) = recommended(responder)
    assert entry["from"].startswith("/var/lib/etcd-runbook/")
    responder.runbook("run", file, "--yes")
    assert on(responder, "m1", SUMS) == sound
    responder.assert_whole()


def test_only_a_person_chooses_another_data_directory(responder: LabDriver) -> None:
    on(responder, "m1", f"cp -a {MANIFESTS} /root/before")
    edit(responder, "etcd", "s|  path: /var/lib/etcd$|&-new|")
    on(responder, "m1", "until [ -d /var/lib/etcd-new/member/wal ]; do sleep 0.3; done")
    refused = responder.runbook(
        "run", plan(responder, {"revertManifests": "m1", "from": "/root/before"}), "--yes", code=3
    )
    assert "dataDir: /var/lib/etcd" in refused.stderr
    found = responder.triage()
    assert (found["recommended"] == WAY, found["ways"][WAY]["why"].count("(revision ")) == (False, 2), found["ways"]
    responder.runbook("run", found["ways"][WAY]["plan"], "--yes")
    responder.assert_whole()


def test_the_members_of_three_keep_their_data(fresh_lab, tmp_path: Path) -> None:
    """The same edit has gone wrong on two hosts, so there is no quorum."""
    responder = furnished(LabDriver(fresh_lab(), tmp_path))
    for host, change in (("m2", TYPO), ("m3", WRONG_FLAG)):
        on(responder, host, f"cp -a {MANIFESTS} /etc/kubernetes/manifests.old")
        edit(responder, "etcd", change, host)
    until_it_fails(responder, "m3")
    file, entries = recommended(responder)
    assert sorted(entry["revertManifests"] for entry in entries) == ["m2", "m3"]
    responder.runbook("run", file, "--yes")
    responder.assert_whole()

    do(responder, "stop m3")
    assert "undo-unsafe" in responder.runbook("rollback", code=3).stderr
    on(responder, "m2", "sed -i s/count=10000/count=9999/ /etc/kubernetes/manifests.old/etcd.yaml")
    again = plan(responder, {"revertManifests": "m2", "from": "/etc/kubernetes/manifests.old"})
    assert "no quorum" in responder.runbook("run", again, "--yes", code=3).stderr
