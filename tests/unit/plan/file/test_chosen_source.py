"""Which checks judge a source as runbook's choice, also after a refusal has offered one file in its place."""

import pytest

from runbook.plan.chosen_source import BACKUPS_CLUSTER, NEWER_DISK, keeping_checks, list_choice_checks
from tests.support.foreign_backups import plan_of

BOTH = (NEWER_DISK, BACKUPS_CLUSTER)


@pytest.fixture(autouse=True)
def in_own_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def build(source):
    return plan_of(source).snapshot


@pytest.mark.parametrize(
    ("source", "checks"),
    [
        pytest.param("s3://backups/prod?latest", BOTH, id="latest"),
        pytest.param("s3://backups/prod/", BOTH, id="a directory"),
        pytest.param("s3://backups/prod?at=2026-04-09T14:00:00Z", (BACKUPS_CLUSTER,), id="at"),
        pytest.param("s3://backups/prod?latest&until=70", (BACKUPS_CLUSTER,), id="until"),
        pytest.param("s3://backups/prod/a.db.zst", (), id="a name"),
        pytest.param("s3://backups/prod?latest&name=a.db.zst&until=70", (), id="a name with its log"),
        pytest.param("etcd.db", (), id="a file"),
        pytest.param("member://freshest", (), id="a member"),
    ],
)
def test_the_checks_of_a_source_depend_on_what_it_leaves_open(source, checks):
    assert list_choice_checks(build(source)) == checks


@pytest.mark.parametrize(
    "source", ["s3://backups/prod/a.db.zst", "s3://backups/prod?latest&name=a.db.zst&until=70", "decrypted.db"]
)
def test_an_offered_file_keeps_the_checks_and_is_the_same_source(source):
    offered = keeping_checks(source, BOTH)
    assert list_choice_checks(build(offered)) == BOTH
    assert build(offered).source == source
