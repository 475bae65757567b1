"""A drill from each kind of object store, with its evidence in the same place."""

from datetime import UTC, datetime

import pytest

from runbook.snapshots.stores.upload import SnapshotMetadata, upload_snapshot
from tests.integration.stores.conftest import Site
from tests.support.drills import DATA, Drills
from tests.support.store import REVISION
from tests.unit.drill.conftest import drills as drills

pytestmark = pytest.mark.stores


def test_the_evidence_is_next_to_the_snapshot(bucket: Site, drills: Drills) -> None:
    upload_snapshot(bucket.open(), [DATA], SnapshotMetadata("prod", datetime.now(UTC), REVISION))
    place = bucket.place()
    access = ("--endpoint", place.endpoint, "--region", place.region)
    ended = drills.run(f"{place.url}?latest=verified", *access)
    (listed,) = drills.json("evidence", "list", place.url, *access)["evidence"]
    assert (f"{place.url}/{listed['file']}", listed["result"]) == (ended["evidence"], "PASSED")
