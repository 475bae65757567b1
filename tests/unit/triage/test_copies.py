"""Backups with misleading names, dates and places, from the search to the verdict."""

import contextlib
import gzip
import io
import json
import os
import time
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace

import pytest

from runbook.base.errors import NotFound
from runbook.control_plane.facts import saved
from runbook.plan.plan import Plan
from runbook.plan.repairs import Undelete
from runbook.plan.snapshot_url import parse_reference
from runbook.revert.preparation.deletion_sources import DeletionSources
from runbook.snapshots.etcd_files.format.content import read as content_of
from runbook.snapshots.etcd_files.objects.index import Index
from runbook.snapshots.members.followed.restoring import find_bases_of_any_tool
from runbook.snapshots.sources import earlier_backups, selection
from runbook.snapshots.sources.copies.copy import Copy, RaftPosition
from runbook.snapshots.sources.copies.in_store import StoreFiles
from runbook.snapshots.sources.copies.reading import BackupReader
from runbook.snapshots.sources.foreign.belonging import WantedCluster
from runbook.snapshots.sources.opening import held_copy
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.files import LocalStore
from runbook.triage.restores import _describe_search
from runbook.triage.run import replay
from runbook.triage.ways.restoring import find_source
from tests.support import cluster_data
from tests.support.cron_backups import write
from tests.support.local_copies import host, listing, with_copies
from tests.support.objects import run_command, run_for_json
from tests.support.snapshot_file import keyspace, revision, snapshot
from tests.unit.triage.sketches import cluster, facts_of

pytestmark = pytest.mark.slow
NOW, HOUR = int(time.time()) - 60, 3600
USUAL = "var/backups/etcd"


def format_time(hours, form="%Y-%m-%d_%H%M%S"):
    return datetime.fromtimestamp(NOW - hours * HOUR, UTC).strftime(form)


def build_snapshot(hours, keys=None, bump=0, members=None, restored_at=None):
    """Build a snapshot from so many hours ago. The cluster changes one object in each hour."""
    lease = json.dumps({"spec": {"renewTime": format_time(hours, "%Y-%m-%dT%H:%M:%S.000000Z")}}, separators=(",", ":"))
    rows = [(2 + number, *pair) for number, pair in enumerate((keys or cluster_data.real_cluster_keys()).items())]
    last = bump + 9000 - 2 * hours
    rows += [(last - 1, b"/registry/configmaps/a/hour", b"{}"), (last, b"/registry/leases/a/b", lease.encode())]
    meta = dict.fromkeys((b"scheduledCompactRev", b"finishedCompactRev"), revision(last - 1))
    if restored_at is not None:
        meta[b"consistent_index"] = (last - restored_at + 5).to_bytes(8)
    return snapshot(keyspace(rows, meta=meta, members=members))


def build_members_at(address):
    number = sum(address.encode())
    member = {"id": number, "name": "m1", "peerURLs": [f"https://{address}:2380"]}
    return {b"%x" % number: json.dumps(member).encode()}


def write_hourly_backups(directory, count, content=build_snapshot):
    for hours in range(count):
        file = write(directory, {f"etcd-{format_time(hours)}.db": content(hours)}) / f"etcd-{format_time(hours)}.db"
        os.utime(file, (NOW - hours * HOUR + 5,) * 2)


@pytest.fixture(autouse=True)
def private(tmp_path, monkeypatch):
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path / "state"))
    before = os.umask(0o077)
    yield
    os.umask(before)


@pytest.fixture
def downloads(monkeypatch):
    read, asked = LocalStore.read, []
    monkeypatch.setattr(LocalStore, "read", lambda store, name: asked.append(name) or read(store, name))
    return asked


def triage(home, *hosts, **more):
    held_copy.release_all()  # each triage is a process of its own, and a test rewrites files within a second
    cluster_facts = with_copies(cluster("wiped", survivor=""), home, hosts or [host(home / "m1")], **more)
    return replay(facts_of(cluster_facts), Path("facts.json"))


