"""``snapshot list`` says to which moments a store can restore, and ``--max-age`` makes a check of it."""

import gzip
import hashlib
import json
import os
import random
import re
import shutil
from datetime import UTC, datetime, timedelta

import pytest

from runbook.backup.arguments import StoreArgument
from runbook.backup.listing import list_store
from runbook.base.errors import RunbookError, Unavailable, Unverified
from runbook.base.text import rfc3339
from runbook.drill.evidence.last_drill import find_last_drill
from runbook.drill.evidence.statement import build_statement
from runbook.drill.record import DrillRecord
from runbook.hosts.programs.identity import Identity
from runbook.plan.drill_plan import Drill
from runbook.plan.plan import StoreLocation
from runbook.snapshots.sources.opening import held_copy
from tests.support.backup_plan import make_backup_plan
from tests.support.drills import DATA
from tests.support.driver.in_process import invoke
from tests.support.memory_store import MemoryStore
from tests.support.mock_store import running_mock_store
from tests.support.shipped_logs import History
from tests.support.snapshot_file import keyspace, snapshot
from tests.support.store import PUBLIC, REVISION, SAMPLE

pytestmark = pytest.mark.slow
OTHER_FILE = {"sha256": 64 * "b"}
PASSES = ""


@pytest.fixture
def history(tmp_path, monkeypatch):
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path / "state"))
    monkeypatch.delenv("COLUMNS", raising=False)
    monkeypatch.setattr("runbook.base.process.limit_output_wait", lambda *_: None)
    return History(tmp_path)


def assert_verdict(history, max_age, reference, argument=None):
    """Assert that ``--max-age`` fails with this reference, or passes, and that it lists the same restorable period."""
    argument = argument or history.plan()
    plain = history.json(argument)
    try:
        document = history.json(argument, "--max-age", max_age)
    except AssertionError:
        document = history.json(argument, "--max-age", max_age, code=3)
    if all(backup["read"] for backup in plain["backups"]):
        assert document["restorable"] == plain["restorable"]
    assert document.get("reference", PASSES) == reference


def store_log(history):
    history.save(90)
    history.ship(history.save(30), [20, 10, 2])


def store_snapshot_after_the_log(history):
    history.ship(history.save(30, cluster_id="old"), [20, 10], writes=0)
    history.save(2, cluster_id="new")


def store_suspect_base(history):
    history.save(2)
    history.ship(history.save(1, suspect="empty-cluster"), [0.5, 0])


def store_missing_base(history):
    history.save(2)
    base = history.save(1)
    history.ship(base, [0.5, 0])
    (history.shelf.path / base.name).unlink()


def store_damaged_and_unverified(history):
    history.save(2)
    history.save(1, damaged="rot")
    history.save(0, verified="")


def store_old_snapshot_pushed_late(history):
    history.save(2)
    history.save(900, revision=REVISION - 1)


def store_another_cluster(history):
    history.save(2)
    history.ship(history.save(1, cluster="staging"), [0])


def store_damaged_end_of_an_old_log(history):
    history.ship(history.save(30), [20, 10], writes=0)[-1].write_text("rot")
    history.ship(history.save(9), [5, 2])


@pytest.mark.parametrize(
    "fill",
    [
        store_log,
        store_snapshot_after_the_log,
        store_suspect_base,
        store_missing_base,
        store_damaged_and_unverified,
        store_old_snapshot_pushed_late,
        store_another_cluster,
        store_damaged_end_of_an_old_log,
    ],
)
def test_the_listed_restorable_time_is_what_latest_restores(history, fill):
    fill(history)
    plan = history.plan(**history.signed)
    listed = history.json(plan)
    base, restored_until = history.restore(plan)
    assert listed["latest_source"] == base
    assert listed["restorable"]["latest"] == restored_until
    assert listed["restorable"]["latest"] == rfc3339(history.ago(2))
    assert_verdict(history, "3h", PASSES, plan)
    assert_verdict(history, "1h", "backup-too-old", plan)


