"""The bump after a total loss: from the clock, or above this machine's earlier runs."""

import shutil
import time
from dataclasses import replace
from pathlib import Path
from unittest import mock

import pytest
import yaml

from runbook.base.layout import UNLIMITED
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.engine.runs import directory as runs
from runbook.engine.runs.grown_bump import GROWN
from runbook.hosts.programs.identity import Identity
from runbook.operate.advice.findings import is_always_recorded
from runbook.operate.registry import RESTORE
from runbook.plan.events import Event
from runbook.plan.finding import NO_ACTION, Rank, Severity
from runbook.plan.plan import Cluster, NewerCopy, Ssh
from runbook.restore.checks.preflight import snapshot_content
from runbook.restore.checks.preflight.earlier_restores import CLUSTER_UID, SNAPSHOT_REVISION, list_earlier_restores
from runbook.restore.checks.preflight.revision_bump import read_local_revision, unreachable_revision
from runbook.triage.plan_writing import settings
from runbook.triage.plan_writing.draft import Draft
from tests.support.broken_clusters import no_etcd
from tests.support.cluster_data import OTHER_UID, empty_cluster_keys, real_cluster_keys
from tests.support.healthy_cluster import PLAN, RUN, RUN_INPUTS, findings, with_bump
from tests.support.questions import render_question
from tests.support.running_clusters import plan_restoring, serve

OTHER = "other-20250101t000000z-0000"
BILLION = 10**9
SNAPSHOT = read_local_revision(PLAN.snapshot.path)
OUR_PEER, FOREIGN_PEER = PLAN.members[0].peer_urls[0], "https://192.0.2.1:2380"
WITHOUT_BUMP = replace(PLAN, cluster=Cluster(bump_may_grow=True))
STORED = Path(__file__).parents[3] / "integration/compat/stored"


@pytest.fixture(autouse=True)
def _own_runs(tmp_path, monkeypatch):
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path))


def record_run(
    run_id=OTHER,
    bump=None,
    states=("outage", "complete"),
    name=PLAN.name,
    peer=OUR_PEER,
    lines=(),
    source="/etcd.db",
    header=None,
    **data,
):
    """``data`` is that of its findings. None leaves a key out."""
    spec = {"snapshot": {"from": source}, "nodes": [{"name": "m1", "host": "m1", "peerURLs": [peer]}]}
    if bump:
        spec["cluster"] = {"bumpRevision": bump}
    plan = {"apiVersion": "runbook/v1", "kind": "EtcdRestore", "metadata": {"name": name}, "spec": spec}
    data = {key: value for key, value in ({SNAPSHOT_REVISION: SNAPSHOT} | data).items() if value is not None}
    finding = {"step": "CheckEverything", "check": "Bump", "severity": "ok", "saw": "", "do": "", "data": data}
    with runs.create(run_id, yaml.safe_dump(plan).encode(), header or {}).locked() as journal:
        journal.append(Event.FINDING, finding)
        for state in states:
            journal.append(Event.STATE, {"from": "planned", "to": state})
        for event, fields in lines:
            journal.append(event, fields)


def check_bump(plan, *changes):
    (finding,) = [finding for finding in findings(*changes, plan=plan) if finding.check == "Bump"]
    return finding


def check_bump_without_etcd(bump, plan=PLAN):
    return check_bump(with_bump(plan, bump), no_etcd())


def compute_default_bump():
    """Return the bump for a cluster that serves, and is a little ahead of the snapshot."""
    return check_bump(WITHOUT_BUMP).data.get(GROWN, BILLION)


def compute_default_bump_after_total_loss():
    return check_bump(WITHOUT_BUMP, no_etcd()).data[GROWN]


def change_snapshot(monkeypatch, **fields):
    content = replace(snapshot_content.read_snapshot_content(PLAN, RUN_INPUTS), **fields)
    monkeypatch.setattr(snapshot_content, "read_snapshot_content", lambda *_: content)


