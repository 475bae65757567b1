"""What a journal says when it is replayed, and the sentences for where it stands."""

from datetime import timedelta

import pytest

from runbook.operate.replay import replay
from runbook.plan.states import STEP_STATES
from tests.support.replayed_journals import OUTAGE, START, begin, make_journal, state, step

RUN = "prod-20260409t140000z-0001"


def test_the_outage_begins_with_the_first_action_and_ends_when_the_last_api_server_is_ready() -> None:
    history = replay(
        make_journal(*OUTAGE, (20.0, step("StartApiServers", "ACTING")), (31.5, step("StartApiServers", "DONE")))
    )
    assert history.outage_seconds() == 21.5
    assert not history.in_outage


def test_the_outage_goes_on_while_it_lasts() -> None:
    history = replay(make_journal(*OUTAGE))
    assert history.in_outage
    assert history.outage_seconds(START + timedelta(seconds=70)) == 60


def test_a_rollback_of_a_serving_cluster_is_a_second_outage() -> None:
    served, back = (30, step("StartApiServers", "DONE")), (100, state("complete", "rolling-back"))
    history = replay(
        make_journal(*OUTAGE, served, back, (101, begin("StartControllers")), (110, begin("StartApiServers")))
    )
    assert history.in_outage
    lines = make_journal(
        *OUTAGE, served, back, (110, begin("StartApiServers")), (125, step("StopApiServers", "UNDONE"))
    )
    assert replay(lines).outage_seconds() == 20 + 15


def test_an_outage_that_only_the_hosts_recorded_is_dated_from_the_last_journal_line() -> None:
    recorded = {"event": "begun", "step": "StopApiServers", "host": "m1", "key": "k", "epoch": 2}
    by_adopt = {**step("StopApiServers", "UNKNOWN"), "trigger": "adopt", "epoch": 2}
    begins = (9.0, state("preparing", "outage")), (10.0, step("StopApiServers", "ACTING"))
    for learned in (recorded, by_adopt):
        lines = make_journal(*begins, (60.0, {"event": "adopted", "epoch": 2}), (60.1, learned))
        history = replay(lines)
        assert history.in_outage
        assert history.outage_seconds(START + timedelta(seconds=70)) == 60


def test_there_is_no_outage_before_something_was_stopped() -> None:
    history = replay(make_journal((1, step("RestoreAside", "DONE")), (2, step("StopApiServers", "ACTING"))))
    assert history.outage_seconds() == 0
    assert not history.in_outage


def test_the_outage_ends_when_the_old_api_servers_are_back() -> None:
    history = replay(
        make_journal(*OUTAGE, (15, step("StopApiServers", "UNDOING")), (40, step("StopApiServers", "UNDONE")))
    )
    assert history.outage_seconds() == 30


def test_the_current_step_is_the_last_that_changed() -> None:
    history = replay(
        make_journal((1, step("LockHosts", "DONE")), (2, step("StopEtcd", "ACTING")), (3, step("LockHosts", "UNDONE")))
    )
    assert history.current_step == "LockHosts"
    assert history.steps == {"StopEtcd": "ACTING", "LockHosts": "UNDONE"}
    assert replay([]).current_step == ""


@pytest.mark.parametrize("to", STEP_STATES)
def test_a_step_has_begun_once_it_may_have_acted(to: str) -> None:
    history = replay(make_journal((1, step("StopEtcd", to))))
    assert history.has_begun("StopEtcd") == (to not in ("PENDING", "BLOCKED"))
    assert not history.has_begun("SwapData")


def test_a_halted_run_records_the_state_in_which_it_halted() -> None:
    history = replay(make_journal((1, state("planned", "preparing")), (2, state("outage", "halted", "a cable"))))
    assert (history.status, history.halted_from, history.why) == ("halted", "outage", "a cable")


def test_the_accepted_and_closed_events_are_replayed() -> None:
    history = replay(make_journal((1, {"event": "accepted"}), (2, {"event": "closed"})))
    assert history.failures_accepted
    assert history.closed
