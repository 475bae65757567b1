"""The revisions that an excerpt of a log gives to its changes."""

from runbook.members.recovery.history import Picked, events_of_excerpt
from tests.support.wal import put


def test_a_change_beside_missing_writes_gets_no_revision_after_its_own():
    """Writes 11 to 18 may all have failed, and the log's gap may lie after the change. Then its revision is 111."""
    change = Picked(put("/registry/namespaces/shop"), writes=18, lasting=0, time=0)
    revisions = {5: 105, 10: 110, 20: 121, 25: 126}
    (event,) = [event for event in events_of_excerpt([change], revisions) if event.key]
    assert (event.revision, event.exact) == (111, False)
