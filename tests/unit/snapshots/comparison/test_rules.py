"""The hazards that a comparison finds, and its counts by namespace."""

import pytest

from runbook.snapshots.comparison import summary
from runbook.snapshots.comparison.changes import Changes, compare
from runbook.snapshots.comparison.count import LossCount
from runbook.snapshots.comparison.stamps import Stamp
from runbook.snapshots.comparison.summary import summarize


def make_keys(*names):
    return [f"/registry/{name}".encode() for name in names]


@pytest.mark.parametrize(
    ("changes", "hazards"),
    [
        pytest.param(
            Changes(created=make_keys("volumeattachments/on-w2"), deleted=make_keys("volumeattachments/on-w1")),
            {"attachments-moved": ["on-w1", "on-w2"]},
            id="a volume has moved",
        ),
        pytest.param(
            Changes(created=make_keys("volumeattachments/on-w1"), deleted=make_keys("volumeattachments/on-w1")),
            {},
            id="a volume has returned to its Node",
        ),
        pytest.param(Changes(created=make_keys("minions/w2")), {"nodes-gone": ["w2"]}, id="a worker has joined"),
        pytest.param(
            Changes(changed=make_keys("persistentvolumes/data")),
            {"volumes-changed": ["data"]},
            id="a volume has changed",
        ),
        pytest.param(Changes(changed=make_keys("minions/w1")), {}, id="a heartbeat"),
    ],
)
def test_each_hazard_names_its_objects(changes, hazards):
    assert {id_: objects["names"] for id_, objects in summarize(changes)["named"].items()} == hazards


def test_an_object_that_only_the_served_history_has_created_again_is_another_object():
    (key,) = make_keys("persistentvolumes/data")
    changes = compare(replaced={key: Stamp(changed=900, created=5)}, served={key: Stamp(changed=20, created=20)})
    assert changes == Changes([key], [], [key], [])


def test_the_loss_is_counted_by_namespace_without_heartbeats():
    changes = Changes(
        created=make_keys("namespaces/ml", "pods/ml/a", "example.com/widgets/ml/b"),
        changed=make_keys("minions/w1", "secrets/shop/db"),
        deleted=make_keys("persistentvolumes/data"),
    )
    assert summarize(changes)["namespaces"] == {
        "ml": {"created": 3, "changed": 0, "deleted": 0},
        "": {"created": 0, "changed": 0, "deleted": 1},
        "shop": {"created": 0, "changed": 1, "deleted": 0},
    }


def test_the_namespaces_beyond_the_limit_are_counted_together(monkeypatch):
    monkeypatch.setattr(summary, "MAX_NAMESPACES", 1)
    changes = Changes(created=make_keys("pods/a/1", "pods/b/1", "pods/c/1", "pods/c/2"))
    assert {name: counts["created"] for name, counts in summarize(changes)["namespaces"].items()} == {"c": 2, "*": 2}


def test_a_count_without_namespaces_leaves_them_unknown():
    assert LossCount.from_stored({"created": 3, "changed": 0, "deleted": 0}).namespaces is None
