"""What a salvage reads, and what it says about the rest."""

import contextlib
import io

import pytest

from runbook.base.errors import Refused
from runbook.plan.plan import Recovery
from runbook.plan.recovery_url import parse_recovery
from runbook.snapshots.members.recovery.disks import CopiedDisk
from runbook.snapshots.members.salvage.build import salvage
from runbook.snapshots.members.salvage.notes import format_listing
from tests.integration.damage.formats import PAGE
from tests.integration.damage.salvaging import salvaged
from tests.support.snapshot_file import revision
from tests.unit.snapshots.members.salvage.disks import History

ALWAYS = {"salvaged", "unknowable"}
BOTH = {"pods/n/a": b"first a", "pods/n/b": b"first b"}


@pytest.fixture
def disk(tmp_path):
    return History(tmp_path).put("pods/n/a", b"first a").put("pods/n/b", b"first b")


def test_the_log_replaces_a_lost_page_without_the_requests_that_failed(disk):
    disk.compact().purge_log().put("pods/n/a", b"second a").put("pods/n/a", b"conflict", expects=2)
    objects, notes = disk.put("pods/n/a", b"exists", expects=0).compact().save().lose(b"second a").salvage()
    assert (objects, set(notes)) == (BOTH | {"pods/n/a": b"second a"}, ALWAYS)


def test_a_page_from_before_the_log_is_named_by_its_revisions(disk):
    objects, notes = disk.compact().purge_log().save().lose(b"first b").salvage()
    assert (list(objects), notes["lost-revisions"]) == (["pods/n/a"], {"spans": [[4, 4]]})
    assert "lost-writes" not in notes


def test_a_lost_object_comes_back_with_its_next_update(disk):
    disk.compact().purge_log().put("pods/n/b", b"second b", stored=False)
    objects, notes = disk.save().lose(b"first b").salvage()
    assert (objects["pods/n/b"], notes["stale"]["names"]) == (b"second b", ["pods/n/b"])


@pytest.mark.parametrize("is_logged", [True, False])
def test_a_lost_tombstone_is_replayed_or_admitted(disk, is_logged):
    disk.put("pods/n/b", None)
    objects, notes = (disk if is_logged else disk.purge_log()).save().lose(b"t\n\x12/registry/pods/n/b").salvage()
    assert ("pods/n/b" in objects, "lost-writes" in notes) == (not is_logged, not is_logged)


def test_a_free_page_fills_a_hole_but_brings_no_deleted_object_back(disk):
    free = disk.save().page_of(b"first a") + disk.page_of(b"first b")
    disk.put("pods/n/a", None).compact().purge_log().save().lose(b"first b")
    disk.database.write_bytes(disk.database.read_bytes() + free)
    objects, notes = disk.salvage()
    assert (objects, notes["stale"]["names"]) == ({"pods/n/b": b"first b"}, ["pods/n/b"])


def test_records_behind_a_damaged_one_are_applied(disk):
    for name, value in (("a", b"second a"), ("c", b"first c"), ("c", b"second c"), ("b", None)):
        disk.put(f"pods/n/{name}", value, stored=False)
    objects, notes = disk.save().change(disk.log, b"second a", b"sec0nd a").salvage()
    assert objects == {"pods/n/a": b"first a", "pods/n/c": b"second c"}
    assert "pods/n/a" in notes["stale"]["names"]
    assert (notes["salvaged"]["lost_entries"], notes["lost-writes"]) == (1, {"below": 6})


@pytest.mark.parametrize(("old", "new"), [(b"first b", b"firsT b"), (b"pods/n/b", b"pods/n/f")])
def test_the_log_corrects_a_changed_bit(disk, old, new):
    assert disk.save().change(disk.database, old, new).salvage()[0] == BOTH


def test_a_salvage_needs_only_the_database_or_the_log(disk):
    disk.save().database.unlink()
    assert disk.salvage()[0] == BOTH
    disk.save().log.unlink()
    disk.database.write_bytes(bytes(8192) + disk.database.read_bytes()[8192:])
    objects, notes = disk.salvage()
    assert (objects, notes["lost-revisions"]) == (BOTH, {"spans": [[6, None]]})
    disk.database.write_bytes(b"x")
    with pytest.raises(Refused) as refused:
        disk.salvage()
    assert refused.value.reference == "salvage-empty"