def store_nothing(history):
    pass


def store_only_suspects(history):
    history.ship(history.save(1, suspect="empty-cluster"), [0])


def store_snapshot_from_the_future(history):
    history.save(1)
    history.save(-5)


def store_unsigned_snapshot(history):
    history.save(1)
    history.save(0, signed=False)


def store_only_other_clusters(history):
    history.save(1, cluster="staging")
    history.save(1, cluster="test")


def store_replaced_base(history):
    base = history.save(1)
    history.ship(base, [0])
    file = history.shelf.path / base.name
    file.write_bytes(bytes(file.stat().st_size))
    os.utime(file, (0, file.stat().st_mtime + 9))


@pytest.mark.parametrize(
    "fill",
    [
        store_nothing,
        store_only_suspects,
        store_snapshot_from_the_future,
        store_unsigned_snapshot,
        store_only_other_clusters,
        store_replaced_base,
    ],
)
def test_nothing_is_promised_where_latest_is_refused(history, fill):
    fill(history)
    plan = history.plan(**history.signed)
    with pytest.raises(RunbookError):
        history.restore(plan)
    listed = history.json(plan)
    assert listed["restorable"] is None
    assert listed["latest_problem"]
    reference = "snapshot-not-signed" if fill is store_unsigned_snapshot else "backup-too-old"
    assert_verdict(history, "100d", reference, plan)


@pytest.mark.parametrize(
    "spoil",
    [
        pytest.param(os.unlink, id="a missing segment"),
        pytest.param(lambda file: file.write_text("rot"), id="a corrupt segment"),
    ],
)
def test_a_log_counts_up_to_its_gap_and_fails_the_check_like_latest(history, spoil):
    spoil(history.ship(history.save(9), [8, 7, 6, 0])[2])
    with pytest.raises(RunbookError, match=rfc3339(history.ago(7))):
        history.restore(history.plan())
    assert history.json(history.plan())["restorable"]["latest"] == rfc3339(history.ago(7))
    assert_verdict(history, "1h", "backup-too-old")
    assert_verdict(history, "8h", "followed-log-broken")
    assert "BROKEN" in history.list(history.plan()).stdout


@pytest.mark.parametrize(
    ("log_end", "gaps"), [pytest.param(0.01, 0, id="lags by seconds"), pytest.param(1, 1, id="has stopped")]
)
def test_a_log_that_has_stopped_is_a_gap_and_one_that_lags_by_seconds_is_not(history, log_end, gaps):
    history.ship(history.save(9), [log_end], writes=0)
    history.save(0, revision=99)
    assert len(history.json(history.plan())["log_gaps"]) == gaps


def test_an_unsigned_log_does_not_count_for_a_plan_that_requires_signatures(history):
    history.ship(history.save(9), [0], signed=False)
    assert_verdict(history, "1h", PASSES)
    assert_verdict(history, "1h", "snapshot-not-signed", history.plan(**history.signed))


@pytest.mark.parametrize(
    ("writes", "since"),
    [
        pytest.param(1, 8, id="frozen from the first segment"),
        pytest.param(3, 6, id="frozen early"),
        pytest.param(7, 2, id="frozen late"),
    ],
)
def test_the_heartbeats_of_a_frozen_cluster_are_no_new_data(history, writes, since):
    history.ship(history.save(9), range(8, -1, -1), writes=writes)
    listed = history.json(history.plan())
    assert listed["restorable"]["latest"] == rfc3339(history.now)
    assert listed["unchanged_since"] == rfc3339(history.ago(since))
    assert_verdict(history, "1h", "backup-too-old")
    assert_verdict(history, "10h", PASSES)
    assert "FROZEN" in history.list(history.plan()).stdout


