"""``?latest``, `snapshot list` and `prune` in a store with records of forks."""

import json
import shlex

import pytest

from runbook.backup import pruning
from runbook.base.errors import Refused
from runbook.operate.snapshots.snapshot_supply import local_snapshot
from runbook.plan.file.load import load
from runbook.plan.retention import RetentionCounts
from runbook.plan.snapshot_url import parse_reference
from runbook.snapshots.members.followed import restoring
from runbook.snapshots.sources import selection
from runbook.snapshots.stores import catalogue
from tests.support.driver.in_process import pretend_typed
from tests.support.forks import BUMP, make_fork, write_record
from tests.support.shipped_logs import History
from tests.support.store import REVISION


@pytest.fixture
def history(tmp_path):
    return History(tmp_path)


def select(history, choice="latest=verified"):
    return selection.find(history.shelf.store, parse_reference(f"{history.shelf.url}?{choice}"), history.now)


def find_base(history, until=""):
    return next(restoring.find_bases_of_any_tool(history.shelf.store, "prod", until))


def save_mistake_and_restore(history):
    """Return the snapshot that was restored, and the later one."""
    good = history.save(5)
    mistake = history.save(4, revision=REVISION + 50)
    write_record(history.shelf.path, make_fork(REVISION, hours_ago=3))
    return good, mistake


@pytest.mark.parametrize("choose", [select, find_base], ids=["snapshots only", "with the log"])
def test_latest_passes_over_a_snapshot_that_was_given_up_and_names_it(history, choose):
    good, mistake = save_mistake_and_restore(history)
    chosen = choose(history)
    assert chosen.sidecar.name == good.name
    (warning,) = chosen.warnings
    assert warning.id == "writes-given-up"
    assert mistake.name in warning.saw


@pytest.mark.parametrize("choose", [select, find_base], ids=["snapshots only", "with the log"])
def test_a_snapshot_after_the_restore_is_taken_without_a_warning(history, choose):
    save_mistake_and_restore(history)
    after = history.save(2, revision=REVISION + BUMP + 5)
    chosen = choose(history)
    assert chosen.sidecar.name == after.name
    assert chosen.warnings == ()


def test_the_source_is_found_behind_more_given_up_snapshots_than_are_usually_read(history):
    history.shelf.put(hours=90, now=history.now)
    good = history.shelf.put(hours=80, now=history.now)
    for number in range(1, 41):
        history.shelf.put(hours=60 - number, now=history.now, revision=REVISION + number)
    write_record(history.shelf.path, make_fork(REVISION, hours_ago=3))
    assert select(history).name == good.name


def test_a_moment_reaches_a_snapshot_that_was_given_up(history):
    _, mistake = save_mistake_and_restore(history)
    assert select(history, f"at={history.now:%Y-%m-%dT%H:%M:%SZ}").name == mistake.name
    assert find_base(history, str(REVISION + 50)).sidecar.name == mistake.name


def test_a_log_stops_at_the_fork(history):
    history.ship(history.save(5), [4.9, 4.8, 4.7, 4.6])
    write_record(history.shelf.path, make_fork(REVISION + 2, hours_ago=3))
    base = find_base(history)
    assert base.end.revision == REVISION + 2
    assert base.warnings[0].do.endswith(f"until={REVISION + 4}")


def test_a_log_that_went_on_after_the_fork_is_replayed_whole(history):
    """The restore was on a clone with the cluster's addresses."""
    history.ship(history.save(5), [4.9, 4.8, 2, 1])
    write_record(history.shelf.path, make_fork(REVISION + 2, hours_ago=3))
    assert find_base(history).end.revision == REVISION + 4


@pytest.mark.parametrize("choice", ["latest", "latest=verified"])
def test_if_every_snapshot_was_given_up_the_refusal_has_a_command_that_works(history, choice):
    mistake = history.save(4)
    write_record(history.shelf.path, make_fork(REVISION - 1, hours_ago=3))
    plan = history.plan(f"{history.shelf.url}?{choice}")
    pretend_typed("run", plan, "--without", "m3")
    with pytest.raises(Refused) as refusal, local_snapshot(load(plan), None):
        pass
    assert refusal.value.reference == "backups-given-up"
    *words, source = shlex.split(refusal.value.next[0].command)
    assert words == ["runbook", "run", str(plan), "--without", "m3", "--snapshot"]
    with local_snapshot(load(history.plan(source)), None) as fetched:
        assert fetched.snapshot.name == mistake.name


UNUSABLE_RECORDS = {
    "a later format": (lambda record: json.dumps(record | {"format": "runbook/forks/v2"}), "later-release"),
    "cut off": (lambda record: json.dumps(record)[:40], "record-unused"),
    "no object": (lambda _: "[]", "record-unused"),
    "a fork without fields": (lambda record: json.dumps(record | {"forks": [{}]}), "record-unused"),
    "dated in the future": (
        lambda record: json.dumps(record | {"forks": [record["forks"][0] | {"at": "9999-01-01T00:00:00Z"}]}),
        "record-unused",
    ),
}


@pytest.mark.parametrize(("change", "warning_id"), UNUSABLE_RECORDS.values(), ids=UNUSABLE_RECORDS)
def test_an_unusable_record_is_named_and_chooses_nothing(history, change, warning_id):
    _, mistake = save_mistake_and_restore(history)
    (path,) = history.shelf.path.glob("*.fork.json")
    path.write_text(change(json.loads(path.read_text())))
    chosen = select(history)
    assert chosen.name == mistake.name
    assert [warning.id for warning in chosen.warnings] == [warning_id]
    assert any(path.name in warning for warning in history.json(history.shelf.path)["warnings"])


def test_a_record_with_unknown_keys_is_used(history):
    good, _ = save_mistake_and_restore(history)
    (path,) = history.shelf.path.glob("*.fork.json")
    record = json.loads(path.read_text())
    path.write_text(json.dumps(record | {"new": 1, "forks": [record["forks"][0] | {"new": 2}]}))
    assert select(history).name == good.name


def test_the_list_marks_what_was_given_up_and_calls_no_record_foreign(history):
    good, mistake = save_mistake_and_restore(history)
    listed = history.json(history.shelf.path)
    assert {item["name"]: item["given_up"] for item in listed["snapshots"]} == {good.name: False, mistake.name: True}
    assert listed["latest_source"] == good.name
    assert listed["foreign"] == []
    assert listed["backups"] == []


@pytest.mark.parametrize(
    ("shipped_again", "gaps"), [pytest.param(2.99, 0, id="at once"), pytest.param(2, 1, id="an hour later")]
)
def test_the_list_shows_a_restore_and_only_the_gap_after_it(history, shipped_again, gaps):
    history.ship(history.save(5), [4, 3.1])
    write_record(history.shelf.path, make_fork(REVISION + 1, hours_ago=3))
    history.ship(history.save(shipped_again, revision=REVISION + BUMP + 1), [1])
    listed = history.json(history.shelf.path)
    assert [fork["kind"] for fork in listed["forks"]] == ["restore"]
    assert len(listed["log_gaps"]) == gaps
    text = history.list(history.shelf.path).stdout
    assert "RESTORE at" in text
    assert text.count("GAP") == gaps


def test_pruning_keeps_the_snapshot_that_latest_needs(history):
    older = history.save(6, revision=REVISION - 1)
    save_mistake_and_restore(history)
    contents = catalogue.read(history.shelf.store, history.now)
    forks = selection.read_forks(history.shelf.store, contents)
    decision = pruning.decide(contents, "prod", RetentionCounts(last=1), history.now, forks=forks)
    assert [verdict.name for verdict in decision.to_remove] == [older.name]
