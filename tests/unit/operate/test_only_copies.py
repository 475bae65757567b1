"""`finish` removes a directory only on evidence about that very copy."""

import pytest

from runbook.operate.replay import replay
from runbook.operate.wrap_up import only_copies
from runbook.plan import check_ids
from runbook.plan.kept_files import KeepReason, RemovalReason
from runbook.plan.stakes import Loss, ServiceLevel, Stakes
from tests.support.journal_lines import HEADER, line, step

RUN = HEADER["run"]
ALL = ("m1", "m2", "m3")
REPLACE = {"verb": "replace", "target": "m3"}
SERVING = Stakes(hosts=ALL, service=ServiceLevel.API, loss=Loss(5), revision=50)
DEAD = Stakes(hosts=ALL, service=ServiceLevel.DOWN)


def find_ground(lines, host, ending=".old"):
    """Return why the directory is removed or kept; None if the journal does not know it, which keeps it too."""
    grounds = {(verdict.host, verdict.name): verdict.ground for verdict in only_copies.judge_directories(replay(lines))}
    return grounds.get((host, f".{RUN}{ending}"))


def finding(check, host="", severity="ok", **data):
    return line("finding", 1, step="Check", host=host, check=check, severity=severity, saw="", do="", data=data)


def look(accepted, **fields):
    return line("stakes", 1, stakes=accepted.to_stored(), accepted=accepted.to_stored(), confirmed=True, **fields)


def count(created, member="m1", hosts=ALL, event="loss", **fields):
    return line(event, 3, created=created, member=member, compared_hosts=list(hosts), **fields)


def swap_and_serve():
    return [step(2, "SwapData", "DONE"), step(2, "StartApiServers", "DONE")]


def restore(accepted, *later):
    compared = finding(check_ids.WHAT_IS_LOST, taken="", compared_with="m1" if accepted.revision else "")
    return [line("run", 0, **HEADER), compared, look(accepted), *swap_and_serve(), *later]


def begin_rollback(number, back_to, with_data=ALL):
    change = {"from": "complete", "to": "rolling-back", "back_to": back_to, "shared": [], "token": "t"}
    return [
        line("state", 4, generation=number, base=number - 1, **change),
        line("election", 4, figures={}, with_data=list(with_data)),
    ]


def roll_back(number, back_to, accepted, passed_over=()):
    return [
        *begin_rollback(number, back_to),
        line("source", 4, source="m1", cut={}, passed_over=list(passed_over)),
        look(accepted, generation=number),
        *swap_and_serve(),
        count(3, event="discarded", generation=number),
    ]


QUORUM = finding(check_ids.QUORUM, serving=["m1", "m2"], down=["m3"])
OTHER_DATA = finding(check_ids.NEWER_DATA, "m3", "warns")


@pytest.mark.parametrize(
    ("entry", "lines", "ground"),
    [
        pytest.param(REPLACE, [QUORUM], RemovalReason.IN_QUORUM, id="a voter of the quorum"),
        pytest.param(REPLACE, [finding(check_ids.NEWER_DATA, "m3")], RemovalReason.NOTHING_LOST, id="compared"),
        pytest.param(REPLACE, [], KeepReason.UNCOMPARED, id="nothing is known of it"),
        pytest.param(REPLACE, [QUORUM, OTHER_DATA], KeepReason.UNCOMPARED, id="it may have its own writes"),
        pytest.param(
            REPLACE | {"discard_writes": True}, [OTHER_DATA], RemovalReason.LOSS_ACCEPTED, id="given up by plan"
        ),
        pytest.param(REPLACE, [QUORUM, line("consent", 1)], KeepReason.LEFT_HALF_WAY, id="the repair was given up"),
        pytest.param(REPLACE, [QUORUM, line("absent", 1, hosts=["m3"])], KeepReason.LEFT_HALF_WAY, id="node lost"),
        pytest.param({"verb": "restart", "target": "m3"}, [QUORUM], None, id="no data was set aside"),
    ],
)
def test_the_data_that_a_repair_has_set_aside(entry, lines, ground):
    header = line("run", 0, **HEADER | {"procedure": "kubeadm-repair", "repair": [entry]})
    assert find_ground([header, *lines], "m3", ".1.old") is ground