LATE_ROLLBACK = (Event.GENERATION, {"sha256": "a" * 64, "revision": 5, "bump": 4 * BILLION, "token": "t"})
CONSENT = (Event.CONSENT, {"text": ""})
SEEN_HIGH = {"seen_revision": 5 * BILLION}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("run", "billions"),
    [
        pytest.param({}, 2, id="a complete run"),
        pytest.param({GROWN: 2 * BILLION}, 3, id="its bump had grown"),
        pytest.param({"bump": 7 * BILLION}, 8, id="its plan had a bump"),
        pytest.param({SNAPSHOT_REVISION: SNAPSHOT + 3 * BILLION}, 5, id="it restored a higher revision"),
        pytest.param({"lines": [(Event.CLOSED, {})]}, 2, id="it is closed"),
        pytest.param({"states": ["outage", "halted"]}, 2, id="it has halted"),
        pytest.param({"name": "renamed"}, 2, id="it had another name"),
        pytest.param({"peer": FOREIGN_PEER}, 2, id="it had other addresses"),
        pytest.param(
            {"states": ["outage", "rolled-back"], "lines": [LATE_ROLLBACK]}, 5, id="a late rollback with a bump"
        ),
        pytest.param(
            {"states": ["outage", "rolled-back"], "lines": [CONSENT], "header": {"fresh_hosts": True}},
            2,
            id="rolled back on new machines",
        ),
        pytest.param({"states": ["outage", "rolled-back"], "lines": [CONSENT]}, 1, id="a plain swap back"),
        pytest.param(
            {"states": ["outage", "rolled-back"], **SEEN_HIGH}, 6, id="rolled back after it saw a high revision"
        ),
        pytest.param(
            {"states": ["preparing", "rolled-back"], **SEEN_HIGH},
            6,
            id="rolled back before the outage after it saw a high revision",
        ),
        pytest.param(
            {"states": ["preparing"], "seen_revision": SNAPSHOT + 500},
            1,
            id="still preparing after it saw a low revision",
        ),
        pytest.param(
            {"name": "staging", "peer": FOREIGN_PEER, **SEEN_HIGH}, 1, id="another cluster with a high revision"
        ),
        pytest.param(
            {"source": "member://freshest?until=before-delete:configmap/a"}, 2, id="it restored from a member"
        ),
        pytest.param({"states": ["outage", "rolled-back"]}, 1, id="rolled back in the outage"),
        pytest.param({"states": ["preparing"]}, 1, id="still preparing"),
        pytest.param({"name": "staging", "peer": FOREIGN_PEER}, 1, id="another cluster"),
        pytest.param({"run_id": RUN}, 1, id="this very run"),
    ],
)
def test_the_default_clears_an_earlier_run(run, billions):
    record_run(**run)
    assert compute_default_bump() == billions * BILLION


def test_after_a_total_loss_the_default_comes_from_the_clock():
    before = unreachable_revision(time.time())
    restored = SNAPSHOT + compute_default_bump_after_total_loss()
    assert before <= restored <= unreachable_revision(time.time() + 1)


def test_after_a_total_loss_the_default_clears_a_run_that_is_ahead_of_the_clock():
    ahead = 2 * unreachable_revision(time.time())
    record_run(bump=ahead)
    assert compute_default_bump_after_total_loss() >= ahead + BILLION


def test_the_default_from_the_clock_needs_no_attention():
    assert check_bump(WITHOUT_BUMP, no_etcd()).has_mark(NO_ACTION)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("running", "is_from_clock"),
    [
        pytest.param(real_cluster_keys(), False, id="the same cluster"),
        pytest.param(empty_cluster_keys(), True, id="started empty"),
        pytest.param(real_cluster_keys(OTHER_UID), True, id="installed again"),
    ],
)
def test_only_the_snapshots_own_cluster_tells_which_revision_clients_have_seen(tmp_path, running, is_from_clock):
    plan = replace(plan_restoring(real_cluster_keys(), tmp_path), cluster=WITHOUT_BUMP.cluster)
    bump = check_bump(plan, serve(running)).data.get(GROWN, BILLION)
    assert (bump > BILLION) == is_from_clock


def test_the_default_leaves_room_for_writes_since_a_run_that_restored_an_older_snapshot():
    record_run(bump=BILLION - 20_000_000)
    assert compute_default_bump() == 2 * BILLION