@pytest.mark.parametrize(("member", "reference"), [("m1", "salvage-needless"), ("freshest", "recovery-url-invalid")])
def test_a_salvage_is_refused_beside_an_intact_member(disk, member, reference):
    place = disk.purge_log().save().place
    with contextlib.closing(CopiedDisk(place, "m2")) as other, pytest.raises(Refused) as refused:
        salvage([CopiedDisk(place / "lost", "m1"), other], Recovery(member, salvage=True), io.BytesIO())
    assert refused.value.reference == reference


@pytest.mark.parametrize("url", ["member://m1?salvage=yes", "member://m1?salvage=true&until=5", "etcd.db?salvage=true"])
def test_a_url_that_cannot_be_salvaged_is_refused(url):
    with pytest.raises(ValueError, match="salvage="):
        parse_recovery(url)


def top_page(disk):
    data = disk.database.read_bytes()
    (top,) = (data[at : at + PAGE] for at in range(0, len(data), PAGE) if data[at + 8 : at + 10] == b"\1\0")
    return top


def flip(disk, page, at, bit):
    return disk.change(disk.database, page, page[:at] + bytes([page[at] ^ 1 << bit]) + page[at + 1 :])


def test_a_leaf_in_the_place_of_the_top_page_hides_no_other(disk):
    top = top_page(disk.compact().purge_log().save())
    assert disk.change(disk.database, top, top[:8] + disk.page_of(b"first b")[8:]).salvage()[0] == BOTH


@pytest.mark.parametrize("is_branch", [True, False])
@pytest.mark.parametrize("at", [1, 8, 10, 20], ids=["number", "kind", "count", "table"])
def test_one_bit_of_a_header_or_table_loses_no_revision(disk, is_branch, at):
    disk.compact().purge_log().save()
    page = top_page(disk) if is_branch else disk.page_of(b"first b")
    objects, notes = flip(disk, page, at, 2).salvage()
    assert (objects, set(notes) - {"stale"}, notes["salvaged"]["pages"]) == (BOTH, ALWAYS, [page[0]])


@pytest.mark.parametrize("before", [1, 2, 4], ids=["length", "tag", "version's tag"])
def test_an_entry_with_a_corrected_bit_is_restored_and_named(disk, before):
    page = disk.compact().purge_log().save().page_of(b"first b")
    objects, notes = flip(disk, page, page.index(b"first b") - before, 2).salvage()
    assert (objects, notes["stale"]["names"]) == (BOTH, ["pods/n/b"])


@pytest.mark.parametrize("bit", [0, 7], ids=["still in order", "out of order"])
def test_a_changed_revision_in_a_branch_hides_no_entry(disk, bit):
    del disk.live[b"filler-4"]
    disk.put("pods/n/c", b"c" * 32_700).compact().purge_log().save()
    top = top_page(disk)
    assert flip(disk, top, top.index(revision(4)) + 7, bit).salvage()[0].items() >= BOTH.items()


def test_a_changed_creation_gives_no_impossible_entry(disk):
    disk.compact().purge_log().save().change(disk.database, b"pods/n/b\x10\4", b"pods/n/b\x10\3")
    assert disk.salvage()[0] == BOTH


def test_a_comparison_with_the_revision_of_another_key_counts_as_failed(disk):
    disk.compact().purge_log().put("pods/n/b", b"second b", stored=False)
    disk.put("pods/n/b", b"conflict", expects=5, stored=False)
    objects, notes = disk.save().lose(b"first b").salvage()
    assert (objects["pods/n/b"], notes["stale"]["names"]) == (b"second b", ["pods/n/b"])


def test_the_listing_is_whole_although_the_notes_are_not(disk, monkeypatch):
    monkeypatch.setattr("runbook.snapshots.members.salvage.notes._MAX_LISTED", 3)
    values = [b"value %d" % number for number in range(10)]
    for number, value in enumerate(values):
        disk.put(f"pods/n/{number}", value)
    pages = list(map(disk.compact().purge_log().save().page_of, values))
    for page in pages:
        disk.change(disk.database, page, bytes(16) + page[16:])
    account = salvaged(disk.place, disk.place / "built.db")
    assert {line for line in account.listing if not line.startswith("#")} == {
        *(f"damaged  page {page[0]}" for page in pages),
        *(f"lost-revisions  revision {6 + 2 * number}" for number in range(10)),
        *(f"stale  pods/n/{number}" for number in range(10)),
    }
    assert not any(" more" in line for line in account.listing)
    assert sum("7 more" in line for line in format_listing(account.notes)) == 2
