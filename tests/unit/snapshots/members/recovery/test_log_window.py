"""A window of a real etcd's log has the same writes as the whole log."""

import contextlib
import json

import pytest

from runbook.snapshots.members.recovery.disks import HostDisk
from runbook.snapshots.members.recovery.history import read_events
from runbook.snapshots.members.recovery.log_window import find_time_of_revision, read_window
from runbook.snapshots.members.recovery.moment import rfc3339
from tests.support.made_log import THEN
from tests.support.members import b64, cluster
from tests.support.series import EVERY
from tests.support.shell_host import ShellHost, target

pytestmark = pytest.mark.slow
LEASE = "/registry/leases/kube-system/kube-scheduler"


@pytest.mark.parametrize("series", EVERY)
def test_a_window_has_the_revisions_times_and_earlier_versions_of_the_whole_log(series, monkeypatch, tmp_path):
    revisions = {}
    with cluster(1, series) as (etcd,), contextlib.ExitStack() as stack:

        def write(key, value):
            compare = {"key": b64(key), "target": "MOD", "mod_revision": revisions.get(key, 0)}
            put = {"request_put": {"key": b64(key), "value": b64(value)}}
            revisions[key] = int(etcd.call("kv/txn", compare=[compare], success=[put])["header"]["revision"])

        for tick in range(60):
            write(LEASE, json.dumps({"spec": {"renewTime": rfc3339(THEN + 10 * tick)}}))
            write(f"/registry/configmaps/shop/{tick % 20}", str(tick))
        etcd.snapshot()  # commits the database
        ShellHost(monkeypatch, tmp_path)
        disk = stack.enter_context(contextlib.closing(HostDisk(target(etcd.data))))
        disk.read_position()
        window = list(read_window(disk, THEN + 500, stack))
        written_at = find_time_of_revision(disk, revisions["/registry/configmaps/shop/0"])
        disk.read_log()
        whole = list(read_events(disk))
    assert len(window) < len(whole) / 2
    assert window[-20:] == whole[-20:]
    assert all(event.exact for event in window[-20:])
    assert THEN + 400 <= written_at <= THEN + 420