def read_verdict(report):
    return report.text().partition("Verdict:")[2]


@pytest.mark.parametrize("count", [pytest.param(2, id="a short series"), pytest.param(30, id="a long series")])
@pytest.mark.parametrize(
    "decoy",
    [
        pytest.param("etcd-before-upgrade.db", id="no date in the name"),
        pytest.param("etcd-2099-01-01_020000.db", id="a date in the future"),
        pytest.param("etcd-2012261400.db", id="an ambiguous date"),
    ],
)
def test_an_old_file_with_a_late_date_does_not_win(tmp_path, decoy, count):
    write_hourly_backups(tmp_path / "m1" / USUAL, count)
    write(tmp_path / "m1" / USUAL, {decoy: build_snapshot(500)})
    assert triage(tmp_path).ways[0].source == f"host://m1/{USUAL}/etcd-{format_time(0)}.db"


@pytest.mark.parametrize("count", [pytest.param(3, id="one-digit numbers"), pytest.param(14, id="two-digit numbers")])
def test_the_newest_of_several_copied_rotated_backups_is_chosen(tmp_path, count):
    write(tmp_path / "b", {f"etcd.db.{number}.gz": gzip.compress(build_snapshot(number)) for number in range(1, count)})
    assert run_for_json("verify", tmp_path / "b")["revision"] == 8998


@pytest.mark.parametrize("was_copied", [pytest.param(False, id="original times"), pytest.param(True, id="copied")])
def test_of_2000_backups_in_order_at_most_two_travel(tmp_path, downloads, was_copied):
    write_hourly_backups(tmp_path / "b", 2000, lambda hours: build_snapshot(hours) if hours < 5 else b"never read")
    for file in (tmp_path / "b").iterdir() if was_copied else ():
        file.touch()
    copies = triage(tmp_path, snapshot=tmp_path / "b").document()["copies"]
    assert copies[0]["revision"] == 9000
    assert copies[0]["chosen"]
    assert len(downloads) == (2 if was_copied else 1)
    assert copies[-1]["state"] == "unread"
    assert copies[-1]["count"] == 2000 - len(downloads)


@pytest.mark.parametrize("hours", [pytest.param(1, id="empty for an hour"), pytest.param(70, id="empty for days")])
def test_backups_of_the_empty_cluster_hide_nothing(tmp_path, hours):
    empty = cluster_data.empty_cluster_keys(created=NOW - hours * HOUR + 60) | cluster_data.objects("deployments", 1)
    write_hourly_backups(
        tmp_path / "m1" / USUAL, hours + 3, lambda age: build_snapshot(age, empty if age < hours else None)
    )
    assert triage(tmp_path).ways[0].source.endswith(f"{format_time(hours)}.db")
    assert run_for_json("verify", tmp_path / "m1" / USUAL)["revision"] == 9000 - 2 * hours


@pytest.mark.parametrize(
    "path",
    [
        *(f"{place}/a.db" for place in ("etcd_backup", "home/etcd-backup", "root/etcd-backup/backup")),
        *("var/lib/etcd/backup/a.db", "root/etcd-snapshot.db", "var/backups/a/b/c/d/e/nightly", "tmp/snapshot.db"),
        "var/lib/etcd-runbook/repair/before-repair.db",
    ],
)
def test_backups_are_found_in_the_usual_directories(tmp_path, path):
    write(tmp_path / "m1", {path: build_snapshot(1), f"{USUAL}/etcd.db": build_snapshot(2)})
    assert triage(tmp_path).ways[0].source == f"host://m1/{path}"


def test_a_runs_snapshot_counts_unless_it_is_empty_damaged_or_older(tmp_path):
    kept = "m1/var/lib/etcd-runbook/repair/before-repair.db"

    def choose_source(content):
        write(tmp_path, {kept: content, "given.db": build_snapshot(2)})
        return triage(tmp_path, snapshot=tmp_path / "given.db").ways[0].source

    assert choose_source(build_snapshot(1)) == f"host://{kept}"
    for worse in (
        build_snapshot(2),
        build_snapshot(1, cluster_data.empty_cluster_keys()),
        build_snapshot(1)[:-32] + bytes(32),
    ):
        assert choose_source(worse) == f"file://{tmp_path}/given.db"


