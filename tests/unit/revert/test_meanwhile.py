"""A finalizer holds an owner, and what belongs to it is still written."""

import pytest

from runbook.revert.saved.kept_copy import KeptCopy
from runbook.revert.view.result import undelete_doubts
from tests.support.deleted_shop import BOOK, CLAIM, SHOP, item_names, key, make_object, terminating, volume

OLD = make_object("Secret", "db", owner=BOOK, data={"password": "old"})
ROTATED = {**OLD, "data": {"password": "rotated"}}
DB = make_object("StatefulSet", "db", owner=BOOK, spec={"replicas": 3})


@pytest.fixture
def held(world):
    world.put(SHOP, BOOK, OLD, DB, terminating(BOOK))
    return world


def aside(found, body):
    (file,) = found["meanwhile"].data["copies"]
    return KeptCopy.with_name(file).require_deletion(b"key").index().object(key(body)).body


@pytest.mark.parametrize("typed", ["book/shop/main", "secret/shop/db"])
def test_the_last_password_returns_and_the_advice_takes_the_former(held, typed):
    held.put(ROTATED)
    held.delete(BOOK, OLD, DB)
    held.save(typed)
    held.compact()
    note = held.undelete(typed)["meanwhile"]
    assert (held.live[key(OLD)]["data"], note.data["names"]) == (ROTATED["data"], ["secrets/shop/db"])
    assert note.saw in [one.saw for one in undelete_doubts(held.past)]
    (file,) = note.data["copies"]
    assert file in held.finish()
    held.delete(OLD)
    held.undelete(f"secret/shop/db, from: {file}")
    assert held.live[key(OLD)]["data"] == OLD["data"]


def test_a_second_command_saves_what_was_written_since_the_first(held):
    held.save("book/shop/main")
    held.put(ROTATED)
    held.delete(BOOK, OLD, DB)
    held.save("book/shop/main")
    held.compact()
    held.undelete("book/shop/main")
    assert held.live[key(OLD)]["data"] == ROTATED["data"]


def test_an_operators_teardown_is_saved_and_does_not_return(held):
    held.put({**DB, "spec": {"replicas": 0}}, last := make_object("Book", "last", owner=BOOK))
    held.delete(BOOK, OLD, DB, last)
    found = held.undelete("book/shop/main")
    assert (held.live[key(DB)]["spec"], key(last) in held.live) == (DB["spec"], False)
    assert (aside(found, DB)["spec"], aside(found, last)["kind"]) == ({"replicas": 0}, "Book")


def test_a_secret_that_was_made_anew_does_not_replace_the_first(held):
    held.delete(OLD)
    held.put(make_object("Secret", "db", owner=BOOK, data={"password": "new"}))
    held.delete(BOOK, OLD, DB)
    found = held.undelete("book/shop/main")
    assert (held.live[key(OLD)]["data"], aside(found, OLD)["data"]) == (OLD["data"], {"password": "new"})


def test_a_new_claim_returns_with_its_volume_but_nothing_of_the_next_namespace(world):
    team = make_object("Tenant", "team")
    world.put(team, make_object("Namespace", "shop", owner=team), terminating(team), volume(), CLAIM)
    world.delete(team, SHOP, volume())
    world.put(SHOP, make_object("Secret", "next"))
    assert world.save("tenant/team")["meanwhile"].data["names"] == ["persistentvolumeclaims/shop/data"]
    world.compact()
    world.save("tenant/team", "pv/disk")
    assert set(item_names(world.plan.deleted_objects)) == {"team", "shop", "data", "disk"}


def test_status_changes_deletion_marks_and_unrelated_writes_are_not_reported(held):
    held.put(
        {**DB, "status": {"replicas": 1}},
        terminating(OLD),
        make_object("Secret", "theirs"),
        make_object("Pod", "a", owner=DB),
    )
    held.delete(BOOK, OLD, DB)
    assert ("meanwhile" in held.save("book/shop/main"), len(KeptCopy.list_all())) == (False, 1)
