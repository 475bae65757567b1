"""Where the data is that a restore has replaced."""

from dataclasses import replace

import pytest

from runbook.operate.forks import replaced_data
from runbook.plan.fork import Forks
from runbook.plan.plan import StoreLocation
from tests.support.forks import BUMP, make_fork, write_record
from tests.support.healthy_cluster import PLAN
from tests.support.shipped_logs import History
from tests.support.store import REVISION

PEERS = PLAN.members[0].peer_urls
OLD = "/var/lib/etcd/.prod-1.old"
OLD_SOURCE = f"member://freshest?dir={OLD}/member"


@pytest.fixture
def history(tmp_path, monkeypatch):
    monkeypatch.setattr(replaced_data, "find_known_forks", lambda _: Forks.for_members([PEERS]))
    monkeypatch.setattr(replaced_data, "_list_old_data", lambda _: {OLD: 1})
    return History(tmp_path)


def record_restore(history, source, hours_ago, **more):
    write_record(history.shelf.path, make_fork(source, hours_ago=hours_ago, peer_urls=PEERS, **more))


def search(store_url):
    snapshot = replace(PLAN.snapshot, store=StoreLocation(store_url))
    return replaced_data.find_replaced_data(replace(PLAN, name="prod", snapshot=snapshot))


def test_the_old_data_comes_before_the_end_of_the_log_that_was_given_up(history):
    base = history.save(5)
    history.ship(base, [4.9, 4.8, 4.7, 4.6])
    record_restore(history, REVISION + 2, hours_ago=3)
    history.save(2, revision=REVISION + BUMP + 5)
    log = f"{history.shelf.url}?latest&name={base.name}&until={REVISION + 4}"
    assert search(history.shelf.url).of_run("prod-1").sources == [OLD_SOURCE, log]


def test_each_restore_has_the_last_snapshot_of_the_data_that_it_replaced(history):
    history.save(7)
    first = history.save(6, revision=REVISION + 50)
    record_restore(history, REVISION, hours_ago=5)
    second = history.save(4, revision=REVISION + BUMP + 9)
    record_restore(history, REVISION + 10, hours_ago=3, run="prod-2", first=REVISION + 3 * BUMP)
    listing = search(history.shelf.url)
    assert listing.of_run("prod-1").in_store == f"{history.shelf.url}/{first.name}"
    assert listing.of_run("prod-2").sources == [f"{history.shelf.url}/{second.name}"]


def test_the_snapshot_that_was_restored_has_none_of_the_lost_work(history):
    history.save(5)
    record_restore(history, REVISION, hours_ago=3)
    assert search(history.shelf.url).of_run("prod-1").sources == [OLD_SOURCE]


def test_the_store_comes_first_if_etcd_had_started_again_without_its_data(history):
    history.save(5)
    later = history.save(4, revision=REVISION + 50)
    record_restore(history, REVISION, hours_ago=3, replaced_revision=1)
    assert search(history.shelf.url).of_run("prod-1").sources == [f"{history.shelf.url}/{later.name}", OLD_SOURCE]


def test_a_store_that_cannot_be_read_is_reported_and_leaves_the_old_data(history, tmp_path):
    listing = search(f"file://{tmp_path}/missing")
    assert listing.of_run("prod-1").sources == [OLD_SOURCE]
    assert len(listing.problems) == 1


def test_an_unknown_run_has_replaced_nothing(history):
    history.save(5)
    assert search(history.shelf.url).of_run("prod-9") is None
