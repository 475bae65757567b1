"""What triage and ``?latest`` make of the traces of `etcdutl snapshot restore`, with a real etcd."""

import json
import re
import shutil
import time
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from runbook.base import sshsig
from runbook.base.errors import Refused
from runbook.base.text import rfc3339
from runbook.control_plane.facts.copies.disk_copies import SetAsideDirectory
from runbook.hosts.programs.identity import Identity
from runbook.operate.snapshots.snapshot_supply import local_snapshot
from runbook.snapshots.members.recovery import as_copy
from runbook.snapshots.stores.sidecar import with_signature
from tests.support.cluster_data import CONFIG, NAMESPACE, UID, namespace_json
from tests.support.following import FollowedStore
from tests.support.local_copies import with_copies
from tests.support.members import CopiedDisk, cluster
from tests.support.objects import run_for_json
from tests.support.store import PUBLIC
from tests.unit.triage import sketches

pytestmark = pytest.mark.slow


@pytest.fixture
def site(tmp_path, monkeypatch):
    with cluster() as (etcd,):
        etcd.put(NAMESPACE.decode(), namespace_json())
        etcd.put(CONFIG.decode())
        write(etcd, "early", 20, minutes_ago=60)
        made = FollowedStore(tmp_path, [etcd])
        monkeypatch.setenv("RUNBOOK_AGE_IDENTITY", made.keys["identityFile"])
        yield made


def write(etcd, name, count, minutes_ago=0):
    for number in range(count):
        etcd.put(f"/registry/configmaps/shop/{name}-{number}")
    renewed = rfc3339(datetime.now(UTC) - timedelta(minutes=minutes_ago))
    return etcd.put("/registry/leases/a/b", json.dumps({"spec": {"renewTime": renewed}}))


def restore(etcd, snapshot, directory, *flags):
    member = [f"--name={etcd.name}", f"--initial-cluster={etcd.name}={etcd.peer}"]
    member.append(f"--initial-advertise-peer-urls={etcd.peer}")
    command = [etcd.program.with_name("etcdutl"), "snapshot", "restore", snapshot, f"--data-dir={directory}"]
    etcd.box.run("etcdutl", [*command, *member, *flags], 120)


def save(site, at):
    (etcd,) = site.members
    stored = site.shelf.put(etcd.snapshot().read_bytes(), hours=0, now=at.replace(microsecond=0), recipients=(PUBLIC,))
    sidecar = replace(stored, revision=etcd.state()[0], identity=Identity(True, True, UID))
    site.shelf.write(with_signature(sidecar, sshsig.load_key(site.home / "key")), sidecar.name)
    return sidecar


def triage(site, **found):
    return with_copies(sketches.cluster("wiped", survivor=""), site.home, snapshot=site.shelf.path, **found)


def choose_latest(site):
    with local_snapshot(site.plan("latest"), None) as plan:
        return plan.snapshot


@pytest.mark.parametrize(
    ("writes", "is_dated_early"),
    [
        pytest.param(5, False, id="writes after the restore"),
        pytest.param(5, True, id="the snapshot is dated before the end of the log"),
        pytest.param(0, False, id="no write after the restore"),
    ],
)
def test_an_abandoned_log_does_not_hide_the_snapshot_after_a_restore(site, writes, is_dated_early):
    (etcd,) = site.members
    good = etcd.snapshot()
    follower = site.follow()
    time.sleep(2 if is_dated_early else 0)  # snapshots are ordered by their second
    abandoned = write(etcd, "accident", 30, minutes_ago=1)
    follower.run_round()
    etcd.kill()
    shutil.rmtree(etcd.data)
    restore(etcd, good, etcd.data)
    etcd.start([etcd])
    etcd.wait()
    if writes:
        write(etcd, "after", writes)
    seconds = -1 if is_dated_early else 1
    saved = save(site, datetime.fromtimestamp(follower.chain.head.at + seconds, UTC))

    chosen = choose_latest(site)
    assert chosen.recovery_report.base == saved.name
    assert chosen.recovery_report.revision == saved.revision
    (warning,) = chosen.warnings
    assert warning.id == "newer-copy"
    copies = triage(site).copies
    assert [copy.revision for copy in copies if copy.chosen] == [saved.revision]
    (log,) = (copy.source for copy in copies if copy.revision == abandoned)
    assert log in warning.do
    assert site.build(log.partition("?")[2])["revision"] == abandoned