def test_a_restore_does_not_hide_the_backups_from_before_it(tmp_path):
    write_hourly_backups(tmp_path, 12)
    survivor = Copy("member://m1", revision=8000, last_write=NOW + 30, raft=RaftPosition(restored_at=1))
    reading = BackupReader()
    StoreFiles.from_store(LocalStore(tmp_path)).read(reading, [survivor])
    ranking = reading.rank([survivor])
    assert ranking.chosen == survivor
    assert [one.revision for one in ranking.lacked] == [9000]


def test_a_cluster_that_was_built_anew_does_not_hide_the_former_one(tmp_path):
    anew = cluster_data.real_cluster_keys(cluster_data.OTHER_UID, NOW - 2 * HOUR - 60)
    write_hourly_backups(tmp_path / "m1" / USUAL, 12, lambda hours: build_snapshot(hours, anew if hours < 3 else None))
    report = triage(tmp_path)
    assert report.ways[0].id == "investigate"
    assert [option.copy.revision for option in report.newer_options[:2]] == [9000, 8994]
    assert format_time(3) in read_verdict(report).partition("Or:")[2]


@pytest.mark.parametrize(
    ("count", "read"),
    [pytest.param(30, 30, id="a short series is read whole"), pytest.param(60, 1, id="a long series is not")],
)
def test_of_a_series_that_is_withheld_only_the_best_is_named(tmp_path, downloads, count, read):
    write_hourly_backups(tmp_path / "m1" / USUAL, count)
    report = triage(tmp_path, host(tmp_path / "m1", "cp1"))
    assert [option.copy.revision for option in report.newer_options] == [9000]
    assert len(downloads) == read


def test_a_digit_does_not_make_a_folder_a_date(tmp_path):
    other = build_snapshot(0, cluster_data.real_cluster_keys(cluster_data.OTHER_UID))
    write(tmp_path / "b", {"k8s-prod/2026-01-01/etcd.db": build_snapshot(1), "k8s-test/2026-01-01/etcd.db": other})
    assert "several clusters" in run_for_json("verify", tmp_path / "b", code=3)["message"]


def test_a_folder_that_cannot_be_listed_does_not_block_a_snapshot_of_runbook(tmp_path, monkeypatch):
    def deny_listing(_):
        raise StoreTrouble("permission denied", "")

    write(tmp_path, {"own.db": build_snapshot(1), "b/2026-12-01/dump": b""})
    run_for_json("push", tmp_path / "own.db", tmp_path / "b", "--name", "prod")
    monkeypatch.setattr(LocalStore, "tree", deny_listing)
    assert "2026-12-01/" in run_command("verify", tmp_path / "b").stderr


def test_no_limit_of_the_search_is_silent(tmp_path):
    write(tmp_path, {f"{USUAL}/etcd.db": b"", "var/backups/1/2/3/4/5/6/7/8/etcd.db": b""})
    write(tmp_path, {f"var/backups/app/part-{number}.sql": b"" for number in range(60)})
    found = listing("backups", tmp_path, most=30)
    deep, crowded = found.describe_gaps("m1")
    assert [backup.path for backup in found.backups()] == [f"/{USUAL}/etcd.db"]
    assert "/7/8" in deep
    assert "/var/backups/app" in crowded


def test_a_search_without_a_result_says_what_it_saw(tmp_path):
    write(tmp_path / "m1", {"var/backups/app.sql": b"select"})
    assert "host://m1/var/backups (1 other file)" in _describe_search(triage(tmp_path).situation.cluster)


