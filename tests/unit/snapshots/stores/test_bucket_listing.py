"""A bucket is listed to its end, or the error says why it cannot be."""

import pytest

from runbook.snapshots.stores import bucket_listing
from runbook.snapshots.stores.base import UNLISTABLE, StoreTrouble
from tests.support.mock_store import page_without_tokens, running_mock_store
from tests.support.objects import run_command
from tests.support.store import PUBLIC, SAMPLE

PAGE = 4


@pytest.fixture
def mock(monkeypatch, tmp_path):
    monkeypatch.setattr(bucket_listing, "PAGE_ENTRIES", PAGE)
    monkeypatch.setattr(bucket_listing, "SMALLEST_PAGE", PAGE)
    with running_mock_store(monkeypatch, tmp_path) as store:
        yield store


def fill(mock, names):
    mock.files = dict.fromkeys(names, b"x")


@pytest.mark.parametrize(
    "names",
    [
        pytest.param(list("abcd"), id="exactly one page"),
        pytest.param(list("abcdefgh"), id="exactly two pages"),
        pytest.param(list("abcdefghijk"), id="a short last page"),
        pytest.param([f"é ~%#[{number}]" for number in range(9)], id="names with special characters"),
        pytest.param(["a", "b", "c", "d/1", "d/2", "d0", "e/1", "f"], id="a page ends with a folder"),
        pytest.param(["a", "b/1", "b/2", "b/3", "b/4", "b/5", "c"], id="a folder fills a page"),
    ],
)
def test_a_listing_without_tokens_is_continued_from_its_last_name(mock, names):
    fill(mock, names)
    page_without_tokens(mock, PAGE, obeys_start_after=True)
    store = mock.open()
    assert [entry.name for entry in store.entries()] == [name for name in names if "/" not in name]
    assert store.folders() == sorted({name.partition("/")[0] for name in names if "/" in name})
    assert sorted(entry.name for entry in store.tree()) == names


@pytest.mark.parametrize(
    "names",
    [
        pytest.param(list("abcde"), id="directly in the store"),
        pytest.param([f"a/{name}" for name in "abcde"], id="in a folder"),
    ],
)
def test_a_listing_that_cannot_be_continued_is_refused(mock, names):
    fill(mock, names)
    page_without_tokens(mock, PAGE, obeys_start_after=False)
    with pytest.raises(StoreTrouble) as caught:
        mock.open().tree()
    assert caught.value.reason == UNLISTABLE
    assert mock.open().read_small(names[-1], 1) == b"x"


@pytest.mark.parametrize("page", [pytest.param(3, id="smaller"), pytest.param(5, id="larger")])
def test_a_server_with_another_page_size_is_listed_whole(mock, monkeypatch, page):
    monkeypatch.setattr(bucket_listing, "SMALLEST_PAGE", 2)
    fill(mock, "abcdefghijk")
    page_without_tokens(mock, page, obeys_start_after=True)
    assert [entry.name for entry in mock.open().entries()] == list("abcdefghijk")


def test_a_whole_listing_is_accepted_from_a_server_that_ignores_start_after(mock):
    fill(mock, "abcde")
    page_without_tokens(mock, 100, obeys_start_after=False)
    assert [entry.name for entry in mock.open().tree()] == list("abcde")


def test_a_short_listing_costs_one_request(mock):
    fill(mock, "abc")
    mock.open().entries()
    assert len(mock.requests) == 1


@pytest.mark.parametrize("scheme", ["s3", "gs", "az"])
@pytest.mark.parametrize("name", ["/notes.txt", "old/../notes.txt"], ids=["empty part", "dots"])
def test_a_name_that_cannot_be_listed_is_named(mock, scheme, name):
    fill(mock, ["a.db", name])
    with pytest.raises(StoreTrouble) as caught:
        mock.open(scheme).entries()
    assert caught.value.reason == UNLISTABLE
    assert f"p/{name}" in caught.value.what


@pytest.mark.parametrize(
    ("options", "snapshots"),
    [
        pytest.param([f"--recipient={PUBLIC}"], 1, id="an encrypted snapshot is stored"),
        pytest.param([], 0, id="a plain snapshot might follow encrypted ones"),
    ],
)
def test_backups_go_on_in_a_bucket_that_cannot_be_listed(mock, options, snapshots):
    fill(mock, ["/notes.txt"])
    run_command("push", SAMPLE, "s3://bucket/p", "--name=prod", f"--endpoint={mock.endpoint}", *options, code=3)
    assert sum(name.endswith(".json") for name in mock.files) == snapshots


@pytest.mark.parametrize(
    ("ending", "snapshots"),
    [
        pytest.param("db.zst", 1, id="after plain snapshots"),
        pytest.param("db.zst.age", 0, id="not after encrypted snapshots"),
    ],
)
def test_plain_backups_go_on_if_the_listing_is_cut_short(mock, ending, snapshots):
    fill(mock, [f"prod-2026010{day}t000000z-0000.{ending}" for day in range(1, 7)])
    page_without_tokens(mock, PAGE, obeys_start_after=False)
    run_command("push", SAMPLE, "s3://bucket/p", "--name=prod", f"--endpoint={mock.endpoint}", code=3)
    assert sum(name.endswith(".json") for name in mock.files) == snapshots