def deliver(site, file, how):
    """Put a file into the store, and return its name there."""
    time.sleep(1.1)  # a store's times have whole seconds
    if how == "copy":
        del site.keys["require"], site.keys["signedBy"]  # or else no such file counts
        return shutil.copyfile(file, site.shelf.path / "etcd.db").name
    before = set(site.files(".age"))
    run_for_json("push", str(file), str(site.backup().file))
    (pushed,) = set(site.files(".age")) - before
    return pushed.name


def list_warnings(site, query):
    with local_snapshot(site.plan(query), None) as plan:
        return [warning.saw for warning in plan.snapshot.warnings]


@pytest.mark.parametrize("how", ["push", "copy"])
@pytest.mark.parametrize("has_log", [pytest.param(True, id="with a log"), pytest.param(False, id="without a log")])
def test_a_snapshot_with_the_leases_from_before_its_restore_is_named(site, how, has_log):
    (etcd,) = site.members
    good = shutil.copy(etcd.snapshot(), site.home / "good.db")
    follower = site.follow() if has_log else None
    write(etcd, "accident", 30)
    if follower:
        follower.run_round()
    else:
        save(site, datetime.now(UTC))
    etcd.kill()
    shutil.rmtree(etcd.data)
    restore(etcd, good, etcd.data)
    etcd.start([etcd])
    etcd.wait()
    etcd.put("/registry/configmaps/shop/after")
    name = deliver(site, etcd.snapshot(), how)

    for query in ("latest", "latest=verified"):
        assert any(name in saw for saw in list_warnings(site, query)), query
    assert any(source.endswith(name) for source in triage(site).undecided)


def test_late_snapshots_that_are_not_compared_are_named(site, monkeypatch):
    monkeypatch.setattr("runbook.snapshots.sources.copies.late_arrivals.MAX_COMPARED", 0)
    (etcd,) = site.members
    old = shutil.copy(etcd.snapshot(), site.home / "old.db")
    write(etcd, "later", 3)
    save(site, datetime.now(UTC))
    name = deliver(site, old, "push")
    assert any(name in saw for saw in list_warnings(site, "latest"))


@pytest.mark.parametrize("how", ["push", "copy"])
@pytest.mark.parametrize("has_log", [pytest.param(True, id="with a log"), pytest.param(False, id="without a log")])
def test_an_old_file_that_comes_late_into_the_store_is_not_named(site, how, has_log):
    (etcd,) = site.members
    old = shutil.copy(etcd.snapshot(), site.home / "old.db")
    write(etcd, "later", 3)
    if has_log:
        site.follow()
    else:
        save(site, datetime.now(UTC))
    deliver(site, old, how)

    assert list_warnings(site, "latest") == []
    assert list_warnings(site, "latest=verified") == []


def test_a_log_hides_the_snapshot_that_it_continues_whatever_the_clocks_say(site):
    (etcd,) = site.members
    follower = site.follow()
    write(etcd, "before", 3)
    for minutes in (1, 2):
        save(site, datetime.now(UTC) + timedelta(minutes=minutes))
    end = write(etcd, "shipped", 3)
    follower.run_round()

    chosen = choose_latest(site)
    assert chosen.recovery_report.revision == end
    assert chosen.warnings == ()
    assert sketches.decide(triage(site))[0].source == f"{site.shelf.url}?latest"


def ship_log_around_a_snapshot(site):
    """Return a snapshot, the segment before it, and one well after it."""
    (etcd,) = site.members
    follower = site.follow()

    def ship(name):
        write(etcd, name, 3)
        follower.run_round()
        return site.files(".log")[-1]

    before = ship("before")
    time.sleep(1)  # snapshots are ordered by their second
    saved = save(site, datetime.now(UTC))
    ship("between")
    after = ship("after")
    ship("last")
    return saved, before, after


