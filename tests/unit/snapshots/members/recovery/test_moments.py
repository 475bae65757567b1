"""Points in time, and the history that finds them, on one story in a real etcd."""

import json
import random
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from runbook.base.errors import Refused
from runbook.plan.object_name import parse_object
from runbook.revert.view.history_search import ChangeFilter
from runbook.snapshots.etcd_files.format.protobuf import is_terminating
from runbook.snapshots.etcd_files.wal import records
from runbook.snapshots.members.recovery.history import LogEvent, read_events, read_newest_log
from tests.support.members import Member, b64, cluster, disks_of, notes_by_id, recover
from tests.support.wal import proto

pytestmark = pytest.mark.slow
NAMESPACE, WEB = "/registry/namespaces/payments", "/registry/deployments/payments/web"


@dataclass
class Story:
    member: Member
    base: Path
    at: dict[str, int]


@pytest.fixture(scope="module")
def story() -> Iterator[Story]:
    with cluster() as (member,):

        def tick(time: str) -> int:
            return member.put("/registry/leases/a/b", json.dumps({"spec": {"renewTime": f"2026-04-09T{time}:00Z"}}))

        for key in (NAMESPACE, WEB, "/registry/configmaps/shop/a", "/registry/namespaces/raw", "/registry/pods/raw/a"):
            member.put(key)
        at = {"snapshot": tick("14:00")}
        base = member.snapshot()
        at["14:01"] = tick("14:01")
        at["intact"] = member.put("/registry/configmaps/shop/kept")
        at["marked"] = member.put(NAMESPACE, json.dumps({"metadata": {"deletionTimestamp": "2026-04-09T14:01:30Z"}}))
        member.delete(WEB)
        tick("14:02")
        tick("13:50")  # a node with a slow clock
        member.put("/registry/configmaps/shop/a", "new")
        member.delete(NAMESPACE)
        at["raw"] = member.put("/registry/configmaps/shop/late")
        member.delete("/registry/pods/raw/a")
        at["compacted"] = member.delete("/registry/namespaces/raw")
        tick("14:03")
        member.call("kv/compaction", revision=at["compacted"], physical=True)
        member.kill()
        yield Story(member, base, at)


@pytest.mark.parametrize(
    ("until", "moment"),
    [
        (f"before-delete:{NAMESPACE}", "intact"),
        ("before-delete:namespace/payments", "intact"),
        ("before-delete:deployment/payments/web", "marked"),
        ("before-delete:deploy/web -n payments", "marked"),
        ("before-delete:ns/raw", "raw"),
        ("2026-04-09 16:01:59 +0200", "14:01"),
        ("2026-04-09T16:01:59+02:00", "14:01"),
        ("2026-04-09T14:00:30Z", "snapshot"),
    ],
)
def test_each_form_of_until_gives_the_expected_revision(story: Story, until: str, moment: str) -> None:
    assert recover([story.member], until, story.base).revision == story.at[moment]


@pytest.mark.parametrize("typed", ["deploy/web", "deploy/payments/wbe", "/registry/deployments/payments/"])
def test_a_deletion_that_is_not_found_names_the_nearest(story: Story, typed: str) -> None:
    with pytest.raises(Refused, match=r": deployments/payments/web") as refused:
        recover([story.member], f"before-delete:{typed}", story.base)
    assert refused.value.reference == "deletion-not-found"


def test_what_is_kept_and_lost_is_named(story: Story) -> None:
    account = recover([story.member], "before-delete:namespace/payments", story.base)
    notes = notes_by_id(account)
    assert account.lost == {"created": 1, "changed": 1, "deleted": 4}
    assert (notes["created"]["names"], notes["kept"]["count"]) == (["configmaps/shop/late"], 1)
    assert (notes["skew"], "unconfirmed" in notes) == ({"seconds": 720}, False)
    assert notes["window"] == {"first": story.at["snapshot"], "last": story.at["compacted"] + 1}
    assert notes["moment"]["times"] == ["2026-04-09T14:01:00Z", "2026-04-09T14:02:00Z"]


@pytest.mark.parametrize("until", ["3", "999", "2026-04-09T13:59:00Z", "2026-04-09T20:00:00Z"])
def test_a_moment_outside_the_window_is_refused(story: Story, until: str) -> None:
    with pytest.raises(Refused) as refused:
        recover([story.member], until, story.base)
    assert refused.value.reference == "moment-outside-window"


@pytest.mark.parametrize(
    ("until", "reference"), [("9", "moment-outside-window"), ("before-delete:ns/payments", "deletion-not-found")]
)
def test_a_member_alone_cannot_go_behind_its_compaction(story: Story, until: str, reference: str) -> None:
    with pytest.raises(Refused) as refused:
        recover([story.member], until)
    assert refused.value.reference == reference


