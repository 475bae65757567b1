"""The writes of a log do not depend on when their rows are saved."""

import contextlib

import pytest

from runbook.snapshots.members.recovery import history
from tests.support.made_log import MadeLog


@pytest.mark.parametrize("batch", [1, 2, 1000])
def test_a_key_is_remembered_across_batches(monkeypatch, batch):
    monkeypatch.setattr(history, "_MAX_UNSAVED_KEYS", batch)
    monkeypatch.setattr(history, "_MAX_UNSAVED_EVENTS", batch)
    log = MadeLog()
    for name in ("a", "b", "c", "a"):
        log.write(f"configmaps/shop/{name}")
    log.delete("configmaps/shop/b")
    log.delete_range(b"/registry/configmaps/", b"/registry/configmaps0")
    with contextlib.closing(log.open()) as writes:
        found = [(event.revision, event.verb, event.key[-1:], event.previous_entry) for event in writes]
    assert found[4:] == [
        (105, "update", b"a", 2),
        (106, "delete", b"b", 3),
        (107, "delete-range", b"/", 0),
        (107, "delete", b"a", 5),
        (107, "delete", b"c", 4),
    ]
