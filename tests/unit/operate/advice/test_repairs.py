"""What a repair's journal says may be typed, and what it says is left of the repair."""

import pytest

from runbook.base.errors import UsageError
from runbook.operate import preconditions
from runbook.operate.advice import explanation, repairs, run_commands
from runbook.operate.advice.repair_outcome import STILL_DOWN
from runbook.operate.registry import procedure_for_plan
from runbook.operate.replay import replay
from runbook.plan.finding import CLUSTER_DOWN
from runbook.plan.repairs import Renew
from tests.support.journal_lines import line, step
from tests.support.preconditions import check_rollback
from tests.support.repair_journals import history_at
from tests.support.repair_plans import plan


@pytest.mark.parametrize(
    ("entries", "last", "undoes"),
    [
        ("replace: m2", "StopClients-1", True),
        ("replace: m2", "RemoveMember-1", False),
        ("add: m3", "StartLearner-1", True),
        ("add: m3", "Promote-1", False),
        ("clearAlarm: NOSPACE", "TakeSnapshot-1", True),
        ("clearAlarm: NOSPACE", "Defragment-1", False),
        ("renewCertificates: m1", "RestartClients-1", True),
    ],
)
def test_a_rollback_is_offered_only_while_it_undoes_everything(entries: str, last: str, undoes: bool) -> None:
    history = history_at(entries, last)
    assert run_commands.advised_commands(history, "r") == (
        "runbook resume r",
        "runbook rollback r" + " --give-up" * (not undoes),
    )
    assert check_rollback(history, "r", discard=False, give_up=True) is None
    if not undoes:
        with pytest.raises(UsageError) as caught:
            check_rollback(history, "r", discard=True)
        assert caught.value.reference == "no-undo"


def test_a_complete_replacement_cannot_be_given_up() -> None:
    history = history_at("replace: m2", "VerifyRepair", "complete", "DONE")
    assert run_commands.advised_commands(history, "r") == ("runbook report r", "runbook finish r")
    with pytest.raises(UsageError):
        check_rollback(history, "r", discard=False, give_up=True)


def test_a_removal_that_was_not_needed_is_not_reported() -> None:
    assert repairs.irreversible_changes(history_at("replace: m2", "RemoveMember-1", to="SKIPPED")) == []


def test_no_state_speaks_of_a_restore() -> None:
    for state in ("preparing", "repairing", "halted", "unverified", "complete", "rolled-back", "stuck"):
        history = history_at(
            "replace: m2", "VerifyRepair" if state in ("complete", "unverified") else "Promote-1", state, "DONE"
        )
        said = [*explanation.list_statements(history), *(one.note for one in run_commands.advice_for_run(history, "r"))]
        assert not [text for text in said if "restore" in text], state


def test_a_repair_does_not_go_on_without_a_node_that_it_needs() -> None:
    history = history_at("replace: m2", "AddLearner-1")
    preconditions.require_nodes_not_needed(history, "r", ["m1"])
    for names in (["m2"], ["m1", "m3"]):  # without a witness, the steps that ask etcd would be skipped
        with pytest.raises(UsageError) as caught:
            preconditions.require_nodes_not_needed(history, "r", names)
        assert caught.value.reference == "node-needed"


def test_a_promotion_by_hand_ends_the_way_back_too() -> None:
    assert repairs.irreversible_changes(history_at("add: m3", "Promote-1", to="SKIPPED"))


def test_a_renewal_does_not_start_a_newcomers_old_data() -> None:
    steps = procedure_for_plan(plan("renewCertificates: m1; renewCertificates: m2; add: m2")).steps
    assert [one.nodes for one in steps if one.id().startswith("RestartClients")] == [("m1",)]


def test_a_rollback_that_is_stuck_on_a_dead_host_can_go_on_without_it() -> None:
    history = history_at("replace: m3", "StartLearner-1", "stuck")
    stuck = line("step", 3, step="StartLearner-1", to="STUCK", saw={"m3": "unknown: no route"}, **{"from": "UNDOING"})
    offered = run_commands.advised_commands(replay([*history.lines, stuck]), "r")
    assert offered == ("runbook rollback r --give-up", "runbook rollback r --give-up --without m3")