@pytest.mark.parametrize("why", ["named", "exposed", "reset", "raw"])
def test_newer_data_that_only_a_person_may_choose_is_named_everywhere(tmp_path, why):
    old, new = f"m1/{USUAL}/old.db", f"m2/{USUAL}/new.db"
    write(tmp_path, {old: build_snapshot(5), new: build_snapshot(1)[:-32] if why == "raw" else build_snapshot(1)})
    (tmp_path / new).chmod(0o666 if why == "exposed" else 0o600)
    hosts = host(tmp_path / "m1"), host(tmp_path / "m2", "cp2" if why == "reset" else "")
    report = triage(tmp_path, *hosts, snapshot=tmp_path / old if why == "named" else "")
    way, facts = report.ways[0], report.situation.facts
    assert way.source.endswith(old)
    assert new in way.loses
    assert new in read_verdict(report).partition("Newer:")[2]
    assert [newer_copy.source for newer_copy in find_source(facts.etcd, way).newer_copies] == [f"host://{new}"]
    (tmp_path / "facts.json").write_text(saved.serialize(facts))
    assert read_verdict(replay(saved.read(tmp_path / "facts.json"), Path())) == read_verdict(report)


@pytest.mark.parametrize(
    ("own", "cron"),
    [pytest.param(1, 2, id="the snapshot of runbook is newer"), pytest.param(2, 1, id="the file of cron is newer")],
)
@pytest.mark.parametrize(
    "named",
    [
        pytest.param("", id="found by the search"),
        pytest.param(USUAL, id="the store is named"),
        pytest.param("var/backups", id="its parent is named"),
    ],
)
def test_a_snapshot_of_runbook_competes_with_the_files_beside_it(tmp_path, own, cron, named):
    store = write(tmp_path / "m1" / USUAL, {"etcd.db": build_snapshot(cron)})
    run_for_json("push", write(tmp_path, {"own.db": build_snapshot(own)}) / "own.db", store, "--name", "prod")
    hosts = [host(tmp_path / "none")] if named else []
    report = triage(tmp_path, *hosts, snapshot=named and tmp_path / "m1" / named)
    assert report.situation.cluster.copy_of(report.ways[0].source).revision == 8998
    assert run_for_json("verify", store)["revision"] == 8998


@pytest.mark.parametrize(
    ("restored", "most"),
    [pytest.param(37, 10, id="a restore within the series"), pytest.param(100, 2, id="no restore within the series")],
)
def test_the_last_backup_before_a_restore_is_found_in_a_long_series(tmp_path, downloads, restored, most):
    lost = cluster_data.real_cluster_keys() | {b"/registry/secrets/a/lost": b"{}"}
    write_hourly_backups(
        tmp_path / "b",
        100,
        lambda hours: build_snapshot(hours, bump=10**9) if hours < restored else build_snapshot(hours, lost),
    )
    newer = [option.copy.revision for option in triage(tmp_path, snapshot=tmp_path / "b").newer_options]
    assert newer[:1] == ([9000 - 2 * restored] if restored < 100 else [])
    assert len(downloads) <= most


def test_a_strangers_file_beside_a_store_does_not_taint_it(tmp_path):
    store = write(tmp_path / "m1" / USUAL, {"app/dump.sql": b"select", "etcd.db": build_snapshot(5)})
    (store / "app").chmod(0o777)
    run_for_json("push", write(tmp_path, {"own.db": build_snapshot(1)}) / "own.db", store, "--name", "prod")
    report = triage(tmp_path)
    assert report.situation.cluster.copy_of(report.ways[0].source).revision == 8998


@pytest.mark.parametrize("form", ["east", "west", "copied", "saved-later"])
def test_a_time_chooses_by_content(tmp_path, form):
    store = tmp_path / "b"
    zone = {"east": -9, "west": 8}.get(form, 0)
    for hours in (9, 7, 5, 3, 1):
        name = f"etcd.db.{hours}" if form == "copied" else f"etcd-{format_time(hours + zone)}.db"
        write(store, {name: build_snapshot(hours)})
    if form == "saved-later":
        run_for_json("push", write(tmp_path, {"own.db": build_snapshot(0)}) / "own.db", store, "--name", "prod")
    url = f"file://{store}?at={format_time(4, '%Y-%m-%dT%H:%M:%SZ')}"
    assert run_for_json("verify", url)["revision"] == 8990
    assert triage(tmp_path, snapshot=url).situation.cluster.snapshot.revision == 8990


