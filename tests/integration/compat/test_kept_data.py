"""Today's program can read and remove the old data that `finish` of an earlier release has kept."""

import pytest

from tests.integration.compat.release_driver import ReleaseDriver
from tests.integration.compat.releases import WITH_CHANGES

pytestmark = [pytest.mark.lab, pytest.mark.parametrize("release", WITH_CHANGES, ids=str)]


def test_kept_data_is_readable_until_it_is_discarded(release, fresh_lab, tmp_path):
    at = ReleaseDriver(fresh_lab(nodes=1), tmp_path)
    at.keep_old_data(release)
    (path,) = at.sh("m1", "ls -d /var/lib/etcd/.*.old").split()

    extract = ("snapshot", "extract", f"member://m1?dir={path}/member", "configmap/default/note", "--plan", at.plan)
    assert "written during the pause" in at.runbook(*extract).stdout

    assert at.document("finish", at.plan, "--discard-kept", "--yes")["removed"] == [{"host": "m1", "path": path}]
    assert at.sh("m1", "ls -A /var/lib/etcd").split() == ["member"]
