"""A run's record of its forks: what its journal shows, and where it is written."""

from __future__ import annotations

import threading
from dataclasses import replace
from types import SimpleNamespace

import pytest

from runbook.model.events import Event
from runbook.operate.forks import recording
from runbook.planfile.load import load
from runbook.stores import fork_records
from runbook.stores.base import StoreTrouble
from runbook.stores.files import LocalStore
from tests.support.forks import make_fork
from tests.support.shipped_logs import History
from tests.support.waits import set_waits

FORK = make_fork(100, hours_ago=0, source_written=1_700_000_000, peer_urls=("https://a:2380",), cluster_uid="uid")


@pytest.fixture
def history(tmp_path, monkeypatch):
    monkeypatch.setattr(recording, "list_forks_of_run", lambda *_: [FORK])
    monkeypatch.setattr(recording, "_write_to_host", lambda *_: None)
    return History(tmp_path)


def record(history):
    """Let a run write its record, and return the lines that this adds to its journal."""
    lines = []
    run = SimpleNamespace(
        approved_plan=load(history.plan()),
        history=SimpleNamespace(absent={}),
        journal=SimpleNamespace(append=lambda event, fields: lines.append((event, fields["place"]))),
    )
    recorder = recording.ForkRecorder(run, has_real_hosts=True)
    recorder.start()
    recorder.wait()
    return lines


def test_the_record_goes_beside_the_snapshots_and_reads_back_whole(history):
    history.save(1)
    assert record(history) == []
    (path,) = history.shelf.path.glob("*.fork.json")
    assert fork_records.parse_record(path.read_bytes()) == [FORK]


def test_a_directory_of_another_tool_gets_no_record(history):
    (history.shelf.path / "etcd.db").touch()
    assert record(history) == []
    assert [path.name for path in history.shelf.path.iterdir()] == ["etcd.db"]


def test_a_store_that_refuses_the_record_is_journalled(history, monkeypatch):
    def refuse(*_):
        raise StoreTrouble("Permission denied", "", "denied")

    history.save(1)
    monkeypatch.setattr(LocalStore, "write", refuse)
    assert record(history) == [(Event.UNRECORDED, history.shelf.url)]


def test_a_store_that_does_not_answer_is_not_waited_for(history, monkeypatch):
    released = threading.Event()
    set_waits(monkeypatch, fork_record=0.2)
    monkeypatch.setattr(LocalStore, "entries", lambda _: released.wait() and [])
    lines = record(history)
    released.set()
    assert (Event.UNRECORDED, history.shelf.url) in lines


def test_a_record_brings_no_control_characters_to_the_screen():
    (fork,) = fork_records.parse_record(fork_records.format_record([replace(FORK, by="\x1b[2Jroot\n")]))
    assert str(fork).isprintable()
