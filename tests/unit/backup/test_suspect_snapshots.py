"""A snapshot of an empty or foreign cluster is stored, but takes nothing from the good ones."""

import io
import json
import os
import shutil
import subprocess
import time
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from runbook.backup import metrics, pruning
from runbook.backup.suspicion import Baseline
from runbook.cli.snapshot.list import list_
from runbook.cli.snapshot.push import push
from runbook.cli.snapshot.verify import verify
from runbook.hosts.programs.identity import EMPTY, NOT_KUBERNETES, OTHER, UNIDENTIFIED, Identity
from runbook.operate.snapshots.store_selection import select_snapshot
from runbook.plan.plan_digest import plan_digest
from runbook.plan.retention import RetentionCounts
from runbook.plan.snapshot_url import parse_reference
from runbook.plan.step import RunInputs
from runbook.restore.checks.preflight.newest_data import SnapshotChoice
from runbook.snapshots.etcd_files.format.content import read
from runbook.snapshots.members.choice_warnings import warning_about_newer_suspects
from runbook.snapshots.members.followed import restoring
from runbook.snapshots.sources import selection
from runbook.snapshots.sources.newer_places import locate_newer_data
from runbook.snapshots.stores import catalogue
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.files import LocalStore
from runbook.snapshots.stores.sidecar import SIGNED_FIELDS, Sidecar, is_signed, signed_payload
from runbook.snapshots.stores.upload import SnapshotMetadata
from tests.support.backup_plan import make_backup_plan
from tests.support.cluster_data import (
    CONFIG,
    ENCRYPTED,
    NAMESPACE,
    OTHER_UID,
    UID,
    YEAR_AGO,
    Keys,
    empty_cluster_keys,
    namespace,
    namespace_json,
    objects,
    real_cluster_keys,
    snapshot_of,
    without_keys,
)
from tests.support.restore_plans import restore
from tests.support.store import FilledStore

pytestmark = pytest.mark.slow

HIDDEN = {NAMESPACE: ENCRYPTED}


class Backups:
    """A store and its plan."""

    def __init__(self, home: Path) -> None:
        self.home, self.shelf = home, FilledStore(home / "store")
        self.write_plan()

    def write_plan(self, **spec: Any) -> None:
        usual = {"store": {"url": self.shelf.url}, "encrypt": {}, "metrics": str(self.home)}
        self.plan = str(make_backup_plan(self.home, name="prod", **usual | spec).file)

    def file(self, keys: Keys, hours: float = 0, revision: int = 1000) -> Path:
        path = self.home / "etcd.db"
        path.write_bytes(snapshot_of(keys, revision))
        os.utime(path, (at := time.time() - 3600 * hours, at))
        return path

    def push(self, keys: Keys, *options: str, hours: float = 0, revision: int = 1000) -> Sidecar:
        words = [str(self.file(keys, hours, revision)), self.plan, "--output=json", *options]
        said = CliRunner().invoke(push, words, catch_exceptions=False).stdout
        made = Sidecar.from_json(said)
        assert bool(json.loads(said)["warnings"]) == bool(made.suspect)
        return made

    def released(self, keys: Keys, hours: float) -> Sidecar:
        """Store a snapshot with the sidecar of version 0.2.0."""
        path = self.shelf.path / f"{self.push(keys, '--new-cluster', hours=hours).name}.json"
        old = {key: value for key, value in json.loads(path.read_text()).items() if key not in ("identity", "suspect")}
        path.write_text(json.dumps(old))
        return Sidecar.from_json(path.read_text())

    def selected(self, query: str = "latest=verified") -> str:
        return selection.find(self.shelf.store, parse_reference(f"{self.shelf.url}?{query}"), datetime.now(UTC)).name

    def kept(self, keep: RetentionCounts) -> set[str]:
        now = datetime.now(UTC)
        return {one.name for one in pruning.decide(catalogue.read(self.shelf.store, now), "prod", keep, now).kept}

    def alert(self) -> float:
        return metrics.read(metrics.file(self.home, "prod"))["suspect"]


@pytest.fixture
def backups(tmp_path: Path) -> Backups:
    return Backups(tmp_path)