@pytest.mark.parametrize("has_log", [pytest.param(False, id="without a log"), pytest.param(True, id="with a log")])
def test_a_new_base_does_not_end_a_freeze(history, has_log):
    history.ship(history.save(9, cluster_id="a"), range(8, 0, -1), writes=2)
    base = history.save(0.5, cluster_id="a", revision=REVISION + 2)
    if has_log:
        history.ship(base, [0.2, 0], writes=2)
    assert history.json(history.plan(), "--max-age=1h", code=3)["unchanged_since"] == rfc3339(history.ago(7))


def test_a_freeze_that_is_older_than_the_newest_metadata_files_is_dated(history):
    for hours in range(60, -1, -1):
        history.save(hours, cluster_id="a", revision=min(100 - hours, 55))
    assert history.json(history.plan(), "--max-age=44h", code=3)["unchanged_since"] == rfc3339(history.ago(45))


def assert_push_succeeds(history, data, hours):
    """Push a copy of a snapshot that was made so many hours ago."""
    file = history.home / "etcd.db"
    file.write_bytes(data)
    os.utime(file, (0, history.ago(hours).timestamp()))
    done = invoke("snapshot", "push", str(file), history.shelf.url, "--name=prod")
    assert done.exit_code == 0, done.output


def test_pushing_one_snapshot_without_leases_again_is_no_new_data(history):
    assert_push_succeeds(history, DATA, 30)
    (doubt,) = history.json(history.shelf.url)["doubts"]
    assert "no Leases" in doubt
    assert_push_succeeds(history, DATA, 0)
    listed = history.json(history.shelf.url, "--max-age=7h", code=3)
    assert listed["reference"] == "backup-too-old"
    assert listed["unchanged_since"] == rfc3339(history.ago(30))


def test_a_pushed_snapshot_with_leases_raises_no_doubt(history):
    assert_push_succeeds(history, SAMPLE.read_bytes(), 0)
    assert history.json(history.shelf.url)["doubts"] == []


@pytest.mark.parametrize("cluster_id", [pytest.param("a", id="saved"), pytest.param("", id="pushed")])
@pytest.mark.parametrize(
    ("revision_by_hours", "reference"),
    [
        pytest.param({2: 50, 1: 50, 0: 50}, "backup-too-old", id="frozen before all snapshots"),
        pytest.param({24: 40, 1: 50, 0: 50}, "backup-too-old", id="frozen among pruned snapshots"),
        pytest.param({3: 60, 1: 50, 0: 50}, "backup-too-old", id="frozen at older data"),
        pytest.param({3: 40, 1: 50, 0: 50}, PASSES, id="frozen recently"),
        pytest.param({0: 50}, PASSES, id="first snapshot"),
        pytest.param({24: 40, 0.001: 50, 0: 50}, PASSES, id="two snapshots between two writes"),
        pytest.param({48: 50, 24: 60, 0: 50}, PASSES, id="a revision comes again after a restore"),
    ],
)
def test_frozen_data_passes_only_if_the_store_shows_a_recent_write(history, cluster_id, revision_by_hours, reference):
    for hours, revision in revision_by_hours.items():
        history.save(hours, cluster_id=cluster_id, revision=revision)
    assert_verdict(history, "7h", reference)


@pytest.mark.parametrize(
    ("saved", "pushed", "reference"),
    [
        pytest.param([3], {}, PASSES, id="recent"),
        pytest.param([8], {}, "backup-too-old", id="old"),
        pytest.param([3, 2], {}, "backup-too-old", id="saved twice"),
        pytest.param([3], OTHER_FILE, "backup-too-old", id="no copy"),
    ],
)
def test_a_pushed_copy_of_a_saved_snapshot_is_as_old_as_the_original(history, saved, pushed, reference):
    history.save(9, cluster_id="a", revision=40)
    for hours in saved:
        history.save(hours, cluster_id="a", revision=50)
    history.save(0, cluster_id="", revision=50, **pushed)
    assert_verdict(history, "7h", reference)


def test_a_log_without_any_write_does_not_count_as_a_recent_backup(history):
    history.ship(history.save(2), [1, 0], writes=0)
    assert_verdict(history, "100d", "backup-too-old")
    assert "FROZEN" in history.list(history.plan()).stdout


