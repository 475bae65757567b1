"""The table of `runbook history`."""

from runbook.members.recovery.history import LogEvent
from runbook.view import history


def test_the_objects_of_a_deleted_namespace_share_a_line():
    changes = [("delete", "secrets/shop/earlier"), ("terminate", "namespaces/shop"), ("delete", "pods/bank/other")]
    changes += [*(("delete", f"configmaps/shop/c{n}") for n in range(100)), ("delete", "namespaces/shop")]
    events = [
        LogEvent(n, True, 0, verb, f"/registry/{key}".encode(), b"", 0) for n, (verb, key) in enumerate(changes, 1)
    ]
    search = history.ChangeSearch(history.ChangeFilter())
    _, *rows, folded = history.format_table(events, search, folded=True)
    names = ["secrets/shop/earlier", "namespaces/shop", "pods/bank/other", "namespaces/shop"]
    assert [row.split()[-1] for row in rows] == names
    assert "(configmaps 100)" in folded
    assert len(list(history.format_table(events, search))) == 1 + len(events)
