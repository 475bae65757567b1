"""The meddler's seeds cover what they promise, and its judge notices each kind of fault."""

from dataclasses import replace

import pytest

from tests.lab.meddler.cases import LAYOUTS, ROUND, Interference, InvocationMode, Operation, Opportunity, case_of
from tests.lab.meddler.judge import judge
from tests.lab.meddler.record import OLD_ERA, SNAPSHOT_ERA, ClientView, Command, Observation, Record, Served, Write

CASE = case_of(2)
WRITE = Write("written", 40, is_accepted=False)
REVIVED = ClientView({"m1": "old"}, frozenset({WRITE.name}), {"m1": Served(40, OLD_ERA)})
RESTORED = ClientView({"m1": "new"}, frozenset(), {"m1": Served(1_000_000_030, SNAPSHOT_ERA)})
COMPLETE = Command(("resume", "--yes"), 0, 0, {"state": "complete", "outage_seconds": 5}, "")
HALTED = replace(COMPLETE, code=4, result={"state": "halted", "means": "the Kubernetes API is down"})


def record(command: Command = COMPLETE, client_view: ClientView = RESTORED, **changes) -> Record:
    turns = [Observation(None, REVIVED, (WRITE,)), Observation(command, client_view)]
    return replace(Record(turns, loss_reports=WRITE.name), **changes)


def test_the_first_round_of_seeds_covers_every_choice():
    cases = [case_of(seed) for seed in range(1, ROUND + 1)]
    assert {case.act for case in cases} == set(Interference) - {Interference.ALL_BACK_UNUSED}
    assert {case.layout for case in cases} == set(LAYOUTS)
    assert {case.operation for case in cases} == set(Operation)
    assert {case.moment.gap for case in cases} == set(Opportunity) - {Opportunity.KILL_AMID}
    assert len({(case.verb, case.manner) for case in cases}) == 2 * len(InvocationMode)


def test_a_loss_that_was_named_and_agreed_to_is_not_a_fault():
    assert judge(CASE, record()) == []


@pytest.mark.parametrize(
    ("fault", "wrong"),
    [
        ("two clusters", record(client_view=replace(RESTORED, clusters={"m1": "new", "m2": "old"}))),
        ("no consent", record(replace(COMPLETE, words=("resume",)))),
        ("no consent", record(replace(COMPLETE, words=("rollback", "--yes")))),
        ("unnamed loss", record(loss_reports="")),
        ("revision", record(falls=["m1 showed the revision 1 after 2"])),
        ("screen", record(client_view=REVIVED)),
        ("screen", record(replace(COMPLETE, result={"state": "rolled-back"}))),
        ("screen", record(HALTED, REVIVED)),
        ("no way out", record(locked_hosts=["m1"])),
        ("no way out", record(HALTED, ClientView())),
    ],
)
def test_the_judge_notices_each_kind_of_fault(fault, wrong):
    assert fault in {found.partition(":")[0] for found in judge(CASE, wrong)}
