"""The log of a real etcd member continues a backup and its shipped log, for `until=` and for `history`."""

import base64
import contextlib
import json
import shlex
import shutil
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from runbook.base.errors import Refused
from runbook.operate.forks import earlier_logs
from runbook.operate.snapshots import recovered_snapshot
from runbook.operate.snapshots.snapshot_supply import local_snapshot
from runbook.plan.file.load import load_with_warnings
from runbook.snapshots.etcd_files.wal.entries import Entries
from runbook.snapshots.etcd_files.wal.records import RaftEntry
from runbook.snapshots.members.recovery import kept_history
from runbook.snapshots.members.recovery.moment import rfc3339
from tests.support.cluster_data import CONFIG, NAMESPACE, UID, namespace_json
from tests.support.driver.in_process import pretend_typed
from tests.support.following import FollowedStore
from tests.support.members import Member, cluster, disks_of

pytestmark = pytest.mark.slow
KEY, BEFORE_DELETION = "/registry/configmaps/shop/a", "before-delete:configmap/shop/a"
OTHER_KEY = "/registry/configmaps/shop/b"


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FollowedStore]:
    """The shipped log has a first deletion of KEY. The plan's hosts have the disks of ``site.members``."""
    with cluster() as members:
        members[0].put(KEY)
        site = FollowedStore(tmp_path, members)
        follower = site.follow()
        members[0].delete(KEY)
        follower.run_round()
        monkeypatch.setattr(recovered_snapshot, "_open_members", lambda _: disks_of(site.members))
        monkeypatch.setattr(recovered_snapshot, "open_host_disks", lambda *_, **__: disks_of(site.members))
        monkeypatch.setattr(kept_history, "_find_kept_data", lambda *_: [])
        yield site


def renew_lease(etcd: Member, seconds: int) -> int:
    renewal = json.dumps({"spec": {"renewTime": rfc3339(seconds)}})
    return etcd.put("/registry/leases/kube-system/kube-scheduler", renewal)


def put_if(etcd: Member, key: str, revision: int) -> bool:
    """Write a key as an API server does: only if it still has this revision."""
    encoded = base64.b64encode(key.encode()).decode()
    compare = {"key": encoded, "target": "MOD", "mod_revision": revision}
    return bool(etcd.call("kv/txn", compare=[compare], success=[{"requestPut": {"key": encoded}}]).get("succeeded"))


def delete_again(etcd: Member, at: int) -> int:
    """Create KEY and delete it, just before the time ``at``. Return the revision before the deletion."""
    etcd.put(KEY, "second")
    moment = renew_lease(etcd, at - 1)
    etcd.delete(KEY)
    renew_lease(etcd, at + 1)
    etcd.snapshot()  # commits the database
    return moment


def lose_start_of_log(monkeypatch: pytest.MonkeyPatch, first: int) -> None:
    """Have the members' logs begin with this entry, as after etcd has purged a file."""
    from_start = Entries.add

    def add(entries: Entries, entry: RaftEntry) -> None:
        if entry.index >= first or not entry.term:  # a shipped log has no terms
            from_start(entries, entry)

    monkeypatch.setattr(Entries, "add", add)


def test_each_form_of_until_reaches_what_only_the_member_has(site: FollowedStore, monkeypatch) -> None:
    at = int(time.time()) + 600
    shipped_last = site.follow().chain.head.last
    moment = delete_again(site.members[0], at)
    lose_start_of_log(monkeypatch, shipped_last + 1)
    (base,) = site.files(".age")
    for choice in ("latest", f"latest&name={base.name}", f"name={base.name}"):
        for until in (moment, rfc3339(at), BEFORE_DELETION):
            assert site.build(f"{choice}&until={until}")["revision"] == moment, (choice, until)


def test_without_the_members_a_deletion_in_the_shipped_log_comes_with_a_warning(site: FollowedStore) -> None:
    deletion = site.members[0].state()[0]
    shutil.rmtree(site.members[0].data / "member/wal")
    report = site.build(f"latest&until={BEFORE_DELETION}")
    assert report["revision"] == deletion - 1
    assert [note["id"] for note in report["notes"] if note["id"] == "not-continued" and note["do"]]


@pytest.mark.parametrize("until", ["REVISION", "TIME", BEFORE_DELETION])
def test_after_a_restore_the_refusal_prints_the_source_that_has_the_moment(site: FollowedStore, until: str) -> None:
    site.build()
    at = int(time.time()) + 600
    with site.members[0].restored() as restored:
        site.members = [restored]
        moment = delete_again(restored, at)
        until = until.replace("REVISION", str(moment)).replace("TIME", rfc3339(at))
        pretend_typed("run", "plan.yaml")
        with pytest.raises(Refused) as refused:
            site.build(f"latest&until={until}")
    (step,) = refused.value.next
    assert step.command == f"runbook run plan.yaml --snapshot 'member://freshest?until={moment}'"


def test_if_no_source_has_the_moment_the_refusal_prints_the_history_command(site: FollowedStore) -> None:
    pretend_typed("run", "plan.yaml", "--yes")
    with pytest.raises(Refused) as refused:
        site.build("latest&until=9999")
    assert refused.value.reference == "moment-outside-window"
    assert [step.command for step in refused.value.next] == ["runbook history plan.yaml"]


def test_the_snapshot_decides_a_failed_creation_in_a_purged_log(tmp_path: Path, monkeypatch) -> None:
    with cluster() as (etcd,), contextlib.ExitStack() as stack:
        created = etcd.put(KEY)
        other = etcd.put(OTHER_KEY)
        site = FollowedStore(tmp_path, [etcd])
        follower = site.follow()
        assert not put_if(etcd, KEY, 0)
        assert put_if(etcd, OTHER_KEY, other)
        follower.run_round()
        assert put_if(etcd, KEY, created)
        etcd.snapshot()  # commits the database
        lose_start_of_log(monkeypatch, follower.chain.head.last + 1)
        monkeypatch.setattr(earlier_logs, "open_host_disks", lambda *_: disks_of([etcd]))
        monkeypatch.setattr(earlier_logs, "find_reverted_writes", lambda *_: (frozenset(), []))  # a copy has no host
        (log,) = earlier_logs.LogSearch(site.plan("latest").as_restore, 0, stack, revision=other + 1).open_logs()
        writes = [(event.key.decode(), event.revision, event.exact) for event in log.events()]
    assert writes == [(OTHER_KEY, other + 1, True), (KEY, other + 2, True)]


def test_the_way_out_for_an_unsigned_folder_keeps_the_moment(site: FollowedStore) -> None:
    etcd, at = site.members[0], int(time.time()) + 600
    for file in site.shelf.path.iterdir():
        file.unlink()
    etcd.put(NAMESPACE.decode(), namespace_json(UID))
    etcd.put(CONFIG.decode())
    shutil.copy(etcd.snapshot(), site.shelf.path / "etcd.db")
    moment = delete_again(etcd, at)
    pretend_typed("run", "plan.yaml")
    for until in (moment, rfc3339(at), BEFORE_DELETION):
        with pytest.raises(Refused) as refused:
            site.build(f"latest&until={until}")
        (step,) = refused.value.next
        source = shlex.split(step.command)[-1]
        with local_snapshot(load_with_warnings(site.home / "plan.yaml", snapshot=source)[0], None) as built:
            assert built.snapshot.recovery_report.revision == moment, source
