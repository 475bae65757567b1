"""Limits on the records of forks in one store."""

import pytest

from runbook.plan.fork import NO_FORKS
from runbook.snapshots.stores import fork_records
from runbook.snapshots.stores.files import LocalStore
from tests.support.forks import make_fork, write_record


@pytest.fixture
def store(tmp_path):
    return LocalStore(tmp_path)


def test_records_beyond_the_limit_are_reported(store, tmp_path):
    for number in range(fork_records.MAX_RECORDS + 1):
        write_record(tmp_path, make_fork(100, hours_ago=1, run=f"prod-{number}"))
    forks = fork_records.add_records(NO_FORKS, store, store.entries())
    assert len(forks.recorded) == fork_records.MAX_RECORDS
    assert [unused.url for unused in forks.unused] == [store.url]


def test_a_record_with_hundreds_of_forks_is_not_used(store, tmp_path):
    write_record(tmp_path, *(make_fork(100, hours_ago=1, generation=number) for number in range(100)))
    forks = fork_records.add_records(NO_FORKS, store, store.entries())
    assert forks.recorded == ()
    assert len(forks.unused) == 1
