"""The moments and commands that are printed about a store work as typed."""

import io
import json
import shlex
from dataclasses import replace
from datetime import timedelta

import pytest

from runbook.backup.follow.chain import Chain
from runbook.base.errors import Refused, RunbookError
from runbook.base.text import rfc3339
from runbook.operate.snapshots import recovered_snapshot
from runbook.operate.snapshots.snapshot_supply import local_snapshot
from runbook.operate.snapshots.store_selection import select_snapshot
from runbook.plan.file.load import load
from runbook.snapshots.etcd_files.wal.records import encode_message
from runbook.snapshots.members.followed.segment import Header
from runbook.snapshots.members.recovery.rebuild import open_database
from tests.support.driver.in_process import invoke
from tests.support.shipped_logs import History
from tests.support.store import REVISION, SAMPLE

pytestmark = pytest.mark.slow
SECOND = timedelta(seconds=1)


@pytest.fixture
def history(tmp_path, monkeypatch):
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path / "state"))
    monkeypatch.setattr("runbook.base.process.limit_output_wait", lambda *_: None)
    return History(tmp_path)


def ship_writes(history, base, hours, key="/registry/leases/a/b"):
    """Each segment has one write, three seconds before its time."""
    with SAMPLE.open("rb") as file:
        head = Header(open_database(file).applied())
    chain = Chain(history.shelf.store, history.key, base, head)
    for number, age in enumerate(hours, 1):
        value = json.dumps({"spec": {"renewTime": rfc3339(history.ago(age) - 3 * SECOND)}})
        put = encode_message(0, 0, 0, encode_message(key.encode(), value.encode()))
        at = int(history.ago(age).timestamp())
        chain.append(replace(head, last=head.last + number, at=at, revision=REVISION + number), [put])
    return sorted(history.shelf.path.glob(f"{base.name}.*.log"))


def restore(history, source):
    with local_snapshot(load(history.plan(source)), None) as built:
        return built.snapshot.recovery_report


def restore_until(history, moment):
    return restore(history, f"{history.shelf.url}?latest&until={moment}")


@pytest.mark.parametrize(
    ("key", "last"),
    [
        pytest.param("/registry/leases/a/b", 2, id="the writes renew a Lease"),
        pytest.param("/registry/configmaps/a/b", 1, id="the writes have no Lease"),
    ],
)
def test_each_printed_boundary_is_restored(history, key, last):
    history.save(40)
    bases = [history.save(30, cluster_id="a"), history.save(10, cluster_id="b")]
    ship_writes(history, bases[0], [25, 20], key)
    ship_writes(history, bases[1], [5, 1], key)
    listed = history.json(history.plan())
    assert listed["restorable"] == {"earliest": rfc3339(history.ago(40)), "latest": listed["log_periods"][-1]["to"]}
    for base, period in zip(bases, listed["log_periods"], strict=True):
        start = restore_until(history, period["from"])
        assert start.base == base.name
        assert start.revision == REVISION
        end = restore_until(history, period["to"])
        assert end.base == base.name
        assert end.revision == REVISION + last
    with pytest.raises(RunbookError, match=r"outside the window|no Lease"):
        restore_until(history, rfc3339(history.ago(1) + SECOND))


def test_a_base_with_a_lease_from_a_fast_clock_is_restored_with_a_warning(history, monkeypatch):
    ship_writes(history, base := history.save(10), [5])
    monkeypatch.setattr("runbook.snapshots.members.recovery.moment.LEASES", b"/")
    monkeypatch.setattr(
        "runbook.snapshots.members.recovery.moment.lease_time", lambda *_: int(base.taken_at.timestamp()) + 9
    )
    report = restore_until(history, history.json(history.plan())["log_periods"][0]["from"])
    assert report.revision == REVISION
    assert any(note["id"] == "skew" and note["do"] for note in report.notes)


