"""One cluster under two names in a store, beside other clusters."""

from types import SimpleNamespace

import pytest

from runbook.backup.suspicion import Baseline
from runbook.hosts.programs.identity import Identity
from runbook.plan.snapshot_url import SnapshotReference
from runbook.snapshots.members.followed import restoring, segment
from runbook.snapshots.sources.selection import NoneFits, find
from runbook.snapshots.stores import catalogue, cluster_names
from runbook.snapshots.stores.sidecar import segment_name
from tests.support.store import NOW, FilledStore

OLD, NEW = "kubernetes", "kubernetes-aaaaaa"
OURS = {"fingerprints": {"etcd/ca.crt": "a" * 64}, "identity": Identity(True, True, "ours"), "cluster_id": "1"}
THEIRS = {"fingerprints": {"etcd/ca.crt": "b" * 64}, "identity": Identity(True, True, "theirs"), "cluster_id": "1"}


@pytest.fixture
def shelf(tmp_path):
    return FilledStore(tmp_path / "store")


def latest(shelf, name):
    return find(shelf.store, SnapshotReference(shelf.url, latest=True), NOW, name).name


@pytest.mark.parametrize("names", [(OLD, NEW), (NEW, OLD), (OLD, "prod"), (NEW, "prod")], ids=" then ".join)
def test_the_newest_of_both_names_wins(shelf, names):
    shelf.put(cluster=names[0], hours=9, **OURS)
    newest = shelf.put(cluster=names[1], hours=5, **OURS).name
    assert {latest(shelf, name) for name in (*names, "", "any")} == {newest}
    theirs = shelf.put(cluster="kubernetes-bbbbbb", **THEIRS)
    by_hosts = cluster_names.find_name_by_cas(catalogue.read(shelf.store, NOW).items, OURS["fingerprints"])
    assert {latest(shelf, name) for name in (*names, by_hosts)} == {newest}
    assert latest(shelf, theirs.cluster) == theirs.name
    with pytest.raises(NoneFits):
        latest(shelf, "any")


def test_the_new_name_finds_snapshots_that_all_have_the_old_one(shelf):
    ours = shelf.put(cluster=OLD, hours=9, **OURS).name
    shelf.put(cluster="staging", **THEIRS)
    listed = catalogue.read(shelf.store, NOW)
    assert latest(shelf, NEW) == Baseline.from_catalogue(listed, NEW).reference.name == ours
    assert Baseline.from_catalogue(listed, "kubernetes-bbbbbb").reference is None


@pytest.mark.parametrize(
    ("name", "differs"),
    [("clone", {"cluster_id": "2"}), (NEW, {"identity": THEIRS["identity"]})],
    ids=["clone", "one CA"],
)
def test_a_cluster_that_only_resembles_ours_stays_apart(shelf, name, differs):
    ours = shelf.put(cluster=OLD, hours=5, **OURS).name
    for hours in (9, 1):
        shelf.put(cluster=name, hours=hours, **OURS | differs)
    assert latest(shelf, OLD) == ours
    assert cluster_names.find_name_by_cas(catalogue.read(shelf.store, NOW).items, OURS["fingerprints"]) == ""


@pytest.mark.parametrize(("ends", "best"), [({OLD: 90}, OLD), ({OLD: 90, NEW: 60}, OLD), ({OLD: 90, NEW: 90}, NEW)])
def test_the_log_that_goes_furthest_wins(shelf, monkeypatch, ends, best):
    headers = {}
    for base in (shelf.put(cluster=OLD, hours=9, **OURS), shelf.put(cluster=NEW, **OURS)):
        if base.cluster in ends:
            shelf.store.write(name := segment_name(base.name, 0), [b"log"])
            headers[name] = SimpleNamespace(revision=ends[base.cluster], at=NOW.timestamp())
    monkeypatch.setattr(segment, "newest_header", lambda _, names: headers[names[-1]])
    assert {restoring.find_bases(shelf.store, name, "")[0].sidecar.cluster for name in (OLD, NEW)} == {best}