NEXT = {
    "the same": (real_cluster_keys(), ""),
    "the same in JSON": (real_cluster_keys() | {NAMESPACE: namespace_json().encode()}, ""),
    "kubeadm-config deleted": (without_keys(real_cluster_keys(), CONFIG), ""),
    "namespaces encrypted": (real_cluster_keys() | HIDDEN, ""),
    "encrypted, kubeadm-config deleted": (without_keys(real_cluster_keys(), CONFIG) | HIDDEN, ""),
    "empty": (empty_cluster_keys(), EMPTY),
    "empty and encrypted": (empty_cluster_keys() | HIDDEN, EMPTY),
    "empty, encrypted and written to": (empty_cluster_keys() | HIDDEN | objects("secrets", 2), EMPTY),
    "empty and written to": (empty_cluster_keys() | objects("secrets", 200), OTHER),
    "only Leases": (objects("leases", 3), EMPTY),
    "no namespaces": (objects("secrets", 200), EMPTY),
    "set up anew": (real_cluster_keys(OTHER_UID, int(time.time())), OTHER),
    "not Kubernetes": ({b"/service/patroni/leader": b"pg1"}, NOT_KUBERNETES),
}


@pytest.mark.sampled
@pytest.mark.parametrize("released", [False, True], ids=["own sidecar", "released sidecar"])
@pytest.mark.parametrize("case", NEXT)
def test_what_is_suspect(backups: Backups, case: str, released: bool) -> None:
    """A higher revision proves nothing, because an empty cluster passes it."""
    keys, reason = NEXT[case]
    good = backups.released(real_cluster_keys(), 1) if released else backups.push(real_cluster_keys(), hours=1)
    made = backups.push(keys, revision=5000)
    assert (made.suspect, backups.alert()) == (reason, bool(reason))
    assert backups.selected() == (good if reason else made).name


def test_an_older_cluster_is_told_by_its_uid_or_else_by_its_cas(backups: Backups) -> None:
    old = backups.released(real_cluster_keys(), 2)
    backups.shelf.write(replace(old, fingerprints={"ca.crt": "a", "etcd/ca.crt": "b"}))
    facts = SnapshotMetadata("prod", datetime.now(UTC), 1, identity=Identity(True, True, OTHER_UID, YEAR_AGO))
    baseline = Baseline.read(backups.shelf.store, "prod")
    for etcd_ca, reason in (("b", ""), ("y", OTHER)):
        assert (
            baseline.mark_if_suspect(replace(facts, fingerprints={"ca.crt": "x", "etcd/ca.crt": etcd_ca})).suspect
            == reason
        )
    backups.push(real_cluster_keys(), hours=1)
    assert backups.push(real_cluster_keys(OTHER_UID)).suspect == OTHER


def test_an_etcd_that_says_nothing_is_judged_by_its_revision(backups: Backups) -> None:
    backups.push(real_cluster_keys(), hours=1)
    baseline = Baseline.read(backups.shelf.store, "prod")
    judged = [
        baseline.mark_if_suspect(SnapshotMetadata("prod", datetime.now(UTC), revision), counted=False)
        for revision in (999, 1000)
    ]
    assert [facts.suspect for facts in judged] == [UNIDENTIFIED, ""]


def test_suspects_neither_vouch_for_each_other_nor_displace_good_snapshots(backups: Backups) -> None:
    good = [backups.push(real_cluster_keys(), hours=hours).name for hours in (12, 11, 10)]
    suspects = [backups.push(empty_cluster_keys(), hours=hours) for hours in (9, 8, 7)]
    assert [one.suspect for one in suspects] == [EMPTY] * 3
    assert backups.selected() == backups.selected(f"at={suspects[-1].at}") == good[-1]
    assert [base.sidecar.name for base in restoring.find_bases(backups.shelf.store, "prod", "")] == good[-1:]
    for keep in (RetentionCounts(last=2), RetentionCounts(hourly=2)):
        assert backups.kept(keep) == {*good[1:], suspects[1].name, suspects[2].name}
    backups.push(real_cluster_keys(), hours=20)
    assert backups.alert() == 1
    restored = [backups.push(real_cluster_keys(), hours=hours).name for hours in (2, 1)]
    assert (backups.kept(RetentionCounts(last=2)), backups.alert()) == (set(restored), 0)


