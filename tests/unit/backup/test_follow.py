"""Follow real etcd members, and restore from the store alone."""

import io
import json
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pyrage
import pytest

from runbook.backup import restorable
from runbook.backup.follow import service
from runbook.backup.pruning import Pruner
from runbook.base.errors import Refused, RunbookError
from runbook.base.text import rfc3339
from runbook.hosts.programs.identity import Identity
from runbook.operate.snapshots.recovered_snapshot import pin_source
from runbook.operate.snapshots.snapshot_supply import local_snapshot
from runbook.operate.snapshots.store_selection import select_snapshot
from runbook.plan.plan_digest import plan_digest
from runbook.restore.checks.preflight.newest_data import SnapshotChoice
from runbook.snapshots.members.followed import segment
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.files import LocalStore
from tests.support import wal
from tests.support.cluster_data import CONFIG, NAMESPACE, OTHER_UID, UID, namespace_json
from tests.support.drills import Drills
from tests.support.following import FollowedStore, LocalMember
from tests.support.local_copies import with_copies
from tests.support.members import Member, cluster
from tests.support.mounts import unmounted_here
from tests.support.patience import eventually
from tests.support.store import PUBLIC
from tests.support.workload import Workload
from tests.unit.triage import sketches

pytestmark = pytest.mark.slow
KEY, AT_ONCE = "/registry/configmaps/shop/a", {"base": "1s"}