@pytest.mark.parametrize(
    "own",
    [
        pytest.param(1, id="ours is after the deletion"),
        pytest.param(3, id="ours is the last before it"),
        pytest.param(9, id="ours is the oldest"),
    ],
)
def test_the_best_backup_before_a_deletion_is_of_any_tool(tmp_path, own):
    store = write(tmp_path / "b", {f"etcd-{format_time(hours)}.db": build_snapshot(hours) for hours in (7, 5, 0)})
    run_for_json("push", write(tmp_path, {"own.db": build_snapshot(own)}) / "own.db", store, "--name", "prod")
    found = earlier_backups.find_before(LocalStore(store), 8996, "", WantedCluster())
    assert found.revision == (8994 if own == 3 else 8990)


def test_only_newer_deltas_of_another_tool_are_named(tmp_path):
    older, newer = f"Incr-00008001-00008990-{NOW - 9000}", f"Incr-00008999-00009050-{NOW}.gz"
    write(tmp_path / "b/v2", {f"Full-00000000-00008998-{NOW - HOUR}": build_snapshot(1), older: b"[]", newer: b"[]"})
    assert newer in run_command("list", tmp_path / "b").output
    warned = triage(tmp_path, snapshot=tmp_path / "b").situation.cluster.snapshot.damage
    for text in (warned, run_command("verify", tmp_path / "b").output):
        assert newer in text
        assert older not in text


def test_a_point_in_time_before_all_snapshots_of_runbook_begins_at_another_tools_backup(tmp_path):
    store = write(tmp_path / "b", {"etcd.db": build_snapshot(5)})
    run_for_json("push", write(tmp_path, {"own.db": build_snapshot(1)}) / "own.db", store, "--name", "prod")
    for until, revisions in (("8995", [8990]), ("before-delete:namespace/shop", [8998, 8990])):
        assert [base.sidecar.revision for base in find_bases_of_any_tool(LocalStore(store), "prod", until)] == revisions


def test_an_undelete_goes_back_to_the_last_backup_with_the_object(tmp_path):
    key = b"/registry/configmaps/a/gone"
    gone = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "gone", "namespace": "a"}}
    with_it = cluster_data.real_cluster_keys() | {key: json.dumps(gone).encode()}
    write_hourly_backups(tmp_path / "b", 4, lambda hours: build_snapshot(hours, with_it if hours > 1 else None))
    url = f"file://{tmp_path}/b?latest=verified"
    reader = SimpleNamespace(object=Index.object, current=lambda _: {})
    with contextlib.ExitStack() as held:
        sources = DeletionSources(Plan("prod", ()), [], b"", held, io.StringIO(), ask=None)
        sources.reader = reader
        (deletion,) = sources.find_deletions(Undelete("configmap/a/gone", source=url))
        assert key in deletion.objects
        assert format_time(2) in deletion.metadata.notes[-1]["saw"]
        with pytest.raises(NotFound):
            sources.find_deletions(Undelete("configmap/a/typo", source=url))


def test_the_hosts_addresses_tell_a_stores_latest_backup_from_a_clones(tmp_path):
    for name, hours, bump in [("prod", 3, 0), ("staging", 1, 10**9)]:
        write(tmp_path / "b" / name, {"etcd.db": build_snapshot(hours, bump=bump, members=build_members_at(name))})
    store = LocalStore(tmp_path / "b")
    wanted = WantedCluster([replace(cluster("wiped").members[0].node, peer_urls=("https://prod:2380",))])
    latest = parse_reference(f"{store.url}?latest=verified")
    assert selection.find(store, latest, datetime.now(UTC), wanted=wanted).name == "prod/etcd.db"
    assert next(find_bases_of_any_tool(store, "prod", "", wanted=wanted)).sidecar.name == "prod/etcd.db"
    assert earlier_backups.find_before(store, 10**10, "", wanted).revision == 8994