def test_new_cluster_is_needed_once(backups: Backups) -> None:
    backups.push(real_cluster_keys(), hours=9)
    assert backups.push(real_cluster_keys(OTHER_UID), "--new-cluster", hours=3).suspect == ""
    newest = backups.push(real_cluster_keys(OTHER_UID), hours=2)
    assert [
        newest.suspect,
        backups.push(real_cluster_keys(), hours=8).suspect,
        backups.push(real_cluster_keys()).suspect,
    ] == ["", "", OTHER]
    assert backups.selected() == newest.name


def test_an_empty_snapshot_protects_nothing_from_a_real_one(backups: Backups) -> None:
    assert [
        backups.push(empty_cluster_keys(), hours=2).suspect,
        backups.push(real_cluster_keys(), hours=1).suspect,
    ] == ["", ""]


def test_an_empty_snapshot_of_a_released_version_vouches_for_nothing(backups: Backups) -> None:
    wiped = empty_cluster_keys(created=int(time.time()) - 3 * 3600)
    backups.released(real_cluster_keys(), 4)
    backups.released(wiped, 2)
    assert [backups.push(wiped, hours=1).suspect, backups.push(real_cluster_keys()).suspect] == [EMPTY, ""]


def test_other_clusters_in_the_store_do_not_count_and_a_wrong_clock_does_not_disarm(backups: Backups) -> None:
    backups.shelf.put(cluster="staging", identity=Identity(True, True, OTHER_UID))
    assert backups.push(real_cluster_keys(), hours=-2).suspect == ""
    assert backups.push(empty_cluster_keys()).suspect == EMPTY


def test_verify_keeps_the_mark_and_every_selection_warns(backups: Backups) -> None:
    backups.push(real_cluster_keys(), hours=1)
    suspect = backups.push(empty_cluster_keys())
    backups.shelf.write(replace(suspect, verified=(datetime.now(UTC) - timedelta(hours=1)).isoformat()))
    assert CliRunner().invoke(verify, [f"{backups.shelf.url}/{suspect.name}"]).exit_code == 0
    listed = json.loads(CliRunner().invoke(list_, [backups.shelf.url, "--output=json"]).stdout)
    assert [(one["good"], one["suspect"]) for one in listed["snapshots"]] == [(True, ""), (False, EMPTY)]
    assert suspect.name in listed["warnings"][0]
    for end, warning in (("?latest=verified", "newer-suspect"), (f"/{suspect.name}", "suspect")):
        plan = restore(**{"from": backups.shelf.url + end})
        chosen = select_snapshot(plan, io.StringIO())
        assert ([one.id for one in chosen.snapshot.warnings], plan_digest(chosen)) == ([warning], plan_digest(plan))


def test_the_cronjob_fails_after_storing_a_suspect(backups: Backups) -> None:
    def pushed(keys: Keys) -> Any:
        words = [str(backups.file(keys)), backups.plan]
        return CliRunner().invoke(push, words, env={"RUNBOOK_FAIL_IF_SUSPECT": "1"}).exception

    assert pushed(real_cluster_keys()) is None
    assert (pushed(empty_cluster_keys()).reference, len(list(backups.shelf.path.glob("*.json")))) == (
        "snapshot-suspect",
        2,
    )


@pytest.mark.parametrize(("options", "reference"), [((), None), (("--member", "m1"), "snapshot-stale")])
def test_old_leases_fail_only_the_push_of_a_named_member(backups: Backups, options, reference) -> None:
    renewed = (datetime.now(UTC) - timedelta(minutes=2)).strftime("%FT%T.000000Z")
    lease = json.dumps({"kind": "Lease", "spec": {"renewTime": renewed}}).encode()
    file = backups.file(real_cluster_keys() | {b"/registry/leases/kube-node-lease/m1": lease})
    result = CliRunner().invoke(push, [str(file), backups.plan, "--fail-if-suspect", *options])
    assert (result.exception and result.exception.reference) == reference
    assert "newest Lease" in result.stderr
    assert len(list(backups.shelf.path.glob("*.json"))) == 1