def test_a_member_without_a_leader_gives_no_newer_date(history):
    history.save(0, leaderless=True)
    assert_verdict(history, "100d", "backup-too-old")
    assert history.restore(history.plan())
    assert history.list(history.plan()).stdout.startswith("Restorable   unknown")
    history.save(5)
    assert_verdict(history, "4h", "backup-too-old")
    assert_verdict(history, "6h", PASSES)


def test_a_log_from_the_future_gives_no_newer_date(history):
    history.ship(history.save(5), [-9])
    assert_verdict(history, "4h", "backup-too-old")
    assert_verdict(history, "6h", PASSES)


def test_a_backup_plan_is_not_answered_with_another_cluster(history):
    history.save(0, cluster="staging")
    plan = make_backup_plan(
        history.home, name="prod", store={"url": history.shelf.url}, encrypt={"recipients": [PUBLIC]}
    ).file
    assert_verdict(history, "1h", "backup-too-old", plan)
    assert_verdict(history, "1h", PASSES, history.shelf.url)


def test_another_tools_file_counts_and_is_named_as_unchecked(history, monkeypatch):
    history.save(50, identity=Identity(kube_system=True, uid="a"))
    monkeypatch.setattr("runbook.backup.other_backups.READ_BUDGET", 0)
    (history.shelf.path / "etcd.db.gpg").write_bytes(b"no restore can open this")
    assert_verdict(history, "2h", "backup-too-old")
    (history.shelf.path / f"etcd-{history.ago(1):%Y%m%d-%H%M%S}.db").write_bytes(DATA)
    assert_verdict(history, "2h", "backup-too-old")  # once it is read, it shows that it is not of this cluster
    kube_system = (2, b"/registry/namespaces/kube-system", b'{"metadata": {"uid": "a"}}')
    objects = [kube_system, (3, b"/registry/configmaps/kube-system/kubeadm-config", b"v")]
    put_file(history, "etcd-{}.db", 1, snapshot(keyspace(objects)))
    assert_verdict(history, "2h", "backup-too-old")  # ?latest does not take it, because its revision is lower
    objects = [(revision + REVISION, key, value) for revision, key, value in objects]
    put_file(history, "etcd-{}.db", 1, snapshot(keyspace(objects)))
    assert_verdict(history, "2h", PASSES)
    assert "another tool's files are unchecked" in history.list(history.plan()).stdout
    assert_verdict(history, "2h", "snapshot-not-signed", history.plan(**history.signed))


@pytest.mark.parametrize(
    ("name", "content"),
    [
        pytest.param("etcd-20200101-000000.db", DATA, id="old name"),
        pytest.param("etcd-20990101-000000.db", DATA, id="future name"),
        pytest.param("etcd.db", SAMPLE.read_bytes(), id="old Leases"),
        pytest.param("etcd.db", DATA[:-5000], id="truncated"),
        pytest.param("etcd.db", b"", id="empty"),
    ],
)
def test_a_new_file_time_does_not_make_another_tools_file_recent(history, name, content):
    (history.shelf.path / name).write_bytes(content)
    assert_verdict(history, "1h", "backup-too-old")


def test_another_tools_file_does_not_count_where_latest_cannot_tell_its_cluster(history):
    own = history.save(50)
    (history.shelf.path / f"etcd-{history.ago(1):%Y%m%d-%H%M%S}.db").write_bytes(DATA)
    assert history.restore(history.plan())[0] == own.name
    assert history.json(history.plan())["latest_source"] == own.name
    assert_verdict(history, "2h", "backup-too-old")


@pytest.mark.parametrize(
    ("written", "reference"),
    [pytest.param(0, PASSES, id="just written"), pytest.param(3, "backup-too-old", id="written too long ago")],
)
def test_a_name_in_local_time_is_not_from_the_future(history, written, reference):
    file = history.shelf.path / f"etcd-{history.ago(written - 9):%Y%m%d-%H%M%S}.db"
    file.write_bytes(DATA)
    os.utime(file, (0, history.ago(written).timestamp()))
    assert history.restore(history.plan())[0] == file.name
    assert history.json(history.plan())["latest_source"] == file.name
    assert_verdict(history, "2h", reference)


