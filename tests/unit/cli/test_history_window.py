"""`--since` and `--change` fetch only a window of the log, and get what the whole log gives."""

import contextlib
import random
from pathlib import Path

import pytest

from runbook.base.errors import NextStep
from runbook.operate.forks import earlier_logs
from runbook.plan.file.load import load
from runbook.plan.revision_list import RevisionList
from runbook.revert.changes.choice import choose_changes
from runbook.snapshots.etcd_files.format.position import Position
from runbook.snapshots.members.recovery.change_log import WindowTooShort
from runbook.snapshots.members.recovery.disks import HostDisk
from runbook.snapshots.members.recovery.moment import rfc3339
from tests.support import wal
from tests.support.driver.in_process import invoke
from tests.support.made_log import CONTROLLERS, THEN, MadeLog, encode_json, encode_protobuf, of_argo, of_release
from tests.support.shell_host import ShellHost, target

PLAN = Path(__file__).parents[3] / "plans/ha.yaml"
MINUTES = 120
SINCE = THEN + (MINUTES - 12) * 60


class BusyLog(MadeLog):
    """Its clock is the scheduler's Lease, and a worker's clock is five minutes ahead."""

    def __init__(self, seed, encode=encode_json):
        super().__init__(encode)
        self.random = random.Random(seed)  # noqa: S311 - the test must be repeatable
        self.versions = {}

    def wait(self, seconds):
        self.now += seconds
        for name, time in (("kube-system/kube-scheduler", self.now), ("kube-node-lease/worker", self.now + 300)):
            self.put_value(f"leases/{name}", f'{{"spec": {{"renewTime": "{rfc3339(time)}"}}}}'.encode())

    def work_until(self, minute):
        while self.now < THEN + minute * 60:
            self.wait(10)
            self.write(f"pods/shop/{self.random.randrange(50)}", CONTROLLERS, "status")
            self.random.choice([self._edit, self._sync, self._delete, self._lose_race, self._upgrade])()

    def _choose_object(self):
        return f"configmaps/team-{self.random.randrange(3)}/{self.random.randrange(60)}"

    def _edit(self):
        name = self._choose_object()
        if name in self.objects and self.random.random() < 0.3:
            self.write(name, "kubectl-edit", is_same=True)
        else:
            self.write(name, "kubectl-edit")

    def _sync(self):
        application = f"app-{self.random.randrange(20)}"
        self.write(f"deployments/sync/{application}", "argocd-controller", **of_argo(application))

    def _delete(self):
        if names := [name for name in self.objects if name.startswith(("configmaps/", "deployments/sync/"))]:
            self.delete(self.random.choice(names))

    def _lose_race(self):
        self._edit()
        self.requests.append(self.requests[-1])

    def _upgrade(self):
        release = f"chart-{self.random.randrange(10)}"
        version = self.versions[release] = self.versions.get(release, 0) + 1
        self.record(release, version, "pending-upgrade")
        self.write(f"deployments/shop/{release}", "helm", **of_release(release))
        self.record(release, version, "deployed")


class Host:
    """A host with the files of a log. ``whole_reads`` counts how often all of it was fetched."""

    def __init__(self, monkeypatch, directory, equipment="all"):
        self.monkeypatch, self.data, self.whole_reads = monkeypatch, directory / "etcd", 0
        self.shell = ShellHost(monkeypatch, directory, equipment)
        read_newest_log = earlier_logs.read_newest_log

        def count_and_read(disks):
            self.whole_reads += 1
            return read_newest_log(disks)

        monkeypatch.setattr(earlier_logs, "read_newest_log", count_and_read)
        monkeypatch.setattr(earlier_logs, "MIN_ENTRIES_FOR_WINDOW", 0)
        monkeypatch.setattr(earlier_logs, "enter_lab", lambda _: None)
        monkeypatch.setattr(earlier_logs, "list_stored_bases", lambda _, forks, __: ([], forks))

    def store(self, log):
        files = wal.new_cluster_log()
        for index, data in enumerate(log.requests, 2):
            if index % 700 == 0:
                files.cut(index)
            files.entry(index, 2, data).state(2, 0, index)
        (self.data / "member/wal").mkdir(parents=True)
        for name, content in files.files.items():
            (self.data / "member/wal" / name).write_bytes(content + bytes(8192 if name == files.name else 0))

        def open_disks(*_):
            disk = HostDisk(target(self.data))
            disk.position, disk.is_position_consistent = Position(len(log.requests) + 1, 2, log.revision), True
            return contextlib.closing(Disks([disk]))

        self.monkeypatch.setattr(earlier_logs, "open_host_disks", open_disks)

    def list_changes(self, *words, with_window=True):
        with self.monkeypatch.context() as patch:
            if not with_window:
                patch.setattr(earlier_logs, "read_window", lambda *_: None)
            done = invoke("history", str(PLAN), "--since", rfc3339(SINCE), *words)
        assert done.exit_code == 0, done.output
        return done.output