@pytest.mark.parametrize("until", ["REVISION", "2026-04-09T14:01:30Z", "before-delete:namespace/payments"])
def test_the_sum_of_a_moments_objects_outlasts_a_compaction(until: str) -> None:
    with cluster() as (member,):

        def tick(time: str) -> int:
            return member.put("/registry/leases/a/b", json.dumps({"spec": {"renewTime": f"2026-04-09T{time}:00Z"}}))

        def build(until: object) -> tuple[str, bytes]:
            member.snapshot()  # commits the database
            return recover([member], until).objects_sha256, (member.box.directory / "built.db").read_bytes()

        for key in (NAMESPACE, WEB, WEB, "/registry/pods/raw/a"):
            member.put(key)
        deletion = member.delete("/registry/pods/raw/a")
        tick("14:00")
        moment = tick("14:01")
        member.delete(NAMESPACE)
        tick("14:02")
        until = until.replace("REVISION", str(moment))
        approved, first_file = build(until)
        assert build(moment - 1)[0] != approved
        for revision in (deletion, moment):
            member.call("kv/compaction", revision=revision, physical=True)
            objects, file = build(until)
            assert objects == approved
            assert file != first_file


def test_the_history_finds_the_deletion(story: Story) -> None:
    with disks_of([story.member]) as disks:
        found = list(read_events(read_newest_log(disks)))
    first, *_ = deleted = list(filter(ChangeFilter(deleted=True), found))
    assert (first.verb, first.key, first.revision, first.exact) == (
        "terminate",
        NAMESPACE.encode(),
        story.at["marked"],
        True,
    )
    assert len(deleted) == 5
    assert [e.verb for e in filter(ChangeFilter(parse_object("ns/payments")), found)] == ["put", "terminate", "delete"]
    assert list(filter(ChangeFilter(since=first.time, deleted=True), found)) == deleted


def test_the_history_infers_outcomes_and_revisions_in_a_purged_log() -> None:
    """Writers as in Kubernetes, a fifth of them with a stale revision."""
    chance, truth = random.Random(1), set[tuple[int, bytes]]()  # noqa: S311 - test data
    known = {f"/registry/pods/a/{number}": [0, 0] for number in range(12)}
    with cluster() as (member,):
        for key in chance.choices(list(known), k=400):
            read = known[key][-2 if chance.random() < 0.2 else -1]
            verb = "request_delete_range" if read and chance.random() < 0.2 else "request_put"
            compare = {"key": b64(key), "target": "MOD", "mod_revision": read}
            answer = member.call("kv/txn", compare=[compare], success=[{verb: {"key": b64(key)}}])
            if answer.get("succeeded"):
                truth.add((revision := int(answer["header"]["revision"]), key.encode()))
                known[key].append(revision if verb == "request_put" else 0)
        member.snapshot()  # commits the database
        member.kill()
        with disks_of([member]) as disks:
            disk = read_newest_log(disks)
            assert {(event.revision, event.key) for event in read_events(disk)} == truth
            later = list(disk.entries.between(100, disk.entries.last))
            disk.entries.truncate(0)
            for index, data in later:
                disk.entries.add(records.RaftEntry(index, 2, records.NORMAL, data))
            assert {one for one in truth if one[0] > 150} <= _exact(read_events(disk)) <= truth


def test_writes_that_the_log_lacks_do_not_raise_earlier_revisions() -> None:
    """`--force-new-cluster` drops entries that the database has. Too high a revision would restore the accident."""
    truth: dict[bytes, int] = {}
    with cluster() as (member,):
        renewed = 0
        for number in range(10):
            compare = {"key": b64("/lease"), "target": "MOD", "mod_revision": renewed}
            answer = member.call("kv/txn", compare=[compare], success=[{"request_put": {"key": b64("/lease")}}])
            renewed = int(answer["header"]["revision"])
            truth[f"/pod/{number}".encode()] = member.put(f"/pod/{number}")
            if number == 5:
                member.put("/dropped")
        member.snapshot()
        member.kill()
        with disks_of([member]) as disks:
            disk = read_newest_log(disks)
            entries = list(disk.entries.between(0, disk.entries.last))
            disk.entries.truncate(0)
            for index, data in entries:
                disk.entries.add(records.RaftEntry(index, 2, records.NORMAL, b"" if b"/dropped" in data else data))
            found = [event for event in read_events(disk) if event.key in truth]
    assert {event.key: event.revision for event in found} == truth
    assert [event.key for event in found if not event.exact] == [b"/pod/5"]


def _exact(found: Iterator[LogEvent]) -> set[tuple[int, bytes]]:
    return {(event.revision, event.key) for event in found if event.exact}


def test_only_a_deletion_timestamp_marks_an_object_as_terminating() -> None:
    created, deleted = (b"k8s\0" + proto((2, proto((1, proto((field, proto((1, 5)))))))) for field in (8, 9))
    assert (is_terminating(created), is_terminating(deleted)) == (False, True)


@pytest.mark.parametrize("worker_time", [pytest.param("14:06", id="ahead"), pytest.param("13:50", id="behind")])
def test_a_workers_wrong_clock_does_not_move_a_time(worker_time: str) -> None:
    with cluster() as (member,):

        def renew(lease: str, time: str) -> int:
            renewal = json.dumps({"spec": {"renewTime": f"2026-04-09T{time}:00Z"}})
            return member.put(f"/registry/leases/{lease}", renewal)

        renew("kube-system/kube-scheduler", "14:00")
        renew("kube-node-lease/worker", worker_time)
        moment = renew("kube-system/kube-scheduler", "14:01")
        member.delete(WEB)
        renew("kube-node-lease/worker", worker_time)
        renew("kube-system/kube-scheduler", "14:02")
        member.snapshot()  # commits the database
        report = recover([member], "2026-04-09T14:01:30Z")
    assert report.revision == moment
    assert "skew" not in notes_by_id(report)