def test_a_newer_snapshot_without_its_metadata_file_is_named(tmp_path):
    store = tmp_path / "b"
    store.mkdir()
    for hours in (5, 1):
        run_for_json(
            "push", write(tmp_path, {f"{hours}.db": build_snapshot(hours)}) / f"{hours}.db", store, "--name", "prod"
        )
    metadata = max(store.glob("prod*.json"))
    metadata.unlink()
    assert metadata.stem in triage(tmp_path, snapshot=store).situation.cluster.snapshot.damage


def test_a_clones_writes_are_not_offered_as_the_clusters_own(tmp_path):
    write(tmp_path / "m1/backup/prod", {"etcd.db": build_snapshot(3, members=build_members_at("cp1"))})
    write(
        tmp_path / "m1/backup/staging", {"etcd.db": build_snapshot(1, bump=10**9, members=build_members_at("staging"))}
    )
    report = triage(tmp_path)
    way = report.ways[0]
    assert way.source == "host://m1/backup/prod/etcd.db"
    assert "staging/etcd.db (perhaps of another cluster)" in way.loses
    assert "clone" in report.newer_options[0].copy.reason
    assert [copy.other_cluster for copy in find_source(report.situation.cluster, way).newer_copies] == [True]


def test_without_hosts_the_latest_backup_warns_that_it_may_be_a_clones(tmp_path):
    write(tmp_path / "b/prod", {"etcd.db": build_snapshot(3, members=build_members_at("prod"), restored_at=0)})
    write(
        tmp_path / "b/staging",
        {"etcd.db": build_snapshot(1, bump=50, members=build_members_at("staging"), restored_at=9000)},
    )
    assert "prod/etcd.db" in run_command("verify", tmp_path / "b").output


def test_every_fork_has_a_way_to_restore_it(tmp_path):
    for hours, name in enumerate("abcdefgh"):
        own_write = {f"/registry/secrets/a/{name}".encode(): b"{}"}
        write(
            tmp_path / "m1/backup" / name,
            {"etcd.db": build_snapshot(hours, cluster_data.real_cluster_keys() | own_write)},
        )
    report = triage(tmp_path, snapshot=tmp_path / "m1/backup/a/etcd.db")
    assert len(report.newer_options) == 7
    for newer in report.newer_options:
        assert newer.way
        assert "/a/etcd.db" in str(newer.copy.lacks)


def test_the_last_snapshot_before_a_restore_is_found_although_the_revisions_never_fell(tmp_path):
    store = tmp_path / "b"
    store.mkdir()
    lost = cluster_data.real_cluster_keys() | {b"/registry/secrets/a/lost": b"{}"}
    for hours in reversed(range(12)):
        content = build_snapshot(hours, restored_at=8981) if hours < 4 else build_snapshot(hours, lost, restored_at=0)
        run_for_json("push", write(tmp_path, {f"{hours}.db": content}) / f"{hours}.db", store, "--name", "prod")
    assert triage(tmp_path, snapshot=store).newer_options[0].copy.revision == 8992
    run_for_json("push", write(tmp_path, {"new.db": build_snapshot(0, bump=10**9)}) / "new.db", store, "--name", "prod")
    assert 8992 in [copy.revision for copy in triage(tmp_path, snapshot=store).situation.cluster.copies]


def test_a_later_file_that_cannot_be_fetched_does_not_block_a_time(tmp_path, monkeypatch):
    write_hourly_backups(tmp_path / "b", 4)
    read = LocalStore.read

    def read_unless_archived(store, name):
        if format_time(1) in name:
            raise StoreTrouble("it is archived", "")
        return read(store, name)

    monkeypatch.setattr(LocalStore, "read", read_unless_archived)
    url = f"file://{tmp_path}/b?at={format_time(1.5, '%Y-%m-%dT%H:%M:%SZ')}"
    assert run_for_json("verify", url)["revision"] == 8996
    assert format_time(1) in run_command("verify", url).output