@pytest.fixture
def site(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[FollowedStore]:
    with cluster(*getattr(request, "param", ())) as members:
        members[0].put(KEY)
        yield FollowedStore(tmp_path, members)


def assert_fails(work: Callable[[], object], *, code: int, reference: str) -> None:
    with pytest.raises(RunbookError) as raised:
        work()
    assert raised.value.code == code
    assert raised.value.reference == reference


def assert_latest_is(site: FollowedStore, state: tuple[int, int]) -> None:
    site.build()
    with site.members[0].restored() as new:
        assert new.state() == state


@pytest.mark.parametrize(
    "site",
    [
        pytest.param((1, "3.5"), id="etcd 3.5"),
        pytest.param((1, "3.6"), id="etcd 3.6", marks=pytest.mark.long),
        pytest.param((1, "3.7"), id="etcd 3.7", marks=pytest.mark.long),
    ],
    indirect=True,
)
def test_followers_that_take_turns_keep_one_exact_log(site: FollowedStore) -> None:
    first, work = site.follow(), Workload(site.members[0], 5)
    for ship in (first.run_round, site.follow, first.run_round, first.run_round):
        work.run(40, compact=False)
        ship()
    assert len(site.files(".age")) == 1
    assert_latest_is(site, site.members[0].state())
    revision = sorted(work.hashes)[len(work.hashes) // 2]
    site.build(f"until={revision}")
    with site.members[0].restored() as new:
        assert new.state() == (revision, work.hashes[revision])


def test_a_resumed_run_builds_the_same_bytes_and_moments_find_their_base(site: FollowedStore) -> None:
    etcd, follower = site.members[0], site.follow()
    deleted = etcd.delete(KEY)
    follower.run_round()
    with local_snapshot(plan := site.plan("latest"), None) as built:
        data, account = built.snapshot.path.read_bytes(), built.snapshot.recovery_report
        assert plan_digest(built) == plan_digest(plan)
    etcd.call("kv/compaction", revision=(last := etcd.put("later")), physical=True)
    time.sleep(1)
    site.follow(follow=AT_ONCE)
    latest = site.build()
    assert latest["revision"] == last
    assert latest["base"] == site.files(".age")[1].name
    with local_snapshot(replace(plan, snapshot=pin_source(plan.snapshot, account)), None) as again:
        assert again.snapshot.path.read_bytes() == data
    assert site.build("until=before-delete:configmap/shop/a")["revision"] == deleted - 1
    assert_fails(lambda: site.build("until=1"), code=3, reference="moment-outside-window")
    assert_fails(lambda: site.build(f"until={last + 1}"), code=3, reference="moment-outside-window")


def test_a_faulty_snapshot_after_the_end_of_the_log_is_named_where_it_may_have_the_moment(site: FollowedStore) -> None:
    follower = site.follow()
    deleted = site.members[0].delete(KEY)
    follower.run_round()
    faulty = site.shelf.put(hours=0, now=datetime.now(UTC) + timedelta(minutes=1), revision=deleted + 9).name
    (site.shelf.path / f"{faulty}.json").unlink()

    def is_warned_of(query: str) -> bool:
        return any(note["id"] == "newer-faulty" and faulty in note["saw"] for note in site.build(query)["notes"])

    assert is_warned_of("latest")
    assert is_warned_of("until=before-delete:configmap/shop/a"), "a later deletion may be the one that is meant"
    assert not is_warned_of(f"until={deleted}")
    for until in (deleted + 10, "before-delete:configmap/shop/b"):
        with pytest.raises(RunbookError, match=faulty):
            site.build(f"until={until}")


def test_a_follower_warns_if_the_disk_of_its_store_is_not_mounted(site: FollowedStore, monkeypatch, capsys) -> None:
    unmounted_here(monkeypatch, site.home, site.shelf.path)
    site.follow()
    assert f"warning: on this machine, {site.shelf.path} is in /etc/fstab" in capsys.readouterr().out
    with local_snapshot(site.plan("latest"), None) as built:
        assert SnapshotChoice().applies(built)
        assert ["is not mounted" in one.saw for one in SnapshotChoice().judge(built, None, {})] == [True]


def test_an_archived_log_is_replaced_by_a_new_one(site: FollowedStore, monkeypatch: pytest.MonkeyPatch) -> None:
    site.follow()
    archived, read = [file.name for file in site.files(".log")], LocalStore.read

    def refuse_archived(store: LocalStore, name: str) -> Iterator[bytes]:
        if name in archived:
            raise StoreTrouble("archived", "", "archived")
        return read(store, name)

    monkeypatch.setattr(LocalStore, "read", refuse_archived)
    last = site.members[0].put("later")
    site.follow()
    assert site.build()["revision"] == last
    assert len(site.files(".age")) == 2


def test_no_bad_segment_is_restored(site: FollowedStore) -> None:
    follower, revisions = site.follow(), []
    for key in "abc":
        revisions.append(site.members[0].put(key))
        follower.run_round()
    second, third = site.files(".log")[-2:]
    two, three = second.read_bytes(), third.read_bytes()
    real = segment.read(site.shelf.store, third.name)
    forged = replace(segment.seal(real.header, [wal.put("evil")], [PUBLIC], None), signature=real.signature)
    swapped, repeated = (three, two), (two, two)
    truncated, malformed = (two[:-1], three), (two, b"[]\n\n")
    for contents in (swapped, repeated, truncated, malformed):
        second.write_bytes(contents[0])
        third.write_bytes(contents[1])
        assert_fails(site.build, code=3, reference="followed-log-broken")
    third.write_bytes(b"".join(forged.pieces()))
    assert_fails(site.build, code=3, reference="snapshot-not-signed")
    third.write_bytes(three)
    second.unlink()
    assert_fails(lambda: site.build(f"until={revisions[1]}"), code=3, reference="followed-log-broken")
    assert "broken" in {note["id"] for note in site.build(f"until={revisions[0]}")["notes"]}
    follower.sync_with_store()
    follower.run_round()
    assert site.build()["revision"] == revisions[-1]
    assert len(site.files(".age")) == 2


@pytest.mark.parametrize("site", [pytest.param((3,), id="three members")], indirect=True)
def test_another_member_continues_the_log(site: FollowedStore) -> None:
    follower = site.follow()
    assert follower.tail
    name = follower.tail.member.name
    dead, *others = sorted(site.members, key=lambda member: member.name != name)
    dead.process.terminate()  # hands over the leadership, so that the next write does not wait for a timeout
    dead.process.wait()
    others[0].wait()
    others[0].put("after")
    follower.run_round()
    assert_latest_is(site, others[0].state())
    assert len(site.files(".age")) == 1
    last = [others[0].put(key) for key in "abc"]
    for member in others:
        member.kill()
    assert_fails(follower.run_round, code=8, reference="follow-unavailable")
    assert site.build()["revision"] in last


def test_an_empty_cluster_does_not_hide_the_log_and_a_restored_one_gets_a_base(site: FollowedStore) -> None:
    etcd, follower = site.members[0], site.follow()
    before = site.files("")
    etcd.kill()
    shutil.rmtree(etcd.data)
    etcd.start([etcd])
    etcd.wait()
    assert_fails(follower.run_round, code=3, reference="follow-other-history")
    for key in "abcdef":  # now the same cluster ID has more entries, and a higher revision
        etcd.put(key)
    assert_fails(site.follow, code=3, reference="follow-other-history")
    assert site.files("") == before
    site.build()
    with etcd.restored("--bump-revision=1000", "--mark-compacted") as new:
        site.members = [new]
        site.follow()
        revision = site.build()["revision"]
        assert revision == new.state()[0]
        assert revision > 1000


def test_a_base_stays_with_its_log_and_no_other_snapshot_hides_it(site: FollowedStore) -> None:
    for _ in range(3):
        site.follow(follow=AT_ONCE)
        time.sleep(1)
    bases = site.files(".age")
    saved = site.shelf.put(hours=0, now=datetime.now(UTC), revision=2)
    last = site.members[0].put("newer")
    site.follow()

    def list_bases_with_logs() -> set[str]:
        return {path.name.rsplit(".", 2)[0] for path in site.files(".log")}

    def assert_prunes(**spec: object) -> None:
        assert not Pruner(site.backup(**spec), site.shelf.store, print).prune_unattended().is_blocked

    assert_prunes(keep={"last": 1})
    assert list_bases_with_logs() == {base.name for base in bases}
    assert json.loads(Path(f"{bases[-1]}.json").read_text())["log_keep"] == 48 * 3600
    assert_prunes(follow={"keep": "1s"})
    assert list_bases_with_logs() == {bases[-1].name}
    assert site.files(".age") == bases
    assert_prunes(keep={"last": 1})
    assert site.files(".age") == bases[-1:]
    assert len(site.files(saved.name)) == 1
    assert site.build()["revision"] == last


def test_a_drill_restores_a_moment(site: FollowedStore, monkeypatch: pytest.MonkeyPatch) -> None:
    eventually("etcd knows its version", site.members[0].has_cluster_version)
    drills, follower = Drills(site.home, monkeypatch), site.follow()
    times = [rfc3339(datetime.now(UTC) + timedelta(seconds=seconds)) for seconds in (10, 20, 30)]
    leases = [site.members[0].put("/registry/leases/a/b", json.dumps({"spec": {"renewTime": at}})) for at in times]
    follower.run_round()
    drills.run(snapshot={"choose": "follow", "until": times[1], **site.keys})
    (evidence,) = site.files(".drill.json")
    assert json.loads(evidence.read_text())["predicate"]["snapshot"]["revision"] == leases[0]
    site.files(".log")[0].unlink()
    monkeypatch.setenv("RUNBOOK_AGE_IDENTITY", str(site.home / "age"))
    assert "followed-log-broken" in json.dumps(drills.run(f"{site.shelf.url}?latest", code=3))


@pytest.mark.long
def test_the_log_crosses_files_and_a_purged_log_needs_a_new_base(site: FollowedStore) -> None:
    etcd, follower = site.members[0], site.follow()

    def fill_a_file() -> None:
        for _ in range(70):
            etcd.put("large", "x" * 1_000_000)

    fill_a_file()
    follower.run_round()
    assert len(site.files(".age")) == 1
    assert_latest_is(site, etcd.state())
    fill_a_file()
    for old in sorted(etcd.data.glob("member/wal/*.wal"))[:-1]:
        old.unlink()
    follower.run_round()
    assert len(site.files(".age")) == 2
    assert site.build()["revision"] == etcd.state()[0]


def set_up(etcd: Member, uid: str = UID) -> None:
    etcd.put(NAMESPACE.decode(), namespace_json(uid))
    etcd.put(CONFIG.decode())


def test_an_empty_cluster_is_no_base_in_a_store_of_saved_snapshots(site: FollowedStore) -> None:
    site.shelf.put(identity=Identity(True, True, UID))
    before = site.files("")
    assert_fails(site.follow, code=3, reference="follow-other-history")
    set_up(site.members[0], OTHER_UID)
    assert_fails(site.follow, code=3, reference="follow-other-history")
    assert site.files("") == before
    follower = site.follower()
    follower.start_anew()
    follower.run_round()
    site.follow()
    assert len(site.files(".age")) == 1
    assert site.build()["revision"] == site.members[0].state()[0]


def test_a_cluster_that_was_restored_without_a_bump_gets_a_base(site: FollowedStore) -> None:
    set_up(etcd := site.members[0])
    site.follow()
    site.build()
    etcd.put("lost")
    site.follow()
    with etcd.restored() as new:
        site.members = [new]
        site.follow()
        revision = site.build()["revision"]
        assert revision == new.state()[0]
        assert revision < etcd.state()[0]


def test_latest_verified_warns_of_a_newer_log(site: FollowedStore) -> None:
    def list_warnings() -> list[str]:
        return [one.id for one in select_snapshot(site.plan("latest=verified"), io.StringIO()).snapshot.warnings]

    follower = site.follow()
    assert list_warnings() == []
    site.members[0].put("newer")
    follower.run_round()
    assert list_warnings() == ["newer-log"]


def test_a_time_just_after_a_base_is_found_in_the_previous_log(site: FollowedStore) -> None:
    def renew(seconds: int) -> int:
        at = rfc3339(datetime.now(UTC) + timedelta(seconds=seconds))
        return site.members[0].put("/registry/leases/a/b", json.dumps({"spec": {"renewTime": at}}))

    site.follow()
    wanted = renew(0)
    renew(60)  # from a node whose clock is ahead
    time.sleep(1)
    site.follow(follow=AT_ONCE)
    account = site.build(f"until={rfc3339(datetime.now(UTC) + timedelta(seconds=1))}")
    assert account["revision"] == wanted
    assert account["base"] == site.files(".age")[0].name


@pytest.mark.parametrize(
    "beside_cron", [pytest.param(False, id="only the log"), pytest.param(True, id="beside a snapshot of a cron job")]
)
def test_the_source_that_triage_chooses_brings_the_shipped_writes_back(site, monkeypatch, beside_cron):
    (member,) = site.members
    member.put(NAMESPACE.decode(), namespace_json())
    member.put(CONFIG.decode())
    follower = site.follow()
    if beside_cron:
        (site.shelf.path / "etcd.db").write_bytes(member.snapshot().read_bytes())
    member.put(KEY, "shipped")
    follower.run_round()
    monkeypatch.setenv("RUNBOOK_AGE_IDENTITY", site.keys["identityFile"])
    found = with_copies(sketches.cluster("wiped", survivor=""), site.home, snapshot=site.shelf.path)
    site.keys = {"from": sketches.decide(found)[0].source}
    assert_latest_is(site, member.state())


@pytest.mark.parametrize("uid", [pytest.param(UID, id="the same UID"), pytest.param(OTHER_UID, id="another UID")])
def test_a_save_with_new_cluster_counts_for_the_follower(site: FollowedStore, uid: str) -> None:
    set_up(etcd := site.members[0])
    site.follow()
    etcd.kill()
    shutil.rmtree(etcd.data)
    etcd.start([etcd])
    etcd.wait()
    set_up(etcd, uid)
    assert_fails(site.follow, code=3, reference="follow-other-history")
    time.sleep(1)  # snapshots are ordered by their second
    now = datetime.now(UTC).replace(microsecond=0)
    site.shelf.put(hours=0, now=now, revision=1, identity=Identity(True, True, uid), new_cluster=True)
    site.follow()
    assert_latest_is(site, etcd.state())


def test_a_running_follower_stores_nothing_more_for_a_key_that_the_plan_has_dropped(
    site: FollowedStore, monkeypatch
) -> None:
    (etcd,) = site.members
    login = {"knownHostsFile": "key.pub"}
    dropped = str(pyrage.x25519.Identity.generate().to_public())
    site.follow(encrypt={"recipients": [dropped]})
    plan = site.backup(encrypt={"recipients": [dropped]}, ssh=login)
    (old_base,) = site.files(".age")
    old_log = site.files(".log")
    etcd.put("secret")

    class Edited(LocalMember):
        def locate(self) -> None:
            site.backup(ssh=login)  # in the middle of a round

    monkeypatch.setattr(service, "FollowedMember", lambda _: Edited(plan, etcd.data, etcd))
    assert service.follow(plan, print, once=True, new_base=False).base.stored.recipients == (PUBLIC,)
    assert site.files(f"{old_base.name}.*.log") == old_log
    assert_latest_is(site, etcd.state())


def test_with_a_key_that_the_plan_does_not_trust_the_log_is_shipped_and_the_metrics_report_a_failure(
    site: FollowedStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    (etcd, *_) = site.members
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", site.home / "wrong"], check=True)
    plan = site.backup(sign="wrong", signedBy=site.keys["signedBy"], metrics=str(site.home))
    monkeypatch.setattr(service, "FollowedMember", lambda _: LocalMember(plan, etcd.data, etcd))
    with pytest.raises(Refused) as refusal:
        service.follow(plan, print, once=True, new_base=False)
    assert refusal.value.reference == "signing-key-untrusted"
    assert site.files(".log")
    values = service.METRICS.read(service.METRICS.file(site.home, "prod"))
    assert values["up"] == 0
    assert values["restorable_timestamp_seconds"] == 0


def test_a_scheduled_drill_takes_the_log_as_soon_as_there_is_one(
    site: FollowedStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    eventually("etcd knows its version", site.members[0].has_cluster_version)
    drills = Drills(site.home, monkeypatch)
    follower = site.follow()
    last = site.members[0].put(KEY, "shipped")
    follower.run_round()
    for revision in (last, last - 1):
        drills.run(snapshot={"choose": "follow", "requireLog": False, **site.keys})
        (evidence,) = site.files(".drill.json")
        assert json.loads(evidence.read_text())["predicate"]["snapshot"]["revision"] == revision
        for file in (evidence, *site.files(".log")):
            file.unlink()


@pytest.mark.parametrize(
    ("ending", "recent"),
    [
        pytest.param(".log", 128, id="a recent segment is corrupt"),
        pytest.param(".log", 1, id="an old segment is corrupt"),
        pytest.param(".age", 128, id="the base is corrupt"),
    ],
)
def test_a_log_that_cannot_be_restored_is_reported_and_replaced(
    site: FollowedStore, monkeypatch, ending, recent
) -> None:
    monkeypatch.setattr("runbook.snapshots.members.followed.read_back.RECENT_SEGMENTS", recent)
    follower = site.follow()
    for key in "abc":
        revision = site.members[0].put(key)
        follower.run_round()
    follower.sync_with_store()
    assert follower.restorable_until == follower.shipped_until
    time.sleep(0.02)  # a tick of the file system's clock
    file = site.files(ending)[0]
    file.write_bytes(file.read_bytes()[:-4] + b"rust")
    store = site.shelf.store
    assert restorable.find_restore_point(site.backup(), store).at == 0
    follower.sync_with_store()
    assert follower.restorable_until == 0
    follower.run_round()
    assert follower.restorable_until == follower.shipped_until
    assert site.build()["revision"] == revision


def test_shipping_does_not_count_while_latest_is_refused(site: FollowedStore) -> None:
    follower = site.follow()
    site.shelf.put(now=datetime.now(UTC) + timedelta(days=365), cluster="prod")
    follower.sync_with_store()
    follower.run_round()
    with pytest.raises(RunbookError):
        site.build()
    assert follower.restorable_until == 0