@pytest.mark.parametrize("name", ["etcd.db.part", "etcd.db.gz.tmp"])
def test_the_leftover_of_a_failed_save_does_not_count_as_a_backup_without_being_read(history, monkeypatch, name):
    monkeypatch.setattr("runbook.backup.other_backups.READ_BUDGET", 0)
    (history.shelf.path / name).write_bytes(DATA[:9000])
    with pytest.raises(RunbookError):
        history.restore(history.plan())
    assert_verdict(history, "2h", "backup-too-old")


@pytest.mark.parametrize(
    ("files", "doubt"),
    [
        pytest.param(["etcd.db"], "Copying a file resets that time", id="no date in the name"),
        pytest.param(["a/etcd-{}.db", "b/etcd-{}.db"], "several folders", id="several folders"),
    ],
)
def test_a_guess_about_another_tools_file_is_named(history, monkeypatch, files, doubt):
    monkeypatch.setattr("runbook.backup.other_backups.READ_BUDGET", 0)
    for name in files:
        file = history.shelf.path / name.format(f"{history.ago(1):%Y%m%d-%H%M%S}")
        file.parent.mkdir(exist_ok=True)
        file.write_bytes(DATA)
    (said,) = history.json(history.plan(), "--max-age=2h")["doubts"]
    assert doubt in said


def test_a_first_snapshot_of_an_empty_cluster_is_named(history):
    history.save(1, cluster_id="a", kinds={"namespaces": 4}, identity=Identity(uid="a", kube_system=True))
    (said,) = history.json(history.plan())["doubts"]
    assert "empty cluster" in said


def test_the_log_of_a_later_release_is_not_called_broken(history):
    last = history.ship(history.save(1), [0.5, 0])[-1]
    last.write_bytes(re.sub(rb"/v\d+", b"/v99", last.read_bytes(), count=1))
    with pytest.raises(RunbookError) as refusal:
        history.restore(history.plan())
    assert refusal.value.reference == "later-release"
    assert_verdict(history, "2h", "later-release")
    assert "broken" not in history.list(history.plan(), "--max-age=2h", code=3).output.lower()


@pytest.mark.parametrize(
    "source",
    [
        pytest.param("member://freshest", id="a member"),
        pytest.param("/srv/etcd.db", id="a local file"),
        pytest.param("host://m1/srv/etcd.db", id="a file on a host"),
    ],
)
def test_a_source_without_a_store_is_a_usage_error(history, source):
    plan = history.plan(source)
    plan.write_text(plan.read_text().replace("    identityFile: age\n", ""))
    assert history.json(plan, code=2)["reference"] == "source-without-store"


def test_a_plan_that_leaves_the_log_out_is_told_so(history):
    store_log(history)
    assert history.json(history.plan())["warnings"] == []
    assert "may be older" in history.json(history.plan(f"{history.shelf.url}?latest=verified"))["warnings"][0]


def write_evidence(history, cluster, hours, error=None, every_hours=0):
    drill = Drill(StoreLocation(history.shelf.url), interval=every_hours * 3600)
    statement = build_statement(drill, DrillRecord(print, cluster), error)
    name = f"{cluster}-{history.ago(hours):%Y%m%dt%H%M%Sz}-0000.drill.json"
    statement["predicate"] |= {"file": name, "finished": rfc3339(history.ago(hours))}
    (history.shelf.path / name).write_text(json.dumps(statement))
    return history.shelf.path / name