def choose_change(stack, number, *, allows_window):
    search = earlier_logs.LogSearch(load(PLAN).as_restore, 0, stack, revision=number)
    return choose_changes(search.open_logs(allows_window=allows_window), [number], NextStep("runbook history"))


def describe_choice(chosen):
    related = [(one.change.number, len(one.change.writes), one.reason) for one in chosen.list_related()]
    revisions = RevisionList.of(write.revision for change in chosen.changes for write in change.writes)
    return str(revisions), related


class Disks(list):
    def close(self):
        self[0].close()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("seed", "encode"),
    [pytest.param(1, encode_json, id="JSON"), pytest.param(2, encode_protobuf, id="protobuf")],
)
def test_the_window_gives_the_same_screen_as_the_whole_log(monkeypatch, tmp_path, seed, encode):
    host, log = Host(monkeypatch, tmp_path), BusyLog(seed, encode)
    log.work_until(MINUTES)
    host.store(log)
    screen = host.list_changes()
    assert host.whole_reads == 0
    assert "helm" in screen
    assert screen == host.list_changes(with_window=False)


@pytest.mark.slow
def test_the_window_gives_the_same_revisions_and_related_changes_as_the_whole_log(monkeypatch, tmp_path):
    host, log = Host(monkeypatch, tmp_path), BusyLog(6)
    log.work_until(MINUTES - 10)
    number = log.write("secrets/pay/a", "kubectl-client-side-apply")
    log.write("secrets/pay/b", "kubectl-client-side-apply")
    log.write("secrets/blog/a", "kubectl-client-side-apply")
    log.work_until(MINUTES)
    host.store(log)
    with contextlib.ExitStack() as stack:
        chosen = choose_change(stack, number, allows_window=True)
        assert host.whole_reads == 0
        assert chosen.list_related()
        assert describe_choice(chosen) == describe_choice(choose_change(stack, number, allows_window=False))
        with pytest.raises(WindowTooShort):
            chosen.find_deleter(b"/registry/secrets/pay/deleted-long-ago")


@pytest.mark.slow
def test_waves_that_began_before_the_window_need_the_whole_log(monkeypatch, tmp_path):
    host, log = Host(monkeypatch, tmp_path), BusyLog(7)
    for minute in range(40, MINUTES, 5):
        log.work_until(minute)
        number = log.write(f"secrets/waves/{minute}", "argocd-controller", **of_argo("waves"))
    log.work_until(MINUTES)
    host.store(log)
    with contextlib.ExitStack() as stack, pytest.raises(WindowTooShort):
        choose_change(stack, number, allows_window=True).list_related()


def begin_upgrade(log):
    log.record("slow", 1, "pending-install")
    log.write("deployments/shop/slow", "helm", **of_release("slow"))
    return lambda: log.record("slow", 1, "deployed")


def begin_deletion_of_namespace(log):
    for name in ("namespaces/old", "secrets/old/first", "secrets/old/last"):
        log.write(name, "kubectl-create")
    log.terminate("namespaces/old")
    log.delete("secrets/old/first")
    return lambda: log.delete("secrets/old/last")


def begin_deletion_of_range(log):
    log.write("secrets/old/first", "kubectl-create")
    return lambda: log.delete_range(b"/registry/secrets/old/", b"/registry/secrets/old0")


@pytest.mark.slow
@pytest.mark.parametrize("begin", [begin_upgrade, begin_deletion_of_namespace, begin_deletion_of_range])
def test_a_change_with_objects_from_before_the_window_is_listed_from_the_whole_log(monkeypatch, tmp_path, begin):
    host, log = Host(monkeypatch, tmp_path), BusyLog(3)
    log.work_until(30)
    end = begin(log)
    log.work_until(MINUTES - 5)
    end()
    log.work_until(MINUTES)
    host.store(log)
    screen = host.list_changes()
    assert host.whole_reads == 1
    assert screen == host.list_changes(with_window=False)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("equipment", "words"),
    [pytest.param("no-python", (), id="the host has no Python"), pytest.param("all", ("-n=a",), id="nothing matches")],
)
def test_the_whole_log_is_read_where_a_window_will_not_do(monkeypatch, tmp_path, equipment, words):
    host, log = Host(monkeypatch, tmp_path, equipment), BusyLog(4)
    log.write("secrets/a/early", "kubectl-create")
    log.work_until(MINUTES)
    host.store(log)
    screen = host.list_changes(*words)
    assert host.whole_reads == 1
    assert screen == host.list_changes(*words, with_window=False)


@pytest.mark.slow
def test_damage_in_the_window_is_reported(monkeypatch, tmp_path):
    host, log = Host(monkeypatch, tmp_path), BusyLog(5)
    log.work_until(MINUTES)
    host.store(log)
    newest = max((host.data / "member/wal").iterdir())
    content = bytearray(newest.read_bytes())
    content[content.index(b"managedFields", len(content) // 4)] ^= 1
    newest.write_bytes(content)
    assert "ends early" in " ".join(host.list_changes().split())
