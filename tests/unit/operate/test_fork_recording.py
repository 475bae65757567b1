"""A run's record of its forks: what its journal shows, and where it is written."""

import json
import threading
from dataclasses import replace
from types import SimpleNamespace

import pytest

from runbook.engine.runs.run_history import OWN_STORE
from runbook.operate import run_header
from runbook.operate.forks import from_journal, recording
from runbook.operate.registry import procedure_of_run
from runbook.operate.replay import replay
from runbook.plan.events import Event
from runbook.plan.file.load import load, load_with_warnings
from runbook.plan.step import Effect
from runbook.snapshots.stores import fork_records
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.files import LocalStore
from tests.support.fake.sessions import NOTHING_TO_EDIT, Simulation, plan
from tests.support.fake.sweep import no_checks
from tests.support.forks import make_fork
from tests.support.journal_lines import HEADER, line, step
from tests.support.shipped_logs import History
from tests.support.waits import set_waits

FORK = make_fork(100, hours_ago=0, source_written=1_700_000_000, peer_urls=("https://a:2380",), cluster_uid="uid")


@pytest.fixture
def history(tmp_path, monkeypatch):
    monkeypatch.setattr(recording, "list_forks_of_run", lambda *_: [FORK])
    monkeypatch.setattr(recording, "_write_to_host", lambda *_: None)
    return History(tmp_path)


def record(history, snapshot=""):
    """Let a run write its record, and return the lines that this adds to its journal.

    The run has only its copy of the plan and its journal, as after `resume` or `adopt`.
    """
    lines = []
    typed_plan, _ = load_with_warnings(history.plan(), snapshot=snapshot)
    copy = history.shelf.path.parent / "copy-of-the-run.yaml"
    copy.write_bytes(typed_plan.text)
    header = json.loads(json.dumps(run_header._snapshot_fields(typed_plan)))
    run = SimpleNamespace(
        approved_plan=load(copy),
        history=SimpleNamespace(absent={}, header=header),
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


@pytest.mark.parametrize("source", ["/backups/good.db", "member://freshest", "file:///another/store?latest"])
def test_the_plans_store_gets_the_record_whatever_the_source(history, source):
    history.save(1)
    record(history, source)
    (path,) = history.shelf.path.glob("*.fork.json")
    assert fork_records.parse_record(path.read_bytes()) == [FORK]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("sessions", "absent", "generations"),
    [
        pytest.param(["forward"], ["m3"], [0], id="absent-node"),
        pytest.param(["forward", "backward"], [], [0, 1], id="late-rollback"),
        pytest.param(["forward", "backward", "restored"], [], [0, 1, 2], id="to-restored"),
    ],
)
def test_the_plans_store_gets_each_fork_of_a_journal(history, monkeypatch, sessions, absent, generations):
    monkeypatch.setattr(recording, "list_forks_of_run", from_journal.list_forks_of_run)
    monkeypatch.setattr(from_journal, "journalled_numbers", lambda *_: [100])  # the fake runs no check
    no_checks()
    history.save(1)
    simulation = Simulation(plan(), edits=NOTHING_TO_EDIT)
    simulation.lines[0][OWN_STORE] = {"url": history.shelf.url}
    for session in sessions:
        simulation.session(session, silent=absent, without=absent)

    recorder = recording.ForkRecorder(simulation.engine(), has_real_hosts=True)
    recorder.start()
    recorder.wait()

    (path,) = history.shelf.path.glob("*.fork.json")
    assert [fork["generation"] for fork in json.loads(path.read_bytes())["forks"]] == generations


def test_the_plans_store_gets_each_fork_of_a_journal_on_new_machines(history, monkeypatch):
    monkeypatch.setattr(recording, "list_forks_of_run", from_journal.list_forks_of_run)
    monkeypatch.setattr(from_journal, "journalled_numbers", lambda *_: [100])
    history.save(1)
    header = {**HEADER, "procedure": "fresh-hosts", "fresh_hosts": True, OWN_STORE: {"url": history.shelf.url}}
    effects = procedure_of_run(header).effects
    steps = [step(1, effects[effect], "DONE") for effect in (Effect.REPLACES_DATA, Effect.EXPOSES_DATA)]
    lines = [{**entry, "seq": seq} for seq, entry in enumerate([line("run", 0, **header), *steps])]

    recorder = recording.ForkRecorder(SimpleNamespace(approved_plan=plan(), history=replay(lines)), has_real_hosts=True)
    recorder.start()
    recorder.wait()

    assert len(list(history.shelf.path.glob("*.fork.json"))) == 1


def test_a_second_restore_adds_its_record_to_that_of_the_first(history, monkeypatch):
    history.save(1)
    record(history)
    monkeypatch.setattr(recording, "list_forks_of_run", lambda *_: [replace(FORK, run="prod-2")])
    record(history, "/backups/good.db")
    assert sorted(path.name for path in history.shelf.path.glob("*.fork.json")) == [
        "prod-1.fork.json",
        "prod-2.fork.json",
    ]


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
