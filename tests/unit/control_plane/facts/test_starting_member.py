"""A peer port that opens while triage asks is not taken for a firewall."""

from dataclasses import replace

import pytest

from runbook.control_plane.facts.analyzers.member import peer_ports
from runbook.control_plane.facts.collectors.member import MEMBER
from runbook.control_plane.facts.records import NotChecked
from runbook.plan.step import Result
from tests.support.collecting import collected
from tests.support.healthy_cluster import PLAN, status_json
from tests.support.survey_cases import facts_of

OTHER_PORTS = "0 10.0.1.11 2380\n0 10.0.1.12 2380\n"
OPEN = Result(0, f"0 10.0.1.10 2380\n{OTHER_PORTS}")
REFUSED = Result(0, f"1 10.0.1.10 2380 bash: connect: Connection refused\n{OTHER_PORTS}")
TIMED_OUT = Result(0, f"124 10.0.1.10 2380\n{OTHER_PORTS}")
NO_STATUS = Result(124)
STATUS = Result(0, status_json(PLAN, ["m1"]))
NO_METRICS = Result(7, "now 90000\n")
METRICS = Result(0, "now 90000\nprocess_start_time_seconds 3600\netcd_disk_wal_fsync_duration_seconds_count 99\n")


def judge_after_m2_was_refused(statuses, own_attempts, metrics=NO_METRICS):
    """Return what triage says of m1, which has given these answers in two rounds, and has refused m2 in both."""
    m1_state = collected(MEMBER, {"status": list(statuses), "peers": list(own_attempts), "metrics": [metrics]})
    facts = facts_of({"hosts": {"m2": {"member": {"peers": {"m1": {"error": "Connection refused", "refused": True}}}}}})
    m1, *others = facts.hosts
    return list(peer_ports.analyze(replace(facts, hosts=(replace(m1, member=m1_state), *others))))


@pytest.mark.slow
@pytest.mark.parametrize("second_status", [NO_STATUS, STATUS], ids=["still silent", "then answers"])
@pytest.mark.parametrize("second_attempt", [REFUSED, OPEN], ids=["still refuses itself", "then accepts itself"])
@pytest.mark.parametrize("first_attempt", [REFUSED, TIMED_OUT], ids=["refused itself", "too slow to try"])
def test_a_member_that_was_silent_in_the_first_round_may_be_starting(first_attempt, second_attempt, second_status):
    (said,) = judge_after_m2_was_refused([NO_STATUS, second_status], [first_attempt, second_attempt])
    assert isinstance(said, NotChecked)
    assert (said.id, said.host) == ("peer-port", "m1")


@pytest.mark.parametrize(
    ("statuses", "own_attempts"),
    [([STATUS], [REFUSED, REFUSED]), ([NO_STATUS, NO_STATUS], [OPEN])],
    ids=["it gave its status", "it accepted its own host"],
)
def test_a_member_that_listened_in_the_first_round_is_behind_a_firewall(statuses, own_attempts):
    (said,) = judge_after_m2_was_refused(statuses, own_attempts)
    assert (said.id, said.host) == ("peer-unreachable", "m1")


@pytest.mark.parametrize("second_status", [NO_STATUS, STATUS], ids=["still silent", "then answers"])
def test_metrics_in_the_first_round_show_that_a_member_listened(second_status):
    (said,) = judge_after_m2_was_refused([NO_STATUS, second_status], [REFUSED, REFUSED], METRICS)
    assert (said.id, said.host) == ("peer-unreachable", "m1")


def test_a_port_that_accepted_in_the_first_round_is_not_blocked_if_its_member_restarts_in_the_second():
    m3_refuses = Result(0, REFUSED.out.replace("0 10.0.1.12 2380", "1 10.0.1.12 2380 Connection refused"))
    m1_state = collected(MEMBER, {"status": [STATUS], "peers": [REFUSED, m3_refuses]})
    assert [connection.member for connection in m1_state.peers if connection.error] == ["m1"]
