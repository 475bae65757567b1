"""A host needs only etcdctl for a backup: this machine then reads the snapshot's revision."""

import pytest

from runbook.backup.inspection import Inspection
from runbook.base import scratch
from runbook.base.errors import Refused
from tests.support.snapshot_file import keyspace, snapshot

SNAPSHOT = snapshot(keyspace([(2, b"/registry/namespaces/shop", b"{}"), (3, b"/registry/namespaces/blog", b"{}")]))


def test_the_revision_is_read_on_the_way_to_the_store():
    inspection = Inspection([SNAPSHOT], len(SNAPSHOT), required=True)
    assert b"".join(inspection) == SNAPSHOT
    assert inspection.revision == 3


def test_no_snapshot_is_stored_with_an_unknown_revision(monkeypatch):
    def no_room(_size):
        raise OSError("no space left")

    monkeypatch.setattr(scratch, "create_file", no_room)
    with pytest.raises(Refused):
        next(iter(Inspection([SNAPSHOT], len(SNAPSHOT), required=True)))
