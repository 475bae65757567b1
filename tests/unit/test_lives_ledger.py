"""The judge of the random lives notices a lost object."""

from tests.lab.lives.ledger import Fate, Ledger, Verdict
from tests.lab.lives.life import list_shown_loss

NAME = "life-001"


def judge(ledger, *, served=(), kept=(), aside=()):
    return ledger.judge(served=set(served), kept=set(kept), aside=set(aside))[NAME]


def test_an_object_without_an_excuse_is_a_fault():
    assert judge(Ledger([NAME])) is Fate.LOST
    assert NAME in Verdict([], {NAME: Fate.LOST}, []).faults[0]


def test_an_object_that_is_served_or_kept_needs_no_excuse():
    assert judge(Ledger([NAME]), served=[NAME]) is Fate.SERVED
    assert judge(Ledger([NAME]), kept=[NAME]) is Fate.KEPT


def test_a_listed_loss_does_not_excuse_a_second_loss_of_the_same_object():
    ledger = Ledger([NAME])
    ledger.excuse([NAME], Fate.LISTED)
    assert judge(ledger) is Fate.LISTED
    ledger.note_served([NAME])
    assert judge(ledger) is Fate.LOST


def test_an_object_that_was_left_aside_must_still_be_there():
    ledger = Ledger([NAME])
    ledger.excuse([NAME], Fate.LEFT_ASIDE)
    assert judge(ledger, aside=[NAME]) is Fate.LEFT_ASIDE
    assert judge(ledger) is Fate.LOST


def test_a_loss_that_is_named_only_after_the_outage_was_not_shown():
    events = [
        {"event": "finding", "step": "CheckEverything", "message": "1 created: life-001/note"},
        {"event": "step", "step": "StopApiServers", "message": "Stop the API servers"},
        {"event": "loss", "message": "2 created: life-001/note, life-002/note"},
    ]
    assert list_shown_loss(events) == {NAME}