def test_the_last_drill_is_this_clusters_newest_whatever_its_result(history):
    history.save(1)
    assert history.json(history.plan())["last_drill"] is None
    failed = write_evidence(history, "prod", 5, RunbookError("no", reference="snapshot-invalid"))
    passed = write_evidence(history, "prod", 9)
    write_evidence(history, "staging", 1)
    write_evidence(history, "prod", -9)
    assert history.json(history.plan())["last_drill"]["result"] == "FAILED"
    shutil.copy(passed, failed)
    assert "Last drill   unknown" in history.list(history.plan()).stdout


FAILED = RunbookError("no key fits", reference="snapshot-locked")
COULD_NOT_RUN = Unavailable("the disk is full", reference="drill-machine-failed")
MISSED_TARGET = Unverified("too slow", reference="drill-target-missed")


@pytest.mark.parametrize(
    ("newest_first", "reference"),
    [
        pytest.param([FAILED, None], "last-drill-failed", id="failed after a pass"),
        pytest.param([None, FAILED], PASSES, id="passed after a failure"),
        pytest.param([COULD_NOT_RUN, COULD_NOT_RUN, FAILED], "last-drill-failed", id="could not run since a failure"),
        pytest.param([COULD_NOT_RUN, None, FAILED], PASSES, id="could not run since a pass"),
        pytest.param([COULD_NOT_RUN], PASSES, id="could never run"),
        pytest.param([MISSED_TARGET, FAILED], PASSES, id="missed its target after a failure"),
    ],
)
def test_the_check_fails_until_a_drill_passes_again(history, newest_first, reference):
    history.save(1)
    for hours, error in enumerate(newest_first, 1):
        write_evidence(history, "prod", hours, error)
    assert_verdict(history, "2h", reference)


@pytest.mark.parametrize(
    ("hours_result_interval", "reference"),
    [
        pytest.param([(47, None, 24)], PASSES, id="one drill was missed"),
        pytest.param([(49, None, 24)], "drill-overdue", id="two drills were missed"),
        pytest.param([(900, None, 0)], PASSES, id="no drill was ever scheduled"),
        pytest.param([(1, COULD_NOT_RUN, 24), (49, None, 24)], "drill-overdue", id="drills can no longer run"),
        pytest.param([(1, COULD_NOT_RUN, 24), (25, None, 24)], PASSES, id="one drill could not run"),
        pytest.param([(1, COULD_NOT_RUN, 24)], "drill-overdue", id="no drill could ever run"),
        pytest.param([(1, MISSED_TARGET, 24), (99, None, 24)], PASSES, id="a missed target counts as passed"),
        pytest.param([(1, None, 0), (99, None, 24)], PASSES, id="a drill by hand counts"),
        pytest.param([(49, None, 0), (99, None, 24)], "drill-overdue", id="a drill by hand does not end the schedule"),
        pytest.param([(49, None, 168), (99, None, 24)], PASSES, id="the newest interval counts"),
    ],
)
def test_the_check_fails_if_scheduled_drills_have_stopped_passing(history, hours_result_interval, reference):
    history.save(1)
    for hours, error, every_hours in hours_result_interval:
        write_evidence(history, "prod", hours, error, every_hours)
    assert_verdict(history, "2h", reference)


def test_a_failed_drill_names_its_cause_and_does_not_pass_once_its_evidence_is_damaged(history):
    history.save(1)
    write_evidence(history, "prod", 9)
    evidence = write_evidence(history, "prod", 5, FAILED)
    refusal = history.json(history.plan(), "--max-age=2h", code=3)
    assert "no key fits" in refusal["error"]
    assert refusal["next"] == ["runbook drill BACKUP-PLAN"]
    evidence.write_text("rot")
    assert_verdict(history, "2h", "last-drill-unknown")


def make_noise(size):
    return hashlib.shake_128().digest(size)


def put_file(history, name, hours, content):
    file = history.shelf.path / name.format(f"{history.ago(hours):%Y%m%d-%H%M%S}")
    file.write_bytes(content)
    return file