@pytest.mark.slow
@pytest.mark.parametrize(
    ("uid", "billions"),
    [
        pytest.param("ours", 2, id="the same UID"),
        pytest.param("", 2, id="an unknown UID"),
        pytest.param("theirs", 1, id="another UID"),
    ],
)
def test_another_cluster_with_the_same_name_and_addresses_does_not_count(monkeypatch, uid, billions):
    change_snapshot(monkeypatch, identity=Identity(uid="ours"))
    record_run(**{CLUSTER_UID: uid})
    assert compute_default_bump() == billions * BILLION


def test_the_checks_record_what_a_later_run_needs():
    data = {key: value for finding in findings() for key, value in finding.data.items()}
    assert data[SNAPSHOT_REVISION] == SNAPSHOT
    assert data[CLUSTER_UID] == snapshot_content.read_snapshot_content(PLAN, RUN_INPUTS).identity.uid


@pytest.mark.slow
@pytest.mark.parametrize("bump", [pytest.param(BILLION, id="with a bump"), pytest.param(0, id="without a bump")])
def test_the_revision_that_a_run_sees_is_journalled(bump):
    finding = check_bump(with_bump(PLAN, bump))
    assert finding.data["seen_revision"] > SNAPSHOT
    assert is_always_recorded(finding.check, RESTORE)


def test_a_number_in_the_plan_works_again_after_a_plain_swap_back():
    record_run(bump=BILLION, states=["outage", "rolled-back"], lines=[CONSENT], seen_revision=SNAPSHOT + 500)
    assert check_bump_without_etcd(BILLION).severity is not Severity.BLOCKS


def test_a_damaged_run_does_not_hide_the_others(tmp_path):
    record_run()
    record_run("other-20250102t000000z-0000")
    (tmp_path / "runs/other-20250102t000000z-0000/plan.yaml").write_text("{")
    assert compute_default_bump() == 2 * BILLION


@pytest.mark.slow
@pytest.mark.parametrize(
    ("snapshot_age", "billions"),
    [
        pytest.param(60, 3, id="the snapshot is older than the runs"),
        pytest.param(-60, 2, id="the snapshot is newer than the runs"),
    ],
)
def test_runs_without_the_snapshots_revision_add_up_unless_the_snapshot_is_newer(monkeypatch, snapshot_age, billions):
    change_snapshot(monkeypatch, renewed=time.time() - snapshot_age)
    for day in (1, 2):
        record_run(f"other-2025010{day}t000000z-0000", **{SNAPSHOT_REVISION: None})
    assert compute_default_bump() == billions * BILLION
    assert check_bump_without_etcd(BILLION).severity is Severity.WARNS


def test_bumps_from_the_clock_do_not_add_up():
    clock = unreachable_revision(time.time())
    for day in (1, 2):
        record_run(f"other-2025010{day}t000000z-0000", clock, **{SNAPSHOT_REVISION: None})
    assert clock < compute_default_bump() < clock + 2 * BILLION


def test_the_late_rollback_of_a_released_run_counts(tmp_path):
    shutil.copytree(STORED / "0.5.0/closed/runs", tmp_path / "runs")
    assert [restore.revision for restore in list_earlier_restores("test", ())] == [2_000_000_157]


@pytest.mark.slow
def test_a_number_in_the_plan_is_refused_with_one_that_is_obeyed():
    record_run()
    too_small = check_bump_without_etcd(BILLION)
    assert too_small.severity is Severity.BLOCKS
    assert OTHER in too_small.saw
    advised = check_bump_without_etcd(int(too_small.do.split()[-1]))
    assert advised.severity is Severity.WARNS
    assert GROWN not in advised.data


def test_a_number_in_the_plan_is_only_warned_of_if_the_cluster_has_data():
    record_run()
    assert check_bump(with_bump(PLAN, BILLION)).severity is Severity.WARNS


@pytest.mark.slow
@pytest.mark.parametrize(
    ("seconds_later", "severity"),
    [
        pytest.param(0, Severity.BLOCKS, id="a run has used this bump"),
        pytest.param(60, Severity.BLOCKS, id="a run has used a later bump"),
        pytest.param(-60, Severity.OK, id="a run has used an earlier bump"),
    ],
)
def test_a_bump_from_the_clock_is_enough_for_one_restore(seconds_later, severity):
    written = time.time() - 600
    record_run(bump=unreachable_revision(written + seconds_later))
    finding = check_bump_without_etcd(unreachable_revision(written))
    assert finding.severity is severity
    if severity is Severity.BLOCKS:
        assert check_bump_without_etcd(int(finding.do.split()[-1])).severity is Severity.OK


