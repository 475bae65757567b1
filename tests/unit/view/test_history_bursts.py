"""The bursts of `runbook history`, and the commands that revert them."""

import json
import shlex
from dataclasses import replace

import pytest

from runbook.members.recovery.history import LogEvent, _read_events
from runbook.view import history
from tests.support.wal import proto

THEN = 1775743200  # 2026-04-09T14:00:00Z
FIRST_REVISION = 101


def change(name, manager="", verb="update", after=0, **more):
    return LogEvent(
        0, more.pop("exact", True), THEN + after, verb, f"/registry/{name}".encode(), b"", 0, manager.encode(), **more
    )


def sync(namespace="shop", count=10, manager="argocd", **more):
    return [change(f"configmaps/{namespace}/c{number}", manager, **more) for number in range(count)]


def make_log(changes):
    events = (replace(event, revision=revision) for revision, event in enumerate(changes, FIRST_REVISION))
    return history.ChangeLog("the log", events)


def show(*logs, **wanted):
    search = history.ChangeSearch(history.ChangeFilter(**wanted))
    rows = search.select([make_log(changes) for changes in logs], folded=True)
    return list(history.format_table(rows, search, ["--plan", "my plan.yaml"], folded=True))[1:]


def list_ranges(lines):
    commands = [shlex.split(line) for line in lines if line.startswith("  runbook revert")]
    return [(int(words[-3]), int(words[-1])) for words in commands]


LEASE = change("leases/kube-system/a")
EDIT = change("configmaps/bank/limits", "kubectl-edit")
BY_CONTROLLERS = [
    LEASE,
    change("pods/shop/web-1", "kubelet"),
    change("deployments/shop/web", "kube-controller-manager", is_status=True),
    change("serviceaccounts/shop/default", "kube-controller-manager", "create"),
]


def test_a_burst_is_one_line_and_its_command():
    row, _, command = show([*sync(), *sync("blog", 2, "", verb="delete")])
    assert row.split()[:3] == ["2026-04-09T14:00:00Z", "101", "burst"]
    assert row.endswith("12 objects through revision 112 (update 10, delete 2); in shop, blog; by argocd")
    assert command == "  runbook revert --plan 'my plan.yaml' --to 100 --through 112"


@pytest.mark.parametrize(
    ("changes", "ranges"),
    [
        pytest.param(sync(count=9), [], id="too few objects"),
        pytest.param(sync(count=1) * 20, [], id="one object again and again"),
        pytest.param([EDIT, *sync(), EDIT], [(101, 111)], id="another manager just before and after"),
        pytest.param([*sync(), EDIT, *sync("blog")], [(100, 110), (111, 121)], id="another manager in between"),
        pytest.param([*sync(), *sync("blog", after=16)], [(100, 110), (110, 120)], id="a pause"),
        pytest.param([*sync(), *sync("blog", after=10)], [(100, 120)], id="the next Lease renewal"),
        pytest.param([*sync(count=5), *BY_CONTROLLERS, *sync("blog", 5)], [(100, 114)], id="controllers in between"),
        pytest.param([*BY_CONTROLLERS, *sync(), *BY_CONTROLLERS], [(104, 114)], id="controllers around it"),
        pytest.param([LEASE, *sync(exact=False), LEASE], [(101, 112)], id="estimates between exact Leases"),
        pytest.param([LEASE, replace(EDIT, exact=False), *sync(exact=False), LEASE], [], id="an estimated start"),
        pytest.param([LEASE, *sync(exact=False), EDIT, LEASE], [], id="an estimated end"),
    ],
)
def test_the_command_encloses_the_burst_and_no_other_change(changes, ranges):
    assert list_ranges(show(changes)) == ranges


def test_the_changes_beside_a_burst_keep_their_rows():
    lines = show([EDIT, *sync(), change("pods/shop/web-1"), EDIT])
    assert [line.split()[1] for line in lines if line.startswith("2026")] == ["101", "102", "112", "113"]


@pytest.mark.parametrize("wanted", [{"since": THEN + 5}, {"deleted": True}], ids=["since", "deleted"])
def test_a_filter_does_not_hide_a_part_of_what_the_command_reverts(wanted):
    lines = show([*sync(), *sync("blog", verb="delete", after=10)], **wanted)
    assert "20 objects" in lines[0]
    assert list_ranges(lines) == [(100, 120)]


def test_another_namespace_does_not_end_the_burst_of_the_wanted_one():
    first, second = sync()[:5], sync()[5:]
    assert list_ranges(show([*first, EDIT, *second], namespace="shop")) == [(100, 111)]


def test_a_burst_from_before_a_restore_has_no_command():
    (row,) = show(sync(), [])
    assert "burst" in row


def test_a_burst_that_only_creates_has_no_command():
    assert list_ranges(show(sync(verb="create"))) == []


def delete_namespace():
    contents = sync("old", 30, "", verb="delete")
    return [change("namespaces/old", verb="terminate"), *contents, change("namespaces/old", verb="delete")]


def test_a_deleted_namespace_is_not_a_burst():
    assert not any("burst" in line for line in show(delete_namespace()))


def test_a_namespace_that_a_burst_deletes_is_still_named():
    lines = show([*sync(), *delete_namespace()])
    assert list_ranges(lines) == [(100, 142)]
    assert "deleted with the namespace old: 30 objects" in lines[-1]


def encode_as_protobuf(managers):
    entries = [(17, proto((1, name.encode()), (4, proto((1, at))), (8, part.encode()))) for name, at, part in managers]
    return b"k8s\0" + proto((2, proto((1, proto(*entries)))))


def encode_as_json(managers):
    entries = [{"manager": name, "time": history.rfc3339(at), "subresource": part} for name, at, part in managers]
    return json.dumps({"metadata": {"managedFields": entries}}).encode()


def read_put(value):
    renewal = json.dumps({"spec": {"renewTime": history.rfc3339(THEN)}}).encode()
    puts = [(b"/registry/leases/a/b", renewal), (b"/registry/deployments/shop/web", value)]
    entries = [(index, proto((4, proto((1, key), (2, body))))) for index, (key, body) in enumerate(puts, 1)]
    *_, event = _read_events(entries, {}, with_managers=True)
    return event


@pytest.mark.parametrize("encode", [encode_as_protobuf, encode_as_json], ids=["protobuf", "JSON"])
@pytest.mark.parametrize(
    ("managers", "manager", "is_status"),
    [
        pytest.param([("helm", THEN - 9, ""), ("argocd", THEN, "")], b"argocd", False, id="the newest"),
        pytest.param([("helm", THEN - 9, ""), ("operator", THEN, "status")], b"operator", True, id="a status"),
        pytest.param([("operator", THEN, "status"), ("helm", THEN, "")], b"helm", False, id="both in one second"),
        pytest.param([("helm", THEN, ""), ("argocd", THEN, "")], b"", False, id="two in one second"),
        pytest.param([("operator", THEN - 600, "status")], b"", False, id="all are older than the write"),
    ],
)
def test_the_log_shows_who_has_written_an_object(encode, managers, manager, is_status):
    event = read_put(encode(managers))
    assert event.manager == manager
    assert event.is_status == is_status


@pytest.mark.parametrize(
    "value",
    [b"k8s:enc:aescbc:v1:key:\xff", b'{"metadata": {"managedFields": [7]}}'],
    ids=["encrypted", "malformed"],
)
def test_a_change_without_readable_managers_is_still_listed(value):
    event = read_put(value)
    assert event.key == b"/registry/deployments/shop/web"
    assert event.manager == b""