@pytest.mark.skipif(not shutil.which("ssh-keygen"), reason="needs ssh-keygen")
def test_the_mark_is_signed_and_a_good_signature_is_that_of_the_released_version(backups: Backups) -> None:
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", backups.home / "key"], check=True)
    keys = [(backups.home / "key.pub").read_text().strip()]
    backups.write_plan(sign="key")
    good, suspect = backups.released(real_cluster_keys(), 1), backups.push(empty_cluster_keys())
    signed = [is_signed(one, keys) for one in (good, suspect, replace(suspect, suspect=""))]
    assert signed == [True, True, False]
    assert tuple(json.loads(signed_payload(good))) == SIGNED_FIELDS


def test_the_identity_is_read_below_any_prefix_and_not_from_lookalikes(backups: Backups) -> None:
    keys = {key.replace(b"/registry", b"/k8s/prod"): value for key, value in real_cluster_keys().items()}
    keys[b"/k8s/prod/configmaps/namespaces/kube-system"] = namespace(OTHER_UID)
    assert read(backups.file(keys)).identity == Identity(True, True, UID, YEAR_AGO)


@pytest.mark.parametrize("cause", ["denied", "later release"])
def test_an_empty_cluster_is_suspect_beside_snapshots_that_cannot_be_read(
    backups: Backups, monkeypatch: pytest.MonkeyPatch, cause: str
) -> None:
    good, read_small = backups.push(real_cluster_keys(), hours=1), LocalStore.read_small

    def unreadable(store: LocalStore, name: str, most: int) -> bytes:
        if not name.startswith(good.name):
            return read_small(store, name, most)
        if cause == "denied":
            raise StoreTrouble("access denied", "", cause)
        return b'{"apiVersion": "runbook/v9"}'

    with monkeypatch.context() as patch:
        patch.setattr(LocalStore, "read_small", unreadable)
        assert backups.push(empty_cluster_keys()).suspect == EMPTY
    assert backups.selected() == good.name


def test_only_a_newer_good_push_moves_the_restorable_time(backups: Backups) -> None:
    def restorable() -> float:
        return metrics.read(metrics.file(backups.home, "prod"))["restorable_timestamp_seconds"]

    first = backups.push(real_cluster_keys(), hours=2)
    backups.push(real_cluster_keys(), hours=3, revision=900)
    backups.push(empty_cluster_keys(), hours=1, revision=5000)
    assert restorable() == first.taken_at.timestamp()
    second = backups.push(real_cluster_keys(), revision=2000)
    assert restorable() == second.taken_at.timestamp()


@pytest.mark.parametrize(("suspect", "is_newer"), [(EMPTY, False), (OTHER, True)])
def test_an_empty_snapshot_is_no_newer_data(backups: Backups, suspect: str, is_newer: bool) -> None:
    warning = warning_about_newer_suspects([replace(backups.push(empty_cluster_keys()), suspect=suspect)])
    plan = restore(**{"from": f"{backups.shelf.url}?latest"})
    plan = replace(plan, snapshot=replace(plan.snapshot, warnings=(warning,)))
    (finding,) = SnapshotChoice().judge(plan, RunInputs(run="run"), {})
    assert bool(locate_newer_data(finding.data)) == is_newer


def test_pushes_fail_after_the_cluster_went_back_until_new_cluster_is_given(tmp_path):
    backups = Backups(tmp_path)
    backups.push(real_cluster_keys(), hours=3, revision=2000)
    for hours, revision in ((2, 1000), (1, 3000)):
        words = [str(backups.file(real_cluster_keys(), hours, revision)), backups.plan]
        assert CliRunner().invoke(push, words).exception.reference == "cluster-went-back"
    backups.push(real_cluster_keys(), "--new-cluster", hours=0.5, revision=3001)
    backups.push(real_cluster_keys(), revision=3002)
    assert [item.is_good for item in catalogue.read(backups.shelf.store, datetime.now(UTC)).items] == [True] * 5
