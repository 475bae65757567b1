"""The revisions that an excerpt of a log gives to its changes."""

import pytest

from runbook.snapshots.members.recovery.history import ExcerptEntry, read_events_of_excerpt
from tests.support.wal import proto, put

KEY = "/registry/namespaces/shop"
IF_UNCHANGED = proto((2, 2), (3, KEY.encode()), (6, 50))
GUARDED_PUT = proto((6, proto((1, IF_UNCHANGED), (2, proto((2, proto((1, KEY.encode()), (2, b"v"))))))))


@pytest.mark.parametrize("request_", [put(KEY), GUARDED_PUT], ids=["put", "transaction"])
def test_a_change_beside_missing_writes_gets_its_lowest_possible_revision(request_):
    """Writes 11 to 18 may all have failed, and the log's gap may lie after the change. Then its revision is 111."""
    change = ExcerptEntry(request_, writes=18, lasting=0, time=0)
    revisions = {5: 105, 10: 110, 20: 121, 25: 126}
    (event,) = [event for event in read_events_of_excerpt([change], revisions) if event.key]
    assert (event.revision, event.exact) == (111, False)
