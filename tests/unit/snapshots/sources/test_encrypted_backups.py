"""A backup that another tool has encrypted is unread, and no older backup is chosen in its place."""

import io
import os
import shlex
import subprocess
import time
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest

from runbook.base.errors import Refused
from runbook.operate.snapshots import snapshot_supply, store_selection
from runbook.plan.chosen_source import split_off_checks
from runbook.plan.snapshot_url import parse_reference
from runbook.snapshots.etcd_files.format import content, file_kind
from runbook.snapshots.sources import selection
from runbook.snapshots.sources.copies.newer_unread import NewerBackupUnread
from runbook.snapshots.sources.opening import held_copy
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.files import LocalStore
from runbook.triage.run import replay
from tests.support.cron_backups import at_revision, write
from tests.support.driver.in_process import pretend_typed
from tests.support.encrypted_backups import ENCRYPTED, NOISE, WITH_HEADERS, armour
from tests.support.foreign_backups import plan_of
from tests.support.golden import golden
from tests.support.local_copies import host, with_copies
from tests.support.mock_store import running_mock_store
from tests.support.shipped_logs import History
from tests.support.store import REVISION, FilledStore
from tests.unit.triage.sketches import cluster, facts_of

OLD, OLD_NAME = at_revision(900), "etcd-2026-03-01_0200.db"
NEWER_NAME = "etcd-2026-04-09_0200.db.enc"
GPG = ENCRYPTED["rsa.gpg"]
DAY = 86400


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path / "state"))
    monkeypatch.chdir(tmp_path)
    yield tmp_path
    held_copy.release_all()


def supply(source):
    """Return the revision of the snapshot that a run would send to the hosts."""
    pretend_typed("run", "plan.yaml", "--snapshot", "cron")
    plan = store_selection.select_snapshot(plan_of(source), io.StringIO())
    with snapshot_supply.local_snapshot(plan, None) as supplied:
        return content.read(supplied.snapshot.path).revision


def require_refusal(source):
    with pytest.raises(Refused) as refusal:
        supply(source)
    return refusal.value


def run_triage(home, snapshot):
    facts = with_copies(cluster("wiped", survivor=""), home, [host(home / "m1")], snapshot=snapshot)
    return replay(facts_of(facts), Path("facts.json"))


def backdate(path, days):
    os.utime(path, (time.time() - days * DAY,) * 2)


@pytest.mark.parametrize("ending", ENCRYPTED)
def test_a_directory_with_a_newer_encrypted_backup_is_refused(ending, home):
    write(home / "cron", {OLD_NAME: OLD, f"etcd-2026-04-09_0200.{ending}": ENCRYPTED[ending]})
    assert require_refusal("cron").reference == "newer-backup-unread"


@pytest.mark.parametrize(
    "option",
    [
        pytest.param("latest", id="the latest"),
        pytest.param("latest=verified", id="the latest verified"),
        pytest.param("at=2026-04-10T00:00:00Z", id="a time after the encrypted backup"),
    ],
)
def test_a_selector_is_refused_and_its_last_command_restores_the_older_backup(option, home):
    cron = write(home / "cron", {OLD_NAME: OLD, NEWER_NAME: ENCRYPTED["openssl.enc"]})
    *command, older = shlex.split(require_refusal(f"{cron.as_uri()}?{option}").next[-1].command)
    assert command == ["runbook", "run", "plan.yaml", "--snapshot"]
    assert supply(older) == 900


def test_the_refusal_says_how_to_go_on_with_either_file(home):
    write(home / "cron", {OLD_NAME: OLD, NEWER_NAME: ENCRYPTED["openssl-base64.enc"]})
    golden(require_refusal("cron").message.replace(str(home), ""))


def test_a_time_before_the_encrypted_backup_gets_the_older_backup(home):
    cron = write(home / "cron", {OLD_NAME: OLD, NEWER_NAME: GPG})
    assert supply(f"{cron.as_uri()}?at=2026-04-01T00:00:00Z") == 900


def test_a_name_without_a_date_is_judged_by_its_file_time(home):
    cron = write(home / "cron", {"etcd.db": OLD, "etcd.db.gpg": GPG})
    backdate(cron / "etcd.db", days=30)
    assert require_refusal("cron").reference == "newer-backup-unread"


def test_a_name_like_that_of_the_readable_backup_is_enough(home):
    write(home / "cron", {"prod-2026-03-01.dump": OLD, "prod-2026-04-09.dump.gpg": GPG})
    assert require_refusal("cron").reference == "newer-backup-unread"


def test_a_newer_backup_in_a_format_that_runbook_does_not_unpack_is_refused_too(home):
    write(home / "cron", {OLD_NAME: OLD, "etcd-2026-04-09_0200.db.7z": b"7z\xbc\xaf\x27\x1c" + NOISE})
    assert require_refusal("cron").reference == "newer-backup-unread"


def test_a_newer_backup_that_the_store_does_not_deliver_is_refused_too(home, monkeypatch):
    store = FilledStore(home / "store")
    store.put(hours=30)
    write(store.path, {"etcd.db": at_revision(5000)})
    read = LocalStore.read

    def deny_the_newer_backup(local_store, name):
        if name == "etcd.db":
            raise StoreTrouble("permission denied", "", "denied")
        return read(local_store, name)

    monkeypatch.setattr(LocalStore, "read", deny_the_newer_backup)
    assert require_refusal(f"{store.url}?latest=verified").reference == "newer-backup-unread"


