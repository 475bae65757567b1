"""The rule of consent, and the revisions that it compares."""

from dataclasses import replace

import pytest

from runbook.operate.consent.rule import Action, Responder, decide
from runbook.plan.stakes import DataState, OldData, RollbackProspect, ServiceLevel, Stakes
from runbook.restore.checks.preflight.running_keys import RunningKeys, revisions_at_stake
from runbook.snapshots.comparison.stamps import Stamp
from runbook.snapshots.members.recovery.at_the_stop import LiveKeys, compare_keys

GO_ON, ASK, HALT = Action
ACCEPTED = Stakes(
    service=ServiceLevel.ETCD,
    old_data={"m1": OldData(DataState.READABLE, "1.1")},
    rollback=RollbackProspect.POSSIBLE,
    revision=70,
    checksums=("a",),
)
NODE, SECRET = b"/registry/minions/m1", b"/registry/secrets/shop/key"


@pytest.mark.parametrize(
    ("change", "at_once", "after_a_wait", "in_a_script"),
    [
        pytest.param({"revision": 90}, GO_ON, GO_ON, GO_ON, id="only the revision rises"),
        pytest.param({"revision": 90, "checksums": ("b",)}, GO_ON, ASK, GO_ON, id="the objects change"),
        pytest.param({"newer_copies": ("etcd.db",)}, GO_ON, ASK, GO_ON, id="a newer copy appears"),
        pytest.param({"rollback": RollbackProspect.NO_DATA}, ASK, ASK, GO_ON, id="a rollback becomes impossible"),
        pytest.param({"service": ServiceLevel.API}, ASK, ASK, HALT, id="the API serves again"),
        pytest.param(
            {"old_data": {"m1": OldData(DataState.READABLE, "2.2")}}, ASK, ASK, HALT, id="the old data is exchanged"
        ),
        pytest.param(vars(Stakes()), GO_ON, GO_ON, GO_ON, id="nothing is known"),
    ],
)
def test_whether_a_change_needs_new_consent_depends_on_the_responder_and_the_wait(
    change, at_once, after_a_wait, in_a_script
):
    current = replace(ACCEPTED, **change)
    assert decide(ACCEPTED, current, Responder.PERSON, after_wait=False).action is at_once
    assert decide(ACCEPTED, current, Responder.PERSON, after_wait=True).action is after_a_wait
    for after_wait in (False, True):
        assert decide(ACCEPTED, current, Responder.SCRIPT, after_wait=after_wait).action is in_a_script
        assert decide(ACCEPTED, current, Responder.YES, after_wait=after_wait).action is GO_ON


def test_an_etcd_of_which_no_revision_was_accepted_needs_an_answer():
    accepted = replace(ACCEPTED, revision=None, checksums=())
    assert decide(accepted, replace(ACCEPTED, checksums=()), Responder.PERSON, after_wait=True).action is ASK


@pytest.mark.parametrize(
    ("checksums", "revision", "action"),
    [
        pytest.param((), 90, ASK, id="the revision rises"),
        pytest.param((), 70, GO_ON, id="the revision stays"),
        pytest.param((), None, GO_ON, id="the revision is unknown"),
        pytest.param(("a",), 90, GO_ON, id="the accepted listing was whole"),
    ],
)
def test_etcds_own_revision_decides_if_no_listing_was_whole(checksums, revision, action):
    accepted = replace(ACCEPTED, checksums=checksums)
    current = replace(ACCEPTED, revision=revision, checksums=())
    assert decide(accepted, current, Responder.PERSON, after_wait=True).action is action


@pytest.mark.parametrize(
    ("keys", "is_written"),
    [
        pytest.param({NODE: Stamp(80, 5), SECRET: Stamp(7, 7)}, False, id="a Node changes"),
        pytest.param({NODE: Stamp(80, 80), SECRET: Stamp(7, 7)}, True, id="a Node joins anew"),
        pytest.param({NODE: Stamp(6, 5), SECRET: Stamp(80, 7)}, True, id="a change"),
        pytest.param({NODE: Stamp(6, 5)}, True, id="a deletion"),
    ],
)
def test_any_write_except_an_update_of_a_node_counts_as_newer_data(keys, is_written):
    accepted = revisions_at_stake([RunningKeys(70, is_complete=True, keys={NODE: Stamp(6, 5), SECRET: Stamp(7, 7)})])
    current = revisions_at_stake([RunningKeys(90, is_complete=True, keys=keys)])
    assert bool(current.find_newer_data(accepted)) == is_written


def test_the_final_count_knows_the_objects_from_after_a_revision():
    restored = LiveKeys(10, {NODE: Stamp(6, 5)}, set())
    loss = compare_keys("m1", LiveKeys(90, {NODE: Stamp(85, 5), SECRET: Stamp(80, 80)}, set()), restored)
    assert loss.written_after(79) == [SECRET]
    assert loss.written_after(80) == []


def test_a_key_outside_the_prefix_of_kubernetes_needs_no_consent():
    restored = LiveKeys(10, {NODE: Stamp(6, 5)}, set())
    loss = compare_keys("m1", LiveKeys(90, {NODE: Stamp(6, 5), b"/calico/x": Stamp(80, 80)}, set()), restored)
    assert loss.written_after(79) == []