@pytest.mark.parametrize(
    ("accepted", "final_count", "ground"),
    [
        pytest.param(SERVING, count(900), RemovalReason.LOSS_ACCEPTED, id="a busy cluster wrote until the outage"),
        pytest.param(
            SERVING, count(900, "m3"), RemovalReason.LOSS_ACCEPTED, id="another member of the quorum is counted"
        ),
        pytest.param(SERVING, count(5, hosts=["m1"], why="m3"), KeepReason.UNCOMPARED, id="the disk was not read"),
        pytest.param(SERVING, count(2, "m3", ["m3"], why="m1"), KeepReason.UNACCEPTED, id="a stopped member's fork"),
        pytest.param(DEAD, count(0), RemovalReason.NOTHING_LOST, id="the source had all of a dead cluster"),
        pytest.param(DEAD, count(1), KeepReason.UNACCEPTED, id="nobody saw a dead cluster's newer object"),
        pytest.param(
            Stakes(hosts=ALL, loss=Loss(5)), count(5), RemovalReason.LOSS_ACCEPTED, id="a log showed the loss"
        ),
        pytest.param(Stakes(hosts=ALL, loss=Loss(5)), count(6), KeepReason.UNACCEPTED, id="a log showed too little"),
    ],
)
def test_the_old_data_of_a_restore(accepted, final_count, ground):
    assert find_ground(restore(accepted, final_count), "m3") is ground


def test_the_disk_of_a_returned_node_is_kept_beside_two_damaged_ones():
    lines = restore(Stakes(hosts=("m1", "m2")), line("loss", 3, why="no readable data"), count(1, "m3", ["m3"]))
    assert find_ground(lines, "m3") is KeepReason.UNACCEPTED


@pytest.mark.parametrize("accepted", [pytest.param(SERVING, id="serving"), pytest.param(DEAD, id="dead")])
def test_a_loss_that_was_not_counted_gives_no_evidence(accepted):
    uncounted = line("loss", 3, why="the old data cannot be read", member="m1", compared_hosts=list(ALL))
    assert find_ground(restore(accepted, uncounted), "m1") is KeepReason.UNCOMPARED


def test_a_journal_without_a_count_gives_no_evidence():
    assert find_ground(restore(SERVING), "m1") is KeepReason.UNCOMPARED


def test_old_data_that_a_refused_rollback_has_found_is_kept():
    abandoned = line("state", 5, abandoned=1, **{"from": "rolling-back", "to": "complete"})
    lines = restore(SERVING, count(5), *begin_rollback(1, "old", ["m2"]), abandoned)
    assert find_ground(lines, "m2") is KeepReason.NOT_BROUGHT_BACK
    assert find_ground(lines, "m2", ".back-1.discarded") is RemovalReason.NEVER_SERVED


@pytest.mark.parametrize(
    ("accepted", "ground"),
    [
        pytest.param(SERVING, RemovalReason.LOSS_ACCEPTED, id="the loss was shown"),
        pytest.param(DEAD, KeepReason.UNACCEPTED, id="nobody could see the writes"),
    ],
)
def test_the_data_of_a_late_rollback(accepted, ground):
    lines = restore(DEAD, count(5), *roll_back(1, "old", accepted, passed_over=["m3"]))
    assert find_ground(lines, "m1") is RemovalReason.BROUGHT_BACK
    assert find_ground(lines, "m3") is KeepReason.NOT_BROUGHT_BACK
    assert find_ground(lines, "m1", ".back-1.old") is ground


def test_a_return_to_the_restored_data_keeps_the_disk_that_it_has_passed_over():
    there = roll_back(1, "old", SERVING)
    back = roll_back(2, "restored", SERVING, passed_over=["m3"])
    lines = restore(SERVING, count(5), *there, *back)
    assert find_ground(lines, "m1", ".back-1.old") is RemovalReason.BROUGHT_BACK
    assert find_ground(lines, "m3", ".back-1.old") is KeepReason.NOT_BROUGHT_BACK


@pytest.mark.parametrize(
    ("steps", "ground"),
    [
        pytest.param([], RemovalReason.NEVER_SERVED, id="before any API server"),
        pytest.param(swap_and_serve(), KeepReason.UNCOMPARED, id="after clients could write"),
    ],
)
def test_the_data_that_a_rollback_has_taken_from_new_machines(steps, ground):
    rolled_back = line("state", 5, **{"from": "rolling-back", "to": "rolled-back"})
    lines = [line("run", 0, **HEADER, fresh_hosts=True), *steps, rolled_back]
    assert find_ground(lines, "m1", ".discarded") is ground
