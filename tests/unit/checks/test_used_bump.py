"""The bump that comes from the clock is enough for one restore."""

import time
from dataclasses import replace

import pytest
import yaml

from runbook.checks.preflight.revision_bump import beyond
from runbook.discovery import settings
from runbook.discovery.draft import Draft
from runbook.model.events import Event
from runbook.model.finding import Severity
from runbook.model.plan import NewerCopy, Ssh
from runbook.runs import directory as runs
from runbook.survey.facts.snapshot import Source
from tests.support.backup_plan import NODES
from tests.support.broken_clusters import no_etcd
from tests.support.healthy_cluster import PLAN, RUN, bumped, findings

OTHER = "other-20250101t000000z-0000"


def record_run(run_id, bump, state):
    spec = {"snapshot": {"from": "/etcd.db"}, "nodes": NODES, "cluster": {"bumpRevision": bump}}
    plan = {"apiVersion": "runbook/v1", "kind": "EtcdRestore", "metadata": {"name": PLAN.name}, "spec": spec}
    with runs.create(run_id, yaml.safe_dump(plan).encode(), {}).locked() as journal:
        journal.append(Event.STATE, {"from": "planned", "to": state})


def judged(bump, plan=PLAN):
    (finding,) = [finding for finding in findings(no_etcd(), plan=bumped(plan, bump)) if finding.check == "Bump"]
    return finding


@pytest.mark.parametrize(
    ("run_id", "seconds_later", "state", "warns"),
    [
        (OTHER, 0, "outage", True),
        (OTHER, 60, "outage", True),
        (OTHER, -60, "outage", False),
        (OTHER, 0, "preparing", False),
        (RUN, 0, "outage", False),
    ],
)
def test_a_bump_that_another_run_has_reached_is_warned_of(tmp_path, monkeypatch, run_id, seconds_later, state, warns):
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path))
    written = time.time() - 600
    record_run(run_id, beyond(written + seconds_later), state)
    finding = judged(beyond(written))
    assert finding.severity is (Severity.WARNS if warns else Severity.OK)
    if warns:
        assert run_id in finding.saw
        assert judged(int(finding.do.split()[-1])).severity is Severity.OK


def drafted(**source):
    draft = Draft(ssh=Ssh(), source=Source("s3://backups?latest", **source))
    settings.bump(draft, ())
    return draft.bump


def test_a_second_total_loss_does_not_add_the_clock_to_the_clock():
    yesterday = beyond(time.time() - 86400)
    now = beyond(time.time())
    assert now <= yesterday + drafted(least_revision=yesterday) <= beyond(time.time())


def test_data_that_is_ahead_of_the_clock_is_still_raised():
    ahead = 2 * beyond(time.time())
    assert drafted(revision=ahead) >= 10**9
    assert drafted(revision=50, newer_copies=(NewerCopy("etcd.db", ahead),)) > ahead


def test_a_bump_that_overtakes_the_clock_is_warned_of():
    finding = judged(2 * beyond(time.time()))
    assert finding.severity is Severity.WARNS
    assert judged(int(finding.do.split()[-1])).severity is Severity.OK


def test_the_clock_proves_nothing_about_a_cluster_that_is_ahead_of_it():
    now = beyond(time.time())
    ahead = replace(PLAN, newer_copies=(NewerCopy("etcd.db", 2 * now),))
    too_low = judged(now, ahead)
    assert too_low.severity is Severity.WARNS
    advised = int(too_low.do.split()[-1])
    assert advised > 2 * now
    assert judged(advised, ahead).do.startswith("no action needed unless")