def test_a_time_finds_copied_files_beside_a_later_one(tmp_path):
    for hours in range(13):
        file = write(tmp_path / "b", {f"etcd-{hours}.db": build_snapshot(hours)}) / f"etcd-{hours}.db"
        os.utime(file, (NOW - HOUR + hours if hours else NOW,) * 2)
    assert (
        run_for_json("verify", f"file://{tmp_path}/b?at={format_time(4.5, '%Y-%m-%dT%H:%M:%SZ')}")["revision"] == 8990
    )


def test_backups_of_the_empty_cluster_do_not_vouch_for_the_names_before_them(tmp_path):
    write(tmp_path / "m1/root/etcd-backup", {"etcd.db": build_snapshot(9)})
    for hours in range(50):  # they were copied, and their names are in local time
        content = build_snapshot(hours, cluster_data.empty_cluster_keys() if hours < 4 else None)
        write(tmp_path / "m1" / USUAL, {f"etcd-{format_time(hours + 8)}.db": content})
    assert triage(tmp_path).situation.cluster.snapshot.revision == 8992


def test_leases_from_before_a_restore_do_not_date_its_first_backup(tmp_path):
    rows = []
    for at, (name, hours) in enumerate([("scheduler", 9), ("controller-manager", 9), ("m1", 0)], 100):
        lease = json.dumps(
            {"spec": {"renewTime": format_time(hours, "%Y-%m-%dT%H:%M:%S.000000Z")}}, separators=(",", ":")
        )
        rows.append((at, f"/registry/leases/a/{name}".encode(), lease.encode()))
    write(tmp_path, {"etcd.db": snapshot(keyspace(rows, meta={b"consistent_index": (2).to_bytes(8)}))})
    assert content_of(tmp_path / "etcd.db").renewed == NOW


def test_backups_among_which_a_person_chooses_are_not_called_skipped(tmp_path):
    for hours, name in enumerate("ab"):
        own_write = {f"/registry/secrets/a/{name}".encode(): b"{}"}
        write(
            tmp_path / "m1/backup" / name,
            {"etcd.db": build_snapshot(hours, cluster_data.real_cluster_keys() | own_write)},
        )
    facts = triage(tmp_path).situation.cluster
    assert len(facts.undecided) == 2
    assert "skipped" not in facts.snapshot.damage


@pytest.mark.parametrize("trouble", ["missing", "cut", "no-store", "only-encrypted-files"])
def test_no_other_backup_is_recommended_while_the_named_source_cannot_be_read(tmp_path, trouble):
    write(tmp_path, {f"m1/{USUAL}/old.db": build_snapshot(5), "cut": build_snapshot(1)[:9000]})
    write(tmp_path, {"only-encrypted-files/etcd.db.gpg": os.urandom(9000)})
    word = f"file://{tmp_path}/{trouble}{'?latest' if trouble == 'no-store' else ''}"
    report = triage(tmp_path, snapshot=word)
    first, held_back, *_ = report.ways
    assert first.id == "investigate"
    assert held_back.source == f"host://m1/{USUAL}/old.db"
    assert trouble in first.why
    assert not any(copy["chosen"] for copy in report.document()["copies"])
    assert f"restore {held_back.source} instead" in read_verdict(report)
    (tmp_path / "facts.json").write_text(saved.serialize(report.situation.facts))
    assert read_verdict(replay(saved.read(tmp_path / "facts.json"), Path())) == read_verdict(report)


