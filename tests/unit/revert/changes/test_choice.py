"""The changes that `revert --change` finds."""

import contextlib
from functools import partial

import pytest

from runbook.base import typed_command
from runbook.base.errors import NextStep, Refused
from runbook.cli.main import cli
from runbook.cli.syntax import find_verb
from runbook.revert.changes.choice import choose_changes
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


def test_a_number_that_is_no_changes_is_refused(log):
    first = log.write(PRICES, "argocd")
    later_write, status = log.write(WEB, "argocd"), log.write(WEB, CONTROLLERS, "status")
    for number in (later_write, status, first - 1, 1, 10**9):
        assert find_refusal(log, number) == "change-not-found"


def test_a_change_with_estimated_revisions_is_refused(log):
    log.changed["configmaps/shop/older"] = 5  # the log cannot show whether a write with this revision succeeds
    log.write("configmaps/shop/older", "argocd")
    log.revision -= 1
    log.changed["configmaps/shop/oldest"] = 6
    log.write("configmaps/shop/oldest", "argocd")
    (change,) = log.group(log.now).changes
    assert find_refusal(log, change.number) == "change-estimated"


def test_two_changes_of_one_object_can_be_chosen_together(log):
    first = log.write(PRICES, "argocd")
    log.wait(100)
    second = log.write(PRICES, "argocd")
    changes = choose(log, first, second).changes
    assert [write.revision for change in changes for write in change.writes] == [first, second]


def test_the_advice_for_one_wrong_number_keeps_the_other_numbers(log):
    edited, synced = log.write(WEB, "kubectl-edit"), log.write(PRICES, "argocd")
    later_write = log.write(BINDING, "argocd")
    words = ("revert", "--change", str(edited), "--change", str(later_write))
    typed_command.record(typed_command.TypedCommand(words, partial(find_verb, cli)))
    with pytest.raises(Refused) as refused:
        choose(log, edited, later_write)
    assert refused.value.next[0].command == f"runbook revert --change {edited} --change {synced}"
