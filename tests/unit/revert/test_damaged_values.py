"""An undelete and a revert name the key of a damaged value, and do not blame encryption."""

import pytest

from runbook.base.errors import Refused
from tests.support.deleted_shop import SHOP, key
from tests.unit.revert.test_revert import make_config, mark_revision, select

PRICES = make_config("prices")
DAMAGED = PRICES | {"stored": b"\x00damaged"}


def test_a_revert_names_the_key(world):
    world.put(SHOP, PRICES)
    before = mark_revision(world)
    world.put(DAMAGED)
    del world.live[key(DAMAGED)]  # the API server cannot show it
    with pytest.raises(Refused, match="/registry/configmaps/shop/prices") as refusal:
        select(world, before)
    assert refusal.value.reference == "undelete-undecodable"


def test_an_undelete_names_the_key(world):
    world.put(SHOP, DAMAGED)
    world.delete(SHOP)
    with pytest.raises(Refused, match="/registry/configmaps/shop/prices") as refusal:
        world.save("namespace/shop")
    assert refusal.value.reference == "undelete-undecodable"