def test_no_older_backup_is_recommended_beside_a_newer_encrypted_one_that_nobody_has_named(tmp_path):
    newer = f"m1/{USUAL}/etcd-{format_time(2)}.db.enc"
    write(tmp_path, {"m1/opt/snapshot-before-upgrade.db": build_snapshot(900), newer: b"Salted__" + os.urandom(50_000)})
    report = triage(tmp_path)
    first, held_back, *_ = report.ways
    assert first.id == "investigate"
    assert held_back.source == "host://m1/opt/snapshot-before-upgrade.db"
    assert f"host://{newer}" in read_verdict(report)
    assert "openssl enc -d" in report.situation.cluster.snapshot.damage
    (tmp_path / "facts.json").write_text(saved.serialize(report.situation.facts))
    assert read_verdict(replay(saved.read(tmp_path / "facts.json"), Path())) == read_verdict(report)


def test_an_older_encrypted_backup_holds_no_backup_back(tmp_path):
    older = f"m1/{USUAL}/etcd-{format_time(900)}.db.enc"
    write(tmp_path, {"m1/opt/snapshot.db": build_snapshot(2), older: b"Salted__" + os.urandom(50_000)})
    os.utime(tmp_path / older, (NOW - 900 * HOUR,) * 2)
    assert triage(tmp_path).ways[0].source == "host://m1/opt/snapshot.db"


def test_a_named_directory_whose_log_may_not_be_read_is_unread(tmp_path, monkeypatch):
    write(
        tmp_path,
        {
            f"m1/{USUAL}/old.db": build_snapshot(5),
            "etcd/member/snap/db": build_snapshot(1)[:-32],
            "etcd/member/wal/a": b"",
        },
    )
    listdir = os.listdir

    def deny_the_log(path):
        if str(path).endswith("member/wal"):
            raise PermissionError(13, "Permission denied", str(path))
        return listdir(path)

    monkeypatch.setattr(os, "listdir", deny_the_log)
    report = triage(tmp_path, snapshot=tmp_path / "etcd")
    assert report.ways[0].id == "investigate"
    assert "member/wal: Permission denied" in report.ways[0].why
    last_copy = report.document()["copies"][-1]
    assert last_copy["state"] == "unread"
    assert last_copy["revision"] is None


def test_an_unknown_revision_is_saved_as_zero_and_read_as_unknown(tmp_path):
    write(tmp_path, {f"m1/{USUAL}/etcd.db": build_snapshot(1)[:9000]})
    (tmp_path / "facts.json").write_text(saved.serialize(triage(tmp_path).situation.facts))
    stored = json.loads((tmp_path / "facts.json").read_text())
    assert [copy["revision"] for copy in stored["facts"]["etcd"]["copies"]] == [0]
    assert [copy.revision for copy in saved.read(tmp_path / "facts.json").etcd.copies] == [None]


def test_a_history_that_a_restore_gave_up_is_not_newer_but_counts_for_the_bump(tmp_path):
    lost = cluster_data.real_cluster_keys() | {b"/registry/secrets/a/lost": b"{}"}
    write(tmp_path / "b", {"before.db": build_snapshot(2, lost), "after.db": build_snapshot(1, bump=10**9)})
    report = triage(tmp_path, snapshot=tmp_path / "b")
    source = find_source(report.situation.cluster, report.ways[0])
    assert source.newer_copies == ()
    assert source.other_revisions == (8996,)
    assert "from before a restore" in read_verdict(report)
    assert "ewer" not in read_verdict(report)
    assert "before.db" not in run_command("verify", tmp_path / "b").output


def test_a_fork_that_ended_earlier_is_passed_to_the_plan_as_an_older_copy(tmp_path):
    forked = cluster_data.real_cluster_keys() | {b"/registry/secrets/a/only-in-the-fork": b"{}"}
    served = cluster_data.real_cluster_keys() | {b"/registry/secrets/a/only-served": b"{}"}
    write(tmp_path / "b", {"fork.db": build_snapshot(5, forked), "served.db": build_snapshot(1, served)})
    report = triage(tmp_path, snapshot=tmp_path / "b")
    way = next(option.way for option in report.newer_options if option.copy.source.endswith("served.db"))
    source = find_source(report.situation.cluster, way)
    assert source.newer_copies == ()
    assert [Path(copy.source).name for copy in source.older_copies] == ["fork.db"]