def test_a_new_plan_clears_a_run_that_is_ahead_of_the_clock():
    ahead = 2 * unreachable_revision(time.time())
    record_run(bump=ahead, name=Draft.name)
    assert draft_bump(revision=SNAPSHOT) >= ahead + BILLION


def draft_bump(**source):
    draft = Draft(ssh=Ssh(), source=SnapshotCandidate("s3://backups?latest", **source))
    settings.choose_bump(draft, ())
    return draft.bump


def test_a_second_total_loss_does_not_add_the_clock_to_the_clock():
    yesterday = unreachable_revision(time.time() - 86400)
    now = unreachable_revision(time.time())
    assert now <= yesterday + draft_bump(least_revision=yesterday) <= unreachable_revision(time.time())


def test_data_that_is_ahead_of_the_clock_is_still_raised():
    ahead = 2 * unreachable_revision(time.time())
    assert draft_bump(revision=ahead) >= 10**9
    assert draft_bump(revision=50, newer_copies=(NewerCopy("etcd.db", ahead),)) > ahead
    assert draft_bump(revision=50, other_revisions=(ahead,)) > ahead


@pytest.mark.slow
def test_a_bump_that_overtakes_the_clock_is_warned_of():
    finding = check_bump_without_etcd(2 * unreachable_revision(time.time()))
    assert finding.severity is Severity.WARNS
    assert check_bump_without_etcd(int(finding.do.split()[-1])).severity is Severity.OK


@pytest.mark.slow
def test_the_clock_proves_nothing_about_a_cluster_that_is_ahead_of_it():
    now = unreachable_revision(time.time())
    ahead = replace(PLAN, newer_copies=(NewerCopy("etcd.db", 2 * now),))
    too_low = check_bump_without_etcd(now, ahead)
    assert too_low.severity is Severity.WARNS
    advised = int(too_low.do.split()[-1])
    assert advised > 2 * now
    assert check_bump_without_etcd(advised, ahead).do.startswith("no action needed, unless")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("bump", "rank"),
    [pytest.param(1000, Rank.UNRANKED, id="a small bump"), pytest.param(BILLION, Rank.MINOR, id="the usual bump")],
)
def test_a_bump_that_a_dead_cluster_may_well_have_passed_stands_at_the_prompt(bump, rank):
    finding = check_bump_without_etcd(bump)
    assert finding.severity == Severity.WARNS
    assert finding.rank == rank


@pytest.mark.slow
@pytest.mark.parametrize("copies", ["newer_copies", "older_copies"])
def test_a_bump_below_the_revision_of_another_copy_stands_at_the_prompt(copies):
    plan = replace(PLAN, **{copies: (NewerCopy("etcd.db", 3 * BILLION),)})
    too_low = check_bump_without_etcd(BILLION, plan)
    assert too_low.severity == Severity.WARNS
    assert too_low.rank == Rank.UNRANKED
    assert "etcd.db" in too_low.saw
    assert SNAPSHOT + int(too_low.do.split()[-1]) > 3 * BILLION


def test_a_new_plan_clears_the_other_copies_also_if_the_members_show_a_revision():
    host = mock.Mock(statuses=(), roster=mock.Mock(all_statuses=()), registered=mock.Mock(nodes=()))
    host.data.revision = 60
    draft = Draft(ssh=Ssh(), source=SnapshotCandidate("member://m1", revision=50, other_revisions=(3 * BILLION,)))
    settings.choose_bump(draft, [host])
    assert 50 + draft.bump > 3 * BILLION


def test_the_prompt_names_an_older_history_without_calling_it_newer():
    plan = replace(PLAN, older_copies=(NewerCopy("fork.db", 7),))
    prompt = render_question(plan, RUN_INPUTS, findings(no_etcd(), plan=plan), screen=UNLIMITED)
    (line,) = [line for line in prompt.splitlines() if "fork.db" in line]
    assert "older history" in line
    assert "ewer" not in line
