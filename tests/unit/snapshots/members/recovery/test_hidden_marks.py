"""``before-delete:`` on encrypted objects. In a story, ``-`` deletes, ``!`` marks, and ``|`` is the right moment."""

import pytest

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.plan.plan import Recovery
from runbook.plan.recovery_report import RecoveryReport
from runbook.snapshots.etcd_files.format.bolt_writer import write_snapshot
from runbook.snapshots.etcd_files.wal import requests
from runbook.snapshots.members.recovery import moment
from runbook.snapshots.members.recovery.keyspace import Keyspace
from runbook.snapshots.members.recovery.rebuild import open_database
from tests.support.wal import proto

KEYS = {
    "ns": "namespaces/shop",
    "a": "secrets/shop/a",
    "b": "example.com/widgets/shop/b",
    "crd": "apiextensions.k8s.io/customresourcedefinitions/widgets.example.com",
    "pvc": "persistentvolumeclaims/shop/c",
}
PREFIX = b"k8s:enc:aescbc:v1:k:"
SHOWN = ["ns a b | !ns -a -b !ns -ns", "ns a ns b a | !ns -a !ns -b !ns -ns", "ns | !ns !ns -ns", "ns a | -a -ns"]
SHOWN += ["ns a !ns -a -ns ns b | !ns -b !ns -ns", "pvc | -pvc", "a a | -a"]
HIDDEN = ["crd crd b | !crd !crd -b -crd", "pvc pvc | !pvc -pvc", "ns a | !ns b -a -b !ns -ns"]


def offset(story: str, decrypt=None) -> int:
    """Return by how many revisions the result is after the right moment."""
    with scratch.create_file(0) as empty, scratch.create_file(0) as spool:
        write_snapshot(empty, {b"key": ()})
        keyspace = Keyspace(open_database(empty), spool)
        for word in story.split():
            if word == "|":
                right = keyspace.revision
                continue
            key = f"/registry/{KEYS[word.lstrip('-!')]}"
            value = PREFIX + (b'{"metadata": {"deletionTimestamp": "x"}}' if "!" in word else b"{}")
            put, delete = proto((1, key.encode()), (2, value)), proto((1, key.encode()))
            keyspace.apply(proto((requests.DELETE, delete) if "-" in word else (requests.PUT, put)))
        how = Recovery(until=f"before-delete:{key}", decrypt=decrypt)
        window = moment.find_window(keyspace, 1, moment.ShippedTimes())
        return moment.find_revision(keyspace, window, how, RecoveryReport())[0] - right


@pytest.mark.parametrize("story", SHOWN)
def test_the_order_of_the_writes_shows_the_moment(story: str) -> None:
    assert offset(story) == 0


def test_an_update_after_the_last_creation_makes_it_early_and_never_late() -> None:
    assert offset("ns a ns | !ns -a !ns -ns") == -1


@pytest.mark.parametrize("story", HIDDEN)
def test_an_encrypted_deletion_whose_moment_is_hidden_is_refused(story: str) -> None:
    with pytest.raises(Refused) as caught:
        offset(story)
    assert caught.value.reference == "deletion-encrypted"


@pytest.mark.parametrize("story", [*SHOWN, *HIDDEN, "a a | !a -a", "ns a ns | !ns -a !ns"])
def test_the_moment_of_an_encrypted_deletion_is_exact_with_the_key(story: str) -> None:
    assert offset(story, lambda _key, value: value.removeprefix(PREFIX)) == 0
