"""The follower's loop waits for a restore, and reads the data where the restore has put it."""

import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest import mock

import pytest

from runbook.backup.follow import service
from runbook.backup.follow.follower import Follower
from runbook.backup.follow.plan_file import WatchedPlanFile
from runbook.base.errors import HostLocked, RunbookError, Unavailable
from runbook.snapshots.members.remote_reader import Unreadable
from tests.support.backup_plan import make_backup_plan
from tests.support.fake.clock import FakeClock
from tests.support.following import FollowedStore, LocalMember
from tests.support.healthy_cluster import NODES, manifest
from tests.support.members import cluster
from tests.support.memory_store import MemoryStore

LOCKED, DOWN = HostLocked("locked", reference="host-locked"), Unavailable("down", reference="follow-unavailable")


class Scripted:
    """A follower whose rounds end as listed: with an error or None, and whether a host is locked then."""

    chain = None
    distrust = None
    lacks_room = False

    def __init__(self, rounds: list[tuple[RunbookError | None, bool]]) -> None:
        self.rounds: Iterator[tuple[RunbookError | None, bool]] = iter(rounds)

    def sync_with_store(self) -> None:
        pass

    def run_round(self) -> None:
        error, self.locked = next(self.rounds)
        if error:
            raise error

    def require_unlocked(self) -> None:
        if self.locked:
            raise LOCKED


@pytest.mark.parametrize(
    ("rounds", "once", "end"),
    [
        (
            [(None, False), *[(DOWN, True)] * 500, *[(LOCKED, True)] * 500, (DOWN, False), (None, False)],
            False,
            StopIteration,
        ),
        ([*[(DOWN, True)] * 500, (None, False)], False, StopIteration),
        ([(None, False), (DOWN, True), *[(DOWN, False)] * 500], False, Unavailable),
        ([(DOWN, False)], False, Unavailable),
        ([(LOCKED, True)], True, HostLocked),
    ],
    ids=["a long restore", "started during a restore", "down after the restore", "down at the start", "once"],
)
def test_the_follower_waits_out_only_the_failures_of_a_restore(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, rounds: list[Any], once: bool, end: type[Exception]
) -> None:
    clock = FakeClock(1)
    monkeypatch.setattr(service, "time", SimpleNamespace(monotonic=clock.monotonic, sleep=clock.sleep))
    with pytest.raises(end):
        service.Service(WatchedPlanFile(make_backup_plan(tmp_path)), Scripted(rounds), lambda _: None).loop(once=once)


def test_the_follower_takes_the_data_directory_from_the_manifest(tmp_path: Path) -> None:
    for name, number in (("old", 0), ("new", 7)):
        (logs := tmp_path / name / "member/wal").mkdir(parents=True)
        (logs / f"{number:016x}-{0:016x}.wal").touch()
    member = LocalMember(make_backup_plan(tmp_path, paths={"manifests": str(tmp_path)}), tmp_path / "old")
    member.locate()
    old = member.list_log_files()
    (tmp_path / "etcd.yaml").write_text(
        manifest(NODES[0], "etcd").replace("path: /var/lib/etcd", f"path: {tmp_path}/new")
    )
    member.locate()
    assert [int(name[:16], 16) for name in (*old, *member.list_log_files())] == [0, 7]


@pytest.mark.slow
def test_no_base_is_taken_during_an_outage(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with cluster(1) as members:
        members[0].put("/registry/pods/a/b")
        follower = FollowedStore(tmp_path, members).follower()
        with mock.patch.object(LocalMember, "require_no_outage", side_effect=LOCKED):
            for _ in range(3):
                with pytest.raises(HostLocked):
                    follower.run_round()
        assert capsys.readouterr().out == ""
        begins_during_the_copy = mock.patch.object(LocalMember, "require_no_outage", side_effect=[None, LOCKED])
        with begins_during_the_copy, pytest.raises(HostLocked):
            follower.run_round()
        assert not follower.chain
        follower.run_round()
        assert follower.chain
        assert follower.chain.base.name in capsys.readouterr().out


def test_an_outage_and_its_end_are_each_reported_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    clock = FakeClock(1)
    monkeypatch.setattr(service, "time", SimpleNamespace(monotonic=clock.monotonic, sleep=clock.sleep))
    rounds: list[Any] = [(None, False), *[(DOWN, False)] * 5, (None, False), (None, False)]
    told: list[str] = []
    with pytest.raises(StopIteration):
        service.Service(WatchedPlanFile(make_backup_plan(tmp_path)), Scripted(rounds * 2), told.append).loop(once=False)
    assert [line.split()[0] for line in told] == ["warning:", "shipping"] * 2


def test_a_closed_port_is_said_in_plain_words(tmp_path: Path) -> None:
    key, certificate = tmp_path / "tls.key", tmp_path / "tls.crt"
    request = ["req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=etcd"]
    subprocess.run(["openssl", *request, "-keyout", key, "-out", certificate], check=True, capture_output=True)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{closed.getsockname()[1]}"
        node = {"name": "m1", "host": "127.0.0.1", "peerURLs": ["https://127.0.0.1:2380"]}
        paths = {"etcdCA": str(certificate), "etcdCert": str(certificate), "etcdKey": str(key)}
        plan = make_backup_plan(tmp_path, nodes=[node | {"clientURLs": [f"https://{address}"]}], paths=paths)
        members = [LocalMember(plan, tmp_path / name) for name in ("m1", "m2", "m3")]
        with pytest.raises(Unavailable, match=r"(?m)^cannot ship the cluster's log: m1, m2, m3: etcd is down$"):
            Follower(plan, MemoryStore(), members, print).run_round()
        key.unlink()
        with pytest.raises(Unreadable, match=r"tls\.key") as raised:
            members[0].status()
        assert ":error:" not in str(raised.value)
