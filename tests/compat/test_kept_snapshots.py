"""A release's rollback keeps the only copy of a snapshot on a host, and today's program uses it and removes it."""

import pytest

from tests.compat.releases import WITH_KEPT_SNAPSHOTS

pytestmark = [pytest.mark.lab, pytest.mark.parametrize("release", WITH_KEPT_SNAPSHOTS, ids=str)]


def test_a_kept_snapshot_is_usable_until_finish_removes_it(release, responder):
    files_before = responder.tree()
    responder.roll_back_without_source(release)
    (run,) = responder.document("runs")["runs"]
    kept = responder.document("status", run["run"])["kept_snapshot"]

    responder.write_plan(snapshot={"from": f"host://{kept['host']}{kept['path']}"})
    responder.runbook("preview", "--check", responder.plan)

    responder.runbook("finish", run["run"], "--yes")
    assert responder.tree() == files_before
