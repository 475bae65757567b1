"""Today's program can use and remove a snapshot that an earlier release has left on a host.

If a snapshot's source is gone, a rollback keeps the copy on the host, because it may be the only one. `responder` types
commands against a lab cluster, and fails the test if a command fails.
"""

import pytest

from tests.integration.compat.releases import WITH_KEPT_SNAPSHOTS

pytestmark = [pytest.mark.lab, pytest.mark.parametrize("release", WITH_KEPT_SNAPSHOTS, ids=str)]


def test_a_kept_snapshot_is_usable_until_finish_removes_it(release, responder):
    # `tree` lists the files on all nodes.
    files_before = responder.tree()
    responder.roll_back_without_source(release)
    (run,) = responder.document("runs")["runs"]
    kept = responder.document("status", run["run"])["kept_snapshot"]

    # A new plan that restores from the kept snapshot passes all checks.
    responder.write_plan(snapshot={"from": f"host://{kept['host']}{kept['path']}"})
    responder.runbook("preview", "--check", responder.plan)

    responder.runbook("finish", run["run"], "--yes")
    assert responder.tree() == files_before