@pytest.mark.parametrize(
    "damage",
    [
        pytest.param(lambda file: file.write_bytes(file.read_bytes()[:-9]), id="a truncated segment"),
        pytest.param(lambda file: file.unlink(), id="a missing segment"),
    ],
)
def test_a_log_that_is_damaged_before_a_snapshot_does_not_hide_it(site, damage):
    saved, before, _ = ship_log_around_a_snapshot(site)
    damage(before)

    chosen = choose_latest(site)
    assert chosen.recovery_report.base == saved.name
    assert [warning.id for warning in chosen.warnings] == ["newer-copy"]
    assert [copy.revision for copy in triage(site).copies if copy.chosen] == [chosen.recovery_report.revision]


def test_a_log_that_may_have_more_than_the_snapshot_is_not_passed_over(site):
    _, before, after = ship_log_around_a_snapshot(site)

    def require_refusal():
        with pytest.raises(Refused) as caught:
            choose_latest(site)
        return caught.value.reference

    after.write_bytes(after.read_bytes()[:-9])
    assert require_refusal() == "followed-log-broken"
    before.write_bytes(re.sub(rb'("format": ?"\D*)\d+', rb"\g<1>99", before.read_bytes(), count=1))
    assert require_refusal() == "later-release"


@pytest.mark.parametrize("has_backup", [pytest.param(False, id="no backup"), pytest.param(True, id="a backup")])
def test_a_directory_on_which_no_etcd_has_run_comes_last_if_its_objects_cannot_be_read(site, monkeypatch, has_backup):
    (etcd,) = site.members
    older = etcd.snapshot()
    write(etcd, "late", 5)
    if has_backup:
        shutil.copy(etcd.snapshot(), site.shelf.path / "etcd.db")
    restore(etcd, older, directory := etcd.box.directory / "aside", "--bump-revision=1000000000", "--mark-compacted")
    monkeypatch.setattr(as_copy, "with_writes", lambda copy, *_: copy)

    disk = CopiedDisk(directory, "m1")
    facts = triage(site, aside=[leftover := SetAsideDirectory(disk, "/var/lib/etcd-from-backup/member")])
    disk.close()
    assert [copy.source == leftover.url for copy in facts.copies if copy.chosen] == [not has_backup]
    assert facts.undecided == ()


def test_a_directory_that_was_restored_without_flags_is_not_taken_for_another_cluster(site):
    (etcd,) = site.members
    directory = etcd.box.directory / "from-backup"
    etcdutl = etcd.program.with_name("etcdutl")
    etcd.box.run("etcdutl", [etcdutl, "snapshot", "restore", etcd.snapshot(), f"--data-dir={directory}"], 120)

    disk = CopiedDisk(directory, "m1")
    facts = triage(site, aside=[leftover := SetAsideDirectory(disk, "/var/lib/etcd-from-backup/member")])
    disk.close()
    assert [copy.source for copy in facts.copies if copy.chosen] == [leftover.url]


@pytest.mark.parametrize(
    "is_after_the_backup",
    [pytest.param(False, id="older than the backup"), pytest.param(True, id="newer than the backup")],
)
@pytest.mark.parametrize(
    "bump",
    [
        pytest.param((), id="a plain restore"),
        pytest.param(("--bump-revision=1000000000", "--mark-compacted"), id="a bumped revision"),
    ],
)
def test_a_directory_on_which_no_etcd_has_run_stands_for_its_source(site, bump, is_after_the_backup):
    (etcd,) = site.members
    older = etcd.snapshot()
    etcd.delete("/registry/configmaps/shop/early-0")
    revision = write(etcd, "late", 5)
    etcd.call("kv/compaction", revision=revision, physical=True)
    source, backup = (etcd.snapshot(), older) if is_after_the_backup else (older, etcd.snapshot())
    shutil.copy(backup, site.shelf.path / "etcd.db")
    restore(etcd, source, directory := etcd.box.directory / "from-backup", *bump)

    disk = CopiedDisk(directory, "m1")
    facts = triage(site, aside=[leftover := SetAsideDirectory(disk, "/var/lib/etcd-from-backup/member")])
    disk.close()
    (chosen,) = (copy for copy in facts.copies if copy.chosen)
    assert (chosen.source == leftover.url) == is_after_the_backup
    assert chosen.revision == revision
    assert facts.undecided == ()
    assert chosen.lacks == ()