def test_the_rollback_of_a_renewal_names_the_certificates_that_stay() -> None:
    assert Renew.remains_after_undo in repairs.list_statements(
        history_at("renewCertificates: m1", "RestartClients-1", "rolled-back")
    )
    assert Renew.remains_after_undo not in repairs.list_statements(
        history_at("add: m3", "StartLearner-1", "rolled-back")
    )


def test_a_repair_that_leaves_the_cluster_down_leads_to_triage() -> None:
    def first(entries: str, *lines) -> str:
        history = history_at(entries, "VerifyRepair", "complete")
        return run_commands.advice_for_run(replay([*history.lines, *lines, step(4, "VerifyRepair", "DONE")]), "r")[
            0
        ].verb

    down = line("finding", 3, step="VerifyRepair", host="m1", check="Repaired", severity="warns", saw="", do="")
    assert {first("renewCertificates: m1", down), first("fence: m1"), first("prepareRestore: m1")} == {"triage"}
    resumed = step(3, "VerifyRepair", "FAILED"), step(3, "VerifyRepair", "ACTING")
    assert first("renewCertificates: m1", down, *resumed) == "report"


@pytest.mark.parametrize(
    ("last", "state", "others"),
    [
        ("VerifyRepair", "complete", ["finish r"]),
        ("VerifyRepair", "unverified", ["resume r", "finish r --accept"]),
        ("StartMovedClients-1", "halted", ["resume r", "rollback r --give-up"]),
        ("StartMovedClients-1", "rolling-back", ["rollback r --give-up"]),
        ("StartMovedClients-1", "stuck", ["rollback r --give-up"]),
    ],
)
def test_an_unsafe_undo_leaves_a_way_to_end_the_run(last: str, state: str, others: list[str]) -> None:
    offered = repairs.refused_undo_advice(history_at("readdress: m1", last, state), "r")
    assert [one.command.removeprefix("runbook ") for one in offered] == ["rollback r", *others]


def test_a_learner_that_differs_leads_back_and_to_a_restore() -> None:
    halt = line("state", 3, to="halted", reason="learner-differs", **{"from": "repairing"})
    back, restore = run_commands.advice_for_run(
        replay([*history_at("add: m1", "Promote-1", to="BLOCKED").lines, halt]), "r"
    )
    assert (back.command, restore.verb, "member://m2?" in restore) == ("runbook rollback r", "init", True)


@pytest.mark.parametrize("is_down", [False, True])
def test_a_repair_that_leaves_the_cluster_down_is_not_called_verified(is_down) -> None:
    data = dict(CLUSTER_DOWN) if is_down else {}
    finding = line("finding", 3, step="VerifyRepair", host="m1", check="Repaired", severity="warns", data=data)
    lines = history_at("renewCertificates: m1", "VerifyRepair", "complete").lines
    first, *_ = repairs.list_statements(replay([*lines, finding, step(4, "VerifyRepair", "DONE")]))
    assert (first.startswith(STILL_DOWN), "verified" in first) == (is_down, not is_down)


@pytest.mark.parametrize(("severity", "do", "verb"), [("ok", "", "report"), ("warns", "raise the quota", "triage")])
def test_the_result_of_a_cleared_alarm_names_the_room(severity: str, do: str, verb: str) -> None:
    room = line(
        "finding", 3, step="VerifyRepair", host="", check="QuotaRoom", severity=severity, saw="4 MiB left", do=do
    )
    history = replay(
        [*history_at("clearAlarm: NOSPACE", "VerifyRepair", "complete").lines, room, step(4, "VerifyRepair", "DONE")]
    )
    assert any("4 MiB left" in text and do in text for text in repairs.list_statements(history))
    assert run_commands.advice_for_run(history, "r")[0].verb == verb
