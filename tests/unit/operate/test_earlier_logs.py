"""Which logs `history` reads besides the member's, and that they become one sequence of writes."""

import contextlib
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from runbook.operate.forks import earlier_logs
from runbook.snapshots.etcd_files.wal.entries import Entries
from runbook.snapshots.etcd_files.wal.records import NORMAL, RaftEntry
from runbook.snapshots.members.recovery.history import LoggedWrites
from tests.support.healthy_cluster import PLAN
from tests.support.made_log import THEN, MadeLog

HOUR = 3600
FIRST, SECOND, THIRD = 100, 220, 460
"""The revisions of the bases. The log begins after FIRST, and has two writes a minute."""


def make_history(name="configmaps/shop/prices"):
    log = MadeLog(revision=FIRST)
    for _ in range(4 * 60):
        log.write(name, "kubectl-edit")
        log.wait(60)
    return log


def cut_entries(log, after, last):
    """Return the entries that have the revisions above ``after``."""
    entries = Entries()
    for index in range(after - log.base + 1, last - log.base + 1):
        entries.add(RaftEntry(index, 1, NORMAL, log.requests[index - 1]))
    return entries


class Logs:
    """A history of four hours. The store has a base for each of the hours 0, 1 and 3, with logs that overlap."""

    def __init__(self, monkeypatch, stack):
        self.monkeypatch, self.stack = monkeypatch, stack
        self.history = self.shipped = make_history()
        self.ends = {FIRST: SECOND + 5, SECOND: THIRD + 5, THIRD: self.history.revision}

    def open(self, *, purged=340, restored_at=0, since=0, revision=0):
        """The member's log has the revisions above ``purged``: by default, the last two hours."""
        entries = cut_entries(self.history, purged, self.history.revision)
        writes = LoggedWrites(entries, entries.last, {entries.last: self.history.revision})
        disk = SimpleNamespace(name="m1", log=SimpleNamespace(why="", restored=False))
        bases = [self._make_base(base) for base in sorted(self.ends, reverse=True)]
        swaps = [earlier_logs.ReplacedData(restored_at)] if restored_at else []
        replacements = {
            "open_host_disks": lambda *_: contextlib.nullcontext([]),
            "read_newest_log": lambda *_: disk,
            "find_known_forks": lambda _: None,
            "match_old_data": lambda *_: swaps,
            "list_stored_bases": lambda *_: (bases, None),
            "load_keys_if_encrypted": lambda *_: SimpleNamespace(identities=[]),
        }
        for name, replacement in replacements.items():
            self.monkeypatch.setattr(earlier_logs, name, replacement)
        self.monkeypatch.setattr(LoggedWrites, "of_disk", lambda _: writes)
        self.monkeypatch.setattr(earlier_logs.StoredLog, "load_without_snapshot", self._make_loader())
        self.search = earlier_logs.LogSearch(PLAN, since, self.stack, revision)
        return self.search.open_logs()

    def _make_base(self, revision):
        taken_at = datetime.fromtimestamp(THEN + (revision - FIRST) * 30, UTC)
        sidecar = SimpleNamespace(name=str(revision), taken_at=taken_at, revision=revision)
        return SimpleNamespace(sidecar=sidecar, segments=["one"], store=SimpleNamespace(url="s3://store"))

    def _make_loader(self):
        def load(stored, entries, _):
            base = stored.base.sidecar.revision
            for index, data in cut_entries(self.shipped, base, self.ends[base]).between(0, 1000):
                entries.add(RaftEntry(index, 0, NORMAL, data))
            return ""

        return load


@pytest.fixture
def logs(monkeypatch):
    with contextlib.ExitStack() as stack:
        yield Logs(monkeypatch, stack)


@pytest.mark.parametrize(
    ("circumstances", "first_revisions"),
    [
        pytest.param({"since": THEN + 3 * HOUR}, [341], id="the member's log reaches back"),
        pytest.param({"revision": 440}, [341], id="it reaches back to a revision"),
        pytest.param({"since": THEN + 2 * HOUR + 60}, [221, 341], id="a change may have begun before it"),
        pytest.param({"revision": 345}, [221, 341], id="the change of a revision may have begun before it"),
        pytest.param({}, [221, 341], id="without a limit"),
        pytest.param({"since": THEN + HOUR + 1800}, [221, 341], id="a time in the newest shipped log"),
        pytest.param({"revision": 150}, [101, 221, 341], id="a revision in an earlier one"),
        pytest.param({"since": THEN, "restored_at": THEN + 600}, [221, 341], id="not the data before a restore"),
    ],
)
def test_the_store_has_what_etcd_has_purged_from_its_log(logs, circumstances, first_revisions):
    (log,) = logs.open(**circumstances)
    assert [part.first_revision for part in log.parts] == first_revisions


def test_without_a_limit_only_the_time_of_the_members_log_is_wanted(logs):
    (log,) = logs.open()
    assert logs.search.since == log.parts[-1].begins_at


def test_joined_logs_have_the_writes_of_a_log_that_was_never_cut(logs):
    (log,) = logs.open(since=THEN)
    with contextlib.closing(logs.history.open()) as whole:
        assert list(log.events()) == list(whole)
        assert all(
            log.writes.read_value(event.entry, event.key) == whole.read_value(event.entry, event.key) for event in whole
        )
    assert log.is_present
    assert not logs.search.problems


def test_logs_stay_apart_where_writes_were_not_shipped(logs):
    logs.ends[SECOND] = 300
    earlier, later = logs.open(since=THEN)
    assert [event.revision for event in earlier.events()] == list(range(101, 301))
    assert later.first_revision == 341
    assert earlier.is_present
    assert len(logs.search.problems) == 1


def test_a_shipped_log_with_other_requests_is_of_another_history(logs):
    logs.shipped = make_history("configmaps/shop/banner")
    logs.ends[SECOND] = 342
    earlier, later = logs.open(since=THEN)
    assert not earlier.is_present
    assert later.is_present


def test_the_shipped_log_is_not_joined_to_that_of_an_etcd_that_started_empty(logs):
    logs.history = MadeLog(now=THEN + 5 * HOUR, revision=5)
    earlier, later = logs.open(purged=5, since=THEN + 3 * HOUR + 1800)
    assert earlier.first_revision == THIRD + 1
    assert not earlier.is_present
    assert later.first_revision == 6
    assert len(logs.search.problems) == 1