@pytest.mark.parametrize(
    ("name", "content"),
    [
        pytest.param("kubernetes-pki-{}.tar.gz", gzip.compress(make_noise(30_000)), id="keys"),
        pytest.param("etcd-{}.tar.gz", gzip.compress(bytes(10240)), id="empty archive"),
        pytest.param("etcd-{}.db", DATA[:-5000], id="truncated"),
        pytest.param("etcd-{}.db", make_noise(len(DATA)), id="garbage"),
        pytest.param("etcd-{}.db.age", b"age-encryption.org/v1\n" + make_noise(200), id="tiny and encrypted"),
        pytest.param("etcd-{}.db.gpg", bytes(len(DATA)), id="zeros"),
        pytest.param("kubernetes-pki-{}.tar.gz.gpg", make_noise(30_000), id="encrypted keys"),
    ],
)
@pytest.mark.parametrize("budget", [pytest.param(0, id="remote"), pytest.param(1 << 20, id="local")])
def test_a_new_file_that_is_no_snapshot_does_not_hide_that_backups_have_stopped(
    history, monkeypatch, name, content, budget
):
    monkeypatch.setattr("runbook.backup.other_backups.READ_BUDGET", budget)
    put_file(history, name, 1, content)
    assert history.json(history.plan(), "--max-age=2h", code=3)["restorable"] is None
    good = put_file(history, "etcd-{}.db", 40, DATA)
    assert history.json(history.plan(), "--max-age=2h", code=3)["latest_source"] == good.name
    assert_verdict(history, "41h", PASSES)


def test_only_the_newest_snapshots_are_read_and_no_copy_is_kept(history, monkeypatch):
    monkeypatch.setattr("runbook.backup.other_backups.READ_BUDGET", 0)
    for hours in (2, 3, 4, 5):
        os.utime(put_file(history, "etcd-{}.db", hours, DATA), (history.ago(hours).timestamp(),) * 2)
    broken = put_file(history, "etcd-{}.db", 1, DATA[:-5000])
    listed = history.json(history.plan(), "--max-age=5h")
    assert [backup["read"] for backup in listed["backups"]] == [True, True, True, False, False]
    assert broken.name in listed["doubts"][0]
    assert not held_copy.find(f"{history.shelf.url}/{listed['latest_source']}")


def test_a_file_that_the_store_refuses_does_not_count(history, monkeypatch):
    def refuse(lead):
        raise PermissionError(lead.backup.place)

    put_file(history, "etcd-{}.db", 1, DATA)
    monkeypatch.setattr("runbook.backup.other_backups.READ_BUDGET", 0)
    monkeypatch.setattr("runbook.snapshots.sources.copies.reading.read_backup", refuse)
    assert "cannot read" in history.json(history.plan(), "--max-age=2h", code=3)["error"]
    assert history.list(history.plan(), "--max-age=2h", code=3).stdout.split()[:2] == ["Restorable", "unknown:"]


@pytest.mark.parametrize(
    ("name", "start"),
    [
        pytest.param("etcd-{}.db.age", b"age-encryption.org/v1\n", id="age"),
        pytest.param("etcd-{}.db.gpg", b"", id="gpg"),
        pytest.param("snap-{}", b"Salted__", id="openssl"),
    ],
)
@pytest.mark.parametrize("budget", [pytest.param(0, id="remote"), pytest.param(1 << 20, id="local")])
def test_an_encrypted_snapshot_counts_by_its_date_and_is_named_as_unchecked(history, monkeypatch, name, start, budget):
    monkeypatch.setattr("runbook.backup.other_backups.READ_BUDGET", budget)
    put_file(history, name, 3, start + make_noise(len(DATA)))
    assert_verdict(history, "2h", "backup-too-old")
    listed = history.json(history.plan(), "--max-age=4h")
    assert "unchecked" in listed["doubts"][0]
    assert listed["backups"][0]["good"] is False