HARMLESS_FILES = {
    "an older backup that was copied at the same time": {"etcd-2026-02-01_0200.db.gpg": GPG},
    "the same backup": {f"{OLD_NAME}.gpg": GPG},
    "the keys": {"kubernetes-pki-2026-04-09.tar.gz.gpg": GPG},
    "another program's backup": {"postgres-2026-04-09.sql.gpg": GPG},
    "a signature": {"etcd-2026-04-09_0200.db.asc": armour(b"PGP SIGNATURE", NOISE[:560])},
    "the output of a failed job": {NEWER_NAME: ENCRYPTED["openssl.enc"][:32]},
    "a file of zeros": {NEWER_NAME: bytes(30_000)},
}


@pytest.mark.slow
@pytest.mark.parametrize("case", HARMLESS_FILES)
def test_a_file_that_cannot_be_a_newer_backup_stops_nothing(case, home):
    cron = write(home / "cron", {OLD_NAME: OLD, **HARMLESS_FILES[case]})
    assert supply("cron") == 900
    assert run_triage(home, cron).ways[0].id == "snapshot"


@pytest.mark.parametrize("scheme", ["s3", "az"])
def test_a_bucket_with_a_newer_encrypted_backup_is_refused(scheme, home, monkeypatch):
    with running_mock_store(monkeypatch, home) as bucket:
        bucket.files |= {OLD_NAME: OLD, NEWER_NAME: GPG}
        reference = parse_reference(f"{scheme}://bucket/p?latest=verified")
        with pytest.raises(NewerBackupUnread) as refusal:
            selection.find(bucket.open(scheme), reference, datetime.now(UTC))
    assert f"{scheme}://bucket/p/{OLD_NAME}" in refusal.value.offers


@pytest.mark.parametrize("option", ["latest", "latest=verified"])
def test_an_older_snapshot_of_runbook_is_restored_only_by_its_name(option, home):
    store = FilledStore(home / "store")
    store.put(hours=30)
    write(store.path, {"etcd.db.gpg": GPG})
    older = shlex.split(require_refusal(f"{store.url}?{option}").next[-1].command)[-1]
    assert supply(older) == REVISION


@pytest.mark.slow
def test_an_older_shipped_log_is_offered_up_to_its_end(home):
    history = History(home)
    history.ship(history.save(hours=30), hours=[29, 28])
    write(history.shelf.path, {"etcd.db.gpg": GPG})
    with pytest.raises(Refused) as refusal:
        history.restore(history.plan())
    offered, _ = split_off_checks(shlex.split(refusal.value.next[-1].command)[-1])
    assert offered == f"{history.shelf.url}?latest&until={REVISION + 2}"


def test_a_shipped_log_that_is_newer_than_the_encrypted_backup_is_restored(home):
    history = History(home)
    base = history.save(hours=30)
    history.ship(base, hours=[29, 1])
    backdate(write(history.shelf.path, {"etcd.db.gpg": GPG}) / "etcd.db.gpg", days=1)
    restored_base, _ = history.restore(history.plan())
    assert restored_base == base.name


@pytest.mark.slow
@pytest.mark.parametrize("ending", ENCRYPTED)
def test_triage_recommends_no_older_backup(ending, home):
    newer = f"etcd-2026-04-09_0200.{ending}"
    cron = write(home / "cron", {OLD_NAME: OLD, newer: ENCRYPTED[ending]})
    report = run_triage(home, cron)
    first, held_back, *_ = report.ways
    assert first.id == "investigate"
    assert held_back.source == f"{cron.as_uri()}/{OLD_NAME}"
    states = {copy["source"]: copy["state"] for copy in report.document()["copies"]}
    assert states[f"{cron.as_uri()}/{newer}"] == "unread"


@pytest.mark.parametrize(
    ("members", "way"),
    [
        pytest.param("up up wiped", "replace-member", id="a repair"),
        pytest.param("waits wiped wiped", "survivor", id="an intact member"),
    ],
)
def test_triage_still_recommends_what_needs_no_backup(members, way, home):
    cron = write(home / "cron", {OLD_NAME: OLD, NEWER_NAME: GPG})
    unread = run_triage(home, cron).situation.cluster.unread_source
    assert unread.url.endswith(NEWER_NAME)
    facts = replace(cluster(members), unread_source=unread)
    assert replay(facts_of(facts), Path("facts.json")).ways[0].id == way


@pytest.mark.slow
@pytest.mark.parametrize("ending", WITH_HEADERS)
def test_a_named_encrypted_file_is_unread_and_not_damaged(ending, home):
    write(home, {ending: ENCRYPTED[ending]})
    assert [copy["state"] for copy in run_triage(home, home / ending).document()["copies"]] == ["unread"]


@pytest.mark.parametrize("ending", WITH_HEADERS)
def test_an_encrypted_file_on_a_host_is_recognised(ending, home):
    write(home, {ending: ENCRYPTED[ending]})
    printed = subprocess.check_output(["sh", "-c", f"f=$1\n{file_kind.LOOK_SCRIPT}", "sh", ending], text=True)
    facts = dict(line.split(" ", 1) for line in printed.splitlines())
    assert file_kind.parse(facts).reason == file_kind.ENCRYPTED