@pytest.mark.parametrize(
    "has_older", [pytest.param(False, id="the first log"), pytest.param(True, id="after an older log")]
)
def test_a_moment_just_before_a_log_is_told_where_it_begins(history, has_older):
    if has_older:
        ship_writes(history, history.save(30, cluster_id="a"), [20])
    ship_writes(history, history.save(10, cluster_id="b"), [5])
    moment = history.ago(10) if has_older else history.ago(10) - SECOND
    with pytest.raises(RunbookError, match=f"first moment .* {rfc3339(history.ago(10) + SECOND)}"):
        restore_until(history, rfc3339(moment))


@pytest.mark.parametrize("has_log", [pytest.param(False, id="without a log"), pytest.param(True, id="with a log")])
def test_the_earliest_moment_is_the_oldest_snapshot_with_a_warning(history, has_log):
    oldest = history.save(30)
    if has_log:
        ship_writes(history, oldest, [20])
    history.save(10)
    earliest = history.json(history.plan())["restorable"]["earliest"]
    report = restore_until(history, earliest)
    assert report.base == oldest.name
    assert report.revision == REVISION
    assert any(note["id"] == "skew" and note["do"] for note in report.notes)
    with pytest.raises(RunbookError, match="nothing from before"):
        restore_until(history, rfc3339(oldest.taken_at - SECOND))


@pytest.mark.parametrize(
    "older_has_log", [pytest.param(False, id="no log at all"), pytest.param(True, id="an older snapshot has a log")]
)
def test_the_latest_moment_is_a_snapshot_that_no_log_reaches(history, monkeypatch, older_has_log):
    def refuse(plan, recovery, base, stack, log):
        if not log:
            raise Refused("m1: its log does not continue this snapshot", reference="wal-of-other-cluster")
        return build(plan, recovery, base, stack, log)

    build = recovered_snapshot.build_snapshot
    monkeypatch.setattr(recovered_snapshot, "build_snapshot", refuse)
    older = history.save(30, cluster_id="a")
    if older_has_log:
        ship_writes(history, older, [20])
    newest = history.save(1, cluster_id="b")
    report = restore_until(history, history.json(history.plan())["restorable"]["latest"])
    assert report.base == newest.name
    assert report.revision == REVISION
    assert any(note["id"] == "skew" and note["do"] for note in report.notes)
    with pytest.raises(RunbookError):
        restore_until(history, rfc3339(newest.taken_at - SECOND))


@pytest.mark.parametrize(
    "spoil",
    [
        pytest.param(lambda file: file.unlink(), id="missing"),
        pytest.param(lambda file: file.write_text("rot"), id="corrupt"),
    ],
)
@pytest.mark.parametrize("intact", [pytest.param(0, id="the first segment"), pytest.param(2, id="a later segment")])
def test_the_warning_of_a_newer_log_stops_at_its_gap(history, spoil, intact):
    spoil(ship_writes(history, history.save(10), [9, 8, 7, 6])[intact])
    (warning,) = select_snapshot(load(history.plan(history.shelf.url)), io.StringIO()).snapshot.warnings
    assert "broken" in warning.saw
    assert f"revision {REVISION + 4}" not in warning.saw
    if intact:
        assert restore(history, warning.do.split()[-1]).revision == REVISION + intact
    else:
        assert "?latest" not in warning.do


def test_the_retry_of_a_list_keeps_its_options(history):
    plan = history.plan(f"{history.shelf.url}/gone?latest")
    assert f"runbook snapshot list {plan} --max-age 1h" in invoke("snapshot", "list", plan, "--max-age", "1h").stderr


@pytest.mark.parametrize("command", ["drill", "snapshot verify"])
@pytest.mark.parametrize(
    "query",
    [
        pytest.param("?latest", id="latest with the log"),
        pytest.param("?latest=verified", id="latest without the log"),
        pytest.param("", id="no selector"),
    ],
)
def test_a_restore_plan_leads_to_a_command_for_its_source(history, command, query):
    history.save(1)
    done = invoke(*command.split(), history.plan(history.shelf.url + query))
    assert done.exit_code == 2
    assert "backup plan" in done.stderr
    line = next(line for line in done.stderr.splitlines() if history.shelf.url in line)
    followed = invoke(*shlex.split(line[line.index("runbook ") :], comments=True)[1:])
    assert followed.exit_code == 0, followed.output