def test_the_screen_begins_with_the_answer_and_fits_80_columns(history):
    cluster = "kubernetes-12980b"
    history.save(200, cluster=cluster)
    history.ship(history.save(40, cluster=cluster), [35, 29], writes=1)
    history.ship(history.save(30, cluster=cluster), [25, 20], writes=1)
    history.ship(history.save(10, cluster=cluster), [5, 0.5])
    history.save(3, cluster=cluster, revision=2_000_007_425, damaged="a page is lost " * 5)
    (history.shelf.path / f"etcd-snapshot-control-plane-1-{history.ago(99):%Y-%m-%d-%H%M%S}.db").write_bytes(DATA)
    write_evidence(history, cluster, 5)
    text = history.list(history.shelf.url).stdout
    assert text.startswith("Restorable ")
    assert max(map(len, text.splitlines())) <= 80
    listed = history.json(history.shelf.url)
    assert listed["restorable"] == {"earliest": rfc3339(history.ago(200)), "latest": rfc3339(history.ago(0.5))}
    first_moment = history.ago(10) + timedelta(seconds=1)
    assert listed["log_gaps"] == [{"from": rfc3339(history.ago(20)), "to": rfc3339(first_moment)}]
    assert len(listed["log_periods"]) == 2
    assert text.count("GAP") == 1


@pytest.mark.parametrize(
    ("older_logs", "segments", "extra"),
    [
        pytest.param(0, 0, 0, id="no log"),
        pytest.param(0, 1, 0, id="first log"),
        pytest.param(7, 40, 0, id="long newest log"),
        pytest.param(7, 1, 2 * 7, id="new base"),
        pytest.param(7, 0, 2 * 7, id="newest snapshot without a log"),
    ],
)
def test_a_large_store_costs_no_more_than_latest_but_for_the_ends_of_older_logs(
    history, monkeypatch, older_logs, segments, extra
):
    for hours in range(200, 1, -1):
        base = history.save(hours, signed=False, cluster_id="a", revision=REVISION - 1 - hours // 5)
        if hours % 6 == 1 and hours // 6 <= older_logs:
            history.ship(base, [hours - 1, hours - 2], signed=False, writes=-1)
    base = history.save(1, signed=False, cluster_id="a")
    history.ship(base, [1 - minutes / 60 for minutes in range(1, segments + 1)], signed=False)
    write_evidence(history, "prod", 5)
    with running_mock_store(monkeypatch, history.home) as mock:
        mock.files = {file.name: file.read_bytes() for file in history.shelf.path.iterdir()}
        plan = history.plan("s3://bucket/p?latest", store={"endpoint": mock.endpoint})
        history.restore(plan)
        for_latest = len(mock.requests)
        mock.requests.clear()
        text = history.list(plan, "--max-age=2h").stdout
        assert len(mock.requests) <= for_latest + extra
        assert "add --all to list" in text
        assert text.count("GAP") == older_logs
        assert len(history.json(plan)["snapshots"]) == 200
        assert history.list(plan, "--all").stdout.count("\n+ ") == 200


@pytest.mark.parametrize("seed", range(12))
def test_the_recovery_window_is_the_same_whether_or_not_all_metadata_is_read(seed):
    dice = random.Random(seed)  # noqa: S311 - a seeded draw
    store = MemoryStore()
    now = datetime.now(UTC).replace(microsecond=0)
    frozen, suspect, leaderless = (dice.choice([0, dice.randrange(60)]) for _ in range(3))
    for age in range(120, 0, -1):
        facts = {"suspect": "empty-cluster" if age < suspect else "", "leaderless": age < leaderless}
        at = now - timedelta(hours=age)
        sidecar = store.put(at, 1000 - max(age, frozen), damaged="rot" if dice.random() < 0.3 else "", **facts)
        if age > 70 and age % 7 == 0:
            store.ship(sidecar, 0, at + timedelta(hours=dice.randrange(1, 9)), sidecar.revision + 1)
    argument = StoreArgument(store.url, StoreLocation(store.url), store)
    short, long = (list_store(argument, now, find_last_drill, read_all=whole).window for whole in (False, True))
    assert short.period
    assert short == long
