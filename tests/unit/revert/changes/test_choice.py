"""The changes that `revert --change` finds, and the one that `history` suggests."""

import contextlib

import pytest

from runbook.base.errors import NextStep, Refused
from runbook.revert.changes.choice import choose_changes, suggest_change
from tests.support.made_log import CONTROLLERS, MadeLog

PRICES, WEB, BINDING = "configmaps/shop/prices", "deployments/shop/web", "clusterrolebindings/contractor"


@pytest.fixture
def log():
    log = MadeLog(encrypted=("secrets/",))
    for name in (PRICES, WEB, BINDING, "secrets/shop/db"):
        log.write(name, "kubectl-create")
    log.wait(100)
    return log


def choose(log, *numbers):
    opened = log.as_change_log()
    with contextlib.closing(opened.writes):
        return choose_changes([opened], numbers, NextStep("runbook history"))


def find_refusal(log, *numbers):
    with pytest.raises(Refused) as refused:
        choose(log, *numbers)
    return refused.value.reference


def test_unknown_writers_at_the_same_time_are_named_and_can_be_included(log):
    secret, first = log.write("secrets/shop/db", "argocd"), log.write(PRICES, "argocd")
    log.write("configmaps/bank/limits", "kubectl-edit")
    last = log.write(WEB, "argocd")
    log.wait(3)
    revoked = log.delete(BINDING)
    log.wait(100)
    log.delete("configmaps/bank/limits")
    chosen = choose(log, first)
    assert str(chosen.revisions) == f"{first},{last}"
    assert [change.number for change in chosen.unattributed] == [secret, revoked]
    both = choose(log, first, secret)
    assert str(both.revisions) == f"{secret}-{first},{last}"
    assert [change.number for change in both.unattributed] == [revoked]


def test_a_number_that_is_no_changes_is_refused(log):
    first = log.write(PRICES, "argocd")
    later_write, status = log.write(WEB, "argocd"), log.write(WEB, CONTROLLERS, "status")
    for number in (later_write, status, first - 1, 1, 10**9):
        assert find_refusal(log, number) == "change-not-found"


def test_a_change_with_estimated_revisions_is_refused_and_not_suggested(log):
    log.changed["configmaps/shop/older"] = 5  # the log cannot show whether a write with this revision succeeds
    log.write("configmaps/shop/older", "argocd")
    log.revision -= 1
    log.changed["configmaps/shop/oldest"] = 6
    log.write("configmaps/shop/oldest", "argocd")
    (change,) = log.group(log.now).changes
    assert find_refusal(log, change.number) == "change-estimated"
    assert suggest_change([change]) is None


def test_two_changes_of_one_object_are_not_reverted_together(log):
    first = log.write(PRICES, "argocd")
    log.wait(100)
    assert find_refusal(log, first, log.write(PRICES, "argocd")) == "changes-overlap"


def test_the_newest_change_of_a_tool_that_has_something_to_undo_is_suggested(log):
    log.write(PRICES, "argocd")
    edited = log.write(WEB, "kubectl-edit")
    log.delete(BINDING)
    log.write("configmaps/shop/new", "kubectl-create")
    log.write("configmaps/shop/status", "some-controller")
    log.wait(2)
    log.write(PRICES, "runbook")
    assert suggest_change(log.group().changes).number == edited
